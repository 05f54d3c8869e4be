/** Reads from a packet's journey whether it was dropped, and by which rule. */
import type { Fate, RuleDecision } from "../engine/trace/journey.ts";
import type { Packet } from "./model.ts";

/** The fate of a packet that was dropped. */
export type Drop = Fate & Required<Pick<Fate, "reason" | "message">>;

/**
 * Returns the fate of a dropped packet, or null. A packet that still waits for ARP counts as dropped. A frame for an
 * unknown MAC address does not, because no single host is responsible for it.
 */
export function dropOf({ journey: { fate }, isLastSeen }: Packet): Drop | null {
  const { kind, reason = "NEIGH_FAILED", message = "", nextHop } = fate;
  const isDropped = kind === "dropped" ? reason !== "OTHERHOST" : nextHop !== undefined;
  return isDropped || isLastSeen ? { ...fate, reason, message } : null;
}

/** Reports whether the packet was dropped before it reached its destination. */
export function isLost(packet: Packet): boolean {
  return dropOf(packet) !== null && !packet.journey.fate.byReceiver;
}

/** Returns the rule or policy that dropped the packet, if any. */
export function dropRule({ journey: { hops, fate } }: Packet): RuleDecision | undefined {
  return hops
    .flatMap(({ decisions }) => decisions)
    .filter((one) => one.kind === "rule" || one.kind === "policy")
    .map((one) => one as RuleDecision)
    .findLast(({ table, chain, rule }) => table === fate.table && chain === fate.chain && rule === fate.rule);
}

/** Returns the fate's message without the text of the rule, which is shown separately. */
export function shortMessage({ message = "", rule }: Fate): string {
  return rule === undefined ? message : message.replace(/: .*$/s, "");
}
