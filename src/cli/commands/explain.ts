/** Defines `meshwire explain`, which can also write a patch. */

import type { Command } from "commander";
import { failUsage } from "../../questions/ends.ts";
import type { Explanation } from "../../questions/explain/types.ts";
import { EXPLAIN } from "../../questions/explain.ts";
import type { Given } from "../../questions/options.ts";
import type { LabFlags } from "../setup.ts";
import { type CommandContext, setUpOptions } from "./common.ts";
import { addFiles, describeQuestion } from "./question.ts";

export function addExplain(program: Command, context: CommandContext): void {
  setUpOptions(addFiles(describeQuestion(program, EXPLAIN), EXPLAIN))
    .option("--patch <file>", "write the fix as a unified diff of the lab's files")
    .action(
      async (operands: string[], { patch, ...flags }: LabFlags & Given & { readonly patch?: string }) => {
        context.seed = flags.seed ?? null;
        const { askFiles } = await import("../ask/ask.ts");
        const { writePatch } = await import("../ask/patch.ts");
        const { readSetUps } = await import("../setup.ts");
        const { prepareOutputFile } = await import("../io/files.ts");
        const read: typeof readSetUps = (...args) => {
          const setUps = readSetUps(...args);
          if (patch !== undefined && setUps.length > 1)
            failUsage("explain: --patch needs one lab; give one value to each --set");
          if (patch !== undefined) prepareOutputFile(patch);
          return setUps;
        };
        context.status = askFiles(EXPLAIN, operands, flags, context.terminal, read, (answer) =>
          patch === undefined ? "" : writePatch(patch, (answer as Explanation).fix?.edits),
        );
      },
    );
}
