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

/** Options without effect: there is no name lookup, filter optimiser, capture buffer or other user. */
const WITHOUT_EFFECT = "nNOBZ";
const LETTERS = "B:c:C:E:F:G:i:j:M:Q:r:s:T:V:w:W:y:z:Z:AbdDefhHIJKlLnNOpqStuUvxX#";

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

function setOption(args: TcpdumpArgs, option: string, value: string): void {
  if (option === "i") args.device = value;
  else if (option === "c") args.count = parseCount(value);
  else if (option === "w") args.writeFile = value;
  else if (option === "r") args.readFile = value;
  else if (option === "s") args.snapLen = parseSnapLen(value);
  else if (option === "Q") args.direction = parseDirection(value);
  else if (option === "e") args.link = true;
  else if (option === "v") args.verbose++;
  else if (option === "q") args.quiet = true;
  else if (option === "S") args.absoluteSeq = true;
  else if (option === "p") args.promiscuous = false;
  else if (option === "l" || option === "U") args.lineBuffered = true;
  else if (option === "D") args.listsDevices = true;
  else if (option === "K") args.unchecked = true;
  else if (option === "#") args.numbered = true;
  else if (option === "count") args.countsOnly = true;
  else if (option === "t") {
    if (args.stamp === 5)
      throw new UsageError("tcpdump: only -t, -tt, -ttt, -tttt and -ttttt are supported", 1);
    args.stamp++;
  } else if ("AxX".includes(option)) {
    const kind = option === "A" ? "ascii" : option === "x" ? "hex" : "both";
    args.dump = { kind, withLink: args.dump.kind === kind && option !== "A" };
  } else if (!WITHOUT_EFFECT.includes(option)) throw new NotModelledError(`tcpdump -${option}`);
}

function parseCount(text: string): number {
  if (/^[0-9]+$/.test(text) && Number(text) > 0) return Number(text);
  throw new UsageError(`tcpdump: invalid packet count ${text}`, 1);
}

function parseSnapLen(text: string): number {
  if (/^[0-9]+$/.test(text) && Number(text) <= DEFAULT_SNAPLEN) return Number(text) || DEFAULT_SNAPLEN;
  throw new UsageError(`tcpdump: invalid snaplen ${text} (must be >= 0 and <= ${DEFAULT_SNAPLEN})`, 1);
}

function parseDirection(text: string): FrameDirection | null {
  const direction = text.toLowerCase();
  if (direction === "in" || direction === "out") return direction;
  if (direction === "inout") return null;
  throw new UsageError(`tcpdump: unknown capture direction \`${text}'`, 1);
}

/** Parses the command line. Throws a UsageError with tcpdump's message. */
export function parseTcpdumpArgs(argv: readonly string[]): TcpdumpArgs {
  const args = new TcpdumpArgs();
  const { options, operands } = readOptions("tcpdump", argv, { letters: LETTERS, longs: LONGS });
  for (const { option, value } of options) setOption(args, option, value);
  args.filter = operands.join(" ");
  return args;
}
