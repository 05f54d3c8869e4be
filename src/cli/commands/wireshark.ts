/** Defines `meshwire wireshark`. */
import type { Command } from "commander";
import type { LabChoice } from "../io/files.ts";
import { addLabCommand, type CommandContext, seedOption, setOption, withExample } from "./common.ts";

interface WiresharkFlags extends LabChoice {
  readonly tshark: boolean;
}

export function addWireshark(program: Command, context: CommandContext): void {
  withExample(addLabCommand(program, "wireshark"), "my-lab.md")
    .summary("open a capture or a running lab in Wireshark")
    .description(
      "Open a capture file in Wireshark with meshwire's columns, colours, filter buttons and keys. With a lab file, run the lab and show its frames as they happen. Your own Wireshark settings are not changed.",
    )
    .argument("<file>", "capture file, or lab file (*.md)")
    .argument("[arguments...]", "further arguments for Wireshark or tshark, after `--`")
    .option("--tshark", "run tshark instead of Wireshark", false)
    .addOption(seedOption())
    .addOption(setOption())
    .action(async (file: string, args: string[], { seed, set, tshark }: WiresharkFlags, command: Command) => {
      const isLab = /\.(md|markdown)$/i.test(file);
      if (!isLab && set !== undefined) command.error("--set needs a lab file; a capture has no parameters");
      const { findViewer } = await import("../wireshark/viewer.ts");
      const viewer = findViewer(tshark ? "tshark" : "wireshark");
      if (!isLab) {
        context.status = await (await import("../wireshark/view-file.ts")).viewFile(file, viewer, args);
        return;
      }
      const { viewLab } = await import("../wireshark/view-lab.ts");
      const options = { seed, set, program: viewer, args, isTshark: tshark };
      context.status = await viewLab(file, options, context.terminal);
    });
}
