/** Traces the benchmark's packets to find the sockets that receive them and the places that drop them. */

import type { PacketTrace } from "../../engine/core/trace.ts";
import { LINKTYPE_ETHERNET } from "../../engine/pcap/link-type.ts";
import type { Sock } from "../../engine/socket/sock.ts";
import { eventOf } from "../../engine/trace/events.ts";
import { interfaceLabel, type PacketDrop, PacketFates, type Place } from "../../engine/trace/packet-fate.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6, ethType } from "../../engine/wire/ethernet.ts";
import { ipHeaderLen, ipProtocol } from "../../engine/wire/inet.ts";
import { IP_HLEN, IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { udpDport, udpSport } from "../../engine/wire/udp.ts";
import type { Lab } from "../../lab/lab.ts";
import { groupBy } from "../../util/group-by.ts";
import { traced } from "../path/origin.ts";

/** The number of packets dropped at one place for one reason. */
export interface DropCount {
  readonly place: Place | null;
  readonly reason: string;
  count: number;
}

export interface Delivery {
  /** The sockets that received packets. */
  readonly receivers: ReadonlySet<Sock>;
  readonly losses: readonly DropCount[];
}

/**
 * Reports whether a frame has one of the source ports or, for TCP, is a reply to one. `ip` is the offset of
 * its IP header.
 */
function isBenchFrame(bytes: Uint8Array, ip: number, protocol: number, ports: ReadonlySet<number>): boolean {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length < ip + IP_HLEN + 4 || (ip > 0 && ![ETH_P_IP, ETH_P_IPV6].includes(ethType(view, 0))))
    return false;
  if (ipProtocol(view, ip) !== protocol) return false;
  const l4 = ip + ipHeaderLen(view, ip);
  return ports.has(udpSport(view, l4)) || (protocol === IPPROTO_TCP && ports.has(udpDport(view, l4)));
}

/**
 * Runs `work` with a traced capture on all interfaces, and returns the fate of the `protocol` packets sent
 * from `ports`.
 */
export function traceDelivery(
  lab: Lab,
  protocol: number,
  ports: ReadonlySet<number>,
  work: () => void,
): Delivery {
  const [, recorder] = traced(lab, work);
  /** Whether each packet belongs to the benchmark, judged by its first frame, before any translation. */
  const known = new Map<PacketTrace, boolean>();
  const receivers = new Set<Sock>();
  const inspect = (trace: PacketTrace | null, bytes: Uint8Array, ip: number): void => {
    if (trace === null) return;
    if (!known.has(trace.origin)) known.set(trace.origin, isBenchFrame(bytes, ip, protocol, ports));
    const sock = eventOf(trace.records.at(-1), "deliver")?.sock;
    if (known.get(trace.origin) && sock) receivers.add(sock);
  };
  for (let i = 0; i < recorder.frameCount; i++)
    inspect(
      recorder.frameTrace(i),
      recorder.frameBytes(i),
      recorder.frameLinkType(i) === LINKTYPE_ETHERNET ? ETH_HLEN : 0,
    );
  for (const { trace, bytes } of recorder.unseen) inspect(trace, bytes, 0);
  const fates = new PacketFates(recorder);
  const ends = [...known].filter(([, ours]) => ours).map(([trace]) => fates.endOf(trace));
  return { receivers, losses: countLosses(ends) };
}

function countLosses(ends: readonly (PacketDrop | null)[]): DropCount[] {
  const drops = ends.filter((end) => end !== null);
  return groupBy(drops, lossText)
    .map((same) => ({ place: same[0].place, reason: same[0].reason, count: same.length }))
    .sort((a, b) => b.count - a.count);
}

/** Returns a count as the JSON output has it, where a place is `MACHINE/NETNS/DEVICE` or "". */
export const dropCountJson = ({ place, reason, count }: DropCount) => ({
  place: place === null ? "" : interfaceLabel(place),
  reason,
  count,
});

export const lossText = ({ place, reason }: Omit<DropCount, "count">): string =>
  place === null ? reason : `${interfaceLabel(place)}: ${reason}`;
