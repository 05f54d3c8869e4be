/** Defines `meshwire check`, which can also write an HTML report and a script. */

import type { Command } from "commander";
import { CHECK, type Checked, isAboutCluster } from "../../questions/check.ts";
import { failUsage } from "../../questions/ends.ts";
import type { Given } from "../../questions/options.ts";
import type { Subject } from "../../questions/question.ts";
import type { Assessed } from "../../repair/plan/assess.ts";
import { tryOutput } from "../io/failed-outputs.ts";
import type { LabFlags } from "../setup.ts";
import { type CommandContext, setUpOptions, watchOption } from "./common.ts";
import { addFiles, describeQuestion } from "./question.ts";

export function addCheck(program: Command, context: CommandContext): void {
  setUpOptions(addFiles(describeQuestion(program, CHECK), CHECK))
    .option("--report <file>", "for a cluster, write an HTML report with the table and the plan on the map")
    .option("--script <file>", "for a cluster, write the plan as a shell script that applies it over ssh")
    .addOption(watchOption())
    .action(
      async (
        files: string[],
        flags: LabFlags & Given & { readonly report?: string; readonly script?: string },
      ) => {
        context.seed = flags.seed ?? null;
        const { report, script } = flags;
        const { askFiles } = await import("../ask/ask.ts");
        if (report === undefined && script === undefined) {
          context.status = askFiles(CHECK, files, flags, context.terminal);
          return;
        }
        const { readSetUps } = await import("../setup.ts");
        const { checkReport } = await import("../../report/check-report.ts");
        const { writeReport } = await import("../run/report.ts");
        const { writeScript } = await import("../ask/script.ts");
        const { prepareOutputFile } = await import("../io/files.ts");
        const flag = report === undefined ? "--script" : "--report";
        const readOne: typeof readSetUps = (...args) => {
          const setUps = readSetUps(...args);
          if (setUps.length > 1) failUsage(`check: ${flag} needs one lab; give one value to each --set`);
          if (!isAboutCluster(setUps[0].loaded.spec, flags))
            failUsage(
              report === undefined
                ? "check: --script needs a cluster, because only that gets a plan"
                : "check: --report shows a cluster; for one path, use `meshwire run --report`",
            );
          for (const path of [report, script]) if (path !== undefined) prepareOutputFile(path);
          return setUps;
        };
        const write = (answer: object, { loaded, live }: Subject): string => {
          const hasReport =
            report !== undefined &&
            tryOutput(() => writeReport(report, checkReport(loaded!, live.lab, answer as Checked)));
          const written =
            script === undefined ? "" : writeScript(script, loaded!, live.lab, answer as Assessed);
          return hasReport ? `Report: ${report}\n${written}` : written;
        };
        // A script that an option names would be read as an input of the lab.
        context.status = askFiles(
          CHECK,
          files,
          { ...flags, script: undefined },
          context.terminal,
          readOne,
          write,
        );
      },
    );
}
