/**
 * TCP window tracking (tcp_in_window in nf_conntrack_proto_tcp.c, Linux 6.1; G. van Rooij, "Real stateful TCP
 * packet filtering in IP Filter"). A segment is in the window if:
 *
 *   I    seq                 <= sender.maxEnd
 *   II   end                 >  sender.end - receiver.maxWin
 *   III  ack (or SACK edge)  <= receiver.end
 *   IV   ack                 >  receiver.end - max(66000, sender.maxWin)
 *
 * Sequence numbers are int32 and are compared by the sign of their difference.
 */

import type { Skb } from "../../core/skb.ts";
import { IPPROTO_TCP } from "../../wire/ipv4.ts";
import {
  TCP_ACK,
  TCP_HLEN,
  TCP_RST,
  TCP_SYN,
  tcpAckSeq,
  tcpDoff,
  tcpFlags,
  tcpSeq,
  tcpWindow,
} from "../../wire/tcp.ts";
import { hasTimestampAlone, parseTcpOptions, TcpOptions } from "../../wire/tcp-options.ts";
import {
  type Conn,
  type CtDir,
  IP_CT_DIR_REPLY,
  IPS_SEQ_ADJUST,
  TCP_CONNTRACK_CLOSE,
  TCP_CONNTRACK_SYN_RECV,
  TCP_CONNTRACK_SYN_SENT,
} from "./conn.ts";
import { type Conntrack, TCP_TIMEOUT_RETRANS, TCP_TIMEOUT_UNACK } from "./conntrack-net.ts";
import { nfL4protoLogInvalid } from "./log-invalid.ts";
import type { TcpPeer, TcpTrack } from "./track.ts";

/** Bits of `TcpPeer.flags` (include/uapi/linux/netfilter/nf_conntrack_tcp.h). */
export const IP_CT_TCP_FLAG_WINDOW_SCALE = 0x01;
export const IP_CT_TCP_FLAG_SACK_PERM = 0x02;
export const IP_CT_TCP_FLAG_CLOSE_INIT = 0x04;
export const IP_CT_TCP_FLAG_BE_LIBERAL = 0x08;
const IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED = 0x10;
export const IP_CT_TCP_FLAG_MAXACK_SET = 0x20;
export const IP_CT_EXP_CHALLENGE_ACK = 0x40;
export const IP_CT_TCP_SIMULTANEOUS_OPEN = 0x80;

/** Results of the window check. */
export const NFCT_TCP_ACCEPT = 0;
/** Accept the segment without updating the window. */
export const NFCT_TCP_IGNORE = 1;
const NFCT_TCP_INVALID = 2;
export type NfctTcpAction = 0 | 1 | 2;

/** Segment types, which index the state table (enum tcp_bit_set). */
export const TCP_SYN_SET = 0;
export const TCP_SYNACK_SET = 1;
export const TCP_FIN_SET = 2;
export const TCP_ACK_SET = 3;
export const TCP_RST_SET = 4;
export const TCP_NONE_SET = 5;

const MAX_ACK_WINDOW = 66000;

const options = new TcpOptions();

/** The header fields that the tracker needs. One instance is reused for all packets. */
export class TcpSegment {
  view: DataView = new DataView(new ArrayBuffer(0));
  off = 0;
  flags = 0;
  index = TCP_NONE_SET;
  headerLen = TCP_HLEN;
  seq = 0;
  ack = 0;
  end = 0;
  win = 0;
  /** The highest acknowledged sequence number, including SACK blocks. Only valid after {@link readSack}. */
  sack = 0;

  /** Parses the TCP header at `off`. `tail` is the end of the packet. */
  read(view: DataView, off: number, tail: number): void {
    const flags = tcpFlags(view, off);
    const headerLen = tcpDoff(view, off);
    this.view = view;
    this.off = off;
    this.flags = flags;
    this.headerLen = headerLen;
    this.seq = tcpSeq(view, off);
    this.ack = tcpAckSeq(view, off);
    this.win = tcpWindow(view, off);
    this.end = (this.seq + (tail - off - headerLen) + ((flags >> 1) & 1) + (flags & 1)) | 0;
    if ((flags & TCP_RST) !== 0) this.index = TCP_RST_SET;
    else if ((flags & TCP_SYN) !== 0) this.index = (flags & TCP_ACK) !== 0 ? TCP_SYNACK_SET : TCP_SYN_SET;
    else if ((flags & 1) !== 0) this.index = TCP_FIN_SET;
    else this.index = (flags & TCP_ACK) !== 0 ? TCP_ACK_SET : TCP_NONE_SET;
  }

  /** Call it once the header is known to be complete. */
  readSack(): void {
    this.sack = this.headerLen === TCP_HLEN || this.index === TCP_SYN_SET ? this.ack : highestSack(this);
  }

  /** Returns the highest acknowledged sequence number. SACK blocks count only if the receiver has permitted them. */
  ackFor(receiver: TcpPeer): number {
    return (receiver.flags & IP_CT_TCP_FLAG_SACK_PERM) !== 0 ? this.sack : this.ack;
  }
}

/**
 * Records a SYN's window scale and SACK-permitted options. A SYN without options changes nothing
 * (tcp_options).
 */
export function tcpSenderOptions(segment: TcpSegment, peer: TcpPeer): void {
  if (segment.headerLen === TCP_HLEN) return;
  peer.scale = 0;
  peer.flags &= IP_CT_TCP_FLAG_BE_LIBERAL;
  parseTcpOptions(segment.view, segment.off, options);
  if (options.sackPermitted) peer.flags |= IP_CT_TCP_FLAG_SACK_PERM;
  if (options.wscale >= 0) {
    peer.scale = options.wscale;
    peer.flags |= IP_CT_TCP_FLAG_WINDOW_SCALE;
  }
}

/** Returns the highest acknowledged sequence number, including SACK blocks (tcp_sack). */
function highestSack(segment: TcpSegment): number {
  const { view, off } = segment;
  let sack = segment.ack;
  if (hasTimestampAlone(view, off)) return sack;
  parseTcpOptions(view, off, options);
  for (let i = 0; i < options.sackCount; i++) {
    const right = options.sackRight[i];
    if (((right - sack) | 0) > 0) sack = right;
  }
  return sack;
}

/** Initialises a sender from its SYN or SYN-ACK (tcp_init_sender). */
function initSender(sender: TcpPeer, receiver: TcpPeer, segment: TcpSegment, dir: CtDir): void {
  sender.end = segment.end;
  sender.maxEnd = segment.end;
  sender.maxWin = segment.win === 0 ? 1 : segment.win;
  tcpSenderOptions(segment, sender);
  if (dir === IP_CT_DIR_REPLY && (sender.flags & receiver.flags & IP_CT_TCP_FLAG_WINDOW_SCALE) === 0) {
    sender.scale = 0;
    receiver.scale = 0;
  }
}

/** Initialises a sender that is first seen in mid-stream. */
function pickUpSender(sender: TcpPeer, receiver: TcpPeer, segment: TcpSegment, sack: number): void {
  sender.end = segment.end;
  const win = segment.win << sender.scale;
  sender.maxWin = win === 0 ? 1 : win;
  sender.maxEnd = (segment.end + sender.maxWin) | 0;
  if (receiver.maxWin === 0) {
    receiver.end = sack;
    receiver.maxEnd = sack;
  } else if (sack === ((receiver.end + 1) | 0)) {
    receiver.end = (receiver.end + 1) | 0;
  }
}

/** Reports whether out-of-window segments from this sender are accepted (nf_conntrack_tcp_be_liberal). */
function isLiberal(ct: Conntrack, sender: TcpPeer): boolean {
  return ct.tcpBeLiberal !== 0 || (sender.flags & IP_CT_TCP_FLAG_BE_LIBERAL) !== 0;
}

/** Logs an out-of-window segment, unless liberal tracking accepts it (nf_tcp_log_invalid). */
function logInvalid(ct: Conntrack, skb: Skb, sender: TcpPeer, text: string): void {
  if (!isLiberal(ct, sender)) nfL4protoLogInvalid(ct, skb, IPPROTO_TCP, text);
}

/**
 * Handles a segment beyond the receiver's window. An otherwise valid one may overshoot by up to one window.
 */
function checkOvershot(
  ct: Conntrack,
  skb: Skb,
  sender: TcpPeer,
  receiver: TcpPeer,
  end: number,
  ackGood: boolean,
): NfctTcpAction {
  const overshot = (end - sender.maxEnd + 1) >>> 0;
  const endAbove = ((end - (sender.end - receiver.maxWin - 1)) | 0) > 0;
  if (receiver.maxWin !== 0 && endAbove && ackGood && overshot <= receiver.maxWin) {
    sender.end = end;
    sender.flags |= IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED;
    if (ct.logInvalid !== 0) logInvalid(ct, skb, sender, `${overshot} bytes more than expected`);
    return NFCT_TCP_IGNORE;
  }
  if (ct.logInvalid !== 0) {
    const bound = (sender.maxEnd + 1) >>> 0;
    logInvalid(ct, skb, sender, `SEQ is over upper bound ${bound} (over the window of the receiver)`);
  }
  return NFCT_TCP_INVALID;
}

/**
 * Checks conditions I to IV. The caller may have normalised `seq`, `end` and `sack` according to the flags.
 */
function checkWindow(
  ct: Conntrack,
  skb: Skb,
  sender: TcpPeer,
  receiver: TcpPeer,
  seq: number,
  end: number,
  sack: number,
): NfctTcpAction {
  const ackWindow = sender.maxWin > MAX_ACK_WINDOW ? sender.maxWin : MAX_ACK_WINDOW;
  const ackAbove = ((sack - (receiver.end - ackWindow - 1)) | 0) > 0;
  const ackBelow = ((sack - (receiver.end + 1)) | 0) < 0;
  if (((seq - (sender.maxEnd + 1)) | 0) >= 0)
    return checkOvershot(ct, skb, sender, receiver, end, ackAbove && ackBelow);
  if (!ackBelow) {
    if (ct.logInvalid !== 0) {
      const bound = (receiver.end + 1) >>> 0;
      logInvalid(ct, skb, sender, `ACK is over upper bound ${bound} (ACKed data not seen yet)`);
    }
    return NFCT_TCP_INVALID;
  }
  if (receiver.maxWin !== 0 && ((end - (sender.end - receiver.maxWin - 1)) | 0) <= 0) {
    if (ct.logInvalid !== 0) {
      const bound = (sender.end - receiver.maxWin - 1) >>> 0;
      logInvalid(ct, skb, sender, `SEQ is under lower bound ${bound} (already ACKed data retransmitted)`);
    }
    return NFCT_TCP_IGNORE;
  }
  if (ackAbove) return NFCT_TCP_ACCEPT;
  if (ct.logInvalid !== 0) {
    const bound = (receiver.end - ackWindow - 1) >>> 0;
    logInvalid(ct, skb, sender, `ignored ACK under lower bound ${bound} (possible overly delayed)`);
  }
  return NFCT_TCP_IGNORE;
}

/** Advances the sender's position and the receiver's window after a valid segment. */
function tcpAdvance(
  sender: TcpPeer,
  receiver: TcpPeer,
  segment: TcpSegment,
  end: number,
  ack: number,
  sack: number,
) {
  const win = (segment.flags & TCP_SYN) !== 0 ? segment.win : segment.win << sender.scale;
  const senderWin = (win + (sack - ack)) >>> 0;
  if (sender.maxWin < senderWin) sender.maxWin = senderWin;
  if (((end - sender.end) | 0) > 0) {
    sender.end = end;
    sender.flags |= IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED;
  }
  if ((segment.flags & TCP_ACK) !== 0) {
    if ((sender.flags & IP_CT_TCP_FLAG_MAXACK_SET) === 0) {
      sender.maxAck = ack;
      sender.flags |= IP_CT_TCP_FLAG_MAXACK_SET;
    } else if (((ack - sender.maxAck) | 0) > 0) {
      sender.maxAck = ack;
    }
  }
  const beyond = (end - sender.maxEnd) | 0;
  if (receiver.maxWin !== 0 && beyond > 0) receiver.maxWin += beyond;
  const allowed = (sack + win) | 0;
  if (((allowed - (receiver.maxEnd - 1)) | 0) > 0) receiver.maxEnd = win === 0 ? (allowed + 1) | 0 : allowed;
  if (ack === receiver.end) receiver.flags &= ~IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED;
}

/** Counts consecutive identical ACKs. Too many of them shorten the entry's timeout. */
function tcpCountRetransmission(
  tcp: TcpTrack,
  dir: CtDir,
  seq: number,
  ack: number,
  end: number,
  win: number,
): void {
  if (
    tcp.lastDir === dir &&
    tcp.lastSeq === seq &&
    tcp.lastAck === ack &&
    tcp.lastEnd === end &&
    tcp.lastWin === win
  ) {
    tcp.retrans++;
    return;
  }
  tcp.lastDir = dir;
  tcp.lastSeq = seq;
  tcp.lastAck = ack;
  tcp.lastEnd = end;
  tcp.lastWin = win;
  tcp.retrans = 0;
}

/** Checks that a segment is in the window and, if so, updates the window. */
export function tcpInWindow(
  ct: Conntrack,
  conn: Conn,
  tcp: TcpTrack,
  skb: Skb,
  dir: CtDir,
  segment: TcpSegment,
): NfctTcpAction {
  const sender = dir === 0 ? tcp.orig : tcp.repl;
  const receiver = dir === 0 ? tcp.repl : tcp.orig;
  const { flags } = segment;
  let { seq, ack, end } = segment;
  let sack = segment.ackFor(receiver);
  if ((conn.status & IPS_SEQ_ADJUST) !== 0) {
    // Undo the sequence adjustment, because the receiver's state uses its own numbers.
    const offset = conn.extended!.seqAdjust!.offsets[1 - dir].at(ack - 1);
    ack = (ack - offset) | 0;
    sack = (sack - offset) | 0;
  }
  if (sender.maxWin === 0) {
    if ((flags & TCP_SYN) !== 0) {
      initSender(sender, receiver, segment, dir);
      if ((flags & TCP_ACK) === 0) return NFCT_TCP_ACCEPT;
    } else {
      pickUpSender(sender, receiver, segment, sack);
    }
  } else if (
    (flags & TCP_SYN) !== 0 &&
    ((end - sender.end) | 0) > 0 &&
    (tcp.state === TCP_CONNTRACK_SYN_SENT || tcp.state === TCP_CONNTRACK_SYN_RECV)
  ) {
    initSender(sender, receiver, segment, dir);
    if (dir === IP_CT_DIR_REPLY && (flags & TCP_ACK) === 0) return NFCT_TCP_ACCEPT;
  }
  if ((flags & TCP_ACK) === 0 || ((flags & TCP_RST) !== 0 && ack === 0)) {
    ack = receiver.end;
    sack = ack;
  }
  if ((flags & TCP_RST) !== 0 && seq === 0 && tcp.state === TCP_CONNTRACK_SYN_SENT) {
    seq = sender.end;
    end = seq;
  }
  const action = checkWindow(ct, skb, sender, receiver, seq, end, sack);
  if (action !== NFCT_TCP_ACCEPT) return isLiberal(ct, sender) ? NFCT_TCP_ACCEPT : action;
  tcpAdvance(sender, receiver, segment, end, ack, sack);
  if (segment.index === TCP_ACK_SET) tcpCountRetransmission(tcp, dir, seq, ack, end, segment.win);
  return NFCT_TCP_ACCEPT;
}

/** Reports whether {@link tcpInWindow} would certainly accept a segment that has ACK but not RST. It changes nothing. */
export function tcpFitsWindow(tcp: TcpTrack, dir: CtDir, segment: TcpSegment): boolean {
  const sender = dir === 0 ? tcp.orig : tcp.repl;
  const receiver = dir === 0 ? tcp.repl : tcp.orig;
  const unacked = (receiver.end - segment.ackFor(receiver)) | 0;
  if (segment.index === TCP_SYNACK_SET) return sender.maxWin === 0 && unacked === 0;
  return (
    sender.maxWin !== 0 &&
    ((segment.end - sender.maxEnd) | 0) <= 0 &&
    ((segment.end - (sender.end - receiver.maxWin - 1)) | 0) > 0 &&
    unacked >= 0 &&
    (unacked <= MAX_ACK_WINDOW || unacked <= sender.maxWin)
  );
}

/** Updates the window for a segment that {@link tcpFitsWindow}. */
export function tcpFollowWindow(tcp: TcpTrack, dir: CtDir, segment: TcpSegment): void {
  const sender = dir === 0 ? tcp.orig : tcp.repl;
  const receiver = dir === 0 ? tcp.repl : tcp.orig;
  const { index, seq, ack, end, win } = segment;
  if (index === TCP_SYNACK_SET) initSender(sender, receiver, segment, dir);
  tcpAdvance(sender, receiver, segment, end, ack, segment.ackFor(receiver));
  if (index === TCP_ACK_SET) tcpCountRetransmission(tcp, dir, seq, ack, end, win);
}

/** Selects the timeout, in seconds, after a valid segment of type `index` (TCP_*_SET) that led to `state`. */
export function tcpLifetime(ct: Conntrack, tcp: TcpTrack, state: number, index: number): number {
  tcp.timeoutIndex = timeoutIndex(ct, tcp, state, index);
  return ct.tcpTimeouts[tcp.timeoutIndex];
}

function timeoutIndex(ct: Conntrack, tcp: TcpTrack, state: number, index: number): number {
  const timeouts = ct.tcpTimeouts;
  const normal = timeouts[state];
  const retrans = timeouts[TCP_TIMEOUT_RETRANS];
  const unack = timeouts[TCP_TIMEOUT_UNACK];
  if (tcp.retrans >= ct.tcpMaxRetrans && normal > retrans) return TCP_TIMEOUT_RETRANS;
  if (index === TCP_RST_SET) {
    if (state === TCP_CONNTRACK_CLOSE || !ct.ns.kernel.outlastsInexactRst) return TCP_CONNTRACK_CLOSE;
    if (normal > unack) return TCP_TIMEOUT_UNACK;
  }
  const pending = ((tcp.orig.flags | tcp.repl.flags) & IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED) !== 0;
  if (pending && normal > unack) return TCP_TIMEOUT_UNACK;
  if (tcp.lastWin === 0 && normal > retrans) return TCP_TIMEOUT_RETRANS;
  return state;
}
