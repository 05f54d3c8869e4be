/** Defines `meshwire stitch`. */
import type { Command } from "commander";
import type { StitchFlags } from "../stitch/stitch.ts";
import type { CommandContext } from "./common.ts";

export function addStitch(program: Command, context: CommandContext): void {
  program
    .command("stitch")
    .summary("follow packets through the captures of several machines")
    .description(
      "Follow each packet through the tcpdump files of several machines, across NAT and tunnels, and report where failed connections were last seen. Record each file with `tcpdump -i any -s 256 -w NAME.pcap`.",
    )
    .argument("<files...>", "pcap or pcapng files, optionally gzipped, as FILE or NAME=FILE")
    .option("--filter <expression>", "examine only the connections that match a tcpdump filter")
    .option(
      "--unfiltered",
      "declare that tcpdump ran without a filter, so that a missing packet counts as evidence",
      false,
    )
    .option(
      "--dumps <path>",
      "node dump, or directory of dumps, to predict the dropping rule; repeatable",
      (path: string, previous: readonly string[] = []) => [...previous, path],
    )
    .option("--pcapng <file>", "write all frames as one capture, with packet IDs")
    .option("--report <file>", "write an HTML report")
    .option("--json <file>", "also write the result as JSON")
    .option("--packets", "list the frames of every packet in the JSON", false)
    .action(async (files: string[], flags: StitchFlags) => {
      const { stitchFiles } = await import("../stitch/stitch.ts");
      context.status = stitchFiles(files, flags, context.terminal);
    });
}
