/** Tells the packets that were lost from those that a kernel discards in normal operation. */

import { DROP } from "../core/drop-reason.ts";
import type { TraceRecord } from "../core/trace.ts";
import { viewOf } from "../packet/decode.ts";
import type { RecordedInterface } from "../pcap/recorder.ts";
import { ipHeaderLen, ipIsFragment, ipProtocol } from "../wire/inet.ts";
import { IPPROTO_TCP } from "../wire/ipv4.ts";
import { TCP_HLEN, TCP_PSH, TCP_SYN, tcpFlags } from "../wire/tcp.ts";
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
    return (
      isHarmless(reason) || isByReceiver(reason) || reason === DROP.TCP_OLD_DATA || reason === DROP.TCP_RESET
    );
  const view = viewOf(frame);
  const flags = tcpFlagsAt(view, innermostIp(view, at.linkType));
  // Data for an entry that has expired on the way belongs to a connection that is still in use.
  if ((flags & TCP_PSH) !== 0 && stateBehindDrop(records) !== null) return false;
  return flags === 0 ? at.name === "lo" : (flags & TCP_SYN) === 0;
}
