/** Words the first comment of a frame, which Wireshark's Decision column shows. It is one line. */

import { dropReasonName } from "../core/drop-reason.ts";
import { endpointText, gatewayText } from "../nat-gateway/decision.ts";
import { formatIp, formatIpPort, isIp6 } from "../wire/ip-address.ts";
import type { TraceLine } from "./comment.ts";
import { describeDrop } from "./drop-text.ts";
import { type TraceEvent, type Translation, translationOf } from "./events.ts";
import { interfaceLabel, type Place, placeOf } from "./packet-fate.ts";
import { TUNNEL_TYPES } from "./tunnels.ts";

/** A step that changes the packet. */
export interface Change {
  readonly text: string;
  /** The address and port before and after a translation; "" for any other step. */
  readonly before: string;
  readonly after: string;
  readonly leavesTunnel: boolean;
}

/** A drop, as the summary words it. */
export interface Loss {
  /** Whether healthy networks have such a drop too. */
  readonly isDiscard: boolean;
  /** The place, and the rule or reason: `at gw/host/eth1 by filter FORWARD #1 DROP`. */
  readonly text: string;
}

const endText = ([addr, port]: Translation["to"]): string =>
  isIp6(addr) ? formatIpPort(addr, port) : endpointText(addr, port);

/** Describes a step that changes the packet without translating it, or returns "". */
function stepText(event: TraceEvent): string {
  switch (event.kind) {
    case "tunnel":
      return `${TUNNEL_TYPES[event.type].label} ${event.isEncap ? "to" : "from"} ${formatIp(event.remote)}`;
    case "fragment":
      return `Fragmented for MTU ${event.mtu}`;
    case "pmtud":
      return `Too big for the tunnel's MTU ${event.mtu}`;
    case "state":
      return event.state.kind === "refused" ? "" : `Entry ${event.state.kind}`;
    default:
      return "";
  }
}

/** Returns the translations, tunnels and other steps that change the packet. */
export function changesOf(lines: readonly TraceLine[]): Change[] {
  const changes: Change[] = [];
  for (const { event } of lines) {
    const change = translationOf(event);
    if (change === null) {
      const text = stepText(event);
      const leavesTunnel = event.kind === "tunnel" && !event.isEncap;
      if (text !== "") changes.push({ text, before: "", after: "", leavesTunnel });
      continue;
    }
    const name = event.kind === "ipvs" ? "IPVS" : change.isSource ? "SNAT" : "DNAT";
    const after = endText(change.to);
    const text = `${name} ${change.isSource ? "from" : "to"} ${after}`;
    changes.push({ text, before: endText(change.from), after, leavesTunnel: false });
  }
  return changes;
}

/** Words a change, with the address that it replaced. */
export const changeText = ({ text, before }: Change): string =>
  before === "" ? text : `${text} (was ${before})`;

/** Returns the place and the cause of the packet's drop, or null. `lastSeen` is the interface of its last frame, if it has one. */
export function lossOf(lines: readonly TraceLine[], lastSeen: Place | null, isDiscard: boolean): Loss | null {
  const at = lines.findLastIndex(({ event }) => event.kind === "drop");
  const event = lines[at]?.event;
  if (event?.kind !== "drop") return null;
  const place = placeOf(event.place.dev ?? event.place.dst?.dev ?? null);
  const after = lastSeen === null ? "in its sender" : `after ${interfaceLabel(lastSeen)}`;
  const where = place === null ? after : `at ${interfaceLabel(place)}`;
  return { isDiscard, text: where + causeText(event, lines[at - 1]) };
}

function causeText({ reason, place, nextHop }: TraceEvent<"drop">, previous: TraceLine | undefined): string {
  const before = previous?.event;
  const isByHook = dropReasonName(reason) === "NETFILTER_DROP";
  if (isByHook && ["rule", "policy", "nft-drop"].includes(before?.kind ?? "")) return ` by ${previous!.text}`;
  const cause = isByHook && before?.kind === "cause" ? before.reason : reason;
  const isByGateway = before?.kind === "gateway" && before.reason === cause;
  const why = isByGateway ? gatewayText(before.decision) : describeDrop(cause, place, nextHop);
  return `: ${dropReasonName(cause)}, ${why}`;
}

/** Words a loss as the start of a summary, or returns "" for none. */
export const lossText = (loss: Loss | null): string =>
  loss === null ? "" : `${loss.isDiscard ? "Discarded" : "Dropped"} ${loss.text}`;

/** Joins two parts of a summary, each of which can be "". */
export const joined = (first: string, second: string): string =>
  first === "" || second === "" ? first + second : `${first}; ${second}`;

/** Lists the changes between two frames. `machine` made them; it is "" if that is not known. */
export function changesText(changes: readonly Change[], machine: string): string {
  const text = changes.map(changeText).join(", ");
  return machine !== "" && changes.some(({ before }) => before !== "") ? `${text} on ${machine}` : text;
}

const isNextHop = ({ event: { kind } }: TraceLine): boolean =>
  kind === "route" || kind === "bridge" || kind === "deliver";

/** Says where an unchanged packet went. Returns "" if the first step already says that. */
export function nextHopText(lines: readonly TraceLine[]): string {
  const at = lines.findLastIndex(isNextHop);
  return at < 1 ? "" : lines[at].text[0].toUpperCase() + lines[at].text.slice(1);
}
