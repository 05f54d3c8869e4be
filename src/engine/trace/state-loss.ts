/** Decides whether an entry that a packet missed explains its drop. Many flows survive the loss of an entry. */
import { DROP, type DropReason } from "../core/drop-reason.ts";
import { type StateEvent, wasTranslating } from "../core/state-history.ts";
import type { TraceRecord } from "../core/trace.ts";
import { eventOf, eventsOf, type TraceEvent } from "./events.ts";

/** The drops that wrong addresses or ports can lead to, on any machine. */
export const MISDIRECTED: ReadonlySet<DropReason> = new Set([
  DROP.NO_SOCKET,
  DROP.IP_NOPROTO,
  DROP.TCP_INVALID,
  DROP.TCP_CLOSED,
  DROP.NETFILTER_DROP,
  DROP.IP_NOROUTE,
  DROP.IP_NOT_FORWARDING,
  DROP.IP_RPFILTER,
  DROP.IP_MARTIAN,
  DROP.TTL_EXPIRED,
]);

/** Reports whether a packet lost its translation. MASQUERADE often creates the same entry again, in either direction. */
function losesTranslation(ended: StateEvent, records: readonly TraceRecord[]): boolean {
  if (ended.kind === "refused" || !wasTranslating(ended)) return false;
  const { original, reply } = ended;
  return !eventsOf(records, "conntrack").some((created) => {
    const first = [...created.source, ...created.destination] as const;
    const second = [...created.replySource, ...created.replyDestination] as const;
    return (original.is(...first) && reply.is(...second)) || (reply.is(...first) && original.is(...second));
  });
}

function isFilteredAt({ machine, netns }: StateEvent, { reason, place }: TraceEvent<"drop">): boolean {
  const ns = (place.dev ?? place.dst?.dev)?.ns;
  return reason === DROP.NETFILTER_DROP && ns?.kernel.name === machine && ns.name === netns;
}

/** Returns the event behind the drop with which `records` end, or null if there is none. */
export function stateBehindDrop(records: readonly TraceRecord[]): StateEvent | null {
  const drop = eventOf(records.at(-1), "drop");
  const events = eventsOf(records, "state").map(({ state }) => state);
  if (drop === undefined || events.length === 0) return null;
  const refusal = events.find(({ kind }) => kind === "refused");
  if (refusal !== undefined) return refusal;
  if (!MISDIRECTED.has(eventOf(records.at(-2), "cause")?.reason ?? drop.reason)) return null;
  return events.find((ended) => losesTranslation(ended, records) || isFilteredAt(ended, drop)) ?? null;
}
