/** Defines `meshwire bench`. */
import { type Command, Option } from "commander";
import type { BenchFlags } from "../bench/bench.ts";
import {
  addLabCommand,
  type CommandContext,
  integerUpTo,
  jobsOption,
  LAB_FILE_HELP,
  parseAssignment,
  parsePercent,
  rejectSecondSeed,
  seedOption,
} from "./common.ts";

const MAX_FLOWS = 50_000;
/** The largest UDP payload over IPv4. */
const MAX_BYTES = 65_507;

export function addBench(program: Command, context: CommandContext): void {
  addLabCommand(program, "bench")
    .summary("measure a path's throughput, latency and overhead")
    .description(
      "Run a lab file, then measure the path between two endpoints (rules, translations, tunnel overhead), its goodput and request latency, and the emulator's CPU time. With several values in --set, it compares them, and measures CPU time only with --json, --bytes or --capture-cost. The exit status is 1 if the path is broken or worse than the baseline, and 2 if that is undecided.",
    )
    .argument("<lab>", LAB_FILE_HELP)
    .option("--from <machine[/netns]>", "sending machine or namespace (default: the only client)")
    .option(
      "--to <host:port[/udp]>",
      "destination address or name; TCP unless /udp is given (default: the only published port)",
    )
    .option(
      "--set <name=values>",
      "compare values of a parameter, `profile` or `seed`: A,B,C or FROM..TO[:STEP] (repeatable)",
      parseAssignment,
    )
    .addOption(seedOption())
    .hook("preAction", rejectSecondSeed)
    .addOption(jobsOption())
    .option("--kernel", "also measure a copy of the lab in this computer's Linux kernel")
    .option("--baseline <file>", "fail if the path or the network is worse than in an earlier --json")
    .option("--tolerance <percent>", "allowed change from the baseline (default: 5)", parsePercent)
    .option("--report <file>", "write an HTML page with plots")
    .option(
      "--flows <n>",
      "TCP connections or UDP source ports while measuring CPU time",
      integerUpTo(MAX_FLOWS),
      64,
    )
    .option(
      "--bytes <n>",
      "payload per packet while measuring CPU time (default: 18 for UDP, the MSS for TCP)",
      integerUpTo(MAX_BYTES),
    )
    .option("--capture-cost", "capture on all interfaces while measuring CPU times", false)
    .addOption(
      new Option("--captures", "the first name of --capture-cost").hideHelp().implies({ captureCost: true }),
    )
    .option("--json <file>", "write the results as JSON")
    .action(async (file: string, { seed, ...flags }: BenchFlags & { readonly seed?: number }) => {
      const { benchLabFile } = await import("../bench/bench.ts");
      const set = seed === undefined ? flags.set : { seed: String(seed), ...flags.set };
      context.status = await benchLabFile(file, { ...flags, set }, context.terminal);
    });
}
