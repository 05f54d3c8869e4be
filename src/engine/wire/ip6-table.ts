/**
 * The table behind the handles of IPv6 addresses. ip-address.ts documents the representation and is its interface.
 *
 * The table belongs to the process. Each network with IPv6 starts an epoch, and each entry records the last epoch in
 * which it was interned, so a network knows no entry that is older than itself. When the table is crowded, a new
 * network frees the entries before the oldest live one.
 *
 * JavaScript cannot observe garbage collection inside a synchronous loop. If the older half of the networks still
 * appears to be alive, it therefore expires, and refuses to run again.
 */

import { NotModelledError } from "../../util/errors.ts";
import { hash4, mix32 } from "../../util/hash.ts";

const TAG = 229;
export const SERIALS = 256;
const MIN_ENTRIES = 64;
export const MAX_ENTRIES = 1 << 22;
export const CROWDED_ENTRIES = 1 << 18;
/** The number of recent networks that never expire. */
export const SPARED_EPOCHS = 8;
const PRUNE_EPOCHS = 1024;
/** An entry consists of the four words of the address, its handle and its epoch. */
const HANDLE = 4;
const EPOCH = 5;
const STRIDE = 6;
const KEPT = 0x7fffffff;

/** The entry at offset 0 is `::`, and also marks an empty slot of the two hash indexes. */
export let entries = new Int32Array(MIN_ENTRIES * STRIDE);
let end = STRIDE;
let byWords = new Int32Array(2 * MIN_ENTRIES);
let byHandle = new Int32Array(2 * MIN_ENTRIES);

/** Keeps the addresses of a network valid while it is reachable. */
export interface AddressLease {
  readonly epoch: number;
}

let epoch = 0;
let sweptEpoch = 0;
/** The number of entries at which the next network frees old ones. */
let crowdedAt = CROWDED_ENTRIES;
/** Oldest first. */
let leases: WeakRef<AddressLease>[] = [];
let newestHasIpv6 = false;
/** The handles that a network without IPv6 has since named as IPv4 addresses. */
const ceded = new Set<number>();

/** Returns the offset in {@link entries} of a handle's words, or 0 if the value is no handle. */
export function entryOf(handle: number): number {
  const mask = byHandle.length - 1;
  let slot = mix32(handle) & mask;
  while (byHandle[slot] !== 0 && entries[byHandle[slot] + HANDLE] !== handle) slot = (slot + 1) & mask;
  return byHandle[slot];
}

export function isHandle(value: number): boolean {
  return value >>> 24 === TAG && isAssigned(value);
}

function isAssigned(value: number): boolean {
  return entryOf(value) !== 0 && (ceded.size === 0 || !ceded.has(value));
}

/** Lets an IPv4 address keep its meaning in a network without IPv6, although an earlier network made it a handle. */
export function cedeToIp4(value: number): void {
  if (isHandle(value) && !newestHasIpv6) ceded.add(value);
}

/** Returns the handle of four int32 words, or {@link IP6_OVERFLOW}. With `keep`, the entry is never freed. */
export function intern(a: number, b: number, c: number, d: number, keep = false): number {
  if ((a | b | c | d) === 0) return 0;
  const hash = hash4(a, b, c, d, 0);
  const mask = byWords.length - 1;
  const stamp = keep ? KEPT : epoch;
  for (let slot = hash & mask; byWords[slot] !== 0; slot = (slot + 1) & mask) {
    const at = byWords[slot];
    if (entries[at + 3] !== d || entries[at + 2] !== c || entries[at + 1] !== b || entries[at] !== a)
      continue;
    if (entries[at + EPOCH] < stamp) entries[at + EPOCH] = stamp;
    if (ceded.size !== 0) ceded.delete(entries[at + HANDLE]);
    return entries[at + HANDLE];
  }
  const handle = freeHandle(halves(a) + halves(b) + halves(c) + halves(d), hash >>> 24);
  if (handle === 0 || end === MAX_ENTRIES * STRIDE) return IP6_OVERFLOW;
  if (end === entries.length) reindex();
  entries.set([a, b, c, d, handle, stamp], end);
  index(end);
  end += STRIDE;
  return handle;
}

function halves(word: number): number {
  return (word >>> 16) + (word & 0xffff);
}

/** Returns an unused handle with the ones' complement sum `sum`, or 0. */
function freeHandle(sum: number, firstSerial: number): number {
  let free = 0;
  let used = 0;
  for (let i = 0; i < SERIALS; i++) {
    const high = (TAG << 8) | ((firstSerial + i) % SERIALS);
    const handle = (high << 16) | ((sum + 0xffff - high) % 0xffff);
    if (entryOf(handle) !== 0) used++;
    else if (i === 0) return handle;
    else free ||= handle;
  }
  if (used >= SERIALS / 2) crowdedAt = 0;
  return free;
}

function index(at: number): void {
  place(byWords, hash4(entries[at], entries[at + 1], entries[at + 2], entries[at + 3], 0), at);
  place(byHandle, mix32(entries[at + HANDLE]), at);
}

function place(slots: Int32Array, hash: number, at: number): void {
  const mask = slots.length - 1;
  let slot = hash & mask;
  while (slots[slot] !== 0) slot = (slot + 1) & mask;
  slots[slot] = at;
}

/** Rebuilds the table at the smallest size that has room for another entry. */
function reindex(): void {
  let size = MIN_ENTRIES;
  while (size * STRIDE <= end) size *= 2;
  const used = entries.subarray(0, end);
  entries = new Int32Array(size * STRIDE);
  entries.set(used);
  byWords = new Int32Array(2 * size);
  byHandle = new Int32Array(2 * size);
  for (let at = STRIDE; at < end; at += STRIDE) index(at);
}

/** Announces a new network, which must hold the result. */
export function leaseAddresses(hasIpv6: boolean): AddressLease | null {
  newestHasIpv6 = hasIpv6;
  if (!hasIpv6) return null;
  ceded.clear();
  const lease = { epoch: ++epoch };
  leases.push(new WeakRef(lease));
  const isCrowded = end >= crowdedAt * STRIDE;
  if (isCrowded || epoch % PRUNE_EPOCHS === 0)
    leases = leases.filter((ref) => (ref.deref()?.epoch ?? -1) >= sweptEpoch);
  if (isCrowded) {
    const middle = Math.min((sweptEpoch + epoch) >> 1, epoch - SPARED_EPOCHS);
    sweep(Math.max(leases[0].deref()!.epoch, middle));
  }
  return lease;
}

/** Throws NotModelledError if the addresses of a network have been freed. */
export function checkLease(lease: AddressLease | null): void {
  if (lease !== null && lease.epoch < sweptEpoch)
    throw new NotModelledError(
      "running a network after newer ones have filled the table of IPv6 addresses (create it again)",
    );
}

function sweep(oldest: number): void {
  let to = STRIDE;
  for (let at = STRIDE; at < end; at += STRIDE) {
    // A network's description is parsed in the epoch before its own.
    if (entries[at + EPOCH] < oldest - 1) continue;
    entries.copyWithin(to, at, at + STRIDE);
    to += STRIDE;
  }
  end = to;
  sweptEpoch = oldest;
  crowdedAt = Math.max(CROWDED_ENTRIES, Math.min(1.5 * (end / STRIDE), MAX_ENTRIES / 2));
  reindex();
}

/** Stands for every address that the table has no room for. It lies in the discard prefix (RFC 6666). */
export const IP6_OVERFLOW: number = intern(0x01000000, 0, -1, -2, true);
