/** The options with which `bench` and `load` write their results, and compare them with earlier ones. */
import { type Command, Option } from "commander";
import { parsePercent } from "./common.ts";
import { asserting } from "./repeats.ts";

/** `subject` is what a baseline compares. */
export const resultOptions = (command: Command, subject: string): Command =>
  command
    .addOption(
      asserting(new Option("--baseline <file>", `fail if ${subject} is worse than in an earlier --json`)),
    )
    .option("--tolerance <percent>", "allowed change from the baseline (default: 5)", parsePercent)
    .option(
      "--report <file>",
      "write an HTML page with plots; NAME.svg gives one image, and NAME.md Markdown",
    )
    .option("--csv <file>", "write a row for each run");
