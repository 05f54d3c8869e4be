/**
 * The state of a TCP connection (struct tcp_sock in include/linux/tcp.h, inet_connection_sock). The
 * operations are in tcp.ts (system calls), tcp-input.ts, tcp-output.ts and tcp-timer.ts. Sequence numbers are
 * int32 and are compared with `before` and `after`. Times are in nanoseconds, and RTTs in microseconds as in
 * the kernel.
 */

import { DOUBLE } from "../../util/double.ts";
import type { Errno } from "../../util/errors.ts";
import type { Tasklet } from "../core/kernel.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { Timer } from "../sim/timer.ts";
import { LinkQueue } from "../socket/link-queue.ts";
import { SkbQueue, Sock } from "../socket/sock.ts";
import { IPPROTO_TCP } from "../wire/ipv4.ts";
import type { CongestionControl } from "./tcp-cong-names.ts";
import type { CongestionOps } from "./tcp-cong-ops.ts";
import type { TcpReqSock } from "./tcp-minisocks.ts";
import { TcpWriteQueue } from "./tcp-queue.ts";

export const TCP_NAGLE_OFF = 1;
export const TCP_NAGLE_CORK = 2;
export const TCP_NAGLE_PUSH = 4;

/** Congestion states (enum tcp_ca_state). */
export const TCP_CA_OPEN = 0;
export const TCP_CA_DISORDER = 1;
export const TCP_CA_CWR = 2;
export const TCP_CA_RECOVERY = 3;
export const TCP_CA_LOSS = 4;

/** Bits of `ackPending` (ICSK_ACK_*). */
export const ACK_SCHED = 1;
export const ACK_TIMER = 2;
export const ACK_PUSHED = 4;
export const ACK_PUSHED2 = 8;
export const ACK_NOW = 16;
export const ACK_NOMEM = 32;

/** The event that the retransmission timer is armed for (icsk_pending). */
export const TIME_NONE = 0;
export const TIME_RETRANS = 1;
export const TIME_PROBE0 = 3;
export const TIME_LOSS_PROBE = 5;
export const TIME_REO_TIMEOUT = 6;

export const RCV_SHUTDOWN = 1;
export const SEND_SHUTDOWN = 2;

export const TCP_INIT_CWND = 10;
export const TCP_INFINITE_SSTHRESH = 0x7fffffff;
export const TCP_MSS_DEFAULT = 536;
/** The minimum RTT before the first sample. */
export const NO_RTT = 0x7fffffff;

/** The memory of a queued frame beyond its length: an sk_buff and a small head, as segmentation allocates them. */
export const FRAME_OVERHEAD = 832;
const BRIEF_WAIT_NS = 1_000_000;
const BRIEF_SEGMENTS = 64;

/** Timer and tasklet callbacks of a connection, supplied by tcp-timer.ts. */
export interface TcpTimerHandlers {
  write(sk: TcpSock): void;
  delack(sk: TcpSock): void;
  keep(sk: TcpSock): void;
  pace(sk: TcpSock): void;
  tsq(sk: TcpSock): void;
}

/** The search for the path MTU without ICMP (icsk_mtup). Sizes are MTUs in bytes. */
export interface MtuProbe {
  /** The largest size that is known or assumed to pass. Ordinary segments do not exceed it. */
  searchLow: number;
  searchHigh: number;
  /** The size of the probe in flight, or 0. */
  size: number;
  seqStart: number;
  seqEnd: number;
  /** The time at which the search started. */
  startedNs: number;
}

export class TcpSock extends Sock implements Tasklet {
  shutdown = 0;
  /** A listener's accept queue limit. `requests` counts its half-open connections. */
  backlog = 0;
  readonly acceptQueue: TcpSock[] = [];
  requests = 0;
  /** Number of requests whose SYN-ACK has not been retransmitted. */
  youngRequests = 0;
  /** True once a SYN flood has been logged. `synqOverflowNs` is the time of the last cookie. */
  synfloodWarned = false;
  synqOverflowNs = -1e18;
  /** The request that created this connection, until the handshake completes. */
  request: TcpReqSock | null = null;
  /** True once no process holds the socket (SOCK_DEAD). */
  orphan = false;
  noDelay = false;
  keepAlive = false;
  /** TCP_KEEPIDLE, TCP_KEEPINTVL and TCP_KEEPCNT; 0 selects the namespace's default. */
  keepIdleSec = 0;
  keepIntervalSec = 0;
  keepProbes = 0;
  /** SO_LINGER with a zero timeout: close sends a RST. */
  lingerReset = false;

  rcvNxt = 0;
  rcvWup = 0;
  copiedSeq = 0;
  rcvWnd = 0;
  rcvWscale = 0;
  windowClamp = 0;
  rcvSsthresh = 0;
  rcvBuf = 0;
  rcvBufLocked = false;
  /** Fraction of buffer memory that is payload, in 256ths (scaling_ratio). */
  scalingRatio = 128;
  rmemAlloc = 0;
  readonly receiveQueue = new SkbQueue();
  /** Segments that arrived while a system call held the socket (sk_backlog). */
  readonly backlogQueue = new SkbQueue();
  /** Out-of-order segments in sequence order. `tcpSeq` and `tcpEndSeq` hold their start and end sequence numbers. */
  ofoHead: Skb | null = null;
  /** The last segment of that queue. It has no meaning while `ofoHead` is null. */
  ofoLast: Skb | null = null;
  /** Number of SACK blocks to send, newest first. A D-SACK is stored separately. */
  sackNum = 0;
  readonly sackLeft = [0, 0, 0, 0];
  readonly sackRight = [0, 0, 0, 0];
  dsack = false;
  dsackLeft = 0;
  dsackRight = 0;
  /** The receiver's RTT estimate, scaled by 8. */
  rcvRttUs = 0;
  rcvRttLastTsEcr = 0;
  rcvRttSeq = 0;
  rcvRttTimeNs = 0;
  rcvqSpace = 0;
  rcvqSeq = 0;
  rcvqTimeNs = 0;
  tsRecent = 0;
  /** Time when `tsRecent` was stored, or -1. */
  tsRecentStampNs = -1;
  rcvTsEcr = 0;
  sawTstamp = false;

  ackPending = 0;
  quick = 0;
  pingpong = false;
  atoNs = DOUBLE;
  lrcvTimeNs = 0;
  /** Time of the last acceptable ACK. */
  rcvTstampNs = 0;
  rcvMss = TCP_MSS_DEFAULT;
  lastSegSize = 0;
  dupAckCounter = 0;
  compressedAckRcvNxt = 0;
  compressedAck = 0;
  /** Deadline of the delayed or compressed ACK. */
  ackTimeoutNs = 0;
  /** Time of the last response to an out-of-window segment. */
  lastOowAckNs = -1e18;

  readonly queue: TcpWriteQueue;
  iss = 0;
  sndUna = 0;
  /** Total bytes acknowledged by the peer. */
  bytesAcked = 0;
  sndNxt = 0;
  writeSeq = 0;
  pushedSeq = 0;
  sndSml = 0;
  sndWnd = 0;
  sndWl1 = 0;
  sndWscale = 0;
  maxWindow = 0;
  sndBuf = 0;
  sndBufLocked = false;
  /**
   * Memory of sent packets still in local queues (sk_wmem_alloc). Valid during the queue drain numbered
   * `wmemDrain`.
   */
  wmemAlloc = 0;
  wmemDrain = -1;
  /** Memory of sent packets held by a configured qdisc or awaiting neighbour resolution. */
  wmemHeld = 0;
  private readonly held: Skb[] = [];
  /** Sent frames that wait for the machine's own link, or null if none ever has. */
  linkQueue: LinkQueue | null = null;
  /** True while TCP Small Queues waits for that memory to be freed (TSQ_THROTTLED). */
  tsqThrottled = false;
  /** True if the qdisc of the route's device rejected the last segment. */
  foundQueueFull = false;
  /** True while a writer is waiting for send buffer space (SOCK_NOSPACE). */
  noSpace = false;
  advmss = 0;
  mssCache = TCP_MSS_DEFAULT;
  mssClamp = TCP_MSS_DEFAULT;
  /** The user's MSS limit (TCP_MAXSEG), or 0. */
  userMss = 0;
  pmtuCookie = 0;
  /** The state of MTU probing, or null while it is off. */
  mtuProbe: MtuProbe | null = null;
  tstampOk = false;
  sackOk = false;
  wscaleOk = false;
  /** TCP_ECN_* bits (see tcp-ecn.ts). */
  ecnFlags = 0;
  tsOffset = 0;
  headerLen = 20;
  lsndTimeNs = 0;
  /** The time of the last transmission or, with pacing, the earliest time of the next. */
  wstampNs = 0;
  /** The segments sent, counted only until pacing starts. */
  dataSegsOut = 0;
  /** True once a segment has passed an fq qdisc (SK_PACING_FQ). */
  isPacedByQdisc = false;
  private pacingTimer: Timer | null = null;

  srttUs = 0;
  mdevUs = 0;
  mdevMaxUs = 0;
  rttvarUs = 0;
  rttSeq = 0;
  minRttUs = NO_RTT;
  minRttStampNs = 0;
  rtoNs = 1_000_000_000;
  backoff = 0;
  retransmits = 0;
  probesOut = 0;
  retransStampMs = 0;
  /** The ICMP or routing error since the last ACK, which a timeout reports (sk_err_soft). */
  errSoft: Errno | null = null;
  timePending = TIME_NONE;

  caState = TCP_CA_OPEN;
  sndCwnd = TCP_INIT_CWND;
  sndCwndCnt = 0;
  sndCwndClamp = 0x7fffffff;
  sndSsthresh = TCP_INFINITE_SSTHRESH;
  priorSsthresh = 0;
  priorCwnd = 0;
  prrDelivered = 0;
  prrOut = 0;
  highSeq = 0;
  undoMarker = 0;
  /** The retransmissions of this recovery that no D-SACK has disproved, or -1 before the first. */
  undoRetrans = 0;
  /** True while F-RTO tests whether the last timeout was spurious. */
  frto = false;
  sackedOut = 0;
  lostOut = 0;
  retransOut = 0;
  /** The number of segments that may overtake one that is not lost. */
  reordering = 0;
  /** The totals of segments that were delivered, marked as lost, and reported as duplicates. */
  delivered = 0;
  lost = 0;
  dsackDups = 0;
  maxPacketsOut = 0;
  cwndUsageSeq = 0;
  isCwndLimited = false;
  sndCwndUsed = 0;
  sndCwndStampNs = 0;
  pacingRate = 0;
  tlpHighSeq = 0;
  tlpRetrans = false;
  /**
   * RACK state: send time, end sequence number and RTT of the most recently sent segment known to be
   * delivered.
   */
  rackMstampNs = 0;
  rackEndSeq = 0;
  rackRttUs = 0;
  /** True if those have changed since the last search for losses. */
  rackAdvanced = false;
  /** The reordering window in quarters of the minimum RTT, when it last grew, and the recoveries until it resets. */
  rackSteps = 1;
  rackStepNs = 0;
  rackPersist = 0;
  rackDsackSeen = false;
  /** How often reordering has been observed. */
  reordSeen = 0;
  /** Read it with {@link highestSack}. */
  sackHigh = 0;
  ca: CongestionOps;

  /** The accounts of tcp-chrono.ts. Read them with `tcpTimes`. */
  chrono = 0;
  chronoStartNs = 0;
  busyNs = 0;
  rwndLimitedNs = 0;
  sndbufLimitedNs = 0;
  recoveryStampNs = 0;
  recoveryNs = 0;
  timeoutNs = 0;

  /** Total retransmissions, for `ss -i`. */
  totalRetrans = 0;
  readonly writeTimer: Timer;
  readonly delackTimer: Timer;
  /** Keepalive timer. It also limits the time that an orphan stays in FIN_WAIT2. */
  readonly keepTimer: Timer;
  private readonly handlers: TcpTimerHandlers;

  constructor(ns: NetNs, handlers: TcpTimerHandlers, ca: CongestionOps) {
    super(ns, IPPROTO_TCP);
    this.queue = new TcpWriteQueue(ns.kernel.pool);
    this.handlers = handlers;
    this.ca = ca;
    this.atoNs = 0;
    this.rethinkTxHash();
    const { sim } = ns.kernel;
    this.writeTimer = new Timer(sim, () => handlers.write(this));
    this.delackTimer = new Timer(sim, () => handlers.delack(this));
    this.keepTimer = new Timer(sim, () => handlers.keep(this));
  }

  /** The name of the algorithm (TCP_CONGESTION). */
  get congestionControl(): CongestionControl {
    return this.ca.name;
  }

  /** Tunnels, veths and bridges do not pass on what happens behind them. */
  onQueueFull(dev: NetDevice): void {
    if (dev === this.dst?.dev) this.foundQueueFull = true;
  }

  startPacing(): void {
    this.isPacedByQdisc = true;
  }

  /** Resumes sending at `wstampNs`. */
  armPacingTimer(): void {
    this.pacingTimer ??= this.newPacingTimer();
    if (!this.pacingTimer.armed) this.pacingTimer.armAt(this.wstampNs);
  }

  private newPacingTimer(): Timer {
    return new Timer(this.ns.kernel.sim, () => this.handlers.pace(this));
  }

  runTasklet(): void {
    this.handlers.tsq(this);
  }

  wmemCharge(skb: Skb): void {
    skb.wmem = this;
    this.wmemHeld += skb.length + FRAME_OVERHEAD;
    this.held.push(skb);
  }

  wmemChargeFor(skb: Skb, waitNs: number): void {
    // A virtual NIC hands a short burst to its host at once, and no timer fires in so short a wait.
    if (this.linkQueue === null && this.queue.inFlight <= BRIEF_SEGMENTS && waitNs < BRIEF_WAIT_NS) return;
    this.linkQueue ??= this.newLinkQueue();
    this.linkQueue.add(skb, skb.length + FRAME_OVERHEAD, waitNs);
  }

  private newLinkQueue(): LinkQueue {
    const { kernel } = this.ns;
    return new LinkQueue(kernel.sim, () => {
      kernel.enter();
      if (this.tsqThrottled) this.runTasklet();
      kernel.leave();
    });
  }

  /** Reports whether the data, SYN or FIN at `seq` is still in a local queue (skb_still_in_host_queue). */
  stillInHostQueue(seq: number): boolean {
    for (let i = 0; i < this.held.length; i++)
      if ((seq - this.held[i].senderSeq) >>> 0 < this.held[i].senderSeqCount) return true;
    return this.linkQueue?.holds(seq) === true;
  }

  /** Releases the memory of a held packet and resumes a throttled sender (tcp_wfree). */
  wmemFree(skb: Skb): void {
    skb.wmem = null;
    this.wmemHeld -= skb.length + FRAME_OVERHEAD;
    this.held.splice(this.held.indexOf(skb), 1);
    if (!this.tsqThrottled) return;
    this.tsqThrottled = false;
    this.ns.kernel.taskletSchedule(this);
  }

  /** Returns the estimated number of segments in the network (tcp_packets_in_flight). */
  packetsInFlight(): number {
    return this.queue.inFlight - this.sackedOut - this.lostOut + this.retransOut;
  }

  /** Returns the end of the highest SACKed segment, or SND.UNA if there is none (tcp_highest_sack_seq). */
  highestSack(): number {
    return this.sackedOut > 0 && this.sackOk ? this.sackHigh : this.sndUna;
  }

  /** Reports whether the current segment echoes a timestamp before `stampMs`. */
  echoesBefore(stampMs: number): boolean {
    return this.sawTstamp && this.rcvTsEcr !== 0 && before(this.rcvTsEcr, stampMs);
  }

  /** Returns the right edge of the peer's window (tcp_wnd_end). */
  wndEnd(): number {
    return (this.sndUna + this.sndWnd) | 0;
  }

  /** Returns the bytes left in the advertised window (tcp_receive_window). */
  receiveWindow(): number {
    const win = (this.rcvWup + this.rcvWnd - this.rcvNxt) | 0;
    return win < 0 ? 0 : win;
  }

  /** Returns the connection's timestamp clock: milliseconds plus a random offset, as an int32. */
  timestamp(): number {
    return (Math.floor(this.ns.kernel.sim.now / 1_000_000) + this.tsOffset) | 0;
  }
}

/** Reports whether `a` precedes `b` in sequence space. */
export function before(a: number, b: number): boolean {
  return ((a - b) | 0) < 0;
}

export function after(a: number, b: number): boolean {
  return ((b - a) | 0) < 0;
}
