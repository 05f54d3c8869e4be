/**
 * Judges `check` on clusters with one mutation each, or with `--healthy` on unchanged ones of 3 to 30 nodes.
 * Usage: node test/lab/check/mutants/main.ts [--seed S] [--count N] [--healthy | --rig | --routed | --nat] [-v] [SEED...]
 */

import { parseArgs } from "node:util";
import { type Answer, type Judged, judgeHealthy, judgeMutant } from "./judge.ts";
import { judgeRealMutants } from "./rig.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "20" },
    healthy: { type: "boolean" },
    rig: { type: "boolean" },
    routed: { type: "boolean" },
    nat: { type: "boolean" },
    verbose: { type: "boolean", short: "v" },
  },
});
const seeds =
  positionals.length > 0
    ? positionals.map(Number)
    : Array.from({ length: Number(values.count) }, (_, i) => Number(values.seed) + i);
const tally = new Map<string, number>();
const count = (key: string) => tally.set(key, (tally.get(key) ?? 0) + 1);

function report(subject: string, { grade, reasons, doubts }: Answer, isWrong: boolean): void {
  count(`${subject}: ${grade}`);
  console.log(`  ${subject}: ${grade}`);
  if (isWrong) process.exitCode = 1;
  if (grade === "right" && !values.verbose) return;
  for (const { machine, code, message, fix } of reasons)
    console.log(
      `    ${machine}, ${code}: ${message} [${fix?.commands.map((one) => one.command).join("; ") ?? ""}]`,
    );
  for (const doubt of doubts) console.log(`    undecided: ${doubt}`);
}

function reportMutant({ variant, mutation, isBroken, isCured, ...answers }: Judged, i: number): void {
  const cure = isCured === undefined ? "no fix" : isCured ? "the fix works" : "the fix fails";
  console.log(
    `seed ${seeds[i]} (${variant}${isBroken ? `, ${cure}` : ""}): ${mutation.machine}$ ${mutation.line}`,
  );
  if (isBroken) count(`broken, ${cure}`);
  for (const [input, answer] of Object.entries(answers))
    report(`${isBroken ? "broken" : "working"}, ${input}`, answer, isBroken && answer.grade === "passes");
}

if (values.healthy)
  for (const seed of seeds) {
    const size = 3 + (seed % 28);
    console.log(`seed ${seed} (${size} nodes)`);
    for (const [input, answer] of Object.entries(judgeHealthy(seed, size)))
      report(`unchanged, ${input}`, answer, answer.grade !== "passes");
  }
else {
  let i = 0;
  if (values.rig) for (const judged of judgeRealMutants(seeds)) reportMutant(judged, i++);
  else
    for (const seed of seeds)
      reportMutant(judgeMutant(seed, values.nat ? "nat" : values.routed ? "router" : "none"), i++);
}
for (const [outcome, number] of [...tally].sort()) console.log(`${outcome}: ${number}`);
