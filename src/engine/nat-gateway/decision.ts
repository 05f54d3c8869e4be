/** The decisions of a gateway: their trace records, their drop reasons and their text. */
import { DROP } from "../core/drop-reason.ts";
import { NF_STOLEN, type Verdict } from "../core/hooks.ts";
import type { Skb } from "../core/skb.ts";
import { TRACE_GATEWAY } from "../core/trace.ts";
import { SEC } from "../sim/sim.ts";
import { formatIp4 } from "../wire/address.ts";
import type { NatPreset } from "./options.ts";

/** The events of packets that pass, with their descriptions. */
const PASSES = {
  mapped: "new mapping",
  remapped: "new mapping",
  known: "known mapping",
  admitted: "new peer of a mapping",
  opened: "open port",
  "one-to-one": "one-to-one",
  related: "ICMP error of a mapping",
} as const;

/** The events of packets that are dropped, with their drop reasons and descriptions. */
const DROPS = {
  "no-mapping": [DROP.NAT_NO_MAPPING, "no mapping or open port matches the packet"],
  "private-address": [DROP.NAT_NO_MAPPING, "the internet does not carry packets for a private address"],
  "other-source": [DROP.NAT_NO_MAPPING, "the open port does not admit this source"],
  "between-members": [DROP.NAT_NO_MAPPING, "no open port admits the packet between members of the group"],
  filtered: [DROP.NAT_FILTERED, "the mapping does not accept this sender"],
  expired: [DROP.NAT_EXPIRED, "mapping expired"],
  flushed: [DROP.NAT_EXPIRED, "mapping was flushed"],
  "ports-exhausted": [DROP.NAT_PORTS_EXHAUSTED, "no port is free for a new mapping"],
  hairpin: [DROP.NAT_HAIRPIN, "hairpin NAT is off"],
  protocol: [DROP.NAT_PROTOCOL, "the protocol does not pass"],
  fragment: [DROP.NAT_FRAGMENT, "the fragment does not pass"],
  "icmp-error": [DROP.NAT_ICMP_ERROR, "ICMP errors do not pass"],
  "zero-checksum": [DROP.NAT_ZERO_CSUM, "UDP without a checksum does not pass"],
} as const;

export type PassEvent = keyof typeof PASSES;
export type DropEvent = keyof typeof DROPS;

/** The idle timer of a mapping. */
export interface GatewayTimer {
  /** The key that sets it. */
  readonly key: "tcp" | "half-closed" | "transitory" | "udp" | "icmp" | "other";
  readonly timeoutNs: number;
  /** If the mapping, or the one that it replaces, has ended: the time since then, in ns. */
  readonly endedAgoNs?: number;
}

/** What a NAT gateway did with a packet. */
export interface GatewayOutcome {
  readonly preset: NatPreset;
  readonly event: PassEvent | DropEvent;
  readonly timer?: GatewayTimer;
  /** The key that caused a drop, such as `fragments` or `quota`. */
  readonly key?: string;
  /** Present if the gateway answered with a TCP RST. */
  readonly reset?: true;
}

/** The `ref` of a TRACE_GATEWAY record. Addresses are int32, and the port is 0 if the protocol has none. */
export interface GatewayRecord extends GatewayOutcome {
  readonly change?: {
    readonly isSource: boolean;
    readonly from: readonly [addr: number, port: number];
    readonly to: readonly [addr: number, port: number];
    readonly hasPorts: boolean;
    readonly target: "SNAT" | "DNAT" | "1:1 NAT";
    /** Whether the packet goes against the first packet of its session. False without a session. */
    readonly isUndo: boolean;
  };
}

/** Drops a packet. `details` is only read if the packet is traced. */
export function dropPacket(
  skb: Skb,
  preset: NatPreset,
  event: DropEvent,
  details: Omit<GatewayOutcome, "preset" | "event"> = {},
): Verdict {
  if (skb.trace !== null) skb.trace.add(TRACE_GATEWAY, DROPS[event][0], 0, { preset, event, ...details });
  skb.drop(DROPS[event][0]);
  return NF_STOLEN;
}

const seconds = (ns: number): string =>
  `${ns < 10 * SEC ? Math.floor(ns / 1e6) / 1e3 : Math.floor(ns / SEC)} s`;

/** Formats an address and a port, or only the address if the port is 0. */
export const endpointText = (addr: number, port: number): string =>
  port === 0 ? formatIp4(addr) : `${formatIp4(addr)}:${port}`;

/** Describes a decision, such as `mapping expired 12 s ago (aws-nat: 350 s)`. */
export function gatewayText({ preset, event, timer, key, reset, change }: GatewayRecord): string {
  let text: string = event in PASSES ? PASSES[event as PassEvent] : DROPS[event as DropEvent][1];
  if (change !== undefined) {
    const field = change.isSource ? "source" : "destination";
    text += `, ${field} ${endpointText(...change.from)} -> ${endpointText(...change.to)}`;
  }
  if (event === "remapped") text += "; the last mapping expired";
  if (timer?.endedAgoNs !== undefined) text += ` ${seconds(timer.endedAgoNs)} ago`;
  const phase = timer?.key === "transitory" ? "transitory, " : "";
  const cause = timer === undefined || event === "flushed" ? key : phase + seconds(timer.timeoutNs);
  return `${text} (${preset}${cause === undefined ? "" : `: ${cause}`})${reset ? ", sent RST" : ""}`;
}
