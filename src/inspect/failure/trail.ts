/** What was observed of one connection. Unlike a cause, it involves no inference. */

import { packetLines } from "../../analysis/trace/conversation-text.ts";
import type { Hop, Journey } from "../../engine/trace/journey.ts";
import { pathBehind } from "../../engine/trace/journey-of.ts";
import { distinct } from "../../util/group-by.ts";
import type { Symptom } from "../types.ts";
import { type Connection, connectionId, isResolution } from "./connections.ts";

export interface Trail {
  readonly connection: Connection;
  /** Where it went wrong; null if no packet shows that. */
  readonly symptom: Symptom | null;
  /** The first packet in each direction. */
  readonly request: Journey;
  readonly reply: Journey | null;
  /** The packet that shows the symptom. */
  readonly lost: Journey | null;
  /** The traffic that failed carries or controls other traffic: a tunnel or a control plane. */
  readonly isCarrier: boolean;
  /** The lines that describe it in the evidence of its cause. */
  readonly evidence?: readonly string[];
}

/** Returns the hops of the request, and then those of the reply. */
export const hopsThereAndBack = ({ request, reply }: Trail): Hop[] => [
  ...request.hops,
  ...(reply?.hops ?? []),
];

/** Reports whether a trail is an ARP request that shows only one of its many receivers, and not the place of a loss. */
export function isBroadcast({ connection, isCarrier, request, reply }: Trail): boolean {
  const isLost = reply !== null || /^(VXLAN|NETFILTER|BRIDGE|DEV)_/.test(request.fate.reason ?? "");
  return (
    isResolution(connection.protocol) &&
    !isCarrier &&
    !isLost &&
    request.hops.every(({ tunnel }) => tunnel === undefined)
  );
}

/** A routing loop would otherwise fill the screen. A longer path keeps this many lines at its start and at its end. */
const [FIRST_LINES, LAST_LINES] = [14, 8];

function linesOf({ connection, symptom, request, lost }: Trail): string[] {
  const start = connectionId(connection);
  const reason = symptom?.reason ? `. ${symptom.reason}` : "";
  const path = pathBehind(lost ?? request);
  const lines = path === undefined ? [] : packetLines(path);
  const omitted = lines.length - FIRST_LINES - LAST_LINES;
  return [
    symptom === null ? start : `${start}: ${symptom.headline}${reason}`,
    ...(omitted > 1 ? lines.toSpliced(FIRST_LINES, omitted, `  (${omitted} more lines)`) : lines),
  ];
}

/**
 * Returns a sentence for where each connection went wrong, and the packet that shows it in the lines of `meshwire trace`.
 * Connections that ended alike count once.
 */
export const factsOf = (trails: readonly Trail[]): string[] =>
  distinct(trails, ({ connection, request, lost }) =>
    JSON.stringify([connection.target, (lost ?? request).fate]),
  ).flatMap(linesOf);

/** Reports whether a packet is a tunnel's handshake or keepalive, which has no inner packet. */
export const isTunnelMessage = ({ hops }: Journey): boolean =>
  hops[0].decisions[0]?.kind === "tunnel" && hops.every(({ tunnel }) => tunnel === undefined);
