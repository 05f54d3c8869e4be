/** Command-line parsing for `ping` (iputils 20221126). */

import { SEC } from "../../../engine/sim/sim.ts";
import {
  IP_PMTUDISC_DO,
  IP_PMTUDISC_DONT,
  IP_PMTUDISC_WANT,
  type PmtuDiscovery,
} from "../../../engine/socket/sock.ts";
import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { IPOPT_TS_PRESPEC } from "../../../engine/wire/ip-options.ts";
import type { FamilyHint } from "../../../host/dns/resolver.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import { formatUsage } from "../usage.ts";
import { TIMESTAMP_KINDS } from "./options.ts";

export class PingArgs {
  host: string = "";
  count: number = 0;
  size: number = 56;
  intervalNs: number = SEC;
  waitNs: number = 10 * SEC;
  deadlineNs: number = 0;
  /** -t: the TTL, or -1 for the default. */
  ttl: number = -1;
  quiet: boolean = false;
  /** -O: also report unanswered requests. */
  outstanding: boolean = false;
  /** -D: prefix lines with a timestamp. */
  stamps: boolean = false;
  /** -V: print the version. */
  showVersion: boolean = false;
  /** -n: print addresses instead of names. */
  numeric: boolean = false;
  /** -v: verbose output. */
  verbose: boolean = false;
  /** -a: ring the bell for each reply. */
  audible: boolean = false;
  /** -b: allow a broadcast destination. */
  broadcast: boolean = false;
  /** -B: keep the source address fixed and print it in the first line. */
  sticky: boolean = false;
  tos: number = 0;
  mark: number = 0;
  /** -e: the ICMP identifier, or -1 to let the kernel choose. */
  ident: number = -1;
  /** -p: the fill pattern, or null for incrementing bytes. */
  pattern: Uint8Array | null = null;
  source: string = "";
  discovery: PmtuDiscovery | -1 = -1;
  /** Intermediate hops for a source route or prespecified timestamps. */
  hops: string[] = [];
  recordRoute: boolean = false;
  timestamp: number | null = null;
  family: FamilyHint = 0;
  /** An option that affects only IPv6 and is not modelled, or "". */
  ip6Option: string = "";
}

const INT_MAX = 0x7fff_ffff;
const PATTERN_BYTES = 16;
const MAX_PRESPECIFIED_HOPS = 4;
const NO_DESTINATION = "ping: usage error: Destination address required";

const USAGE = formatUsage("ping [OPTION]... HOST", {
  Timing: ["-c COUNT", "-i INTERVAL", "-w DEADLINE", "-W TIMEOUT"],
  Packets: [
    "-s SIZE",
    "-p HEX",
    "-t TTL",
    "-Q TOS",
    "-m MARK",
    "-e ID",
    "-M do|want|dont",
    "-R",
    "-T tsonly|tsandaddr|tsprespec",
  ],
  Addressing: ["-I DEV|ADDRESS", "-B", "-b"],
  Output: ["-n", "-q", "-v", "-a", "-D", "-O", "-V"],
});

export function parsePing(argv: readonly string[]): PingArgs {
  const args = new PingArgs();
  const { options, operands } = readOptions("ping", argv, {
    letters: "c:s:i:W:w:t:I:M:Q:T:p:m:e:S:F:N:l:RqnabBd4vOULDVAfrhC6",
    status: 2,
    usage: USAGE,
  });
  for (const { option, value } of options) setOption(args, option, value);
  if (args.ttl === 0) throw new UsageError("ping: cannot set unicast time-to-live: Invalid argument", 2);
  if (args.showVersion) return args;
  if (operands.length === 0) throw new UsageError(NO_DESTINATION, 1);
  args.host = operands[operands.length - 1];
  args.hops = operands.slice(0, -1);
  // ping has already dropped its privileges when it sets the source route option, which requires them.
  if (args.hops.length > 0 && args.timestamp === null)
    throw new UsageError("ping: record route: Operation not permitted", 2);
  if (args.hops.length > (args.timestamp === IPOPT_TS_PRESPEC ? MAX_PRESPECIFIED_HOPS : 0))
    throw new NotModelledError("ping with more intermediate hops than its IP options can hold");
  return args;
}

function setOption(args: PingArgs, option: string, value: string): void {
  if (option === "c") args.count = integer(value, 1, 2n ** 63n - 1n);
  else if (option === "s") args.size = integer(value, 0, INT_MAX);
  else if (option === "i") args.intervalNs = Math.max(Math.round(real(value) * SEC), 1_000_000);
  else if (option === "W") args.waitNs = Math.round(real(value) * SEC);
  else if (option === "w") args.deadlineNs = integer(value, 0, INT_MAX) * SEC;
  else if (option === "t") args.ttl = integer(value, 0, 255);
  else if (option === "I") args.source = value;
  else if (option === "q") args.quiet = true;
  else if (option === "O") args.outstanding = true;
  else if (option === "D") args.stamps = true;
  else if (option === "V") args.showVersion = true;
  else if (option === "R" || option === "T") setRecord(args, option, value);
  else if (option === "M") args.discovery = parseDiscovery(value);
  else if (option === "n") args.numeric = true;
  else if (option === "v") args.verbose = true;
  else if (option === "a") args.audible = true;
  else if (option === "b") args.broadcast = true;
  else if (option === "B") args.sticky = true;
  else if (option === "4" || option === "6") setFamily(args, option === "4" ? 4 : 6);
  else if (option === "F" || option === "N") args.ip6Option = option;
  else if (option === "Q") args.tos = parseTos(value);
  else if (option === "m") args.mark = integer(value, 0, 0xffff_ffff) | 0;
  else if (option === "e") args.ident = integer(value, 0, 0xffff);
  else if (option === "p") args.pattern = parsePattern(value);
  else if (!IGNORED_OPTIONS.includes(option)) throw new NotModelledError(`ping -${option}`);
}

/**
 * Options without effect: multicast loopback, socket buffer and debugging settings, among others, do not
 * change a request.
 */
const IGNORED_OPTIONS = "LSdUC";

/** Parses the value of -Q, in decimal or with a 0x prefix (ping.c). */
function parseTos(text: string): number {
  const hex = /^0x/i.test(text);
  const value = hex ? Number.parseInt(text.slice(2) || "0", 16) : Number(text);
  if (text === "" || !Number.isInteger(value)) throw new UsageError(`ping: bad TOS value: ${text}`, 2);
  if (value >= 0 && value <= 255) return value;
  const base = hex ? "hexadecimal" : "decimal";
  throw new UsageError(`ping: the ${base} value of TOS bits must be in range 0-255: ${text}`, 2);
}

function parsePattern(text: string): Uint8Array {
  if (!/^[\da-f]*$/i.test(text))
    throw new UsageError(`ping: patterns must be specified as hex digits: ${text}`, 2);
  const pairs = text.match(/..?/g) ?? [];
  return Uint8Array.from(pairs.slice(0, PATTERN_BYTES), (pair) => Number.parseInt(pair, 16));
}

function setRecord(args: PingArgs, option: string, value: string): void {
  const both = option === "R" ? args.timestamp !== null : args.recordRoute;
  if (both) throw new UsageError("ping: only one of -T or -R may be used", 2);
  if (option === "R") {
    args.recordRoute = true;
    return;
  }
  const kind = TIMESTAMP_KINDS.get(value);
  if (kind === undefined) throw new UsageError(`ping: invalid timestamp type: ${value}`, 2);
  args.timestamp = kind;
}

/** Parses a number like every program of iputils (strtol_or_err). */
export function integer(text: string, min: number, max: number | bigint, program = "ping"): number {
  const value = Number(text);
  const message = `${program}: invalid argument: '${text}'`;
  if (!/^[-+]?\d+$/.test(text)) throw new UsageError(message, 1);
  if (value < min || value > Number(max))
    throw new UsageError(`${message}: out of range: ${min} <= value <= ${max}`, 1);
  return value;
}

function real(text: string): number {
  const value = Number(text);
  if (text === "" || Number.isNaN(value) || value < 0)
    throw new UsageError(`ping: option argument contains garbage: ${text}`, 1);
  return value;
}

function parseDiscovery(text: string): PmtuDiscovery {
  if (text === "do") return IP_PMTUDISC_DO;
  if (text === "dont") return IP_PMTUDISC_DONT;
  if (text === "want") return IP_PMTUDISC_WANT;
  throw new UsageError(`ping: invalid -M argument: ${text}`, 2);
}

function setFamily(args: PingArgs, family: IpFamily): void {
  if (args.family !== 0 && args.family !== family)
    throw new UsageError("ping: only one -4 or -6 option may be specified", 2);
  args.family = family;
}
