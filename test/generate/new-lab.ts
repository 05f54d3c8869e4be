/** Runs the lab that `meshwire new --from` writes. */
import { readFileSync } from "node:fs";
import { readLabFile } from "../../src/cli/io/files.ts";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { createLabFrom } from "../../src/cli/new/from.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";

const terminal = { ...processTerminal(), out() {} };

/** `failed` has the commands that failed, and then the doubts. */
export function runLabFrom(lab: string, ...paths: string[]) {
  createLabFrom(lab, paths, terminal);
  const run = new LabFileRun(readLabFile(lab, null), { traces: false, recordRun: false });
  run.run();
  return {
    lab,
    run,
    text: readFileSync(lab, "utf8"),
    output: run.results.map(({ result }) => result.text).join(""),
    failed: [
      ...run.results
        .filter(({ ok }) => ok === false)
        .map(({ command, result }) => `${command.text}\n${result.text}`),
      ...run.judgement.doubts.map(({ what }) => what),
    ],
  };
}
