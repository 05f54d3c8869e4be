/** Defines `meshwire stitch`. */

import type { Command } from "commander";
import { STITCH } from "../../questions/stitch/question.ts";
import type { StitchFlags } from "../stitch/stitch.ts";
import type { CommandContext } from "./common.ts";
import { addFiles, describeQuestion } from "./question.ts";

export function addStitch(program: Command, context: CommandContext): void {
  addFiles(describeQuestion(program, STITCH), STITCH)
    .option("--pcapng <file>", "write all frames as one capture, with packet IDs")
    .option("--report <file>", "write an HTML report; NAME.svg gives its map")
    .option("--packets", "list the frames of every packet in the JSON", false)
    .action(async (files: string[], flags: StitchFlags) => {
      const { stitchFiles } = await import("../stitch/stitch.ts");
      context.status = stitchFiles(files, flags, context.terminal);
    });
}
