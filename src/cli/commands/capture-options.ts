/** Defines the options that accompany `--captures`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { DEFAULT_SNAPLEN } from "../../engine/pcap/frame.ts";
import { flagOf } from "../../questions/options.ts";

function parseSnaplen(text: string): number | "auto" {
  if (text === "auto") return text;
  if (!/^\d+$/.test(text) || Number(text) > DEFAULT_SNAPLEN)
    throw new InvalidArgumentError(`Expected an integer from 0 to ${DEFAULT_SNAPLEN}, or auto.`);
  return Number(text);
}

/** Rejects `--captures -`, and `--snaplen auto` if no file would have the payload. */
export function requirePayloadFile(command: Command): void {
  if (command.getOptionValue("captures") === "-") {
    const name = command.options.some(({ long }) => long === "--stream") ? command.name() : "run";
    command.error(`--captures takes a directory; to pipe a capture, use \`meshwire ${name} LAB --stream -\``);
  }
  if (command.getOptionValue("snaplen") === "auto" && command.getOptionValue("captureFormat") === "pcap")
    command.error(
      "--snaplen auto keeps the payload in connections.pcapng, which --capture-format pcap does not write; omit one of them",
    );
}

/** A `preAction` hook that rejects these options without `--captures`. */
function requireCaptures(command: Command): void {
  requirePayloadFile(command);
  if (command.getOptionValue("captures") !== undefined) return;
  for (const key of ["captureFormat", "captureFilter", "snaplen"])
    if (command.getOptionValue(key) !== undefined) command.error(`${flagOf(key)} needs --captures DIR`);
}

/** Adds the options that shape the files of `--captures`. */
export const addCaptureOptions = (
  command: Command,
  check: (command: Command) => void = requireCaptures,
): Command =>
  command
    .addOption(
      new Option(
        "--capture-format <name>",
        "write all files (pcapng), or only the plain file of each interface (pcap, faster)",
      ).choices(["pcapng", "pcap"]),
    )
    .option("--capture-filter <expr>", "write only the frames that match a tcpdump filter")
    .option(
      "--snaplen <bytes>",
      "write only the first bytes of each frame; auto writes the payload of a long connection only once",
      parseSnaplen,
    )
    .hook("preAction", check);
