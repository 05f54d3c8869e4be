/** Writes the HTML report of a run: one file that a browser opens without a server. */

import { dirname, join, relative, sep } from "node:path";
import type { LabFileRun } from "../../lab/file/run.ts";
import type { Report, RunAnswer } from "../../report/model.ts";
import { ReportBuilder } from "../../report/report.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import { fileNames } from "../io/file-name.ts";
import { writeFileWithParents } from "../io/files.ts";
import { htmlPage } from "../io/html-page.ts";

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
  const pcapngOf = (capture: string) => {
    if (captures === null) return "";
    const file = join(captures, fileNames([capture], process.platform)[0], "all.pcapng");
    return relative(dirname(path), file).split(sep).map(encodeURIComponent).join("/");
  };
  const builder = new ReportBuilder(run, pcapngOf);
  return {
    after: () => builder.after(),
    write: (answer) => tryOutput(() => writeReport(path, { ...builder.finish(), run: answer })),
  };
}

/** Writes a report as one HTML file, creating its parent directories. */
export function writeReport(path: string, report: Report): void {
  const fallback = "`meshwire trace` prints packet paths as text.";
  writeFileWithParents(path, htmlPage({ name: "report", title: report.title, data: report, fallback }));
}
