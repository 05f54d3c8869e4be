/**
 * Measures the hit rate of `explain`: every fault, and a healthy lab, for each of N seeds. It also explains the
 * labs in `reported/` and in `captures/problems/`.
 *
 *   npm run hit-rate -- [--seed S] [--count N] [--update]
 *
 * The exit status is 1 if a fix is wrongly called verified, if a healthy lab gets a cause, or if the result for a
 * reported lab or a known problem has changed. `--update` records the present results of the reported labs.
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { FAULT_NAMES } from "./faults.ts";
import { judge, judgeReported, RECORDED, REPORTED, RESULTS_FILE } from "./hit-rate.ts";
import { EXPLAINED, explainProblem, PROBLEMS } from "./problems.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "4" },
    update: { type: "boolean" },
  },
});
const seeds = Array.from({ length: Number(values.count) }, (_, i) => Number(values.seed) + i);
const faulty = seeds.flatMap((seed) => FAULT_NAMES.map((name) => judge(name, seed)));
const falseAlarms = seeds.map((seed) => judge(null, seed)).filter(({ isRight }) => !isRight);
const misses = faulty.filter(({ isRight, fix }) => !isRight || fix !== "works");
for (const { summary, fix } of [...misses, ...falseAlarms]) console.log(`${summary} (fix: ${fix})`);
const falseFixes = faulty.filter(({ fix }) => fix === "false").length;
console.log(`right cause and machine: ${faulty.filter(({ isRight }) => isRight).length} of ${faulty.length}`);
console.log(
  `working fix: ${faulty.filter(({ fix }) => fix === "works").length}; wrongly verified: ${falseFixes}`,
);
console.log(`causes in ${seeds.length} healthy labs: ${falseAlarms.length}`);
const reported = Object.keys(REPORTED)
  .sort()
  .map((name) => ({
    name,
    isFaulty: !REPORTED[name].causes.test(""),
    ...judgeReported(name),
  }));
for (const { summary, fix, isRight, isFaulty } of reported)
  if (!isRight || (isFaulty && fix !== "works")) console.log(`${summary} (fix: ${fix})`);
const real = reported.filter(({ isFaulty }) => isFaulty);
console.log(
  `reported faults: ${real.length}; right causes: ${real.filter(({ isRight }) => isRight).length}; working fix: ${real.filter(({ fix }) => fix === "works").length}`,
);
const changed = reported.filter(({ name, result }) => result !== RECORDED[name]);
for (const { name, result } of changed)
  console.log(`changed: ${name}\n  was: ${RECORDED[name]}\n  now: ${result}`);
if (values.update) {
  const results = Object.fromEntries(reported.map(({ name, result }) => [name, result]));
  writeFileSync(RESULTS_FILE, `${JSON.stringify(results, null, 2)}\n`);
}
const harmful = reported.filter(({ isFaulty, isRight, fix }) => fix === "false" || (!isFaulty && !isRight));
const unexplained = EXPLAINED.filter((name) => explainProblem(name) !== PROBLEMS[name][2]);
console.log(`known problems with another result than expected: ${unexplained.join(", ") || "none"}`);
const failures = [...falseAlarms, ...harmful, ...unexplained, ...(values.update ? [] : changed)];
process.exitCode = falseFixes + failures.length > 0 ? 1 : 0;
