/**
 * A tracked connection (struct nf_conn) and its two tuples (include/net/netfilter/nf_conntrack_tuple.h).
 *
 * Ports are in host byte order. For ICMP, the source port holds the identifier and the destination port holds
 * `type << 8 | code`, in both directions. Protocols without ports use 0.
 *
 * The fields that every connection has are stored in a 64-byte record in a typed array, so that large tables
 * cost the garbage collector nothing. A `Conn` is a view of one record. The 32-bit words of a record are:
 *
 *   0      zone (16 bits), CT_* flags (5), zone flags (3), protocol (8)
 *   1-3    original source, destination, ports
 *   4-6    reply source, destination, ports
 *   7      MASQUERADE ifindex (18 bits), IPS_* status (14)
 *   8-9    expiry time (float64)
 *   10-11  UDP stream time (float64)
 *   12     mark
 *   13-14  previous and next connection in the list
 *   15     flow cache entries
 */
import type { FlowOwner, OwnerTable } from "../../core/flow-cache/table.ts";
import { type IpFamily, ipFamily } from "../../wire/ip-address.ts";
import { ConnExtensions } from "./conn-extensions.ts";
import type { DccpTrack, EventCache, SctpTrack, TcpTrack } from "./track.ts";
import type { Tuple } from "./tuple.ts";

/** Direction of a packet in its connection. */
export const IP_CT_DIR_ORIGINAL = 0;
export const IP_CT_DIR_REPLY = 1;
export type CtDir = 0 | 1;

/** Bits of `Conn.status` (enum ip_conntrack_status). */
export const IPS_EXPECTED = 1 << 0;
export const IPS_SEEN_REPLY = 1 << 1;
export const IPS_ASSURED = 1 << 2;
export const IPS_CONFIRMED = 1 << 3;
export const IPS_SRC_NAT = 1 << 4;
export const IPS_DST_NAT = 1 << 5;
export const IPS_NAT_MASK = IPS_SRC_NAT | IPS_DST_NAT;
export const IPS_SEQ_ADJUST = 1 << 6;
export const IPS_SRC_NAT_DONE = 1 << 7;
export const IPS_DST_NAT_DONE = 1 << 8;
export const IPS_NAT_DONE_MASK = IPS_SRC_NAT_DONE | IPS_DST_NAT_DONE;
export const IPS_DYING = 1 << 9;
export const IPS_FIXED_TIMEOUT = 1 << 10;
/** A template that the CT target attaches to a packet, rather than a real connection (nf_ct_tmpl_alloc). */
export const IPS_TEMPLATE = 1 << 11;
export const IPS_NAT_CLASH = 1 << 12;
export const IPS_HELPER = 1 << 13;

/**
 * Bits of `Conn.zoneFlags` (nf_conntrack_zones.h): the zone's directions, and whether the packet mark is the
 * zone.
 */
export const NF_CT_ZONE_DIR_ORIG = 1 << 0;
export const NF_CT_ZONE_DIR_REPL = 1 << 1;
export const NF_CT_DEFAULT_ZONE_DIR = NF_CT_ZONE_DIR_ORIG | NF_CT_ZONE_DIR_REPL;
export const NF_CT_FLAG_MARK = 1 << 2;

/** enum tcp_conntrack. */
export const TCP_CONNTRACK_NONE = 0;
export const TCP_CONNTRACK_SYN_SENT = 1;
export const TCP_CONNTRACK_SYN_RECV = 2;
export const TCP_CONNTRACK_ESTABLISHED = 3;
export const TCP_CONNTRACK_FIN_WAIT = 4;
export const TCP_CONNTRACK_CLOSE_WAIT = 5;
export const TCP_CONNTRACK_LAST_ACK = 6;
export const TCP_CONNTRACK_TIME_WAIT = 7;
export const TCP_CONNTRACK_CLOSE = 8;
export const TCP_CONNTRACK_SYN_SENT2 = 9;
/** A transition result: the packet is invalid in the current state. */
export const TCP_CONNTRACK_INVALID = 10;
/** A transition result: accept the packet and keep the current state. */
export const TCP_CONNTRACK_IGNORE = 11;

/** Names as `conntrack -L` prints them, by TCP_CONNTRACK_*. */
export const TCP_CONNTRACK_NAMES: readonly string[] = [
  "NONE",
  "SYN_SENT",
  "SYN_RECV",
  "ESTABLISHED",
  "FIN_WAIT",
  "CLOSE_WAIT",
  "LAST_ACK",
  "TIME_WAIT",
  "CLOSE",
  "SYN_SENT2",
];

/** Record size in words, followed by the word offsets. */
export const CT_WORDS = 16;
export const CT_KEY = 0;
/** Each direction has three words: source, destination and ports. */
export const CT_ORIG = 1;
const CT_ORIG_SRC = CT_ORIG;
const CT_ORIG_DST = CT_ORIG + 1;
const CT_ORIG_PORTS = CT_ORIG + 2;
export const CT_REPL = 4;
const CT_REPL_SRC = CT_REPL;
const CT_REPL_DST = CT_REPL + 1;
const CT_REPL_PORTS = CT_REPL + 2;
const CT_STATUS = 7;
/** Offsets into `times`, in units of two words. */
export const CT_TIMEOUT = 4;
const CT_STREAM = 5;
const CT_MARK = 12;
export const CT_PREV = 13;
export const CT_NEXT = 14;
export const CT_FLOWS = 15;
/** Width of the IPS_* field in the status word. */
const STATUS_BITS = 14;
const STATUS_MASK = (1 << STATUS_BITS) - 1;

/** Flags in word 0. HASHED: in the table. PINNED: never reused. LOOSE: a reclaim candidate. */
export const CT_HASHED = 1 << 11;
export const CT_PINNED = 1 << 12;
export const CT_LOOSE = 1 << 13;
const CT_EXTENDED = 1 << 14;
/** The connection has accounting or an event cache. This saves a per-packet lookup of the extensions. */
const CT_WATCHED = 1 << 15;

/** A fixed block of connection records. */
export class ConnBlock {
  readonly words: Int32Array;
  /** A float64 view of `words`. */
  readonly times: Float64Array;
  /** Resolves connection IDs for the flow cache. */
  readonly owners: OwnerTable;
  /** Indexed by record. */
  readonly extensions: (ConnExtensions | null)[];
  readonly natTargets: Uint8Array;
  readonly tcp: (TcpTrack | null)[];

  constructor(owners: OwnerTable, records: number) {
    this.owners = owners;
    this.words = new Int32Array(records * CT_WORDS);
    this.times = new Float64Array(this.words.buffer);
    this.extensions = new Array<ConnExtensions | null>(records).fill(null);
    this.natTargets = new Uint8Array(records);
    this.tcp = new Array<TcpTrack | null>(records).fill(null);
  }
}

export class Conn implements FlowOwner {
  /** The record's ID. It is reused once the connection is deleted and no packet refers to it. */
  readonly id: number;
  private readonly block: ConnBlock;
  private readonly words: Int32Array;
  private readonly times: Float64Array;
  private readonly at: number;

  constructor(id: number, block: ConnBlock, record: number) {
    this.id = id;
    this.block = block;
    this.words = block.words;
    this.times = block.times;
    this.at = record * CT_WORDS;
  }

  get proto(): number {
    return this.words[this.at + CT_KEY] & 0xff;
  }

  get family(): IpFamily {
    return ipFamily(this.origDst || this.origSrc);
  }

  get origSrc(): number {
    return this.words[this.at + CT_ORIG_SRC];
  }

  get origDst(): number {
    return this.words[this.at + CT_ORIG_DST];
  }

  get origSport(): number {
    return this.words[this.at + CT_ORIG_PORTS] >>> 16;
  }

  get origDport(): number {
    return this.words[this.at + CT_ORIG_PORTS] & 0xffff;
  }

  get replSrc(): number {
    return this.words[this.at + CT_REPL_SRC];
  }

  set replSrc(value: number) {
    this.words[this.at + CT_REPL_SRC] = value;
  }

  get replDst(): number {
    return this.words[this.at + CT_REPL_DST];
  }

  set replDst(value: number) {
    this.words[this.at + CT_REPL_DST] = value;
  }

  get replSport(): number {
    return this.words[this.at + CT_REPL_PORTS] >>> 16;
  }

  set replSport(value: number) {
    this.words[this.at + CT_REPL_PORTS] = (value << 16) | (this.words[this.at + CT_REPL_PORTS] & 0xffff);
  }

  get replDport(): number {
    return this.words[this.at + CT_REPL_PORTS] & 0xffff;
  }

  set replDport(value: number) {
    this.words[this.at + CT_REPL_PORTS] = (this.words[this.at + CT_REPL_PORTS] & ~0xffff) | value;
  }

  /** Sets the reply tuple. */
  setReply({ src, dst, sport, dport }: Tuple): void {
    const { words, at } = this;
    words[at + CT_REPL_SRC] = src;
    words[at + CT_REPL_DST] = dst;
    words[at + CT_REPL_PORTS] = (sport << 16) | dport;
  }

  /** IPS_* bits. */
  get status(): number {
    return this.words[this.at + CT_STATUS] & STATUS_MASK;
  }

  set status(value: number) {
    this.words[this.at + CT_STATUS] = (this.words[this.at + CT_STATUS] & ~STATUS_MASK) | value;
  }

  /** {@link status} and {@link masqIndex} in one number. */
  get statusWord(): number {
    return this.words[this.at + CT_STATUS];
  }

  get mark(): number {
    return this.words[this.at + CT_MARK];
  }

  set mark(value: number) {
    this.words[this.at + CT_MARK] = value;
  }

  /** The ifindex that MASQUERADE bound the connection to, or 0. */
  get masqIndex(): number {
    return this.words[this.at + CT_STATUS] >>> STATUS_BITS;
  }

  set masqIndex(value: number) {
    this.words[this.at + CT_STATUS] = (value << STATUS_BITS) | this.status;
  }

  /** The kinds of rule that chose the translations (nat/nat-target.ts). */
  get natTargets(): number {
    return this.block.natTargets[this.at / CT_WORDS];
  }

  set natTargets(value: number) {
    this.block.natTargets[this.at / CT_WORDS] = value;
  }

  /** Whether the connection has neither SNAT nor DNAT and is not bound by MASQUERADE. */
  get isUntranslated(): boolean {
    return (this.words[this.at + CT_STATUS] & (IPS_NAT_MASK | ~STATUS_MASK)) === 0;
  }

  get owners(): OwnerTable {
    return this.block.owners;
  }

  get flows(): number {
    return this.words[this.at + CT_FLOWS];
  }

  set flows(value: number) {
    this.words[this.at + CT_FLOWS] = value;
  }

  /**
   * Absolute expiry time in ns. Until the connection is confirmed, it holds the relative lifetime instead.
   */
  get timeoutNs(): number {
    return this.times[(this.at >> 1) + CT_TIMEOUT];
  }

  set timeoutNs(value: number) {
    this.times[(this.at >> 1) + CT_TIMEOUT] = value;
  }

  /** UDP: the absolute time in ns after which two-way traffic counts as a stream. */
  get streamNs(): number {
    return this.times[(this.at >> 1) + CT_STREAM];
  }

  set streamNs(value: number) {
    this.times[(this.at >> 1) + CT_STREAM] = value;
  }

  /** The 16-bit conntrack zone (struct nf_conntrack_zone). It applies to one or both directions. */
  get zone(): number {
    return this.words[this.at + CT_KEY] >>> 16;
  }

  set zone(value: number) {
    this.words[this.at + CT_KEY] = (this.words[this.at + CT_KEY] & 0xffff) | (value << 16);
  }

  /** NF_CT_ZONE_DIR_* and NF_CT_FLAG_MARK bits. */
  get zoneFlags(): number {
    return (this.words[this.at + CT_KEY] >> 8) & 7;
  }

  set zoneFlags(value: number) {
    this.words[this.at + CT_KEY] = (this.words[this.at + CT_KEY] & ~0x700) | (value << 8);
  }

  get tcp(): TcpTrack | null {
    return this.block.tcp[this.at / CT_WORDS];
  }

  set tcp(value: TcpTrack | null) {
    this.block.tcp[this.at / CT_WORDS] = value;
  }

  get sctp(): SctpTrack | null {
    return this.extended?.sctp ?? null;
  }

  set sctp(value: SctpTrack | null) {
    this.extend().sctp = value;
  }

  get dccp(): DccpTrack | null {
    return this.extended?.dccp ?? null;
  }

  set dccp(value: DccpTrack | null) {
    this.extend().dccp = value;
  }

  /** Packet and byte counts per direction, if `nf_conntrack_acct` was set when the connection was created. */
  get acct(): Float64Array | null {
    return (this.words[this.at] & CT_WATCHED) === 0 ? null : this.extended!.acct;
  }

  set acct(value: Float64Array | null) {
    this.extend().acct = value;
    this.words[this.at] |= CT_WATCHED;
  }

  /** The event cache, if there was a listener when the connection was created. */
  get ecache(): EventCache | null {
    return (this.words[this.at] & CT_WATCHED) === 0 ? null : this.extended!.ecache;
  }

  set ecache(value: EventCache | null) {
    this.extend().ecache = value;
    this.words[this.at] |= CT_WATCHED;
  }

  /** The optional state, or null if none has been allocated. */
  get extended(): ConnExtensions | null {
    if ((this.words[this.at] & CT_EXTENDED) === 0) return null;
    return this.block.extensions[this.at / CT_WORDS];
  }

  extend(): ConnExtensions {
    const { extended } = this;
    if (extended !== null) return extended;
    const created = new ConnExtensions();
    this.block.extensions[this.at / CT_WORDS] = created;
    this.words[this.at] |= CT_EXTENDED;
    return created;
  }

  /** Whether the connection is in the table. */
  get isHashed(): boolean {
    return (this.words[this.at] & CT_HASHED) !== 0;
  }

  set isHashed(value: boolean) {
    if (value) this.words[this.at] |= CT_HASHED;
    else this.words[this.at] &= ~CT_HASHED;
  }

  /** Prevents reuse of the record, for callers that keep a reference after the connection is deleted. */
  pin(): this {
    this.words[this.at] |= CT_PINNED;
    return this;
  }

  /** Returns the zone of one direction's tuple (nf_ct_zone_id). */
  zoneOf(dir: CtDir): number {
    const key = this.words[this.at + CT_KEY];
    return ((key >> 8) & (NF_CT_ZONE_DIR_ORIG << dir)) === 0 ? 0 : key >>> 16;
  }

  get isTemplate(): boolean {
    return (this.words[this.at + CT_STATUS] & IPS_TEMPLATE) !== 0;
  }

  get isConfirmed(): boolean {
    return (this.words[this.at + CT_STATUS] & IPS_CONFIRMED) !== 0;
  }

  get isDying(): boolean {
    return (this.words[this.at + CT_STATUS] & IPS_DYING) !== 0;
  }

  /** TCP_CONNTRACK_*, SCTP_CONNTRACK_* or CT_DCCP_*, or -1 for other protocols. */
  get protoState(): number {
    if (this.sctp !== null) return this.sctp.state;
    if (this.dccp !== null) return this.dccp.state;
    return this.tcp === null ? -1 : this.tcp.state;
  }

  /** TCP_CONNTRACK_*, or 0 for other protocols. */
  get tcpState(): number {
    return this.tcp === null ? TCP_CONNTRACK_NONE : this.tcp.state;
  }

  /** The reference count that `conntrack -L` prints: one for the table and one per expected connection. */
  get use(): number {
    return 1 + (this.extended?.childCount ?? 0);
  }

  get master(): Conn | null {
    return this.extended?.master ?? null;
  }
}

/** Reports whether the original tuple of `a` is the reply tuple of `b`. */
export function startsWithReplyOf(a: Conn, b: Conn): boolean {
  return (
    a.origSrc === b.replSrc &&
    a.origDst === b.replDst &&
    a.origSport === b.replSport &&
    a.origDport === b.replDport
  );
}
