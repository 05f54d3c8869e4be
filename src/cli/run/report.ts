/** Writes the HTML report of a run: one file that a browser opens without a server. */

import { join } from "node:path";
import type { LabFileRun } from "../../lab/file/run.ts";
import type { RunAnswer } from "../../report/model.ts";
import { ReportBuilder } from "../../report/report.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import { fileNames } from "../io/file-name.ts";
import { linkFrom, writeReport } from "../io/html-page.ts";

export interface ReportFile {
  /** Must be called after each command. */
  after(): void;
  /** Returns whether the file was written. */
  write(answer: RunAnswer): boolean;
}

/**
 * Starts collecting a report. `captures` is the directory of the capture files to link to, or null if none
 * are written.
 */
export function reportFile(path: string, run: LabFileRun, captures: string | null): ReportFile {
  const pcapngOf = (capture: string) =>
    captures === null
      ? ""
      : linkFrom(path, join(captures, fileNames([capture], process.platform)[0], "all.pcapng"));
  const builder = new ReportBuilder(run, pcapngOf);
  return {
    after: () => builder.after(),
    write: ({ mismatches, ...verdict }) =>
      tryOutput(() => writeReport(path, { ...builder.finish(), mismatches, verdict })),
  };
}
