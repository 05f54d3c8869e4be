/**
 * Parses the section `probes`, which `collect --probe` adds to a dump. After `version 1`, each line is one of:
 *
 *     start UNIX_TIME MARKER_PORT
 *     probe ROLE NAMESPACE ADDRESS tcp|udp PORT SENT ANSWERED [refused]
 *     probe ROLE NAMESPACE ADDRESS icmp IP_BYTES SENT ANSWERED
 *     untested ROLE NAMESPACE ADDRESS limit|TOOL
 *     counter before|after NAME VALUE
 *     seen SOURCE DESTINATION MARKER_PORT
 *     flows SOURCE VXLAN_PORT
 */
import { type IpAddr, parseIp } from "../../engine/wire/ip-address.ts";
import { ScenarioError } from "../../util/errors.ts";
import type { NodeDump } from "./dump.ts";

export const PROBES_VERSION = "1";

/** The length of the one fast series of pings to each peer. All others are shorter. */
export const BURST_PINGS = 200;

/** `server` is the address of `collect --to`. The others are a cluster's. */
const ROLES = ["control", "api", "gossip", "overlay", "full-size", "server"] as const;
const MIN_PING_BYTES = 28;

export interface Target {
  readonly role: (typeof ROLES)[number];
  /** The file of the sender's namespace. */
  readonly netns: string;
  readonly address: IpAddr;
}

/** Real connections or pings. For `udp`, the node has only listened for the datagrams of that address. */
export interface Observation extends Target {
  readonly protocol: "tcp" | "udp" | "icmp";
  /** 0 for a ping. */
  readonly port: number;
  /** The IP length of a ping; otherwise 0. */
  readonly bytes: number;
  readonly sent: number;
  readonly answered: number;
  /** The answers were TCP resets. */
  readonly isRefused: boolean;
}

export interface ProbeRun {
  readonly observations: Observation[];
  /** `reason` is `limit`, or the tool that was missing or failed. */
  readonly skipped: (Target & { readonly reason: string })[];
  /** The UDP port to which the node sent one datagram at each overlay address. */
  marker: number;
  /** Such datagrams in the node's conntrack tables. */
  readonly seen: { readonly source: IpAddr; readonly address: IpAddr; readonly marker: number }[];
  /** The source addresses of the VXLAN packets in those tables. */
  readonly flows: { readonly source: IpAddr; readonly port: number }[];
  /** The increase of SNMP counters during the run, over all protocols and probing namespaces. */
  readonly growth: Record<"InCsumErrors" | "ReasmOKs", number>;
}

function readRow(run: ProbeRun, [kind, ...words]: readonly string[], fail: () => never): void {
  const oneOf = <T extends string>(i: number, all: readonly T[]): T =>
    all.find((one) => one === words[i]) ?? fail();
  const address = (i: number): IpAddr => parseIp(words[i] ?? "") ?? fail();
  const number = (i: number, min: number, max = 0xffff): number => {
    const value = Number(words[i]);
    return Number.isInteger(value) && value >= min && value <= max ? value : fail();
  };
  const target = (): Target => ({ role: oneOf(0, ROLES), netns: words[1], address: address(2) });
  if (kind === "probe") {
    const protocol = oneOf(3, ["tcp", "udp", "icmp"]);
    const [port, bytes] = protocol === "icmp" ? [0, number(4, MIN_PING_BYTES)] : [number(4, 1), 0];
    const sent = number(5, 1);
    const outcome = { sent, answered: number(6, 0, sent), isRefused: words[7] === "refused" };
    run.observations.push({ ...target(), protocol, port, bytes, ...outcome });
  } else if (kind === "counter") {
    const sign = oneOf(0, ["before", "after"]) === "after" ? 1 : -1;
    run.growth[oneOf(1, ["InCsumErrors", "ReasmOKs"])] += sign * number(2, 0, Infinity);
  } else if (kind === "untested") run.skipped.push({ ...target(), reason: words[3] ?? fail() });
  else if (kind === "seen") run.seen.push({ source: address(0), address: address(1), marker: number(2, 1) });
  else if (kind === "flows") run.flows.push({ source: address(0), port: number(1, 1) });
  else if (kind === "start") run.marker = number(1, 1);
  else if (kind !== "") fail();
}

/** Returns null for a dump without probes. Throws a ScenarioError for a malformed line, or another version. */
export function parseProbes({ file, runtime }: NodeDump): ProbeRun | null {
  const section = runtime.get("probes");
  if (section === undefined) return null;
  const lines = section.text.split("\n").map((line) => line.trim());
  const fail = (i: number, expected: string): never => {
    const message = `expected ${expected}, found \`${lines[i].slice(0, 80)}\`; collect the dump again with this version of \`meshwire collect --probe\``;
    throw new ScenarioError(file, section.line + i, 1, message);
  };
  if (lines[0] !== `version ${PROBES_VERSION}`) fail(0, `probes of version ${PROBES_VERSION}`);
  const growth = { InCsumErrors: 0, ReasmOKs: 0 };
  const run: ProbeRun = { observations: [], skipped: [], marker: 0, seen: [], flows: [], growth };
  for (let i = 1; i < lines.length; i++)
    readRow(run, lines[i].split(/\s+/), () => fail(i, "the result of a probe"));
  return run;
}
