/** Measures whole lab files, from parsing to the last command. */
import { readFileSync } from "node:fs";
import { cpuNs } from "../src/cli/bench/cpu-time.ts";
import { loadLabFile } from "../src/lab/file/load.ts";
import { LabFileRun } from "../src/lab/file/run.ts";
import { bestInTurns, type Row } from "./measure.ts";

/** Benchmarks run in the root of the checkout. */
const PAGE = "captures/ingress.md";
const PASSES = 15;

function pageRow(traces: boolean): Row {
  const source = readFileSync(PAGE, "utf8");
  const start = cpuNs();
  const run = new LabFileRun(loadLabFile("ingress.md", source), { traces, recordRun: false });
  run.run();
  if (run.failures > 0) throw new Error(`${run.failures} commands of captures/ingress.md failed`);
  const ns = cpuNs() - start;
  return { group: "labs", name: `captures/ingress.md${traces ? ", with comments" : ""}`, ns, note: "" };
}

export function labRows(): Row[] {
  return bestInTurns(PASSES, [() => pageRow(false), () => pageRow(true)]);
}
