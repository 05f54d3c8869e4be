/** Selects the packets that the clients of a recording sent, each once. */
import { MS } from "../../sim/sim.ts";
import { conversationKey, type Endpoints, endpointsAt, quotedIp } from "../../trace/inner-packet.ts";
import { ipFragOff, ipHeaderLen, ipId, ipIsFragment, ipProtocol, ipTotLen } from "../../wire/inet.ts";
import { IP_OFFSET } from "../../wire/ipv4.ts";
import { tcpSeq } from "../../wire/tcp.ts";
import { UDP_HLEN } from "../../wire/udp.ts";
import type { Recorded } from "./recording.ts";

/** The longest time between the frames of one packet on two interfaces of a host. */
const COPY_WITHIN_NS = 100 * MS;
const COMPARED_BYTES = 16;

export const flowOf = ({ proto, saddr, sport, daddr, dport }: Endpoints): string =>
  `${proto} ${saddr} ${sport} ${daddr} ${dport}`;

/** The client is the side that speaks first. */
class Sides {
  /** The client's flow, by conversation. */
  private readonly clients = new Map<string, string>();
  /** The result for each first fragment, because the later ones have no ports. */
  private readonly datagrams = new Map<string, boolean>();

  isClient(packet: Recorded): boolean {
    const { view } = packet;
    const ip = ipIsFragment(view, 0) ? 0 : packet.ip;
    if (!ipIsFragment(view, ip)) return this.byHeaders(packet);
    const { proto, saddr, daddr } = endpointsAt(view, ip);
    const key = `${proto} ${saddr} ${daddr} ${ipId(view, ip)}`;
    if ((ipFragOff(view, ip) & IP_OFFSET) === 0 || !this.datagrams.has(key))
      this.datagrams.set(key, this.byHeaders(packet));
    return this.datagrams.get(key)!;
  }

  private byHeaders({ view, ip }: Recorded): boolean {
    const ends = endpointsAt(view, ip);
    const flow = flowOf(ends);
    const quote = quotedIp(view, ip);
    if (quote >= 0) {
      const quoted = endpointsAt(view, quote);
      return this.clients.get(conversationKey(quoted)) !== flowOf(quoted);
    }
    return this.clients.getOrInsert(conversationKey(ends), flow) === flow;
  }
}

/** Returns what stays the same when a host bridges, translates, encapsulates or segments a packet. */
function identityOf({ bytes, view, ip, tcp }: Recorded): string {
  const from = ip + ipHeaderLen(view, ip) + UDP_HLEN;
  const to = Math.min(from + COMPARED_BYTES, ip + ipTotLen(view, ip));
  const content = tcp >= 0 ? tcpSeq(view, tcp) : bytes.subarray(from, to).join();
  return `${ipProtocol(view, ip)} ${ipId(view, ip)} ${ipFragOff(view, ip) & IP_OFFSET} ${content}`;
}

/** `-i any` records a packet on each interface that it passes. Only the first of them counts. */
class Copies {
  private readonly originals = new Map<string, { place: string; offsetNs: number }>();
  /** The flows that repeat another at some place. Their later packets may be segmented differently. */
  private readonly repeating = new Set<string>();

  has(packet: Recorded): boolean {
    const { tap, vlans, view, ip, offsetNs } = packet;
    if (tap === null) return false;
    const flow = flowOf(endpointsAt(view, ip));
    const place = `${tap.packetType} ${tap.ifindex} ${vlans} ${ip}`;
    if (this.repeating.has(`${place} ${flow}`)) return true;
    const identity = identityOf(packet);
    const first = this.originals.get(identity);
    if (first === undefined || offsetNs - first.offsetNs > COPY_WITHIN_NS) {
      this.originals.set(identity, { place, offsetNs });
      return false;
    }
    // Without an index, a bridge and its port look like one place, and only an IP ID shows the copy.
    if (first.place === place) return tap.ifindex === null && ipId(view, ip) !== 0;
    this.repeating.add(`${place} ${flow}`);
    return true;
  }
}

/**
 * `isOwn` recognizes the packets of the replaying namespace. They are left out, and their peer counts as the client,
 * unless they are only the translated copies of another client's packets.
 */
export function clientPackets(
  packets: readonly Recorded[],
  isOwn: (packet: Recorded) => boolean,
): Recorded[] {
  const sides = new Sides();
  const copies = new Copies();
  return packets.filter((packet) => {
    const isCopy = copies.has(packet);
    if (!isCopy && isOwn(packet)) return false;
    return sides.isClient(packet) && !isCopy;
  });
}
