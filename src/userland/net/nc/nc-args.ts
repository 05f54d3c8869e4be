/** The command line of `nc`. */

import { servicePort } from "../../../engine/libxtables/services.ts";
import type { FamilyHint } from "../../../host/dns/resolver.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import { formatUsage } from "../usage.ts";

export class NcArgs {
  listen: boolean = false;
  udp: boolean = false;
  scan: boolean = false;
  verbose: boolean = false;
  keep: boolean = false;
  shutdownAtEof: boolean = false;
  /** Seconds between end of input and shutting down the connection, or -1 if not given. */
  quitSec: number = -1;
  /** Whether to skip name lookups. */
  numeric: boolean = false;
  family: FamilyHint = 0;
  /** Whether to ignore standard input (`-d`). */
  noStdin: boolean = false;
  /** Whether to send line endings as CRLF. */
  crlf: boolean = false;
  /** Number of packets to receive before exiting, or 0 for no limit. */
  packets: number = 0;
  tos: number = 0;
  ttl: number = 0;
  /** Timeout in seconds, or 0 for none. */
  waitSec: number = 0;
  source: string = "";
  sourcePort: number = 0;
  host: string = "";
  /** The ports to connect to in turn, or the one to listen on. */
  ports: readonly number[] = [];
}

const USAGE = formatUsage("nc [OPTIONS] [HOST] PORT[-PORT]...", {
  Mode: ["-k", "-l", "-u", "-z"],
  Socket: ["-4", "-M TTL", "-n", "-p PORT", "-s ADDRESS", "-T TOS"],
  Transfer: ["-C", "-d", "-N", "-q SECONDS", "-v", "-w SECONDS", "-W PACKETS"],
});

/** Parses the command line. Throws UsageError. */
export function parseNc(argv: readonly string[]): NcArgs {
  const args = new NcArgs();
  const { options, operands: rest } = readOptions("nc", argv, {
    letters: "lup:zvw:kns:Nq:46hdtCW:T:M:bDFrSUi:I:m:O:P:V:X:x:",
    usage: USAGE,
  });
  for (const { option, value } of options) {
    if (option === "h") throw new UsageError(USAGE, 0);
    if (option === "l") args.listen = true;
    else if (option === "u") args.udp = true;
    else if (option === "z") args.scan = true;
    else if (option === "v") args.verbose = true;
    else if (option === "k") args.keep = true;
    else if (option === "N") args.shutdownAtEof = true;
    else if (option === "q") {
      args.quitSec = numberOf(value, "quit timer");
      args.shutdownAtEof = args.quitSec >= 0;
    } else if (option === "w") args.waitSec = numberOf(value, "timeout");
    else if (option === "4" || option === "6") args.family = option === "4" ? 4 : 6;
    else if (option === "n") args.numeric = true;
    else if (option === "d") args.noStdin = true;
    else if (option === "C") args.crlf = true;
    else if (option === "W") args.packets = numberOf(value, "receive limit");
    else if (option === "M") args.ttl = numberOf(value, "ttl");
    else if (option === "T") args.tos = tosOf(value);
    else if (option === "s") args.source = value;
    else if (option === "p") args.sourcePort = sourcePortOf(value);
    else if (option !== "t") throw new NotModelledError(`nc -${option}`);
  }
  if (args.listen) {
    if (rest.length > 2) throw new UsageError(USAGE, 1);
    const port = rest.pop();
    args.ports = [port === undefined ? args.sourcePort : portOf(port)];
    args.host = rest[0] ?? args.source;
    if (args.ports[0] === 0) throw new UsageError("nc: missing port number", 1);
    if (port !== undefined && args.source !== "") throw new UsageError(USAGE, 1);
    return args;
  }
  if (rest.length === 1) throw new UsageError("nc: missing port number", 1);
  if (rest.length === 0) throw new UsageError(USAGE, 1);
  args.host = rest[0];
  args.ports = rest.slice(1).flatMap(portsOf);
  return args;
}

/** Expands a port, a service name or a range. A range is ascending, whichever bound comes first. */
function portsOf(text: string): number[] {
  const [, from = text, to = from] = /^(\d[^-]*)-(.*)$/.exec(text) ?? [];
  const [low, high] = [portOf(from), portOf(to)].sort((a, b) => a - b);
  return Array.from({ length: high - low + 1 }, (_, i) => low + i);
}

/** Parses the source port. Any number is accepted and truncated to 16 bits. */
function sourcePortOf(text: string): number {
  return /^\d+$/.test(text) ? Number(text) & 0xffff : portOf(text);
}

function numberOf(text: string, what: string): number {
  if (!/^-?\d+$/.test(text)) throw new UsageError(`nc: ${what} invalid: ${text}`, 1);
  return Number(text);
}

/** IP_TOS values by keyword (map_tos). */
const TOS: Record<string, number> = {
  critical: 0xa0,
  ef: 0xb8,
  inetcontrol: 0xc0,
  lowcost: 0x02,
  lowdelay: 0x10,
  netcontrol: 0xe0,
  reliability: 0x04,
  throughput: 0x08,
};

function tosOf(text: string): number {
  const codePoint = /^(?:cs([0-7])|af([1-4])([1-3]))$/.exec(text);
  if (codePoint !== null) {
    const [, selector, family, drop] = codePoint.map(Number);
    return selector >= 0 ? selector << 5 : (family << 5) | (drop << 3);
  }
  const value = TOS[text] ?? (/^(0x[\da-f]+|\d+)$/i.test(text) ? Number(text) : -1);
  if (value < 0 || value > 255) throw new UsageError(`nc: illegal tos value ${text}`, 1);
  return value;
}

function portOf(text: string): number {
  const port = /^\d/.test(text) ? Number(text) : (servicePort(text, "tcp") ?? 0);
  const isNumber = /^\d+$/.test(text);
  const problem =
    isNumber && port === 0 ? "too small" : port > 65535 ? "too large" : port > 0 ? "" : "invalid";
  if (problem !== "") throw new UsageError(`nc: port number ${problem}: ${text}`, 1);
  return port;
}
