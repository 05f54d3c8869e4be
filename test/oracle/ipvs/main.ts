/**
 * `npm run oracle -- ipvs [--count N] [--seed S] [--topology X]` runs random virtual services, changes and
 * flows on the real kernel of test/rig and in meshwire. It prints the first difference of each case and exits
 * with status 1 if there is one. `--seed S --count 1` repeats a case.
 *
 *   --batch N     number of cases per boot
 *   --small       shrink the first differing case and print it
 *   --keep FILE   write that case and the kernel's results, for cases/
 *   --record DIR  write every matching case in the same format
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Case, RecordedCase, RecordedStep } from "./case.ts";
import { generateCase, TOPOLOGY_NAMES } from "./generate.ts";
import { differenceIn, headText, realResults, whyNoKernel } from "./run-case.ts";
import { shrink } from "./shrink.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "200" },
    seed: { type: "string", default: "1" },
    topology: { type: "string" },
    batch: { type: "string", default: "100" },
    small: { type: "boolean", default: false },
    keep: { type: "string" },
    record: { type: "string" },
  },
});

function frameCount(testCase: Case): number {
  return testCase.steps.filter(({ kind }) => kind !== "run" && kind !== "ask" && kind !== "wait").length;
}

/** Runs and reports a batch of cases, and returns those that differ. */
function runBatch(seeds: readonly number[]): Case[] {
  const cases = seeds.map((seed) => generateCase(seed, values.topology));
  const start = performance.now();
  const real = realResults(cases);
  const realMs = performance.now() - start;
  const differing = cases.filter((testCase, i) => report(testCase, real[i]));
  const frames = cases.reduce((sum, testCase) => sum + frameCount(testCase), 0);
  const meshMs = performance.now() - start - realMs;
  console.log(
    `real: ${(realMs / 1000).toFixed(1)} s, ${Math.round((frames * 1000) / realMs)} frames/s; meshwire: ${(meshMs / 1000).toFixed(1)} s`,
  );
  return differing;
}

function report(testCase: Case, real: readonly RecordedStep[] | undefined): boolean {
  if (real === undefined) throw new Error(`the real kernel returned no result for seed ${testCase.seed}`);
  const found = differenceIn(testCase, real);
  if (found === null && values.record !== undefined)
    keep(join(values.record, `${testCase.name.replace(" ", "-")}.json`), testCase, real);
  if (found !== null) console.log(`\n${headText(testCase)}\n${found}`);
  return found !== null;
}

function showShrunk(testCase: Case): void {
  const shrunk = shrink(testCase);
  const [real] = realResults([shrunk]);
  console.log(`\nthe smallest case\n${headText(shrunk)}\n${differenceIn(shrunk, real)}`);
  if (values.keep !== undefined) keep(values.keep, shrunk, real);
}

function keep(file: string, testCase: Case, real: readonly RecordedStep[]): void {
  writeFileSync(file, `${JSON.stringify({ case: testCase, real } satisfies RecordedCase, null, 2)}\n`);
}

function main(): number {
  const reason = whyNoKernel();
  if (reason !== null) {
    process.stderr.write(`the IPVS oracle cannot run here: ${reason}\n`);
    return 2;
  }
  if (values.topology !== undefined && !TOPOLOGY_NAMES.includes(values.topology))
    throw new Error(`unknown topology; expected one of: ${TOPOLOGY_NAMES.join(", ")}`);
  const [first, count, batch] = [Number(values.seed), Number(values.count), Number(values.batch)];
  const differing: Case[] = [];
  for (let done = 0; done < count; done += batch) {
    const size = Math.min(batch, count - done);
    differing.push(...runBatch(Array.from({ length: size }, (_, i) => first + done + i)));
    console.log(`${done + size} cases from seed ${first}: ${differing.length} differ`);
  }
  if (differing.length > 0 && (values.small || values.keep !== undefined)) showShrunk(differing[0]);
  return differing.length === 0 ? 0 : 1;
}

process.exitCode = main();
