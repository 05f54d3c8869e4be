/** Tells the packets that were lost from those that a kernel discards in normal operation. */

import { DROP } from "../core/drop-reason.ts";
import type { TraceRecord } from "../core/trace.ts";
import { viewOf } from "../packet/decode.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { ipHeaderLen, ipIsFragment, ipProtocol, ipTotLen } from "../wire/inet.ts";
import { IPPROTO_TCP } from "../wire/ipv4.ts";
import { TCP_FIN, TCP_HLEN, TCP_RST, TCP_SYN, tcpDoff, tcpFlags } from "../wire/tcp.ts";
import { isByReceiver, isHarmless } from "./drop-text.ts";
import { eventOf } from "./events.ts";
import { innermostIp } from "./inner-packet.ts";
import { stateBehindDrop } from "./state-loss.ts";

/** Returns the flags of the TCP segment in the IPv4 packet at `ip`, or 0 if there is none. */
export function tcpFlagsAt(view: DataView, ip: number): number {
  if (ip < 0 || ipProtocol(view, ip) !== IPPROTO_TCP || ipIsFragment(view, ip)) return 0;
  const tcp = ip + ipHeaderLen(view, ip);
  return tcp + TCP_HLEN <= view.byteLength ? tcpFlags(view, tcp) : 0;
}

export function tcpDataBytesAt(view: DataView, ip: number): number {
  const headerBytes = ipHeaderLen(view, ip);
  return ipTotLen(view, ip) - headerBytes - tcpDoff(view, ip + headerBytes);
}

/**
 * Reports whether a TCP segment found no socket because an entry on its path had ended, although its connection was still
 * in use. `isClosing` means that it has FIN or RST. The comments and the connection summary both count this as a loss.
 */
export function isLostWithEntry(
  records: readonly TraceRecord[],
  dataBytes: number,
  isClosing: boolean,
): boolean {
  return (
    (dataBytes > 0 || !isClosing) &&
    eventOf(records.at(-1), "drop")?.reason === DROP.NO_SOCKET &&
    stateBehindDrop(records) !== null
  );
}

/**
 * Reports whether `records` end in a drop that healthy networks have too: a flooded copy, a duplicate segment, a segment
 * of a connection that has ended, or a datagram to a closed port of the sender itself. `frame` shows the packet at `at`.
 */
export function isDiscard(
  records: readonly TraceRecord[],
  frame: Uint8Array,
  at: RecordedInterface,
): boolean {
  const reason = eventOf(records.at(-1), "drop")?.reason;
  if (reason === undefined) return false;
  if (reason !== DROP.NO_SOCKET)
    return isHarmless(reason) || isByReceiver(reason) || reason === DROP.TCP_OLD_DATA;
  const view = viewOf(frame);
  const ip = innermostIp(view, at.linkType);
  const flags = tcpFlagsAt(view, ip);
  if (flags === 0) return at.name === "lo";
  const isClosing = (flags & (TCP_FIN | TCP_RST)) !== 0;
  return (flags & TCP_SYN) === 0 && !isLostWithEntry(records, tcpDataBytesAt(view, ip), isClosing);
}
