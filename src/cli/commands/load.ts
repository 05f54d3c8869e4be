/** Defines `meshwire load`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import type { LoadFlags } from "../load/job.ts";
import {
  captureFilterOption,
  captureFormatOption,
  requireCaptures,
  snaplenOption,
} from "./capture-options.ts";
import {
  addLabCommand,
  type CommandContext,
  jobsOption,
  parseAssignment,
  realOption,
  rejectSecondSeed,
  seedOption,
} from "./common.ts";
import { withSenderOptions } from "./sender.ts";

function parseNumber(text: string): number {
  if (!/^\d*\.?\d+$/.test(text)) throw new InvalidArgumentError("Expected a number, such as 10.");
  return Number(text);
}

const collect = (text: string, before: string[] = []): string[] => [...before, text];

export function addLoad(program: Command, context: CommandContext): void {
  withSenderOptions(addLabCommand(program, "load"), "send from")
    .summary("count the requests that a failure or an update loses")
    .description(
      "Run a lab file, then send HTTP requests at a fixed rate while commands run. Report each outage with its cause. The exit status is 1 if an assertion fails, and 2 if that is undecided or a command fails.",
    )
    .usage("[options] <files...> <url>")
    .argument("<files-and-url...>", "one lab file or node dumps, then the URL")
    .option("--rate <n>", "requests per second (default: 10)", parseNumber)
    .option(
      "--duration <time>",
      "length of the run in virtual time (default: 60s, or 90s for --each-failure on Kubernetes)",
    )
    .option("--timeout <time>", "time limit of one request (default: 2s)")
    .option("--keep-alive", "reuse connections")
    .option("--host <name>", "name for the Host header and TLS")
    .option("-k, --insecure", "accept any certificate")
    .option(
      "--at <command>",
      "run a command at a given time, such as '10s lab$ crash n2' (repeatable)",
      collect,
    )
    .option(
      "--each-failure",
      "repeat the run for each possible crash, link cut and NAT flush; each starts at 10s",
    )
    .addOption(
      new Option("--sites", "like --each-failure, and also crash and isolate each site as a whole").implies({
        eachFailure: true,
      }),
    )
    .addOption(
      new Option("--site <name=machines>", "like --sites, for a site such as west=n1,n2 (repeatable)")
        .argParser(collect)
        .implies({ eachFailure: true }),
    )
    .option(
      "--allow-service <name>",
      "count a response from this other service as a success (repeatable)",
      collect,
    )
    .option("--max-outage <time>", "fail if an outage is longer, or does not recover")
    .option("--max-failed <n>", "fail if more requests fail", parseNumber)
    .option(
      "--set <name=values>",
      "compare values of a parameter, `profile` or `seed`: A,B,C or FROM..TO[:STEP] (repeatable)",
      parseAssignment,
    )
    .addOption(realOption())
    .addOption(seedOption())
    .hook("preAction", rejectSecondSeed)
    .addOption(jobsOption())
    .option("--report <file>", "write an HTML page with plots")
    .option("--captures <dir>", "write capture files, in one subdirectory per run")
    .addOption(captureFormatOption())
    .addOption(captureFilterOption())
    .addOption(snaplenOption())
    .hook("preAction", requireCaptures)
    .option("--json <file>", "write the results as JSON")
    .action(async (words: string[], flags: LoadFlags) => {
      context.status = await (await import("../load/load.ts")).loadFiles(words, flags, context.terminal);
    });
}
