/** Command-line parsing for `hping3` 3.0.0-alpha-2, limited to sending single TCP, UDP and ICMP packets. */

import {
  TCP_ACK,
  TCP_CWR,
  TCP_ECE,
  TCP_FIN,
  TCP_PSH,
  TCP_RST,
  TCP_SYN,
  TCP_URG,
} from "../../../engine/wire/tcp.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";

export class HpingArgs {
  host: string = "";
  mode: "tcp" | "udp" | "icmp" = "tcp";
  count: number = 0;
  intervalNs: number = 1e9;
  flags: number = 0;
  /** Base source port; 0 selects a random one. */
  sport: number = 0;
  /** -k: do not increment the source port. */
  keep: boolean = false;
  dport: number = 0;
  /** TCP sequence number; null selects a random one. */
  seq: number | null = null;
  ack: number | null = null;
  window: number = 512;
  /** Value of the TCP MSS option; 0 omits the option. */
  mss: number = 0;
  timestamp: boolean = false;
  ttl: number = 64;
  tos: number = 0;
  /** IP ID; null selects a random one. */
  id: number | null = null;
  dontFragment: boolean = false;
  dataBytes: number = 0;
  quiet: boolean = false;
  /** -n: skip reverse DNS lookups. */
  numeric: boolean = false;
  /** -I: the interface whose address is the source, or "" to let the route decide. */
  device: string = "";
}

/** TCP flags and their letters, in output order. */
export const FLAG_LETTERS: readonly (readonly [string, number])[] = [
  ["R", TCP_RST],
  ["S", TCP_SYN],
  ["A", TCP_ACK],
  ["F", TCP_FIN],
  ["P", TCP_PSH],
  ["U", TCP_URG],
  ["X", TCP_ECE],
  ["Y", TCP_CWR],
];

const LONG = {
  syn: "S",
  ack: "A",
  fin: "F",
  rst: "R",
  push: "P",
  urg: "U",
  xmas: "X",
  ymas: "Y",
  udp: "2",
  icmp: "1",
  count: "c",
  interval: "i",
  ttl: "t",
  baseport: "s",
  destport: "p",
  keep: "k",
  setseq: "M",
  setack: "L",
  win: "w",
  data: "d",
  quiet: "q",
  numeric: "n",
  interface: "I",
  tos: "o",
  id: "N",
  rel: "r",
  winid: "W",
  frag: "f",
  dontfrag: "y",
  fast: "fast",
  faster: "faster",
  flood: "flood",
  "tcp-mss": "tcp-mss:",
  "tcp-timestamp": "tcp-timestamp",
};

function parseNumber(text: string, max: number): number {
  const value = Number(text);
  if (text === "" || !Number.isInteger(value) || value < 0 || value > max)
    throw new UsageError(`hping3: bad value ${text}`, 1);
  return value;
}

/** Parses an interval in seconds (`1`) or microseconds (`u10000`) and returns nanoseconds. */
function parseInterval(text: string): number {
  return text.startsWith("u") ? parseNumber(text.slice(1), 1e9) * 1000 : parseNumber(text, 1e6) * 1e9;
}

/** Options for fragmentation, spoofed addresses, bad checksums, other protocols, scans and files. */
const UNMODELLED = "rWfDzZ0xGQbjJBuT89agmHCKOEe";

function setOption(args: HpingArgs, option: string, value: string): void {
  const flag = FLAG_LETTERS.find(([letter]) => letter === option);
  if (flag !== undefined) args.flags |= flag[1];
  else if (option === "1") args.mode = "icmp";
  else if (option === "2") args.mode = "udp";
  else if (option === "c") args.count = parseNumber(value, 1e9);
  else if (option === "i") args.intervalNs = parseInterval(value);
  else if (option === "fast") args.intervalNs = 1e8;
  else if (option === "faster") args.intervalNs = 1000;
  else if (option === "t") args.ttl = parseNumber(value, 255);
  else if (option === "s")
    args.sport = parseNumber(value, 0x7fffffff) & 0xffff; // hping3 truncates it
  else if (option === "p") args.dport = parseNumber(value, 65535);
  else if (option === "k") args.keep = true;
  else if (option === "M") args.seq = parseNumber(value, 0xffffffff);
  else if (option === "L") args.ack = parseNumber(value, 0xffffffff);
  else if (option === "w") args.window = parseNumber(value, 65535);
  else if (option === "d") args.dataBytes = parseNumber(value, 65000);
  else if (option === "o") args.tos = Number.parseInt(value, 16);
  else if (option === "N") args.id = parseNumber(value, 65535);
  else if (UNMODELLED.includes(option)) throw new NotModelledError(`hping3 -${option}`);
  else if (option === "I") args.device = value;
  else if (option === "y") args.dontFragment = true;
  else if (option === "q") args.quiet = true;
  else if (option === "n") args.numeric = true;
  else if (option === "tcp-timestamp") args.timestamp = true;
  else if (option === "tcp-mss") args.mss = parseNumber(value, 65535);
  else if (option === "flood") throw new NotModelledError("hping3 --flood");
}

export function parseHping(argv: readonly string[]): HpingArgs {
  const args = new HpingArgs();
  const { options, operands } = readOptions("hping3", argv, {
    letters: "12SAFRPUXYc:i:t:s:p:kM:L:w:d:o:N:yqnVI:rWfDzZ0xGQbjJBuT8:9:a:g:m:H:C:K:O:E:e:",
    longs: LONG,
  });
  for (const { option, value } of options) setOption(args, option, value);
  if (operands.length !== 1)
    throw new UsageError("hping3: you must specify only one target host at a time", 1);
  args.host = operands[0];
  return args;
}
