/** Words the first comment of a frame, which Wireshark's Decision column shows. It is one line. */

import { DROP, type DropReason } from "../core/drop-reason.ts";
import { gatewayText } from "../nat-gateway/decision.ts";
import { type TraceLine, traceLines } from "./comment.ts";
import { describeDrop } from "./drop-text.ts";
import { isRewrite, type TraceEvent, translationOf } from "./events.ts";
import { interfaceLabel, isVerdict, type Place, placeOf } from "./packet-fate.ts";
import { MISDIRECTED } from "./state-loss.ts";
import { outerText } from "./step-name.ts";

/** A step that changes the packet. */
export interface Change {
  readonly text: string;
  /** Whether it changes a header field. */
  readonly rewrites: boolean;
  /** Whether it translates only the outer header of a tunnel. */
  readonly isOuterNat: boolean;
  readonly leavesTunnel: boolean;
}

/** A drop, as the summary words it. */
export interface Loss {
  /** Whether healthy networks have such a drop too. */
  readonly isDiscard: boolean;
  /** The place, and the rule or reason: `at gw/host/eth1 by filter FORWARD #1 DROP`. */
  readonly text: string;
  /** The rule or policy that dropped the packet, and the one that dropped its ICMP error. */
  readonly rules: readonly string[];
  readonly reason: DropReason;
}

/** Returns the marks, translations, tunnels and other steps that change a packet, which starts inside `depthBefore` tunnels. */
export function changesOf(lines: readonly TraceLine[], depthBefore: number): Change[] {
  let depth = depthBefore;
  const changes: Change[] = [];
  for (const { event, name } of lines) {
    if (name === null || event.kind === "bridge") continue;
    const leavesTunnel = event.kind === "tunnel" && !event.isEncap;
    if (event.kind === "tunnel") depth += event.isEncap ? 1 : -1;
    const rewrites = isRewrite(event);
    const isOuter = rewrites && depth > 0;
    const isOuterNat = isOuter && translationOf(event) !== null;
    changes.push({ text: isOuter ? outerText(name) : name.text, rewrites, isOuterNat, leavesTunnel });
  }
  return changes;
}

/** Returns the machine of a step that has a device, or undefined. A link can drop a packet before any step of its receiver. */
export function machineOf(event: TraceEvent): string | undefined {
  if (event.kind === "route") return placeOf(event.dst.dev)?.machine;
  if (event.kind === "bridge") return placeOf(event.port)?.machine;
  if (event.kind !== "drop" || !MISDIRECTED.has(event.reason)) return undefined;
  return placeOf(event.place.dev)?.machine;
}

/** Returns the machines, except `own`, that have routed, bridged or dropped a packet in these steps. */
export function otherMachinesOf(lines: readonly TraceLine[], own: string): string[] {
  const machines = new Set(lines.map(({ event }) => machineOf(event) ?? own));
  return [...machines].filter((machine) => machine !== own);
}

/** Returns the place and the cause of the packet's drop, or null. `lastSeen` is the interface of its last frame, if it has one. */
export function lossOf(lines: readonly TraceLine[], lastSeen: Place | null, isDiscard: boolean): Loss | null {
  const at = lines.findLastIndex(({ event }) => event.kind === "drop");
  const event = lines[at]?.event;
  if (event?.kind !== "drop") return null;
  const place = placeOf(event.place.dev ?? event.place.dst?.dev ?? null);
  const after = lastSeen === null ? "in its sender" : `after ${interfaceLabel(lastSeen)}`;
  const where = place === null ? after : `at ${interfaceLabel(place)}`;
  const before = lines[at - 1]?.event;
  const isByRule = event.reason === DROP.NETFILTER_DROP && isVerdict(before);
  const rule = isByRule ? lines[at - 1].text : "";
  const text = isByRule ? `${where} by ${rule}` : where + causeText(event, before);
  const { lostError } = event.place;
  const error = lostError && lossOf(traceLines(lostError.records), null, false);
  return {
    isDiscard,
    text: error ? `${text}; its ICMP error was dropped ${error.text}` : text,
    rules: [...(isByRule ? [rule] : []), ...(error?.rules ?? [])],
    reason: event.reason,
  };
}

/** Returns a comment for each rule behind these losses. The filter `frame.comment contains "Dropped by"` finds it. */
export function ruleComments(losses: readonly (Loss | null)[]): string[] {
  return [...new Set(losses.flatMap((loss) => loss?.rules ?? []))].map((rule) => `Dropped by ${rule}`);
}

function causeText({ reason, place, nextHop }: TraceEvent<"drop">, before: TraceEvent | undefined): string {
  const isByHook = reason === DROP.NETFILTER_DROP;
  const cause = isByHook && before?.kind === "cause" ? before.reason : reason;
  const isByGateway = before?.kind === "gateway" && before.reason === cause;
  const why = isByGateway ? gatewayText(before.decision) : describeDrop(cause, place, nextHop);
  return `: ${why}`;
}

/** Words a loss as the start of a summary, or returns "" for none. */
export const lossText = (loss: Loss | null): string =>
  loss === null ? "" : `${loss.isDiscard ? "Discarded" : "Dropped"} ${loss.text}`;

/** Joins two parts of a summary, each of which can be "". */
export const joined = (first: string, second: string): string =>
  first === "" || second === "" ? first + second : `${first}; ${second}`;

/** Lists the changes between two frames. `machine` made them; it is "" if that is not known. */
export function changesText(changes: readonly Change[], machine: string): string {
  const text = changes.map((change) => change.text).join(", ");
  return machine !== "" && changes.some(({ rewrites }) => rewrites) ? `${text} on ${machine}` : text;
}

const isNextHop = ({ event: { kind } }: TraceLine): boolean =>
  kind === "route" || kind === "bridge" || kind === "deliver";

/** Says where an unchanged packet went. Returns "" if the first step already says that. */
export function nextHopText(lines: readonly TraceLine[]): string {
  const at = lines.findLastIndex(isNextHop);
  return at < 1 ? "" : lines[at].text;
}
