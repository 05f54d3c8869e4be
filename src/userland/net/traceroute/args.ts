/** Command-line parsing for `traceroute` 2.1.2 (Debian). */

import type { FamilyHint } from "../../../host/dns/resolver.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import { formatUsage } from "../usage.ts";

/** The probe type: UDP to incrementing ports, UDP to a fixed port, ICMP echo or TCP SYN. */
export type TraceMethod = "default" | "udp" | "icmp" | "tcp";

export class TracerouteArgs {
  host: string = "";
  family: FamilyHint = 0;
  method: TraceMethod = "default";
  numeric: boolean = false;
  firstTtl: number = 1;
  maxTtl: number = 30;
  probesPerHop: number = 3;
  /** -N: the maximum number of probes in flight. */
  simultaneous: number = 16;
  /**
   * -w: the maximum wait in seconds, and the factors applied to the round-trip time of the same hop and of
   * later hops.
   */
  waitSec: number = 5;
  hereFactor: number = 3;
  nearFactor: number = 10;
  /** The destination port, or 0 for the method's default. */
  port: number = 0;
  sourcePort: number = 0;
  tos: number = 0;
  dontFragment: boolean = false;
  /** The IP length of a probe, or 0 for the default. */
  length: number = 0;
  /** The source address (-s) and outgoing device (-i), or "" if not given. */
  source: string = "";
  device: string = "";
  showVersion: boolean = false;
  /** -g: the gateways of a loose source route. */
  gateways: string[] = [];
}

const LONG = {
  icmp: "I",
  tcp: "T",
  udp: "U",
  first: "f",
  "max-hops": "m",
  queries: "q",
  "sim-queries": "N",
  wait: "w",
  port: "p",
  tos: "t",
  "dont-fragment": "F",
  sport: "sport:",
  interface: "i",
  source: "s",
  version: "V",
  gateway: "g",
  back: "back",
  mtu: "mtu",
  module: "M",
  options: "O",
  extensions: "e",
  "as-path-lookups": "A",
  sendwait: "z",
  debug: "d",
};

const USAGE = formatUsage("traceroute [OPTION]... HOST [LENGTH]", {
  Probes: ["-I", "-T", "-U", "-p PORT", "--sport PORT", "-t TOS", "-F"],
  Hops: ["-f TTL", "-m TTL", "-q COUNT", "-N COUNT", "-w TIMEOUT"],
  Addressing: ["-s ADDRESS", "-i DEV", "-g ADDRESS"],
  Output: ["-n", "-V"],
});

const MAX_GATEWAYS = 8;

function bounded(option: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (text === "" || Number.isNaN(value) || value < min || value > max)
    throw new UsageError(
      `Cannot handle \`-${option}' option with arg \`${text}' (out of range ${min} to ${max})\n`,
      2,
    );
  return value;
}

function setOption(args: TracerouteArgs, option: string, value: string): void {
  if (option === "n") args.numeric = true;
  else if (option === "I") args.method = "icmp";
  else if (option === "T") args.method = "tcp";
  else if (option === "U") args.method = "udp";
  else if (option === "F") args.dontFragment = true;
  else if (option === "f") args.firstTtl = Number(value);
  else if (option === "m") args.maxTtl = Number(value);
  else if (option === "q") args.probesPerHop = Number(value);
  else if (option === "s") args.source = value;
  else if (option === "i") args.device = value;
  else if (option === "g") args.gateways.push(...value.split(","));
  else if (option === "V") args.showVersion = true;
  else if (option === "N") args.simultaneous = bounded("N", value, 1, 255);
  else if (option === "p") args.port = bounded("p", value, 1, 65535);
  else if (option === "sport") {
    args.sourcePort = bounded("sport", value, 1, 65535);
    args.simultaneous = 1;
  } else if (option === "t") args.tos = bounded("t", value, 0, 255);
  else if (option === "w") {
    const [wait, here, near] = value.split(",");
    args.waitSec = Number(wait);
    args.hereFactor = here === undefined ? args.hereFactor : Number(here);
    args.nearFactor = near === undefined ? args.nearFactor : Number(near);
  } else if (option === "4" || option === "6") args.family = option === "4" ? 4 : 6;
  else throw new NotModelledError(`traceroute -${option}`);
}

function checkLimits({ firstTtl, maxTtl, probesPerHop }: TracerouteArgs): void {
  const fail = (text: string): never => {
    throw new UsageError(text, 2);
  };
  if (!(firstTtl >= 1 && firstTtl <= maxTtl)) fail("first hop out of range");
  if (!(maxTtl <= 255)) fail("max hops cannot be more than 255");
  if (!(probesPerHop >= 1 && probesPerHop <= 10)) fail("no more than 10 probes per hop");
}

export function parseTraceroute(argv: readonly string[]): TracerouteArgs {
  const args = new TracerouteArgs();
  const { options, operands } = readOptions("traceroute", argv, {
    letters: "46dFf:g:Ii:m:N:np:t:l:w:q:rs:z:eATUM:O:VDP:",
    longs: LONG,
    status: 2,
  });
  for (const { option, value } of options) setOption(args, option, value);
  if (args.showVersion) return args;
  const [host, length] = operands;
  if (host === undefined) throw new UsageError(USAGE, 2);
  args.host = host;
  checkLimits(args);
  if (args.gateways.length > MAX_GATEWAYS)
    throw new UsageError(`Too many gateways specified. No more than ${MAX_GATEWAYS}`, 2);
  if (length !== undefined) args.length = bounded("packetlen", length, 28, 65000);
  return args;
}
