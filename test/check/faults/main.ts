/**
 * Judges `check` on clusters with random faults. README.md has the options and the criteria.
 * Usage: node test/check/faults/main.ts [--count N] [--seed S] [OPTION...] [SEED...]
 */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { ClusterCheck } from "../../../src/repair/plan/types.ts";
import type { Grades } from "./grade.ts";
import { FAULT_KINDS, type Kind } from "./grammar.ts";
import { check, dumpsOf, grade, printedCommands } from "./judge.ts";
import { drawSpecimen, promptsOf, type Specimen } from "./specimen.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "20" },
    kind: { type: "string", multiple: true },
    out: { type: "string" },
    "no-plans": { type: "boolean" },
    verbose: { type: "boolean", short: "v" },
  },
});
const seeds =
  positionals.length > 0
    ? positionals.map(Number)
    : Array.from({ length: Number(values.count) }, (_, i) => Number(values.seed) + i);
if (seeds.length === 0 || !seeds.every((seed) => Number.isInteger(seed) && seed >= 0))
  throw new Error("the seeds and --count must be whole numbers");
const kinds = (values.kind ?? FAULT_KINDS) as Kind[];
if (!kinds.every((kind) => FAULT_KINDS.includes(kind)))
  throw new Error(`--kind must be one of ${[...new Set(FAULT_KINDS)].join(", ")}`);

/** Draws a specimen and its dumps, unless `directory` has them from an earlier run. */
function inputOf(seed: number, directory: string | undefined) {
  const read = (name: string) => readFileSync(join(directory!, name), "utf8");
  if (directory !== undefined && existsSync(join(directory, "truth.json"))) {
    const specimen: Specimen = JSON.parse(read("truth.json"));
    return {
      specimen,
      dumps: specimen.dumped.map((one) => ({ name: `${one}.dump`, text: read(`${one}.dump`) })),
    };
  }
  const specimen = drawSpecimen(seed, kinds);
  const dumps = dumpsOf(specimen);
  if (directory !== undefined) {
    mkdirSync(directory, { recursive: true });
    for (const { name, text } of dumps) writeFileSync(join(directory, name), text);
    writeFileSync(join(directory, "lab.md"), specimen.source);
    writeFileSync(join(directory, "truth.json"), JSON.stringify(specimen));
  }
  return { specimen, dumps };
}

function title({ cluster: { variant, layout, isEncrypted }, changes, dumped }: Specimen): string {
  const input = dumped.length > 0 ? `dumps of ${dumped.join(" ")}` : "lab";
  return [
    variant,
    layout,
    ...(isEncrypted ? ["encrypted"] : []),
    input,
    ...changes.map(({ kind }) => kind),
  ].join(", ");
}

const details = ({ changes, failure }: Specimen, result: ClusterCheck): string[] => [
  ...promptsOf(changes).map((line) => `change: ${line}`),
  ...(failure ? [`fails: ${failure}`] : []),
  `verdict: ${result.verdict}; plan: ${result.plan.status}`,
  ...result.causes.map(({ code, machine, message }) => `cause: ${code} on ${machine}: ${message}`),
  ...result.doubts.map(({ what }) => `doubt: ${what}`),
  ...printedCommands(result).map(({ machine, command }) => `fix: ${machine}$ ${command.split("\n")[0]}`),
];

function judgeSeed(seed: number): Grades {
  const directory = values.out && join(values.out, [seed, ...(values.kind ?? [])].join("-"));
  const { specimen, dumps } = inputOf(seed, directory);
  const began = process.cpuUsage();
  const result = check(specimen, dumps, !values["no-plans"]);
  const cpuS = (process.cpuUsage(began).user / 1e6).toFixed(1);
  const grades = grade(specimen, result, !values["no-plans"]);
  const missed = Object.keys(grades).filter((criterion) => !grades[criterion]);
  console.log(
    `seed ${seed} (${title(specimen)}; ${cpuS} s): ${missed.length > 0 ? `MISSED ${missed.join("; ")}` : "ok"}`,
  );
  if (missed.length > 0 || values.verbose) {
    for (const line of details(specimen, result)) console.log(`  ${line}`);
    console.log(directory ? `  files: ${directory}` : specimen.source);
  }
  return grades;
}

const all = seeds.map((seed): Grades => {
  try {
    return { ...judgeSeed(seed), "all: no error": true };
  } catch (error) {
    console.log(`seed ${seed}: ERROR ${(error as Error).stack}`);
    return { "all: no error": false };
  }
});
for (const criterion of [...new Set(all.flatMap(Object.keys))].sort()) {
  const count = all.filter((grades) => criterion in grades).length;
  const missed = seeds.filter((_, i) => all[i][criterion] === false);
  console.log(
    `${criterion}: ${count - missed.length} of ${count}${missed.length > 0 ? `; not ${missed.join(" ")}` : ""}`,
  );
  if (missed.length > 0) process.exitCode = 1;
}
