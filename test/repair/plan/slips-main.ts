/**
 * Judges the plans for clusters with one wrong line, until it has seen so many faults. A slip that breaks nothing does not count.
 * Usage: node test/repair/plan/slips-main.ts [--seed S] [--count N] [--print] [SEED...]
 */

import { parseArgs } from "node:util";
import { useNativeCrypto } from "../../../src/cli/native-crypto.ts";
import { judgeSlip, slipLab } from "./slips.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: "string", default: "1" },
    count: { type: "string", default: "40" },
    print: { type: "boolean" },
  },
});
useNativeCrypto();
const grades: string[] = [];
for (let i = 0; positionals.length > 0 ? i < positionals.length : grades.length < Number(values.count); i++) {
  const seed = Number(positionals[i] ?? Number(values.seed) + i);
  const lab = slipLab(seed);
  if (values.print) {
    console.log(lab.source);
    break;
  }
  const { grade, isCited, causes, steps } = judgeSlip(lab);
  console.log(`seed ${seed}: ${grade}${isCited ? ", cited" : ""} [${lab.mistakes}]`);
  if (grade === "not-needed") continue;
  console.log([...causes, `=> ${steps}`].map((line) => `  ${line}`).join("\n"));
  grades.push(grade);
  if (grade.startsWith("WRONG")) process.exitCode = 1;
}
for (const grade of new Set(grades)) console.log(`${grade}: ${grades.filter((one) => one === grade).length}`);
