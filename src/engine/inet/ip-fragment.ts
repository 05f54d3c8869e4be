/**
 * Reassembly (RFC 791 3.2, RFC 8200 4.5, RFC 5722; ip_fragment.c, inet_fragment.c, reassembly.c). Each queue holds
 * the fragments of one datagram for one user. An overlap discards the whole queue; a duplicate is dropped
 * alone.
 */

import { hash4 } from "../../util/hash.ts";
import { DROP } from "../core/drop-reason.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { PACKET_HOST, type Skb } from "../core/skb.ts";
import { MIB, MIB_COUNT, type MibOwner, snmpInc } from "../core/snmp.ts";
import { spoilIfMixed } from "../core/stand-in-cipher.ts";
import { TRACE_DEFRAG_WAIT } from "../core/trace.ts";
import { SEC } from "../sim/sim.ts";
import { Timer } from "../sim/timer.ts";
import {
  ipDaddr,
  ipFragOff,
  ipHeaderLen,
  ipId,
  ipProtocol,
  ipSaddr,
  ipSealHeader,
  ipTos,
  isIp6Header,
} from "../wire/inet.ts";
import type { IpFamily } from "../wire/ip-address.ts";
import { IP_DF, IP_MF, IP_OFFSET, setIpFragOff, setIpTos } from "../wire/ipv4.ts";
import { IP6_HLEN, IP6_NEXT_HEADER, ip6FlowLabel, setIp6Flow } from "../wire/ipv6.ts";
import { type InetNet, inetOf, inetOfSkb } from "./inet-net.ts";

/** Reassembly users (enum ip_defrag_users). Each user has its own queues. */
export const IP_DEFRAG_LOCAL_DELIVER = 0;
export const IP_DEFRAG_CONNTRACK_IN = 2;
export const IP_DEFRAG_CONNTRACK_OUT = 3;
export const IP_DEFRAG_CONNTRACK_BRIDGE_IN = 4;
/** Stride between the user IDs of consecutive conntrack zones. */
export const IP_DEFRAG_ZONES = 16;

const IP_MAX_BYTES = 65535;
/** Bytes that each fragment counts against ipfrag_high_thresh (its truesize). */
const FRAGMENT_TRUESIZE = 2304;

/**
 * The fragments of one datagram, linked by `Skb.next` in offset order. `fragStart` and `fragEnd` hold their start and
 * end offsets.
 */
class FragmentQueue {
  readonly saddr: number;
  readonly daddr: number;
  readonly id: number;
  readonly protocol: number;
  readonly user: number;
  readonly key: number;
  /** The sender's count of fragments when the last one of this queue arrived. */
  rid = 0;
  head: Skb | null = null;
  count = 0;
  /**
   * Payload bytes received. `length` is the highest end offset seen, which is the total once `haveLast` is
   * set.
   */
  meat = 0;
  length = 0;
  haveFirst = false;
  haveLast = false;
  maxSize = 0;
  maxDfSize = 0;
  ecn = 0;
  dev: NetDevice | null = null;
  next: FragmentQueue | null = null;
  readonly timer: Timer;

  constructor(queues: FragmentQueues, skb: Skb, user: number) {
    const view = skb.view;
    const off = skb.netOff;
    this.saddr = ipSaddr(view, off);
    this.daddr = ipDaddr(view, off);
    this.id = ipId(view, off);
    this.protocol = keyProtocol(view, off);
    this.user = user;
    this.key = keyOf(skb, user);
    const { kernel } = queues.ns;
    this.timer = new Timer(kernel.sim, () => {
      kernel.enter();
      queues.expire(this);
      kernel.leave();
    });
  }

  matches(skb: Skb, user: number): boolean {
    const view = skb.view;
    const off = skb.netOff;
    return (
      this.id === ipId(view, off) &&
      this.saddr === ipSaddr(view, off) &&
      this.daddr === ipDaddr(view, off) &&
      this.protocol === keyProtocol(view, off) &&
      this.user === user
    );
  }
}

/** Tells the sender of a first fragment that the others did not arrive. The caller keeps the packet. */
type ReportTimeout = (ns: NetNs, first: Skb, isConntrack: boolean) => void;

/** The settings and counters of a set of queues. */
interface QueueOwner extends MibOwner {
  readonly sysctls: Pick<InetNet["sysctls"], "ipfragTime" | "ipfragHighThresh">;
}

/** IPv6 conntrack has its own settings, and counts only its timeouts (nf_conntrack_reasm.c). Nothing reads these counters. */
export const NF_FRAG6: QueueOwner = {
  mibCells: new Float64Array(MIB_COUNT),
  sysctls: { ipfragTime: 60, ipfragHighThresh: 4194304 },
};

export class FragmentQueues {
  readonly family: IpFamily;
  private readonly reportTimeout: ReportTimeout;
  readonly ns: NetNs;
  private readonly byKey = new Map<number, FragmentQueue>();
  memBytes = 0;
  private readonly owner: QueueOwner | null;
  private conntrack6: FragmentQueues | null = null;

  constructor(ns: NetNs, family: IpFamily, reportTimeout: ReportTimeout, owner: QueueOwner | null = null) {
    this.owner = owner;
    this.ns = ns;
    this.family = family;
    this.reportTimeout = reportTimeout;
  }

  get net(): QueueOwner {
    return this.owner ?? inetOf(this.ns, this.family);
  }

  /** Returns the queues that hold the fragments of `user`. */
  of(user: number): FragmentQueues {
    if (this.family === 4 || user === IP_DEFRAG_LOCAL_DELIVER) return this;
    this.conntrack6 ??= new FragmentQueues(this.ns, 6, this.reportTimeout, NF_FRAG6);
    return this.conntrack6;
  }

  /** Returns the queue for the datagram that `skb` belongs to, creating it if needed. */
  find(skb: Skb, user: number): FragmentQueue {
    const key = keyOf(skb, user);
    const first = this.byKey.get(key) ?? null;
    for (let q = first; q !== null; q = q.next) if (q.matches(skb, user)) return q;
    const queue = new FragmentQueue(this, skb, user);
    queue.next = first;
    this.byKey.set(key, queue);
    queue.timer.armAt(this.ns.kernel.timerNs(this.net.sysctls.ipfragTime * SEC));
    return queue;
  }

  /** True if queued fragments exceed ipfrag_high_thresh. */
  get full(): boolean {
    return this.memBytes > this.net.sysctls.ipfragHighThresh;
  }

  /** Unlinks a queue without freeing its fragments (inet_frag_kill). */
  kill(q: FragmentQueue): void {
    q.timer.cancel();
    this.memBytes -= q.count * FRAGMENT_TRUESIZE;
    const { key } = q;
    let at = this.byKey.get(key) ?? null;
    if (at === q) {
      if (q.next === null) this.byKey.delete(key);
      else this.byKey.set(key, q.next);
      return;
    }
    while (at !== null && at.next !== q) at = at.next;
    if (at !== null) at.next = q.next;
  }

  /** Drops the queues of a device that is being removed. */
  flushDev(dev: NetDevice): void {
    this.conntrack6?.flushDev(dev);
    for (const first of [...this.byKey.values()]) {
      for (let q: FragmentQueue | null = first; q !== null; q = q.next) {
        if (q.dev !== dev) continue;
        this.kill(q);
        freeAll(q, DROP.DEV_DOWN);
      }
    }
  }

  /** Drops a queue that timed out, and sends ICMP time exceeded if its first fragment arrived (ip_expire). */
  expire(q: FragmentQueue): void {
    this.kill(q);
    const net = inetOf(this.ns, this.family);
    snmpInc(net, MIB.IpReasmFails);
    snmpInc(net, MIB.IpReasmTimeout);
    const first = q.head;
    if (first !== null && q.haveFirst && q.dev !== null && q.dev.isUp) {
      first.dev = q.dev;
      this.reportTimeout(this.ns, first, isConntrackUser(q.user));
    }
    freeAll(q, DROP.FRAG_TIMEOUT);
  }
}

function isConntrackUser(zonedUser: number): boolean {
  const user = zonedUser % IP_DEFRAG_ZONES;
  return user === IP_DEFRAG_CONNTRACK_IN || user === IP_DEFRAG_CONNTRACK_BRIDGE_IN;
}

/** IPv6 identifies a datagram without its protocol. */
function keyProtocol(view: DataView, off: number): number {
  return isIp6Header(view, off) ? 0 : ipProtocol(view, off);
}

function keyOf(skb: Skb, user: number): number {
  const view = skb.view;
  const off = skb.netOff;
  const idProto = (ipId(view, off) << 8) | keyProtocol(view, off);
  return hash4(ipSaddr(view, off), ipDaddr(view, off), idProto, user, 0);
}

function freeAll(q: FragmentQueue, reason: number): void {
  for (let skb = q.head; skb !== null;) {
    const next = skb.next;
    skb.next = null;
    skb.drop(reason);
    skb = next;
  }
  q.head = null;
}

/**
 * Queues a fragment with `data` at the IP header (ip_defrag). Returns true if `skb` now holds the reassembled
 * packet, or false if it was queued or dropped.
 */
export function ipDefrag(ns: NetNs, skb: Skb, user: number): boolean {
  const { fragments, peers, sysctls } = inetOfSkb(ns, skb);
  const queues = fragments.of(user);
  skb.netOff = skb.data;
  snmpInc(queues.net, MIB.IpReasmReqds);
  if (queues.full) {
    snmpInc(queues.net, MIB.IpReasmFails);
    skb.drop(DROP.FRAG_BAD);
    return false;
  }
  let q = queues.find(skb, user);
  if (sysctls.ipfragMaxDist) {
    // A lost fragment leaves the others waiting, and a later datagram with the same ID must not join them (ip_frag_too_far).
    const rid = ++peers.get(q.saddr, ns.kernel.sim.now).rid;
    if (q.head !== null && rid - q.rid > sysctls.ipfragMaxDist) {
      discardQueue(queues, q, DROP.FRAG_TIMEOUT);
      q = queues.find(skb, user);
    }
    q.rid = rid;
  }
  const reason = fragQueue(queues, q, skb);
  if (reason !== 0) {
    skb.drop(reason);
    return false;
  }
  if (q.haveFirst && q.haveLast && q.meat === q.length) return reassemble(queues, q, skb);
  if (skb.trace !== null) skb.trace.add(TRACE_DEFRAG_WAIT, 0, 0, null);
  return false;
}

/**
 * Adds a fragment to its queue (ip_frag_queue). Returns 0 or a drop reason. An invalid fragment also discards
 * the queue.
 */
function fragQueue(queues: FragmentQueues, q: FragmentQueue, skb: Skb): number {
  const view = skb.view;
  const off = skb.netOff;
  const field = ipFragOff(view, off);
  const headerLen = ipHeaderLen(view, off);
  const start = (field & IP_OFFSET) << 3;
  let end = start + (skb.tail - off) - headerLen;
  if ((field & IP_MF) === 0) {
    if (end < q.length || (q.haveLast && end !== q.length)) return discardQueue(queues, q);
    q.haveLast = true;
    q.length = end;
  } else {
    if ((end & 7) !== 0) {
      end &= ~7;
      skb.tail = off + headerLen + (end - start);
    }
    if (end > q.length) {
      if (q.haveLast) return discardQueue(queues, q);
      q.length = end;
    }
  }
  if (end === start) return discardQueue(queues, q);
  skb.fragStart = start;
  skb.fragEnd = end;
  const placed = insert(q, skb);
  if (placed !== 0) {
    if (placed < 0) return DROP.FRAG_BAD;
    snmpInc(queues.net, MIB.IpExtReasmOverlaps);
    return discardQueue(queues, q);
  }
  q.count++;
  queues.memBytes += FRAGMENT_TRUESIZE;
  q.dev = skb.dev;
  q.meat += end - start;
  q.ecn |= 1 << (ipTos(view, off) & 3);
  if (start === 0) q.haveFirst = true;
  const size = end - start + headerLen;
  if (size > q.maxSize) q.maxSize = size;
  if ((field & IP_DF) !== 0 && size > q.maxDfSize) q.maxDfSize = size;
  return 0;
}

/** Discards a queue with all its fragments and returns the drop reason. */
function discardQueue(queues: FragmentQueues, q: FragmentQueue, reason: number = DROP.FRAG_BAD): number {
  queues.kill(q);
  snmpInc(queues.net, MIB.IpReasmFails);
  freeAll(q, reason);
  return reason;
}

/**
 * Inserts a fragment in offset order (inet_frag_queue_insert). Returns 0 on success, -1 for a duplicate and 1
 * for an overlap.
 */
function insert(q: FragmentQueue, skb: Skb): number {
  let before: Skb | null = null;
  let at = q.head;
  while (at !== null && at.fragStart < skb.fragEnd) {
    if (at.fragEnd > skb.fragStart)
      return skb.fragStart >= at.fragStart && skb.fragEnd <= at.fragEnd ? -1 : 1;
    before = at;
    at = at.next;
  }
  skb.next = at;
  if (before === null) q.head = skb;
  else before.next = skb;
  return 0;
}

/**
 * Returns the ECN bits for the reassembled packet, or -1 if it must be dropped (RFC 3168 5.3,
 * ip_frag_ecn_table).
 */
function reassembledEcn(seen: number): number {
  if ((seen & 1) !== 0 && seen !== 1) return -1;
  return (seen & 8) !== 0 ? 3 : 0;
}

/**
 * Joins the fragments and moves the result into `skb`, which the caller holds (ip_frag_reasm). Frees all
 * fragments and returns false if the result is too long or the ECN bits conflict.
 */
function reassemble(queues: FragmentQueues, q: FragmentQueue, skb: Skb): boolean {
  const first = q.head!;
  const is6 = queues.family === 6;
  const headerLen = is6 ? IP6_HLEN : ipHeaderLen(first.view, first.netOff);
  const ecn = reassembledEcn(q.ecn);
  const total = headerLen + q.length;
  if ((is6 ? q.length : total) > IP_MAX_BYTES || ecn < 0) {
    discardQueue(queues, q);
    return false;
  }
  queues.kill(q);
  const whole = queues.ns.kernel.pool.alloc(total);
  const off = whole.put(total);
  whole.bytes.set(first.bytes.subarray(first.netOff, first.netOff + headerLen), off);
  for (let part: Skb | null = q.head; part !== null; part = part.next) {
    const from = part.netOff + ipHeaderLen(part.view, part.netOff);
    whole.bytes.set(
      part.bytes.subarray(from, from + part.fragEnd - part.fragStart),
      off + headerLen + part.fragStart,
    );
  }
  spoilIfMixed(first, whole);
  const tos = ipTos(whole.view, off) | ecn;
  if (is6) {
    whole.view.setUint8(off + IP6_NEXT_HEADER, ipProtocol(first.view, first.netOff));
    setIp6Flow(whole.view, off, tos, ip6FlowLabel(whole.view, off));
  } else {
    setIpFragOff(whole.view, off, q.maxDfSize === q.maxSize ? IP_DF : 0);
    setIpTos(whole.view, off, tos);
  }
  ipSealHeader(whole.view, off, total);
  const sizes = q.user === IP_DEFRAG_LOCAL_DELIVER ? null : fragmentSizes(q);
  adopt(q, first, skb, whole, off, headerLen);
  skb.fragList = sizes;
  skb.fragMaxSize = Math.max(q.maxDfSize, q.maxSize);
  snmpInc(queues.net, MIB.IpReasmOKs);
  return true;
}

/** Returns the payload length of each fragment. */
function fragmentSizes(q: FragmentQueue): number[] {
  const sizes: number[] = [];
  for (let part = q.head; part !== null; part = part.next) sizes.push(part.fragEnd - part.fragStart);
  return sizes;
}

/**
 * Gives `skb` the buffer of `whole` and the metadata of the first fragment, and frees the other fragments.
 */
function adopt(q: FragmentQueue, first: Skb, skb: Skb, whole: Skb, off: number, headerLen: number): void {
  const macGap = first.netOff - first.macOff;
  if (first.macOff >= 0) whole.bytes.set(first.bytes.subarray(first.macOff, first.netOff), off - macGap);
  skb.macOff = first.macOff >= 0 ? off - macGap : -1;
  skb.vlanProto = first.vlanProto;
  skb.vlanTci = first.vlanTci;
  skb.mark = first.mark;
  skb.iif = first.iif;
  skb.pktType = first.pktType;
  skb.ct = first.ct;
  skb.ctInfo = first.ctInfo;
  skb.ipcb = first.ipcb;
  skb.opt = first.opt;
  skb.nfBridge = first.nfBridge;
  skb.csumLevel = 0;
  skb.csumValid = first.csumValid;
  skb.swapBuffers(whole);
  skb.data = off;
  skb.tail = off + headerLen + q.length;
  skb.netOff = off;
  skb.transOff = off + headerLen;
  whole.consume();
  for (let part = q.head; part !== null;) {
    const next: Skb | null = part.next;
    part.next = null;
    if (part !== skb) part.consume();
    part = next;
  }
  q.head = null;
  skb.next = null;
  if (skb.pktType === PACKET_HOST && skb.dst === null) skb.dst = first.dst;
}
