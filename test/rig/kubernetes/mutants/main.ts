/**
 * Judges `check` on mutants of real Kubernetes nodes. It records only those that DIRECTORY lacks.
 * Usage: node test/rig/kubernetes/mutants/main.ts DIRECTORY [--seed S] [--count N] [--pack FILE] [-v] [KIND...]
 */

import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { brotliCompressSync, constants } from "node:zlib";
import { collectScript } from "../../../../src/lab/import/collect-script.ts";
import { ORCHESTRATORS } from "../../../../src/lab/registry.ts";
import { judge, type Recorded, readRecorded } from "./judge.ts";
import { kindsOf, mutantOf, record } from "./record.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "Infinity" },
    pack: { type: "string" },
    verbose: { type: "boolean", short: "v" },
  },
});
const [store, ...named] = positionals;
if (store === undefined) throw new Error("give the directory for the recordings");
const seed = Number(values.seed);
const collectFile = resolve(store, "collect.sh");
mkdirSync(store, { recursive: true });
writeFileSync(collectFile, collectScript(ORCHESTRATORS.map(({ dumps }) => dumps)));

const packed: Recorded[] = [];
const tally = new Map<string, number>();
const count = (key: string) => tally.set(key, (tally.get(key) ?? 0) + 1);

for (const kind of named.length > 0 ? named : kindsOf(seed).slice(0, Number(values.count))) {
  const directory = resolve(store, `${seed}-${kind}`);
  const isRecorded = existsSync(join(directory, "result.json"));
  const error = isRecorded ? null : record(mutantOf(seed, kind), directory, collectFile);
  if (error !== null) {
    console.log(`${kind}: not recorded: ${error}`);
    count("not recorded");
    process.exitCode = 1;
    continue;
  }
  const recorded = readRecorded(directory);
  packed.push(recorded);
  const { failures, machine, mode, script } = recorded;
  const { grade, reasons, doubts, isRight } = judge(recorded);
  const outcome = `${failures.length > 0 ? "broken" : "working"}, ${grade}`;
  count(outcome);
  console.log(`${kind}: ${outcome}`);
  if (!isRight) process.exitCode = 1;
  if (isRight && !values.verbose) continue;
  console.log(`  ${machine} (${mode})$ ${script}`);
  if (failures.length > 0) console.log(`  ${failures.length} failed requests, such as ${failures[0]}`);
  for (const reason of reasons) console.log(`  ${reason.machine}, ${reason.code}: ${reason.message}`);
  for (const doubt of doubts) console.log(`  undecided: ${doubt}`);
}
for (const [outcome, number] of [...tally].sort()) console.log(`${outcome}: ${number}`);
// The large window lets each dump refer to the earlier ones.
const params = { [constants.BROTLI_PARAM_LGWIN]: 24, [constants.BROTLI_PARAM_QUALITY]: 9 };
if (values.pack) writeFileSync(values.pack, brotliCompressSync(JSON.stringify(packed), { params }));
