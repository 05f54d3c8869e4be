/**
 * Determines whether a captured packet arrived or was dropped, and if so where and why. The copies and
 * fragments of a packet share one fate: the best that any of them reached.
 */

import { DROP, type DropReasonName, dropReasonName } from "../core/drop-reason.ts";
import { RTN_LOCAL } from "../core/dst.ts";
import type { NetDevice } from "../core/net-device.ts";
import { citationOf } from "../core/provenance.ts";
import type { StateEvent } from "../core/state-history.ts";
import type { PacketTrace } from "../core/trace.ts";
import { gatewayText } from "../nat-gateway/decision.ts";
import type { Recorder } from "../pcap/recorder.ts";
import { describeDrop, isByReceiver, isHarmless } from "./drop-text.ts";
import { type EventKind, eventOf, kindOf, readEvent, type TraceEvent } from "./events.ts";
import { stateBehindDrop } from "./state-loss.ts";
import { stateText } from "./state-text.ts";

/** An interface, by its names. */
export interface Place {
  readonly machine: string;
  readonly netns: string;
  /** "" stands for the namespace as a whole. */
  readonly name: string;
}

/** Returns an interface's name in the merged file, such as `swarm-manager/ingress_sbox/eth1`. */
export function interfaceLabel({ machine, netns, name }: Place): string {
  return name === "" ? `${machine}/${netns}` : `${machine}/${netns}/${name}`;
}

export interface PacketDrop {
  /** null if the packet was not on a device. */
  readonly place: Place | null;
  readonly cause: DropReasonName;
  /** int32 address; 0 if the packet was not routed yet. */
  readonly nextHop: number;
  /** A description without a full stop. */
  readonly reason: string;
  /** The destination host dropped it. */
  readonly byReceiver: boolean;
  /** The rule or policy that dropped it; otherwise null. */
  readonly verdict: FirewallVerdict | null;
  /** The end or refusal of a table's entry that led to the drop. `reason` includes it. */
  readonly state?: StateEvent;
}

export type FirewallVerdict = TraceEvent<"rule" | "policy" | "nft-drop">;

/** `arrived` means that a socket or the kernel of the destination host received it. */
type CopyFate = "arrived" | "open" | PacketDrop;

export function placeOf(dev: NetDevice | null): Place | null {
  return dev && { machine: dev.ns.kernel.name, netns: dev.ns.name, name: dev.name };
}

export const isVerdict = (event: TraceEvent | undefined): event is FirewallVerdict =>
  event?.kind === "rule" || event?.kind === "policy" || event?.kind === "nft-drop";

function verdictText(verdict: FirewallVerdict): string {
  const { name, table } = verdict.chain;
  if (verdict.kind === "nft-drop") {
    const { rule, number, comment, chain } = verdict;
    const where = `nft ${chain.table.family} ${table.name} ${name}`;
    if (rule === null) return `policy DROP of ${where}`;
    return `rule ${number} of ${where}${citationOf(rule.text)}: ${rule.text()}${comment === rule.comment ? "" : ` /* ${comment} */`}`;
  }
  if (verdict.kind === "policy") return `policy DROP of ${table.name} ${name}`;
  return `rule ${verdict.number} of ${table.name} ${name}${citationOf(verdict.rule)}: ${verdict.rule.text.replace(/^-A \S+ /, "")}`;
}

/** `previous` is the event before the drop, which can say who decided it. */
function dropEnd(
  { reason, place, nextHop }: TraceEvent<"drop">,
  previous: TraceEvent | undefined,
): PacketDrop {
  const cause = previous?.kind === "cause" ? previous.reason : reason;
  const verdict = cause === DROP.NETFILTER_DROP && isVerdict(previous) ? previous : null;
  const byGateway = previous?.kind === "gateway" && previous.reason === cause;
  const text = byGateway ? gatewayText(previous.decision) : describeDrop(cause, place, nextHop);
  return {
    place: placeOf(place.dev ?? place.dst?.dev ?? null),
    cause: dropReasonName(cause),
    nextHop,
    reason: verdict === null ? text : verdictText(verdict),
    byReceiver: isByReceiver(reason),
    verdict,
  };
}

/** Returns the fate of one copy. */
function fateOfCopy({ records }: PacketTrace): CopyFate {
  if (records.length === 0) return "open";
  const last = readEvent(records.at(-1)!);
  if (last.kind === "deliver" || (last.kind === "route" && last.dst.type === RTN_LOCAL)) return "arrived";
  if (last.kind === "merge") return fateOfCopy(last.into);
  if (last.kind === "neighbour-wait") {
    const reason = describeDrop(DROP.NEIGH_FAILED, { dev: last.dev, dst: null, mtu: 0 }, last.address);
    const place = placeOf(last.dev);
    return { place, cause: "NEIGH_FAILED", nextHop: last.address, reason, byReceiver: false, verdict: null };
  }
  if (last.kind !== "drop") return "open";
  // A duplicate segment and a RST are freed as drops, but the receiver has processed them.
  if (last.reason === DROP.TCP_OLD_DATA || last.reason === DROP.TCP_RESET) return "arrived";
  const end = dropEnd(last, records.length > 1 ? readEvent(records.at(-2)!) : undefined);
  const state = stateBehindDrop(records);
  if (state === null) return end;
  const text = stateText(state);
  return {
    ...end,
    state,
    reason: state.kind === "refused" ? text : `${end.reason}; on ${state.machine}, ${text}`,
  };
}

/** Reports whether a copy ends in a drop that is no loss, as the extra copies of a flooded frame do. */
export function endsHarmlessly({ records }: PacketTrace): boolean {
  const drop = eventOf(records.at(-1), "drop");
  return drop !== undefined && isHarmless(drop.reason);
}

/** Reports whether a switch flooded this copy to a host that it was not addressed to. */
export const isOtherHost = ({ records }: PacketTrace): boolean =>
  eventOf(records.at(-1), "drop")?.reason === DROP.OTHERHOST;

/** Returns the drop of one copy, or null. A copy that waits for ARP counts as dropped. */
export function dropOfCopy(copy: PacketTrace): PacketDrop | null {
  const fate = fateOfCopy(copy);
  return typeof fate === "object" ? fate : null;
}

/** The fate of a packet and all its copies. */
export interface PacketFate {
  /** The copy that arrived, or whose drop counts as the packet's. */
  readonly copy: PacketTrace;
  /** The drop; null if the packet arrived or its fate is unknown. */
  readonly end: PacketDrop | null;
  readonly arrived: boolean;
}

/** Returns the best fate among one or more copies of a packet. */
export function fateOfCopies(copies: readonly PacketTrace[]): PacketFate {
  const meant = copies.filter((copy) => !endsHarmlessly(copy));
  const all = (meant.length > 0 ? meant : copies).map((copy) => ({ copy, fate: fateOfCopy(copy) }));
  const arrived = all.find(({ fate }) => fate === "arrived");
  if (arrived !== undefined) return { copy: arrived.copy, end: null, arrived: true };
  // Fragments time out because a sibling was dropped, so that drop comes first.
  const lost =
    all.findLast(({ fate }) => typeof fate === "object" && fate.cause !== "FRAG_TIMEOUT") ??
    all.findLast(({ fate }) => typeof fate === "object");
  const { copy, fate } = lost ?? all.at(-1)!;
  return { copy, end: typeof fate === "object" ? fate : null, arrived: false };
}

/** ICMP reaches no socket, so its trace can also end with the rules that accepted it after a local route. */
export function hasArrived(copy: PacketTrace): boolean {
  const fate = fateOfCopy(copy);
  if (fate !== "open") return fate === "arrived";
  const step = copy.records.findLast((record) => !NETFILTER_STEPS.has(kindOf(record)!));
  return eventOf(step, "route")?.dst.type === RTN_LOCAL;
}

const NETFILTER_STEPS: ReadonlySet<EventKind> = new Set([
  "rule",
  "policy",
  "nft-rule",
  "conntrack",
  "nat",
  "header",
]);

/** The fates of the packets of a traced capture. */
export class PacketFates {
  private readonly copies = new Map<PacketTrace, Set<PacketTrace>>();

  constructor(recorder: Recorder) {
    for (let i = 0; i < recorder.frameCount; i++) this.note(recorder.frameTrace(i));
    for (const { trace } of recorder.unseen) this.note(trace);
  }

  private note(trace: PacketTrace | null): void {
    if (trace === null) return;
    const known = this.copies.get(trace.origin);
    if (known === undefined) this.copies.set(trace.origin, new Set([trace]));
    else known.add(trace);
  }

  /** Returns the fate of the packet that `trace` belongs to. The packet must be in this capture. */
  of(trace: PacketTrace): PacketFate {
    const copies = [...this.copies.get(trace.origin)!];
    if (copies.every(isOtherHost)) return { copy: trace.origin, end: null, arrived: false };
    return fateOfCopies(copies);
  }

  /** Returns the drop of each copy of a packet, including the harmless ones. */
  dropsOf(trace: PacketTrace): PacketDrop[] {
    return [...(this.copies.get(trace.origin) ?? [])].flatMap((copy) => dropOfCopy(copy) ?? []);
  }

  /** Returns where the packet was dropped; null if it was not, or if the capture has no traces. */
  endOf(trace: PacketTrace | null): PacketDrop | null {
    return trace === null ? null : this.of(trace).end;
  }
}
