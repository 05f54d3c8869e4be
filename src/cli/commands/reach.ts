/** Defines `meshwire reach` and `meshwire diff`, which also read rule files. */

import type { Command } from "commander";
import { DIFF, REACH } from "../../questions/reach.ts";
import type { DiffFlags } from "../reach/reach.ts";
import type { LabFlags } from "../setup.ts";
import { type CommandContext, seedOption, setOption, setUpOptions } from "./common.ts";
import { addFiles, describeQuestion } from "./question.ts";

export function addReach(program: Command, context: CommandContext): void {
  setUpOptions(addFiles(describeQuestion(program, REACH), REACH)).action(
    async (files: string[], flags: LabFlags) => {
      const { reachFiles } = await import("../reach/reach.ts");
      context.status = reachFiles(files, flags, context.terminal);
    },
  );
}

export function addDiff(program: Command, context: CommandContext): void {
  describeQuestion(program, DIFF)
    .argument("<before>", "a lab file, a rule file, a dump, or a directory of dumps")
    .argument("[after]", "the changed version; not needed with --run")
    .addOption(seedOption())
    .addOption(setOption())
    .action(async (before: string, after: string | undefined, flags: DiffFlags) => {
      const { diffFiles } = await import("../reach/reach.ts");
      context.status = diffFiles(before, after, flags, context.terminal);
    });
}
