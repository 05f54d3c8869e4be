/** Protocol-specific connection state (struct ip_ct_tcp, ip_ct_sctp, nf_ct_dccp) and the event cache. */
import { type CtDir, TCP_CONNTRACK_NONE } from "./conn.ts";

/** enum sctp_conntrack. */
export const SCTP_CONNTRACK_NONE = 0;
export const SCTP_CONNTRACK_CLOSED = 1;
export const SCTP_CONNTRACK_COOKIE_WAIT = 2;
export const SCTP_CONNTRACK_COOKIE_ECHOED = 3;
export const SCTP_CONNTRACK_ESTABLISHED = 4;
export const SCTP_CONNTRACK_SHUTDOWN_SENT = 5;
export const SCTP_CONNTRACK_SHUTDOWN_RECD = 6;
export const SCTP_CONNTRACK_SHUTDOWN_ACK_SENT = 7;
export const SCTP_CONNTRACK_HEARTBEAT_SENT = 8;
/** A transition result: the packet is invalid in the current state. */
export const SCTP_CONNTRACK_MAX = 9;

/** State names, indexed by SCTP_CONNTRACK_*. */
export const SCTP_CONNTRACK_NAMES: readonly string[] = [
  "NONE",
  "CLOSED",
  "COOKIE_WAIT",
  "COOKIE_ECHOED",
  "ESTABLISHED",
  "SHUTDOWN_SENT",
  "SHUTDOWN_RECD",
  "SHUTDOWN_ACK_SENT",
  "HEARTBEAT_SENT",
];

/** SCTP state (struct ip_ct_sctp). The arrays are indexed by direction. */
export class SctpTrack {
  state = SCTP_CONNTRACK_NONE;
  /** The verification tag that each direction must carry. */
  readonly vtag = new Int32Array(2);
  /** Whether a direction has sent an INIT whose handshake is incomplete. */
  readonly init = new Uint8Array(2);
  /** Whether a HEARTBEAT in direction `lastDir` carried an unexpected tag. */
  heartbeatFailed = false;
  lastDir = 0;
}

/** enum ct_dccp_states. */
const CT_DCCP_NONE = 0;
export const CT_DCCP_REQUEST = 1;
export const CT_DCCP_RESPOND = 2;
export const CT_DCCP_PARTOPEN = 3;
export const CT_DCCP_OPEN = 4;
export const CT_DCCP_CLOSEREQ = 5;
export const CT_DCCP_CLOSING = 6;
export const CT_DCCP_TIMEWAIT = 7;
/** Transition results: accept the packet and keep the state, or treat it as invalid. */
export const CT_DCCP_IGNORE = 8;
export const CT_DCCP_INVALID = 9;

/** State names, indexed by CT_DCCP_*. */
export const CT_DCCP_NAMES: readonly string[] = [
  "NONE",
  "REQUEST",
  "RESPOND",
  "PARTOPEN",
  "OPEN",
  "CLOSEREQ",
  "CLOSING",
  "TIMEWAIT",
];

export class DccpTrack {
  state = CT_DCCP_NONE;
  /** The direction from client to server. */
  clientDir = 0;
  lastPacket = 0;
  lastDir = 0;
  /** Sequence number of the server's Response. */
  handshakeSeq = 0;
}

/** The window state of one TCP endpoint (struct ip_ct_tcp_state). Sequence numbers are int32. */
export class TcpPeer {
  /** Highest sequence number sent, plus one. */
  end = 0;
  /** Highest sequence number that the peer's window allows, plus one. */
  maxEnd = 0;
  /** Largest scaled window that the endpoint has advertised (unsigned), or 0 until it is first seen. */
  maxWin = 0;
  maxAck = 0;
  scale = 0;
  /** IP_CT_TCP_FLAG_* bits. */
  flags = 0;

  reset(): void {
    this.end = 0;
    this.maxEnd = 0;
    this.maxWin = 0;
    this.maxAck = 0;
    this.scale = 0;
    this.flags = 0;
  }
}

/** TCP state (struct ip_ct_tcp): both endpoints and the most recent segment. */
export class TcpTrack {
  /** The index into `Conntrack.tcpTimeouts` of the timeout that is running. */
  timeoutIndex = 0;
  readonly orig = new TcpPeer();
  readonly repl = new TcpPeer();
  state = TCP_CONNTRACK_NONE;
  lastDir: CtDir = 0;
  lastIndex = 0;
  retrans = 0;
  lastSeq = 0;
  lastAck = 0;
  lastEnd = 0;
  lastWin = 0;
  lastWscale = 0;
  lastFlags = 0;

  reset(): this {
    this.orig.reset();
    this.repl.reset();
    this.timeoutIndex = 0;
    this.state = TCP_CONNTRACK_NONE;
    this.lastDir = 0;
    this.lastIndex = 0;
    this.retrans = 0;
    this.lastSeq = 0;
    this.lastAck = 0;
    this.lastEnd = 0;
    this.lastWin = 0;
    this.lastWscale = 0;
    this.lastFlags = 0;
    return this;
  }
}

/** A connection's state at its last event (struct nf_conntrack_ecache). */
export class EventCache {
  /** The events to report, as a bit mask of enum ip_conntrack_events. */
  readonly mask: number;
  reported = false;
  state = 0;
  status = 0;
  mark = 0;

  constructor(mask = -1) {
    this.mask = mask;
  }
}
