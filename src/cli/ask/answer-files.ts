/** Asks a question, and writes its answer to the files of `--report`, `--script` and `--patch`. */

import { CHECK, type Checked, isAboutCluster } from "../../questions/check.ts";
import { failUsage } from "../../questions/ends.ts";
import type { Explanation } from "../../questions/explain/types.ts";
import type { Given } from "../../questions/options.ts";
import type { Answer, Question, Subject } from "../../questions/question.ts";
import type { Traced } from "../../questions/trace.ts";
import type { Assessed } from "../../repair/plan/assess.ts";
import { checkReport } from "../../report/check-report.ts";
import { traceReport } from "../../report/report.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import { prepareOutputFile } from "../io/files.ts";
import { writeReport } from "../io/html-page.ts";
import { checkImageFormat } from "../io/image.ts";
import type { Terminal } from "../io/terminal.ts";
import { type LabFlags, readSetUps } from "../setup.ts";
import { askFiles } from "./ask.ts";
import { writePatch } from "./patch.ts";
import { writeScript } from "./script.ts";

export type AnswerFiles = Readonly<Partial<Record<"report" | "script" | "patch", string>>>;

/** Returns the exit status. The question does not get the names of the files, because it would read a script as an input of the lab. */
export function askAndWrite(
  question: Question,
  operands: readonly string[],
  { report, script, patch, ...flags }: LabFlags & Given & AnswerFiles,
  terminal: Terminal,
): number {
  checkImageFormat(report);
  const isCheck = question.name === CHECK.name;
  const flag = report !== undefined ? "--report" : script !== undefined ? "--script" : "--patch";
  const readOne: typeof readSetUps = (...args) => {
    const setUps = readSetUps(...args);
    if (setUps.length > 1) failUsage(`${question.name}: ${flag} needs one lab; give one value to each --set`);
    if (isCheck && !isAboutCluster(setUps[0].loaded.spec, flags))
      failUsage(
        report === undefined
          ? "check: --script needs a cluster, because only that gets a plan"
          : "check: --report shows a cluster; for one path, use `meshwire run --report`",
      );
    for (const path of [report, script, patch]) if (path !== undefined) prepareOutputFile(path);
    return setUps;
  };
  const reportOf = (answer: object, subject: Subject) =>
    isCheck
      ? checkReport(subject.loaded!, subject.live.lab, answer as Answer<Checked>)
      : traceReport(subject, answer as Answer<Traced>);
  return askFiles(question, operands, flags, terminal, readOne, (answer, subject) => {
    const lines: string[] = [];
    if (report !== undefined && tryOutput(() => writeReport(report, reportOf(answer, subject))))
      lines.push(`Report: ${report}\n`);
    if (script !== undefined)
      lines.push(writeScript(script, subject.loaded!, subject.live.lab, answer as Assessed));
    if (patch !== undefined) lines.push(writePatch(patch, (answer as Explanation).fix?.edits));
    return lines.join("");
  });
}
