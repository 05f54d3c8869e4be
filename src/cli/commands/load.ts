/** Defines `meshwire load`. */
import { type Command, Option } from "commander";
import { LOAD } from "../../questions/load/question.ts";
import type { LoadFlags } from "../load/job.ts";
import { addCaptureOptions } from "./capture-options.ts";
import { type CommandContext, jobsOption, realOption, setUpOptions, watchOption } from "./common.ts";
import { groupOptions } from "./option-groups.ts";
import { addFiles, describeQuestion } from "./question.ts";
import { listOption } from "./repeats.ts";
import { resultOptions } from "./result-options.ts";

const OPTION_GROUPS = {
  "Main options:": ["--from", "--to", "--set", "--report", "--verbose"],
  "The requests:": ["--rate", "--duration", "--timeout", "--keep-alive", "--host", "--insecure"],
  "Failures:": ["--at", "--each-failure", "--for", "--together", "--sites", "--site"],
  "Assertions:": ["--max-outage", "--max-failed", "--max-p95", "--max-p99", "--allow-service"],
  "Stored results:": ["--json", "--csv", "--baseline", "--tolerance"],
  "Captures:": ["--captures", "--capture-format", "--capture-filter", "--snaplen"],
};

export function addLoad(program: Command, context: CommandContext): void {
  const command = resultOptions(setUpOptions(addFiles(describeQuestion(program, LOAD), LOAD)), "a run")
    .addOption(
      new Option("--together", "like --each-failure, but fail the workers that are off the path in one run")
        .implies({ eachFailure: true })
        .conflicts("for"),
    )
    .addOption(
      new Option("--sites", "like --each-failure, and also crash and isolate each site as a whole").implies({
        eachFailure: true,
      }),
    )
    .addOption(
      listOption(
        "--site <name=machines>",
        "like --sites, for a site such as west=n1,n2 (repeatable)",
      ).implies({ eachFailure: true }),
    )
    .addOption(realOption())
    .addOption(jobsOption())
    .addOption(watchOption())
    .option("-v, --verbose", "also print the links, the tasks and the definitions of the figures")
    .option("--captures <dir>", "write capture files, in one subdirectory per run");
  addCaptureOptions(command).action(async (words: string[], flags: LoadFlags) => {
    const all = flags.for === undefined ? flags : { ...flags, eachFailure: true };
    context.status = await (await import("../load/load.ts")).loadFiles(
      words,
      all,
      context.terminal,
      context.line,
    );
  });
  groupOptions(command, OPTION_GROUPS);
}
