/** Measures whole lab files, from parsing to the last command. */
import { readFileSync } from "node:fs";
import { LabFileRun, loadLabFile } from "../src/lab/file/run.ts";
import { perUnit, type Row } from "./measure.ts";

/** Benchmarks run in the root of the checkout. */
const PAGE = "captures/ingress.md";

function pageRow(traces: boolean): Row {
  const source = readFileSync(PAGE, "utf8");
  const ns = perUnit(3, () => {
    const run = new LabFileRun(loadLabFile("ingress.md", source), { traces, recordRun: false });
    run.run();
    if (run.failures > 0) throw new Error(`${run.failures} commands of captures/ingress.md failed`);
    return 1;
  });
  return { group: "labs", name: `captures/ingress.md${traces ? ", with comments" : ""}`, ns, note: "" };
}

export function labRows(): Row[] {
  // A lab runs so much code that the first row would otherwise still pay for compiling it.
  pageRow(true);
  return [pageRow(false), pageRow(true)];
}
