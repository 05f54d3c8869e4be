/**
 * Command-line parsing for tcpdump 4.99.3. As with getopt, flags may be combined and a value may be attached.
 */

import type { StampStyle } from "../../../analysis/dissect/time-stamp.ts";
import { DEFAULT_SNAPLEN } from "../../../engine/pcap/frame.ts";
import type { FrameDirection } from "../../../engine/pcap/recorder.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { DumpFormat } from "./dump-text.ts";

export class TcpdumpArgs {
  /** -i: the device, or null for the default. */
  device: string | null = null;
  count: number | null = null;
  link: boolean = false;
  verbose: number = 0;
  quiet: boolean = false;
  absoluteSeq: boolean = false;
  stamp: StampStyle = 0;
  promiscuous: boolean = true;
  /** -Q: capture only inbound or outbound frames; null captures both. */
  direction: FrameDirection | null = null;
  /** -#: number the frames. */
  numbered: boolean = false;
  /** --count: print only the number of frames in a file. */
  countsOnly: boolean = false;
  /** -K: do not verify checksums. */
  unchecked: boolean = false;
  /** -A, -x, -X: the format of the packet dump. */
  dump: DumpFormat = { kind: "", withLink: false };
  /** -D: list the devices. */
  listsDevices: boolean = false;
  /** -l, -U: flush the output after each line. */
  lineBuffered: boolean = false;
  /** -s: the maximum number of bytes captured per packet. */
  snapLen: number = DEFAULT_SNAPLEN;
  writeFile: string | null = null;
  readFile: string | null = null;
  filter: string = "";
}

const WITH_VALUE = "BcCEFGijMQrsTVwWyzZ";
const FLAGS = "AbdDefhHIJKlLnNOpqStuUvxX#";
/** Options without effect: there is no name lookup, filter optimiser, capture buffer or other user. */
const WITHOUT_EFFECT = "nNOBZ";

/** Maps long options to their short forms. */
const LONGS = {
  "buffer-size": "B",
  "list-interfaces": "D",
  interface: "i",
  "dont-verify-checksums": "K",
  "no-optimize": "O",
  "no-promiscuous-mode": "p",
  direction: "Q",
  "snapshot-length": "s",
  "absolute-tcp-sequence-numbers": "S",
  "packet-buffered": "U",
  "relinquish-privileges": "Z",
  number: "#",
  count: "count",
  "immediate-mode": "n",
};

function flag(args: TcpdumpArgs, letter: string): void {
  switch (letter) {
    case "e":
      args.link = true;
      return;
    case "v":
      args.verbose++;
      return;
    case "q":
      args.quiet = true;
      return;
    case "S":
      args.absoluteSeq = true;
      return;
    case "t":
      if (args.stamp === 5)
        throw new UsageError("tcpdump: only -t, -tt, -ttt, -tttt and -ttttt are supported", 1);
      args.stamp++;
      return;
    case "p":
      args.promiscuous = false;
      return;
    case "l":
    case "U":
      args.lineBuffered = true;
      return;
    case "A":
    case "x":
    case "X": {
      const kind = letter === "A" ? "ascii" : letter === "x" ? "hex" : "both";
      args.dump = { kind, withLink: args.dump.kind === kind && letter !== "A" };
      return;
    }
    case "D":
      args.listsDevices = true;
      return;
    case "K":
      args.unchecked = true;
      return;
    case "#":
      args.numbered = true;
      return;
    default:
      if (!WITHOUT_EFFECT.includes(letter)) throw new NotModelledError(`tcpdump -${letter}`);
  }
}

function value(args: TcpdumpArgs, letter: string, text: string): void {
  switch (letter) {
    case "i":
      args.device = text;
      return;
    case "c":
      if (!/^[0-9]+$/.test(text) || Number(text) === 0) {
        throw new UsageError(`tcpdump: invalid packet count ${text}`, 1);
      }
      args.count = Number(text);
      return;
    case "w":
      args.writeFile = text;
      return;
    case "r":
      args.readFile = text;
      return;
    case "s":
      if (!/^[0-9]+$/.test(text) || Number(text) > DEFAULT_SNAPLEN)
        throw new UsageError(`tcpdump: invalid snaplen ${text} (must be >= 0 and <= ${DEFAULT_SNAPLEN})`, 1);
      args.snapLen = Number(text) || DEFAULT_SNAPLEN;
      return;
    case "Q": {
      const direction = text.toLowerCase();
      if (direction !== "in" && direction !== "out" && direction !== "inout")
        throw new UsageError(`tcpdump: unknown capture direction \`${text}'`, 1);
      args.direction = direction === "inout" ? null : direction;
      return;
    }
    default:
      if (WITHOUT_EFFECT.includes(letter)) return;
      throw new NotModelledError(`tcpdump -${letter}`);
  }
}

/** Parses the command line. Throws a UsageError with tcpdump's message. */
export function parseTcpdumpArgs(argv: readonly string[]): TcpdumpArgs {
  const args = new TcpdumpArgs();
  const letters = WITH_VALUE.replace(/./g, "$&:") + FLAGS;
  const { options, operands } = readOptions("tcpdump", argv, { letters, longs: LONGS });
  for (const { option, value: text } of options)
    if (option === "count") args.countsOnly = true;
    else if (WITH_VALUE.includes(option)) value(args, option, text);
    else flag(args, option);
  args.filter = operands.join(" ");
  return args;
}
