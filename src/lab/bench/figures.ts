/** The figures of `meshwire bench` that its table, its page and its baselines compare. */
import { numberText } from "../../util/number-text.ts";
import type { ParameterValues } from "../file/parameters.ts";

/** What a connection passes from client to server. With several backends, each figure is the worst. */
export interface PathFigures {
  readonly namespaces: number;
  readonly interfaces: number;
  /** Address translations by NAT and IPVS. */
  readonly translations: number;
  /** The entries that one connection creates in all namespaces, those of tunnels included. */
  readonly conntrackEntries: number;
  /** The rules that Linux evaluates for the first packet, and for a later one. */
  readonly rulesFirst: number;
  readonly rulesEstablished: number;
  /** What tunnels add to a packet where they add most, without padding. */
  readonly overheadBytes: number;
  /** The payload of a full TCP segment; null for UDP. */
  readonly mssBytes: number | null;
  /** Whether a full packet is fragmented on the way. */
  readonly fragmented: boolean;
}

/** Results in virtual time. */
export interface NetworkFigures {
  /** Null if nothing limits it, as inside one machine. */
  readonly goodputBitsPerSecond: number | null;
  /** The same from server to client; null for UDP. */
  readonly responseBitsPerSecond: number | null;
  /** Percentiles of the requests that were answered; null if none was. */
  readonly requestMs: Readonly<Record<"p50" | "p95" | "p99", number | null>>;
  readonly requests: number;
  readonly failedRequests: number;
  /** The requests that each socket answered. Its name is `MACHINE/NETNS:PORT`. */
  readonly backends: readonly { readonly name: string; readonly requests: number }[];
}

/** The result of one set-up, as far as it is compared. */
export interface SetUpFigures {
  readonly parameters: ParameterValues;
  readonly from: string;
  readonly to: string;
  readonly path: PathFigures;
  readonly network: NetworkFigures;
  /** The emulator's CPU time, if it was measured. */
  readonly nsPerPacket?: number;
  /** The parallel flows that worked, out of `flowsWanted`. They are counted when the emulator is timed. */
  readonly flows?: number;
  readonly flowsWanted?: number;
}

/** The kinds of figure and what they mean. Exact ones are the same on every machine, so a baseline can hold them. */
export const KINDS = {
  Path: { meaning: "exact, and the same on every machine", isExact: true },
  Network: { meaning: "in virtual time, under the lab's bandwidth, latency and loss", isExact: true },
  Kernel: { meaning: "CPU time of this computer's Linux, in a copy of the lab", isExact: false },
  Emulator: { meaning: "meshwire's own CPU time on this computer, not that of Linux", isExact: false },
} as const;

export type Kind = keyof typeof KINDS;

export interface Figure {
  readonly kind: Kind;
  /** Its place in the JSON result, such as `path.rulesFirst`. */
  readonly key: string;
  readonly label: string;
  readonly unit?: string;
  /** The number of the JSON's units in one `unit`. */
  readonly scale?: number;
  readonly isMoreBetter?: boolean;
  /** Whether the baselines of earlier releases lack it. */
  readonly isOptional?: boolean;
  /** The two lines of its heading, if the comparison table has it. */
  readonly column?: readonly [string, string];
}

export const FIGURES: readonly Figure[] = [
  { kind: "Path", key: "path.namespaces", label: "Namespaces" },
  { kind: "Path", key: "path.interfaces", label: "Interfaces" },
  { kind: "Path", key: "path.translations", label: "Address translations" },
  { kind: "Path", key: "path.conntrackEntries", label: "Conntrack entries per connection" },
  { kind: "Path", key: "path.rulesFirst", label: "Rules for the first packet", column: ["rules", "first"] },
  {
    kind: "Path",
    key: "path.rulesEstablished",
    label: "Rules for a later packet",
    column: ["rules", "later"],
  },
  {
    kind: "Path",
    key: "path.overheadBytes",
    label: "Tunnel overhead",
    unit: "bytes",
    column: ["tunnel", "bytes"],
  },
  { kind: "Path", key: "path.mssBytes", label: "MSS", unit: "bytes", isMoreBetter: true },
  {
    kind: "Network",
    key: "network.goodputBitsPerSecond",
    label: "Goodput",
    unit: "Mbit/s",
    scale: 1e6,
    isMoreBetter: true,
    column: ["goodput", "Mbit/s"],
  },
  {
    kind: "Network",
    key: "network.responseBitsPerSecond",
    label: "Goodput of responses",
    unit: "Mbit/s",
    scale: 1e6,
    isMoreBetter: true,
    isOptional: true,
    column: ["reverse", "Mbit/s"],
  },
  {
    kind: "Network",
    key: "network.requestMs.p50",
    label: "Request latency, p50",
    unit: "ms",
    column: ["p50", "ms"],
  },
  { kind: "Network", key: "network.requestMs.p95", label: "Request latency, p95", unit: "ms" },
  {
    kind: "Network",
    key: "network.requestMs.p99",
    label: "Request latency, p99",
    unit: "ms",
    column: ["p99", "ms"],
  },
  { kind: "Network", key: "network.failedRequests", label: "Failed requests", column: ["", "failed"] },
  {
    kind: "Kernel",
    key: "kernel.nsPerPacket",
    label: "CPU time per packet",
    unit: "µs",
    scale: 1000,
    column: ["µs per", "packet"],
  },
  {
    kind: "Kernel",
    key: "kernel.nsPerConnection",
    label: "CPU time per new connection",
    unit: "µs",
    scale: 1000,
    column: ["µs per", "conn."],
  },
  {
    kind: "Emulator",
    key: "nsPerPacket",
    label: "CPU time per packet",
    unit: "ns",
    column: ["ns per", "packet"],
  },
];

/** Returns a figure of a result in its `unit`: null if it does not apply, and undefined if the result lacks it. */
export function figureOf(result: unknown, { key, scale = 1 }: Figure): number | null | undefined {
  const value = key.split(".").reduce((object, name) => (object as Record<string, unknown>)?.[name], result);
  return typeof value === "number" ? value / scale : value === null ? null : undefined;
}

/** Returns `50 bytes`. */
export const quantityText = (value: number | null | undefined, { unit }: Figure): string =>
  unit === undefined || value == null ? numberText(value) : `${numberText(value)} ${unit}`;

/** Returns a value relative to the first set-up's: `1.25x`, or `+50` if that is 0. */
export function relativeText(value: number | null | undefined, first: number | null | undefined): string {
  if (value == null || first == null) return "";
  if (value === first) return "=";
  if (first === 0) return `+${numberText(value)}`;
  const ratio = value / first;
  return `${ratio >= 10 ? numberText(ratio) : ratio >= 0.1 ? ratio.toFixed(2) : ratio.toPrecision(2)}x`;
}

/** Returns the names of the parameters that have several values. */
export function variedNames(setUps: readonly Pick<SetUpFigures, "parameters">[]): string[] {
  const names = new Set(setUps.flatMap(({ parameters }) => Object.keys(parameters)));
  return [...names].filter(
    (name) => new Set(setUps.map(({ parameters }) => String(parameters[name]))).size > 1,
  );
}

/** Returns `mode=host rules=0` for those names. */
export const setUpText = (parameters: ParameterValues, names: readonly string[]): string =>
  names.map((name) => `${name}=${parameters[name] ?? "(unset)"}`).join(" ");
