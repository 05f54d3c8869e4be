/** Defines `meshwire check`, which can also write an HTML report. */

import type { Command } from "commander";
import { CHECK, type Checked, isAboutCluster } from "../../questions/check.ts";
import { failUsage } from "../../questions/ends.ts";
import type { Given } from "../../questions/options.ts";
import type { Subject } from "../../questions/question.ts";
import type { LabFlags } from "../setup.ts";
import { type CommandContext, setUpOptions, watchOption } from "./common.ts";
import { addFiles, describeQuestion } from "./question.ts";

export function addCheck(program: Command, context: CommandContext): void {
  setUpOptions(addFiles(describeQuestion(program, CHECK), CHECK))
    .option("--report <file>", "for a cluster, write an HTML report with the table and the plan on the map")
    .addOption(watchOption())
    .action(async (files: string[], flags: LabFlags & Given & { readonly report?: string }) => {
      context.seed = flags.seed ?? null;
      const { report } = flags;
      const { askFiles } = await import("../ask/ask.ts");
      if (report === undefined) {
        context.status = askFiles(CHECK, files, flags, context.terminal);
        return;
      }
      const { readSetUps } = await import("../setup.ts");
      const { checkReport } = await import("../../report/check-report.ts");
      const { writeReport } = await import("../run/report.ts");
      const readOne: typeof readSetUps = (...args) => {
        const setUps = readSetUps(...args);
        if (setUps.length > 1) failUsage("check: --report needs one lab; give one value to each --set");
        if (!isAboutCluster(setUps[0].loaded.spec, flags))
          failUsage("check: --report shows a cluster; for one path, use `meshwire run --report`");
        return setUps;
      };
      const write = (answer: object, { loaded, live }: Subject): string => {
        writeReport(report, checkReport(loaded!, live.lab, answer as Checked));
        return `Report: ${report}\n`;
      };
      context.status = askFiles(CHECK, files, flags, context.terminal, readOne, write);
    });
}
