/** Words the first line of a frame comment, which is all that a narrow column of Wireshark shows. */

import { dropReasonName } from "../core/drop-reason.ts";
import { endpointText } from "../nat-gateway/decision.ts";
import { formatIp, formatIpPort, isIp6 } from "../wire/ip-address.ts";
import type { TraceLine } from "./comment.ts";
import { type TraceEvent, translationOf } from "./events.ts";
import { TUNNEL_TYPES } from "./tunnels.ts";

/** Describes a step that changes or repeats the packet, or returns "". */
function highlight(event: TraceEvent): string {
  const change = translationOf(event);
  if (change !== null) {
    const name = event.kind === "ipvs" ? "IPVS" : change.isSource ? "SNAT" : "DNAT";
    return `${name} ${change.isSource ? "from" : "to"} ${isIp6(change.to[0]) ? formatIpPort(...change.to) : endpointText(...change.to)}`;
  }
  switch (event.kind) {
    case "tunnel":
      return `${TUNNEL_TYPES[event.type].label} ${event.isEncap ? "to" : "from"} ${formatIp(event.remote)}`;
    case "fragment":
      return `Fragmented for MTU ${event.mtu}`;
    case "pmtud":
      return `Too big for the tunnel's MTU ${event.mtu}`;
    case "state":
      return event.state.kind === "refused" ? "" : `Entry ${event.state.kind}`;
    case "retransmit":
      return "Retransmission";
    default:
      return "";
  }
}

/** Names the rule or the reason that dropped the packet, or returns "". */
export function lossText(lines: readonly TraceLine[], isDiscard: boolean): string {
  const at = lines.findLastIndex(({ event }) => event.kind === "drop");
  const event = lines[at]?.event;
  if (event?.kind !== "drop") return "";
  const verb = isDiscard ? "Discarded" : "Dropped";
  const name = dropReasonName(event.reason);
  const before = name === "NETFILTER_DROP" ? lines[at - 1] : undefined;
  if (before?.event.kind === "cause") return `${verb}: ${dropReasonName(before.event.reason)}`;
  const isRule = ["rule", "policy", "nft-drop"].includes(before?.event.kind ?? "");
  return isRule ? `${verb} by ${before!.text}` : `${verb}: ${name}`;
}

/** Lists the translations, tunnels and other steps that change or repeat the packet, or returns "". */
export function changesText(lines: readonly TraceLine[]): string {
  let changes = "";
  for (const { event } of lines) changes = joined(changes, highlight(event));
  return changes;
}

const joined = (first: string, second: string): string =>
  first === "" || second === "" ? first + second : `${first}, ${second}`;

const isNextHop = ({ event: { kind } }: TraceLine): boolean =>
  kind === "route" || kind === "bridge" || kind === "deliver";

/**
 * Summarizes the steps of a comment: a drop, then translations and tunnels, or else where the packet went. Returns ""
 * if the first step already says that.
 */
export function commentSummary(lines: readonly TraceLine[], loss: string, changes: string): string {
  if (lines.length < 2) return "";
  const summary = joined(loss, changes);
  if (summary !== "") return summary;
  const at = lines.findLastIndex(isNextHop);
  return at < 1 ? "" : lines[at].text[0].toUpperCase() + lines[at].text.slice(1);
}
