/**
 * Adjusts TCP sequence numbers when the two ends of a connection see different ones (nf_conntrack_seqadj.c).
 */

import { IFF_LOOPBACK } from "../../core/net-device.ts";
import type { Skb } from "../../core/skb.ts";
import { skbChecksumRefresh } from "../../core/skb-checksum.ts";
import { csumReplace4 } from "../../wire/checksum.ts";
import { TCP_ACK, TCP_CHECK, tcpDoff, tcpFlags } from "../../wire/tcp.ts";
import type { CtDir } from "./conn.ts";

const TCPOPT_NOP = 1;
const TCPOPT_SACK = 5;

/** The offset of one direction's sequence numbers, before and after its last change (struct nf_ct_seqadj). */
class SeqOffset {
  position = 0;
  before = 0;
  after = 0;

  /** Returns the offset for one of the sender's own numbers. */
  at(seq: number): number {
    return ((seq - this.position) | 0) > 0 ? this.after : this.before;
  }

  /** Notes that the segment at `seq` grew by `delta` bytes, unless it is a retransmission (nf_ct_seqadj_set). */
  grow(seq: number, delta: number): void {
    if (this.before !== this.after && ((seq - this.position) | 0) <= 0) return;
    this.position = seq;
    this.before = this.after;
    this.after = (this.after + delta) | 0;
  }
}

export class SeqAdjust {
  readonly offsets = [new SeqOffset(), new SeqOffset()] as const;
}

/** Adds `delta` to the 32-bit field at `at` and updates the checksum. */
function addToField(view: DataView, off: number, at: number, delta: number): void {
  if (delta === 0) return;
  const old = view.getInt32(at);
  const next = (old + delta) | 0;
  view.setInt32(at, next);
  csumReplace4(view, off + TCP_CHECK, old, next);
}

/**
 * Adjusts the sequence, ACK and SACK numbers of the segment whose TCP header is at `off` (nf_ct_seq_adjust).
 */
export function seqAdjust({ offsets }: SeqAdjust, skb: Skb, off: number, dir: CtDir): void {
  const { view } = skb;
  addToField(view, off, off + 4, offsets[dir].at(view.getInt32(off + 4)));
  if ((tcpFlags(view, off) & TCP_ACK) !== 0) adjustAcks(view, off, offsets[1 - dir]);
  skbChecksumRefresh(skb, skb.netOff);
}

function adjustAck(view: DataView, off: number, at: number, offset: SeqOffset): void {
  addToField(view, off, at, -offset.at(view.getInt32(at) - offset.before));
}

function adjustAcks(view: DataView, off: number, offset: SeqOffset): void {
  adjustAck(view, off, off + 8, offset);
  const end = off + tcpDoff(view, off);
  for (let at = off + 20; at < end && view.getUint8(at) !== 0;) {
    const kind = view.getUint8(at);
    const length = kind === TCPOPT_NOP || at + 1 === end ? 1 : view.getUint8(at + 1);
    if (length === 0 || at + length > end) return;
    if (kind === TCPOPT_SACK)
      for (let edge = at + 2; edge + 4 <= at + length; edge += 4) adjustAck(view, off, edge, offset);
    at += length;
  }
}

/** Per-connection SYNPROXY state (struct nf_conn_synproxy). */
export class SynproxyTrack {
  /** The initial sequence number and timestamp that the proxy sent to the client. */
  isn = 0;
  timestamp = 0;
  /** The offset between the server's timestamps and those that the client expects. */
  tsOffset = 0;
}

/**
 * Reports whether the packet arrived on loopback, so that it has been processed before
 * (nf_is_loopback_packet).
 */
export function isLoopbackPacket({ dev, iif }: Skb): boolean {
  return iif !== 0 && dev !== null && (dev.flags & IFF_LOOPBACK) !== 0;
}
