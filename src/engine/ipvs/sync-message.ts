/**
 * Version 1 of the IPVS synchronisation protocol (net/netfilter/ipvs/ip_vs_sync.c). Sizes are in bytes.
 *
 *   header  zero (1), sync ID (1), length (2), number of entries (1), version (1), zero (2)
 *   entry   type (1), protocol (1), version and length (2), flags (4), state (2), three ports (2 each),
 *           firewall mark (4), timeout (4), three addresses (4 or 16 each), options
 *
 * The ports and addresses are those of the client, the virtual service and the real server.
 */

import { HZ } from "../sim/timer-wheel.ts";
import { isIp6, readIp6, writeIp6 } from "../wire/ip-address.ts";
import type { ConnParams } from "./conn.ts";
import type { IpvsConn } from "./conn-record.ts";

export const SYNC_HLEN = 8;
const VERSION = 1;
const TYPE_IPV6 = 1;
const ADDRESSES = 24;
const LENGTH_BITS = 12;

/** IP_VS_CONN_F_*. */
const F_METHOD = 0x7;
const F_SYNC = 0x20;
const F_NO_OUTPUT = 0x80;
const F_INACTIVE = 0x100;
/** Shifted sequence numbers, or a client port that is not known yet. */
const F_OF_HELPER = 0xe00;
const F_TEMPLATE = 0x1000;
const F_NFCT = 0x10000;

/** A receiver may skip an unknown option whose type has this bit. */
const OPTIONAL = 0x40;
const OPTION_ENGINE_DATA = 2;
/** The least and the greatest length of each option: sequence numbers, and the data and name of a persistence engine. */
const OPTION_LENGTHS: ReadonlyMap<number, readonly [number, number]> = new Map([
  [1, [24, 24]],
  [OPTION_ENGINE_DATA, [1, 255]],
  [3, [1, 16]],
]);

export interface SyncEntry extends Readonly<ConnParams> {
  readonly is6: boolean;
  readonly daddr: number;
  readonly method: number;
  readonly state: number;
  /** 0 leaves the timeout to the receiver. */
  readonly timeoutSec: number;
  readonly inactive: boolean;
  readonly noOutput: boolean;
  /** Whether ip_vs_ftp handles the connection. */
  readonly hasHelper: boolean;
}

export interface SyncMessage {
  readonly syncId: number;
  readonly isVersion1: boolean;
  /** The entries before the first malformed one. */
  readonly entries: readonly SyncEntry[];
}

/** Returns the length of an entry without options. */
export const entryLength = (is6: boolean): number => ADDRESSES + 3 * (is6 ? 16 : 4);

export const messageLength = (message: DataView): number => message.getUint16(2);

/** Returns an empty message with room for `capacity` bytes. */
export function newMessage(syncId: number, capacity: number): DataView {
  const message = new DataView(new ArrayBuffer(capacity));
  message.setUint8(1, syncId);
  message.setUint16(2, SYNC_HLEN);
  message.setUint8(5, VERSION);
  return message;
}

function flagsOf(conn: IpvsConn): number {
  return (
    conn.method |
    (conn.isSynced ? F_SYNC : 0) |
    (conn.noOutput ? F_NO_OUTPUT : 0) |
    (conn.inactive ? F_INACTIVE : 0) |
    (conn.template ? F_TEMPLATE : 0) |
    (conn.nfct ? F_NFCT : 0)
  );
}

/** Appends a connection to a message that has room for it. */
export function appendEntry(message: DataView, conn: IpvsConn): void {
  const is6 = isIp6(conn.daddr);
  const at = messageLength(message);
  message.setUint16(2, at + entryLength(is6));
  message.setUint8(4, message.getUint8(4) + 1);
  message.setUint8(at, is6 ? TYPE_IPV6 : 0);
  message.setUint8(at + 1, conn.protocol);
  message.setUint16(at + 2, entryLength(is6));
  message.setInt32(at + 4, flagsOf(conn));
  message.setUint16(at + 8, conn.state);
  message.setUint16(at + 10, conn.cport);
  message.setUint16(at + 12, conn.vport);
  message.setUint16(at + 14, conn.dport);
  message.setInt32(at + 16, conn.mark);
  message.setUint32(at + 20, conn.timeout / HZ);
  writeAddress(message, at, 0, is6, conn.caddr);
  writeAddress(message, at, 1, is6, conn.vaddr);
  writeAddress(message, at, 2, is6, conn.daddr);
}

function writeAddress(view: DataView, entry: number, index: number, is6: boolean, addr: number): void {
  if (is6) writeIp6(view, entry + ADDRESSES + 16 * index, addr);
  else view.setInt32(entry + ADDRESSES + 4 * index, addr);
}

function readEntry(view: DataView, at: number, is6: boolean): SyncEntry {
  const flags = view.getInt32(at + 4);
  const address = (index: number): number =>
    is6 ? readIp6(view, at + ADDRESSES + 16 * index) : view.getInt32(at + ADDRESSES + 4 * index);
  return {
    is6,
    protocol: view.getUint8(at + 1),
    method: flags & F_METHOD,
    noOutput: (flags & F_NO_OUTPUT) !== 0,
    inactive: (flags & F_INACTIVE) !== 0,
    hasHelper: (flags & F_OF_HELPER) !== 0,
    template: (flags & F_TEMPLATE) !== 0,
    onePacket: false,
    state: view.getUint16(at + 8),
    cport: view.getUint16(at + 10),
    vport: view.getUint16(at + 12),
    dport: view.getUint16(at + 14),
    mark: view.getInt32(at + 16),
    timeoutSec: view.getUint32(at + 20),
    caddr: address(0),
    vaddr: address(1),
    daddr: address(2),
  };
}

/** An entry is unusable if it needs an unknown option, or a persistence engine. */
function checkOptions(view: DataView, start: number, end: number): "usable" | "unusable" | "malformed" {
  const seen = new Set<number>();
  for (let at = start; at < end;) {
    const type = view.getUint8(at);
    const length = at + 2 > end ? 0 : view.getUint8(at + 1);
    at += 2 + length;
    if (length === 0 || at > end) return "malformed";
    const option = type & ~OPTIONAL;
    const range = OPTION_LENGTHS.get(option);
    if (range === undefined && option === type) return "unusable";
    if (range !== undefined && (seen.has(option) || length < range[0] || length > range[1]))
      return "malformed";
    seen.add(option);
  }
  return seen.has(OPTION_ENGINE_DATA) ? "unusable" : "usable";
}

function readEntries(view: DataView): SyncEntry[] {
  const entries: SyncEntry[] = [];
  let at = SYNC_HLEN;
  for (let left = view.getUint8(4); left > 0 && at + entryLength(false) <= view.byteLength; left--) {
    const type = view.getUint8(at);
    const is6 = (type & TYPE_IPV6) !== 0;
    const length = view.getUint16(at + 2);
    const isKnown = (is6 || type === 0) && length >> LENGTH_BITS === 0;
    if (!isKnown || length < entryLength(is6) || at + length > view.byteLength) break;
    const options = checkOptions(view, at + entryLength(is6), at + length);
    if (options === "malformed") break;
    if (options === "usable") entries.push(readEntry(view, at, is6));
    at += (length + 3) & ~3;
  }
  return entries;
}

/** Parses the payload of a datagram. Returns null if its length is wrong. */
export function readMessage(view: DataView): SyncMessage | null {
  if (view.byteLength < SYNC_HLEN || view.byteLength !== messageLength(view)) return null;
  const isVersion1 = view.getUint8(0) === 0 && view.getUint8(5) === VERSION && view.getUint16(6) === 0;
  return { syncId: view.getUint8(1), isVersion1, entries: isVersion1 ? readEntries(view) : [] };
}
