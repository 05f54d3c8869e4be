/**
 * The TCP tracker (nf_conntrack_proto_tcp.c, Linux 6.1): state table, mid-stream pickup, resets, reopening
 * and timeouts.
 */

import { type Hook, NF_INET_PRE_ROUTING } from "../../core/hooks.ts";
import type { Skb } from "../../core/skb.ts";
import { skbChecksumOk } from "../../core/skb-checksum.ts";
import { TRACE_CT_WINDOW } from "../../core/trace.ts";
import { SEC } from "../../sim/sim.ts";
import { HZ } from "../../sim/timer-wheel.ts";
import { IPPROTO_TCP } from "../../wire/ipv4.ts";
import { TCP_ACK, TCP_CWR, TCP_ECE, TCP_FIN, TCP_PSH, TCP_RST, TCP_SYN, TCP_URG } from "../../wire/tcp.ts";
import {
  type Conn,
  type CtDir,
  IP_CT_DIR_ORIGINAL,
  IP_CT_DIR_REPLY,
  IPS_ASSURED,
  IPS_FIXED_TIMEOUT,
  IPS_SEEN_REPLY,
  TCP_CONNTRACK_CLOSE,
  TCP_CONNTRACK_CLOSE_WAIT,
  TCP_CONNTRACK_ESTABLISHED,
  TCP_CONNTRACK_FIN_WAIT,
  TCP_CONNTRACK_IGNORE,
  TCP_CONNTRACK_INVALID,
  TCP_CONNTRACK_LAST_ACK,
  TCP_CONNTRACK_NAMES,
  TCP_CONNTRACK_NONE,
  TCP_CONNTRACK_SYN_RECV,
  TCP_CONNTRACK_SYN_SENT,
  TCP_CONNTRACK_SYN_SENT2,
  TCP_CONNTRACK_TIME_WAIT,
} from "./conn.ts";
import { type Conntrack, TCP_TIMEOUT_UNACK } from "./conntrack-net.ts";
import { nfL4protoLogInvalid } from "./log-invalid.ts";
import { CT_ACCEPT, CT_DROP, CT_IGNORE, CT_INVALID, CT_REPEAT, type CtVerdict } from "./proto.ts";
import {
  IP_CT_EXP_CHALLENGE_ACK,
  IP_CT_TCP_FLAG_BE_LIBERAL,
  IP_CT_TCP_FLAG_CLOSE_INIT,
  IP_CT_TCP_FLAG_MAXACK_SET,
  IP_CT_TCP_FLAG_SACK_PERM,
  IP_CT_TCP_FLAG_WINDOW_SCALE,
  IP_CT_TCP_SIMULTANEOUS_OPEN,
  NFCT_TCP_ACCEPT,
  NFCT_TCP_IGNORE,
  TCP_ACK_SET,
  TCP_FIN_SET,
  TCP_NONE_SET,
  TCP_RST_SET,
  TCP_SYN_SET,
  TCP_SYNACK_SET,
  TcpSegment,
  tcpFitsWindow,
  tcpFollowWindow,
  tcpInWindow,
  tcpLifetime,
  tcpSenderOptions,
} from "./tcp-window.ts";
import { TcpPeer, type TcpTrack } from "./track.ts";

const SS = TCP_CONNTRACK_SYN_SENT;
const SR = TCP_CONNTRACK_SYN_RECV;
const ES = TCP_CONNTRACK_ESTABLISHED;
const FW = TCP_CONNTRACK_FIN_WAIT;
const CW = TCP_CONNTRACK_CLOSE_WAIT;
const LA = TCP_CONNTRACK_LAST_ACK;
const TW = TCP_CONNTRACK_TIME_WAIT;
const CL = TCP_CONNTRACK_CLOSE;
const S2 = TCP_CONNTRACK_SYN_SENT2;
const IV = TCP_CONNTRACK_INVALID;
const IG = TCP_CONNTRACK_IGNORE;

const STATES = 10;
const INDICES = 6;
/** The next state, by direction, segment type and current state (columns NONE SS SR ES FW CW LA TW CL S2). */
// biome-ignore format: a table
const TCP_CONNTRACKS = Uint8Array.of(
  SS, SS, IG, IG, IG, IG, IG, SS, SS, S2, // Original: SYN
  IV, IV, SR, IV, IV, IV, IV, IV, IV, SR, // SYN-ACK
  IV, IV, FW, FW, LA, LA, LA, TW, CL, IV, // FIN
  ES, IV, ES, ES, CW, CW, TW, TW, CL, IV, // ACK
  IV, CL, CL, CL, CL, CL, CL, CL, CL, CL, // RST
  IV, IV, IV, IV, IV, IV, IV, IV, IV, IV, // none of these
  IV, S2, IV, IV, IV, IV, IV, SS, IV, S2, // Reply: SYN
  IV, SR, IG, IG, IG, IG, IG, IG, IG, SR, // SYN-ACK
  IV, IV, FW, FW, LA, LA, LA, TW, CL, IV, // FIN
  IV, IG, SR, ES, CW, CW, TW, TW, CL, IG, // ACK
  IV, CL, CL, CL, CL, CL, CL, CL, CL, CL, // RST
  IV, IV, IV, IV, IV, IV, IV, IV, IV, IV, // none of these
);

/** Valid flag combinations, ignoring PSH, ECE and CWR (tcp_valid_flags). */
const VALID_FLAGS = new Uint8Array(64);
for (const flags of [
  TCP_SYN,
  TCP_SYN | TCP_URG,
  TCP_SYN | TCP_ACK,
  TCP_RST,
  TCP_RST | TCP_ACK,
  TCP_FIN | TCP_ACK,
  TCP_FIN | TCP_ACK | TCP_URG,
  TCP_ACK,
  TCP_ACK | TCP_URG,
]) {
  VALID_FLAGS[flags] = 1;
}

const FIN_RESPONSE_NS = 120 * SEC;

/**
 * The result of `examine`: either a final CtVerdict, or the next state ORed with CHECK_WINDOW or IN_WINDOW. Packing both
 * into one number avoids an allocation per segment.
 */
type Step = number;
const STEP_STATE_MASK = 0x0f;
/** Run the window check before the transition. */
const CHECK_WINDOW = 0x10;
/** Skip the window check. */
const IN_WINDOW = 0x20;
/** The tracker has resynchronised, so the transition starts from SYN_SENT. */
const RESYNCED = 0x40;

const segment = new TcpSegment();
const synOptions = new TcpPeer();

/** Returns the state that follows `state` after a segment of type `index` (TCP_*_SET). */
export function tcpNextState(dir: CtDir, index: number, state: number): number {
  return TCP_CONNTRACKS[(dir * INDICES + index) * STATES + state];
}

/** Parses a segment and returns why it is invalid, or null (tcp_error). An empty reason is not logged. */
function tcpError(skb: Skb, off: number, verifiesChecksum: boolean): string | null {
  const { view, tail } = skb;
  if (off + 20 > tail) return "";
  segment.read(view, off, tail);
  const { headerLen } = segment;
  if (headerLen < 20 || off + headerLen > tail) return "truncated packet";
  if (verifiesChecksum && !skbChecksumOk(skb, skb.netOff, off, tail - off)) return "bad checksum";
  segment.readSack();
  return VALID_FLAGS[segment.flags & ~(TCP_ECE | TCP_CWR | TCP_PSH)] === 0
    ? "invalid tcp flag combination"
    : null;
}

/**
 * Logs an invalid segment. Callers check `ct.logInvalid` before they build a message, to avoid allocating.
 */
function log(ct: Conntrack, skb: Skb, text: string): void {
  nfL4protoLogInvalid(ct, skb, IPPROTO_TCP, text);
}

/** Starts tracking a flow (tcp_new). Returns false if the segment cannot start one. */
function tcpNew(ct: Conntrack, conn: Conn, skb: Skb): boolean {
  const state = tcpNextState(IP_CT_DIR_ORIGINAL, segment.index, TCP_CONNTRACK_NONE);
  if (state === IV) {
    log(ct, skb, "invalid new");
    return false;
  }
  if (state !== SS && ct.tcpLoose === 0) return false;
  const tcp = ct.store.newTcpTrack();
  conn.tcp = tcp;
  const { orig, repl } = tcp;
  orig.end = segment.end;
  orig.maxWin = segment.win === 0 ? 1 : segment.win;
  orig.maxEnd = segment.end;
  if (state === SS) {
    tcpSenderOptions(segment, orig);
  } else {
    orig.maxEnd = (segment.end + orig.maxWin) | 0;
    orig.flags = IP_CT_TCP_FLAG_SACK_PERM | IP_CT_TCP_FLAG_BE_LIBERAL;
    repl.flags = orig.flags;
  }
  tcp.lastIndex = TCP_NONE_SET;
  return true;
}

/**
 * Resynchronises after a SYN-ACK that answers an ignored SYN: the endpoints agree, so the tracker was wrong.
 */
function resync(tcp: TcpTrack, dir: CtDir): void {
  const client = tcp.lastDir === IP_CT_DIR_ORIGINAL ? tcp.orig : tcp.repl;
  client.end = tcp.lastEnd;
  client.maxEnd = tcp.lastEnd;
  client.maxWin = tcp.lastWin === 0 ? 1 : tcp.lastWin;
  client.scale = tcp.lastWscale;
  tcp.lastFlags &= ~IP_CT_EXP_CHALLENGE_ACK;
  client.flags = tcp.lastFlags;
  const server = dir === IP_CT_DIR_ORIGINAL ? tcp.orig : tcp.repl;
  const liberal = server.flags & IP_CT_TCP_FLAG_BE_LIBERAL;
  server.reset();
  server.flags = liberal;
}

function stateText(tcp: TcpTrack): string {
  return `state ${TCP_CONNTRACK_NAMES[tcp.state]}`;
}

/** Accepts a segment without changing state, and remembers it in case the reply shows that it was valid. */
function ignore(ct: Conntrack, skb: Skb, tcp: TcpTrack, dir: CtDir): Step {
  const { index } = segment;
  if (
    index === TCP_SYNACK_SET &&
    tcp.lastIndex === TCP_SYN_SET &&
    tcp.lastDir !== dir &&
    segment.ack === tcp.lastEnd
  ) {
    resync(tcp, dir);
    return CHECK_WINDOW | RESYNCED | SR;
  }
  tcp.lastIndex = index;
  tcp.lastDir = dir;
  tcp.lastSeq = segment.seq;
  tcp.lastEnd = segment.end;
  tcp.lastWin = segment.win;
  if (index === TCP_SYN_SET && dir === IP_CT_DIR_ORIGINAL) {
    synOptions.reset();
    tcpSenderOptions(segment, synOptions);
    tcp.lastWscale = synOptions.scale;
    tcp.lastFlags = synOptions.flags & (IP_CT_TCP_FLAG_WINDOW_SCALE | IP_CT_TCP_FLAG_SACK_PERM);
    if (tcp.state === LA) tcp.lastFlags |= IP_CT_EXP_CHALLENGE_ACK;
  }
  if (tcp.state === SS && index === TCP_ACK_SET && dir === IP_CT_DIR_REPLY) tcp.lastAck = segment.ack;
  if (ct.logInvalid !== 0) log(ct, skb, `packet (index ${index}) in dir ${dir} ignored, ${stateText(tcp)}`);
  return CT_IGNORE;
}

/** Reports whether the parsed segment is a SYN that replaces the entry of a closed or aborted connection. */
export function tcpReopens(tcp: TcpTrack, dir: CtDir): boolean {
  if (tcp.state < TW || tcpNextState(dir, segment.index, tcp.state) !== SS) return false;
  const closed = ((tcp.orig.flags | tcp.repl.flags) & IP_CT_TCP_FLAG_CLOSE_INIT) !== 0;
  return closed || (tcp.lastDir === dir && tcp.lastIndex === TCP_RST_SET);
}

/** Handles a SYN on a closed or aborted connection by deleting the old entry. */
function reopen(ct: Conntrack, conn: Conn, skb: Skb, tcp: TcpTrack, dir: CtDir): Step {
  if (tcp.state < TW) return CHECK_WINDOW | SS;
  if (tcpReopens(tcp, dir)) return ct.kill(conn) ? CT_REPEAT : CT_DROP;
  return ignore(ct, skb, tcp, dir);
}

/** Decides whether a RST closes the connection or merely passes (RFC 5961, section 3). */
function reset(ct: Conntrack, conn: Conn, skb: Skb, tcp: TcpTrack, dir: CtDir): Step {
  if (segment.index !== TCP_RST_SET) return CHECK_WINDOW | CL;
  if (tcp.state >= FW && tcp.state <= CL) return IN_WINDOW | CL;
  const other = dir === IP_CT_DIR_ORIGINAL ? tcp.repl : tcp.orig;
  const established = tcp.state === ES && (conn.status & IPS_ASSURED) !== 0;
  const { seq } = segment;
  let newState = CL;
  if ((other.flags & IP_CT_TCP_FLAG_MAXACK_SET) !== 0 && tcp.lastIndex !== TCP_SYN_SET) {
    if (seq === 0 && !established) return CHECK_WINDOW | CL;
    if (((seq - other.maxAck) | 0) < 0 && ct.tcpIgnoreInvalidRst === 0) {
      log(ct, skb, "invalid rst");
      return CT_INVALID;
    }
    if (!established || seq === other.maxAck) return CHECK_WINDOW | CL;
    if (tcp.lastIndex === TCP_ACK_SET && tcp.lastDir === dir && seq === tcp.lastEnd) return CHECK_WINDOW | CL;
    newState = tcp.state;
  }
  const answersIgnored =
    ((conn.status & IPS_SEEN_REPLY) !== 0 && tcp.lastIndex === TCP_SYN_SET && tcp.lastDir !== dir) ||
    ((conn.status & IPS_ASSURED) === 0 && tcp.lastIndex === TCP_ACK_SET);
  if (answersIgnored && segment.ack === tcp.lastEnd) return IN_WINDOW | newState;
  const challenged =
    tcp.state === SS &&
    tcp.lastIndex === TCP_ACK_SET &&
    tcp.lastDir === IP_CT_DIR_REPLY &&
    seq === tcp.lastAck;
  return (challenged ? IN_WINDOW : CHECK_WINDOW) | newState;
}

/** If SYNPROXY's SYN to the server was lost, the client's probe must keep its entry, so that it can repeat that SYN. */
function isSynproxyKeepAlive(conn: Conn, tcp: TcpTrack, dir: CtDir): boolean {
  return (
    conn.extended?.synproxy != null &&
    tcp.state === SS &&
    segment.index === TCP_ACK_SET &&
    dir === IP_CT_DIR_ORIGINAL &&
    tcp.lastDir === IP_CT_DIR_ORIGINAL &&
    segment.seq === ((tcp.orig.end - 1) | 0)
  );
}

/** Handles the special cases of a state transition, before the window check. */
function examine(ct: Conntrack, conn: Conn, skb: Skb, tcp: TcpTrack, dir: CtDir): Step {
  const newState = tcpNextState(dir, segment.index, tcp.state);
  switch (newState) {
    case SS:
      return reopen(ct, conn, skb, tcp, dir);
    case IG:
      return ignore(ct, skb, tcp, dir);
    case IV:
      if (isSynproxyKeepAlive(conn, tcp, dir)) return CT_IGNORE;
      if (ct.logInvalid !== 0)
        log(ct, skb, `packet (index ${segment.index}) in dir ${dir} invalid, ${stateText(tcp)}`);
      return CT_INVALID;
    case TW:
      if (
        tcp.state === LA &&
        segment.index === TCP_ACK_SET &&
        tcp.lastDir !== dir &&
        tcp.lastIndex === TCP_SYN_SET &&
        (tcp.lastFlags & IP_CT_EXP_CHALLENGE_ACK) !== 0
      ) {
        tcp.lastFlags &= ~IP_CT_EXP_CHALLENGE_ACK;
        log(ct, skb, "challenge-ack ignored");
        return CT_IGNORE;
      }
      return CHECK_WINDOW | newState;
    case S2:
      tcp.lastFlags |= IP_CT_TCP_SIMULTANEOUS_OPEN;
      return CHECK_WINDOW | newState;
    case SR:
      if (
        dir === IP_CT_DIR_REPLY &&
        segment.index === TCP_ACK_SET &&
        (tcp.lastFlags & IP_CT_TCP_SIMULTANEOUS_OPEN) !== 0
      )
        return CHECK_WINDOW | ES;
      return CHECK_WINDOW | newState;
    case CL:
      return reset(ct, conn, skb, tcp, dir);
    default:
      return CHECK_WINDOW | newState;
  }
}

function lowerText(tcp: TcpTrack, dir: CtDir, seconds: number): string {
  const response = `packet (index ${segment.index}, dir ${dir}) response for index ${tcp.lastIndex}`;
  return `${response} lower timeout to ${seconds * HZ}`;
}

/** Shortens a long timeout after an out-of-window FIN or RST (nf_tcp_handle_invalid). */
function handleInvalid(ct: Conntrack, conn: Conn, skb: Skb, tcp: TcpTrack, dir: CtDir): void {
  if ((conn.status & IPS_ASSURED) === 0 || (conn.status & IPS_FIXED_TIMEOUT) !== 0) return;
  if (segment.index !== TCP_RST_SET && segment.index !== TCP_FIN_SET) return;
  if (tcp.lastDir !== dir && (tcp.lastIndex === TCP_FIN_SET || tcp.lastIndex === TCP_RST_SET)) {
    // Linux counts in ticks, so all 120 s of FIN_WAIT are left until the tick of the first FIN ends.
    const { wheel } = ct.ns.kernel;
    const leftNs = ((wheel.jiffiesOf(conn.timeoutNs) - wheel.jiffiesOf(ct.now)) * SEC) / HZ;
    const seconds = ct.tcpTimeouts[TCP_TIMEOUT_UNACK];
    if (leftNs < FIN_RESPONSE_NS || leftNs <= seconds * SEC) return;
    if (ct.logInvalid !== 0) log(ct, skb, lowerText(tcp, dir, seconds));
    ct.setTimeout(conn, ct.now + seconds * SEC);
    return;
  }
  tcp.lastIndex = segment.index;
  tcp.lastDir = dir;
}

/** Commits the state transition of a valid segment and restarts the timeout. */
function accept(ct: Conntrack, conn: Conn, tcp: TcpTrack, dir: CtDir, step: Step): CtVerdict {
  const oldState = (step & RESYNCED) === 0 ? tcp.state : SS;
  const newState = step & STEP_STATE_MASK;
  tcp.lastIndex = segment.index;
  tcp.lastDir = dir;
  if (oldState !== newState) ct.ns.kernel.flowCache.forget(conn);
  tcp.state = newState;
  if (oldState !== newState && newState === FW) {
    (dir === IP_CT_DIR_ORIGINAL ? tcp.orig : tcp.repl).flags |= IP_CT_TCP_FLAG_CLOSE_INIT;
  }
  let seconds = tcpLifetime(ct, tcp, newState, segment.index);
  const { status } = conn;
  if ((status & IPS_SEEN_REPLY) === 0) {
    if ((segment.flags & TCP_RST) !== 0) {
      ct.kill(conn);
      return CT_ACCEPT;
    }
    if (segment.index === TCP_SYN_SET && oldState === SS) return CT_IGNORE;
    const unack = ct.tcpTimeouts[TCP_TIMEOUT_UNACK];
    if (newState === ES && seconds > unack) {
      seconds = unack;
      tcp.timeoutIndex = TCP_TIMEOUT_UNACK;
    }
  } else if ((status & IPS_ASSURED) === 0 && newState === ES && (oldState === SR || oldState === ES)) {
    ct.setStatus(conn, IPS_ASSURED);
  }
  ct.refresh(conn, seconds);
  return CT_ACCEPT;
}

/** Tracks a TCP segment whose header starts at `off`. */
export function tcpPacket(
  ct: Conntrack,
  conn: Conn,
  skb: Skb,
  off: number,
  dir: CtDir,
  hook: Hook,
): CtVerdict {
  const error = tcpError(skb, off, hook === NF_INET_PRE_ROUTING && ct.checksum !== 0);
  if (error !== null) {
    if (error !== "") log(ct, skb, error);
    return CT_INVALID;
  }
  return tcpTrack(ct, conn, skb, dir);
}

/** Tracks the valid segment that was parsed last. */
export function tcpTrack(ct: Conntrack, conn: Conn, skb: Skb, dir: CtDir): CtVerdict {
  if (!conn.isConfirmed && !tcpNew(ct, conn, skb)) return CT_INVALID;
  const tcp = conn.tcp!;
  const step = examine(ct, conn, skb, tcp, dir);
  if (step < CHECK_WINDOW) return step as CtVerdict;
  if ((step & CHECK_WINDOW) !== 0) {
    const action = tcpInWindow(ct, conn, tcp, skb, dir, segment);
    if (action === NFCT_TCP_IGNORE) return CT_IGNORE;
    if (action !== NFCT_TCP_ACCEPT) {
      if (skb.trace !== null) skb.trace.add(TRACE_CT_WINDOW, 0, 0, null);
      handleInvalid(ct, conn, skb, tcp, dir);
      return CT_INVALID;
    }
  }
  return accept(ct, conn, tcp, dir, step);
}

/** Parses a segment once for all entries on its cached path. Returns false if it is invalid. The cache verifies checksums. */
export function tcpParse(skb: Skb, off: number): boolean {
  return tcpError(skb, off, false) === null;
}

/** Reports whether the parsed segment is in the window, and is none of the special cases of {@link examine}. */
export function tcpExpects(tcp: TcpTrack, dir: CtDir): boolean {
  const next = tcpNextState(dir, segment.index, tcp.state);
  const isOrdinary = next === SR || next === TW ? tcp.lastFlags === 0 : next >= ES && next <= LA;
  return isOrdinary && tcpFitsWindow(tcp, dir, segment);
}

/** Does what {@link tcpTrack} would do with a segment that the entry {@link tcpExpects}, without its tests. */
export function tcpFollow(ct: Conntrack, conn: Conn, dir: CtDir): void {
  const tcp = conn.tcp!;
  tcpFollowWindow(tcp, dir, segment);
  accept(ct, conn, tcp, dir, tcpNextState(dir, segment.index, tcp.state));
}
