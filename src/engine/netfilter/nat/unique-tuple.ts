/**
 * Finds an unused translation for a new flow (get_unique_tuple and nf_nat_l4proto_unique_tuple in
 * nf_nat_core.c, Linux 6.1).
 */
import type { Prng } from "../../../util/prng.ts";
import { compareIp, type IpAddr, ip6FromWords, ip6Word, isIp6 } from "../../wire/ip-address.ts";
import { IPPROTO_UDP } from "../../wire/ipv4.ts";
import {
  type Conn,
  IP_CT_DIR_ORIGINAL,
  IP_CT_DIR_REPLY,
  IPS_DYING,
  IPS_FIXED_TIMEOUT,
  IPS_NAT_MASK,
  IPS_SEQ_ADJUST,
  IPS_SRC_NAT,
  startsWithReplyOf,
  TCP_CONNTRACK_SYN_SENT,
  TCP_CONNTRACK_TIME_WAIT,
} from "../conntrack/conn.ts";
import { NO_CONN } from "../conntrack/conn-store.ts";
import type { Conntrack } from "../conntrack/conntrack-net.ts";
import { protoHasPorts, protoIsIcmp, Tuple } from "../conntrack/tuple.ts";
import { jhash2Four, reciprocalScale, swap32 } from "./jhash.ts";
import {
  type NatManip,
  type NatRange,
  NF_NAT_MANIP_DST,
  NF_NAT_MANIP_SRC,
  NF_NAT_RANGE_MAP_IPS,
  NF_NAT_RANGE_PERSISTENT,
  NF_NAT_RANGE_PROTO_OFFSET,
  NF_NAT_RANGE_PROTO_RANDOM_ALL,
  NF_NAT_RANGE_PROTO_SPECIFIED,
} from "./nat-range.ts";

const MAX_ATTEMPTS = 128;
const MIN_ATTEMPTS = 16;
/** The number of attempts at the end of each round that may evict an entry (NF_NAT_HARDER_THRESH). */
const EVICTING_ATTEMPTS = 32;

const reply = new Tuple();

/** Reports whether another connection already uses this translation (nf_nat_used_tuple). */
function nfNatUsedTuple(ct: Conntrack, tuple: Tuple, own: Conn): boolean {
  reply.copy(tuple);
  reply.invert();
  const zoneOrig = own.zoneOf(IP_CT_DIR_ORIGINAL);
  const zoneReply = own.zoneOf(IP_CT_DIR_REPLY);
  const other = ct.findHashedUnder(reply, zoneReply, zoneOrig, zoneReply);
  if (other === null || other.id === own.id) return false;
  const sameFlow =
    other.zoneOf(IP_CT_DIR_ORIGINAL) === zoneOrig &&
    own.origSrc === other.origSrc &&
    own.origDst === other.origDst &&
    own.origSport === other.origSport &&
    own.origDport === other.origDport &&
    own.proto === other.proto;
  if (sameFlow) return false;
  ct.stats.found++;
  return true;
}

/**
 * Like {@link nfNatUsedTuple} for a flow's own source (nf_nat_used_tuple_new, Linux 6.12). An untranslated datagram keeps
 * its port if the other entry is its untranslated reverse, as when IPVS has rewritten a reply.
 */
function nfNatUsedTupleNew(ct: Conntrack, tuple: Tuple, own: Conn): boolean {
  if (!nfNatUsedTuple(ct, tuple, own)) return false;
  if (!ct.ns.kernel.natAllowsReverseClash || own.proto !== IPPROTO_UDP) return true;
  const zoneReply = own.zoneOf(IP_CT_DIR_REPLY);
  const other = ct.findHashedUnder(reply, zoneReply, own.zoneOf(IP_CT_DIR_ORIGINAL), zoneReply)!;
  return (
    ((own.status | other.status) & (IPS_NAT_MASK | IPS_SEQ_ADJUST)) !== 0 || !startsWithReplyOf(other, own)
  );
}

/** Reports whether a new connection may take the port of an entry, if the kernel reuses ports (nf_nat_may_kill). */
export const nfNatMayKill = ({ tcpState, status }: Conn): boolean =>
  tcpState >= TCP_CONNTRACK_TIME_WAIT &&
  (status & (IPS_SRC_NAT | IPS_FIXED_TIMEOUT | IPS_DYING)) === IPS_SRC_NAT;

/**
 * Like {@link nfNatUsedTuple} for a SYN, but evicts a closed connection that has this translation
 * (nf_nat_used_tuple_harder, Linux 6.12). The SYN's sequence number must be ahead of that connection's, so that late
 * replies to it are invalid in the new one.
 */
function nfNatUsedTupleHarder(ct: Conntrack, tuple: Tuple, own: Conn): boolean {
  reply.copy(tuple);
  reply.invert();
  const zoneReply = own.zoneOf(IP_CT_DIR_REPLY);
  const other = ct.findHashedUnder(reply, zoneReply, own.zoneOf(IP_CT_DIR_ORIGINAL), zoneReply);
  if (other === null) return false;
  const isReply =
    other.replSrc === reply.src &&
    other.replDst === reply.dst &&
    other.replSport === reply.sport &&
    other.replDport === reply.dport;
  if (!isReply || !nfNatMayKill(other)) return true;
  const hasAdvanced = ((own.tcp!.orig.end - other.tcp!.orig.end) | 0) > 0;
  return !(hasAdvanced && ct.kill(other));
}

/** Reports whether the port or ICMP identifier to be rewritten is in the range (l4proto_in_range). */
function portInRange(tuple: Tuple, manip: NatManip, range: NatRange): boolean {
  if (!protoIsIcmp(tuple.proto) && !protoHasPorts(tuple.proto)) return true;
  const source = manip === NF_NAT_MANIP_SRC || protoIsIcmp(tuple.proto);
  const port = source ? tuple.sport : tuple.dport;
  return port >= range.minPort && port <= range.maxPort;
}

/** Reports whether the source is already within the range (nf_in_range). */
function sourceInRange(tuple: Tuple, range: NatRange): boolean {
  if ((range.flags & NF_NAT_RANGE_MAP_IPS) !== 0) {
    const { src } = tuple;
    const { minAddr: min, maxAddr: max } = range;
    if (min === max ? src !== min : compareIp(src, min) < 0 || compareIp(src, max) > 0) return false;
  }
  return (range.flags & NF_NAT_RANGE_PROTO_SPECIFIED) === 0 || portInRange(tuple, NF_NAT_MANIP_SRC, range);
}

/**
 * Looks for an in-range mapping that another flow from the same source uses, and copies it to `out`
 * (find_appropriate_src).
 */
function findAppropriateSource(
  ct: Conntrack,
  wanted: Tuple,
  out: Tuple,
  range: NatRange,
  zone: number,
): boolean {
  const { bySource, store } = ct;
  for (
    let id = bySource.first(wanted.src, wanted.sport, wanted.proto);
    id !== NO_CONN;
    id = bySource.next(id)
  ) {
    const other = store.conn(id);
    if (other.origSrc !== wanted.src || other.origSport !== wanted.sport || other.proto !== wanted.proto)
      continue;
    if (other.zoneOf(IP_CT_DIR_ORIGINAL) !== zone) continue;
    out.set(other.proto, other.replSrc, other.replDst, other.replSport, other.replDport);
    out.invert();
    out.dst = wanted.dst;
    out.dport = wanted.dport;
    if (sourceInRange(out, range)) return true;
  }
  return false;
}

/** The subtraction wraps at 32 bits, so a reversed range covers almost all values. */
function scaleWord(hash: number, min: number, max: number): number {
  return (min + reciprocalScale(hash, (max - min + 1) >>> 0)) | 0;
}

const words = new Int32Array(4);

/** Picks each word in turn. Once a word is below its maximum, the following ones are unbounded. */
function scaleIp6(firstHash: number, { minAddr, maxAddr }: NatRange, salt: IpAddr): IpAddr {
  for (let i = 0, hash = firstHash, isBounded = true; i < 4; i++) {
    words[i] = isBounded
      ? scaleWord(hash, ip6Word(minAddr, i), ip6Word(maxAddr, i))
      : reciprocalScale(hash, 0xffffffff);
    isBounded &&= words[i] === ip6Word(maxAddr, i);
    hash ^= swap32(ip6Word(salt, i));
  }
  return ip6FromWords(words[0], words[1], words[2], words[3]);
}

/** Picks an address from the range by hashing the flow's addresses (find_best_ips_proto). */
function chooseAddress(tuple: Tuple, range: NatRange, manip: NatManip, zone: number): void {
  if ((range.flags & NF_NAT_RANGE_MAP_IPS) === 0) return;
  let addr = range.minAddr;
  if (range.minAddr !== range.maxAddr) {
    const persistent = (range.flags & NF_NAT_RANGE_PERSISTENT) !== 0;
    const hash = persistent ? jhash2Four(tuple.src, 0, 0) : jhash2Four(tuple.src, tuple.dst, zone);
    addr = isIp6(range.maxAddr)
      ? scaleIp6(hash, range, persistent ? 0 : tuple.dst)
      : scaleWord(hash, range.minAddr, range.maxAddr);
  }
  if (manip === NF_NAT_MANIP_SRC) tuple.src = addr;
  else tuple.dst = addr;
}

/**
 * Returns the lowest port that may be allocated. Without an explicit range, a privileged port stays
 * privileged.
 */
function lowestPort(tuple: Tuple, range: NatRange): number {
  if ((range.flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0) return Math.min(range.minPort, range.maxPort);
  if (protoIsIcmp(tuple.proto)) return 0;
  if (tuple.sport >= 1024) return 1024;
  return tuple.sport >= 512 ? 600 : 1;
}

/** Returns the highest port that may be allocated. */
function highestPort(tuple: Tuple, range: NatRange): number {
  if ((range.flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0) return Math.max(range.minPort, range.maxPort);
  if (protoIsIcmp(tuple.proto) || tuple.sport >= 1024) return 65535;
  return tuple.sport >= 512 ? 1023 : 511;
}

/**
 * Searches for an unused port from a random offset (nf_nat_l4proto_unique_tuple). For DNAT without a random
 * flag, newer kernels start at the first port. If all attempts fail, the last port tried is kept.
 */
function searchPort(
  ct: Conntrack,
  tuple: Tuple,
  range: NatRange,
  own: Conn,
  manip: NatManip,
  prng: Prng,
  reusesClosed: boolean,
): void {
  if (!protoIsIcmp(tuple.proto) && !protoHasPorts(tuple.proto)) return;
  const source = manip === NF_NAT_MANIP_SRC || protoIsIcmp(tuple.proto);
  // A destination port changes only if the rule gives a port range.
  if (!source && (range.flags & NF_NAT_RANGE_PROTO_SPECIFIED) === 0) return;
  const rangeMin = lowestPort(tuple, range);
  const rangeSize = highestPort(tuple, range) - rangeMin + 1;
  ct.natPortCount = rangeSize;
  let off: number;
  if ((range.flags & NF_NAT_RANGE_PROTO_OFFSET) !== 0) {
    off = ((source ? tuple.sport : tuple.dport) - (range.basePort ?? 0)) & 0xffff;
  } else {
    const random =
      manip !== NF_NAT_MANIP_DST ||
      (range.flags & NF_NAT_RANGE_PROTO_RANDOM_ALL) !== 0 ||
      !ct.ns.kernel.dnatFromFirstPort;
    off = random ? prng.u32() >>> 16 : 0;
  }
  const { kernel } = ct.ns;
  const pinned = manip === NF_NAT_MANIP_SRC ? kernel.natPorts.peek(kernel.sim.now) : undefined;
  if (pinned !== undefined && pinned >= rangeMin && pinned < rangeMin + rangeSize) {
    kernel.natPorts.take(kernel.sim.now);
    off = pinned - rangeMin;
  }
  const mayEvict = reusesClosed && own.tcpState === TCP_CONNTRACK_SYN_SENT;
  let attempts = Math.min(rangeSize, MAX_ATTEMPTS);
  for (;;) {
    for (let i = 0; i < attempts; i++) {
      const port = rangeMin + (off % rangeSize);
      off = (off + 1) & 0xffff;
      if (source) tuple.sport = port;
      else tuple.dport = port;
      const evicts = mayEvict && attempts - i <= EVICTING_ATTEMPTS;
      if (!(evicts ? nfNatUsedTupleHarder(ct, tuple, own) : nfNatUsedTuple(ct, tuple, own))) return;
    }
    if (attempts >= rangeSize || attempts < MIN_ATTEMPTS) return;
    attempts >>= 1;
    off = prng.u32() >>> 16;
  }
}

/** Computes the translated tuple of `own` into `tuple`. `orig` is the tuple before this translation. */
export function getUniqueTuple(
  ct: Conntrack,
  tuple: Tuple,
  orig: Tuple,
  range: NatRange,
  own: Conn,
  manip: NatManip,
  prng: Prng,
  reusesClosed: boolean,
): void {
  const random = (range.flags & NF_NAT_RANGE_PROTO_RANDOM_ALL) !== 0;
  if (manip === NF_NAT_MANIP_SRC && !random) {
    if (sourceInRange(orig, range)) {
      tuple.copy(orig);
      if (!nfNatUsedTupleNew(ct, orig, own)) return;
    } else if (
      findAppropriateSource(ct, orig, tuple, range, own.zoneOf(IP_CT_DIR_ORIGINAL)) &&
      !nfNatUsedTuple(ct, tuple, own)
    ) {
      return;
    }
  }
  tuple.copy(orig);
  // One port is taken without a search, and a protocol without ports has one mapping.
  ct.natPortCount = 1;
  chooseAddress(tuple, range, manip, own.zone);
  if (!random) {
    if ((range.flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0) {
      const keep = (range.flags & NF_NAT_RANGE_PROTO_OFFSET) === 0 && portInRange(tuple, manip, range);
      if (keep && (range.minPort === range.maxPort || !nfNatUsedTuple(ct, tuple, own))) return;
    } else if (!nfNatUsedTuple(ct, tuple, own)) {
      return;
    }
  }
  searchPort(ct, tuple, range, own, manip, prng, reusesClosed);
}
