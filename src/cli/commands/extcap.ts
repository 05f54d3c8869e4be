/** Defines `meshwire extcap`. Its hidden options are the calls that Wireshark makes (extcap(4)). */
import { Argument, type Command, Option } from "commander";
import { UsageError } from "../../util/errors.ts";
import { packageVersion } from "../package-root.ts";
import { addLabCommand, type CommandContext, withExample } from "./common.ts";

interface ExtcapFlags {
  readonly extcapInterfaces?: boolean;
  readonly extcapDlts?: boolean;
  readonly extcapConfig?: boolean;
  readonly extcapCaptureFilter?: string;
  readonly capture?: boolean;
  readonly fifo?: string;
  readonly lab?: string;
}

const CALL_OPTIONS = [
  "--extcap-interfaces",
  "--extcap-version [version]",
  "--extcap-interface <name>",
  "--extcap-dlts",
  "--extcap-config",
  "--extcap-capture-filter <filter>",
  "--capture",
  "--fifo <path>",
  "--lab <file>",
];

export function addExtcap(program: Command, context: CommandContext): void {
  const command = withExample(addLabCommand(program, "extcap"), "install")
    .summary("add meshwire to Wireshark's interfaces")
    .description(
      "Install a script for your user that lists meshwire among Wireshark's capture interfaces. A capture on that interface runs a lab file.",
    )
    .addArgument(new Argument("[action]", "what to do").choices(["install"]))
    .action(async (action: string | undefined, flags: ExtcapFlags) => {
      const { terminal } = context;
      if (action !== undefined) {
        const paths = (await import("../wireshark/extcap-install.ts")).installExtcap();
        terminal.out(
          `${paths.map((path) => `Wrote ${path}\n`).join("")}Restart Wireshark to see the interface "meshwire lab".\n`,
        );
      } else if (flags.capture === true) context.status = await capture(flags, context);
      else terminal.out(answer(flags));
    });
  for (const flags of CALL_OPTIONS) command.addOption(new Option(flags, "passed by Wireshark").hideHelp());
}

function answer({ extcapInterfaces, extcapDlts, extcapConfig, extcapCaptureFilter }: ExtcapFlags): string {
  if (extcapInterfaces)
    return `extcap {version=${packageVersion()}}\ninterface {value=meshwire}{display=meshwire lab}\n`;
  if (extcapDlts) return "dlt {number=1}{name=EN10MB}{display=Ethernet}\n";
  if (extcapConfig)
    return "arg {number=0}{call=--lab}{display=Lab file}{type=fileselect}{mustexist=true}{required=true}\n";
  if (extcapCaptureFilter !== undefined) return extcapCaptureFilter === "" ? "" : `${NO_FILTERS}\n`;
  throw new UsageError("missing action: run `meshwire extcap install`", 2);
}

const NO_FILTERS = "meshwire has no capture filters; use a display filter";

/** Runs the lab until Wireshark stops the capture. */
async function capture(
  { fifo, lab, extcapCaptureFilter = "" }: ExtcapFlags,
  { terminal }: CommandContext,
): Promise<number> {
  if (fifo === undefined) throw new UsageError("--capture needs --fifo", 2);
  // Wireshark waits until the pipe has been opened, even if the capture fails.
  const stream = await (await import("../capture/stream-output.ts")).openStream(fifo);
  if (lab === undefined)
    throw new UsageError("choose a lab file in the options of the meshwire interface", 2);
  if (extcapCaptureFilter !== "") throw new UsageError(NO_FILTERS, 2);
  const { runLive } = await import("../live/live.ts");
  // Wireshark shows anything on standard error as a failure.
  return await runLive(lab, { stream, forwards: [], taps: [], command: [] }, { ...terminal, err: () => {} });
}
