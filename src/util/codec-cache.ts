/**
 * Caches the results of decompression, parsing and cryptography for the nodes of one lab. Nodes often process
 * identical bytes: gossip is relayed, and both ends of a TLS connection derive the same secrets. Every lookup
 * needs the complete input, so a node cannot learn anything from the cache that it could not compute itself.
 */
import { ByteMemo } from "./byte-memo.ts";

/** A pure function of bytes. Neither its input nor its result may be modified afterwards. */
export interface Cacheable<T> {
  /** Maximum number of cached results, a power of two. */
  readonly slots: number;
  compute(bytes: Uint8Array, cache: CodecCache): T;
}

export interface CodecCache {
  /** Returns the result of `fn` for `bytes`, computing it unless it is cached. */
  get<T>(fn: Cacheable<T>, bytes: Uint8Array): T;
  /** Stores a result that the caller already knows, typically because it has just encoded `bytes`. */
  put<T>(fn: Cacheable<T>, bytes: Uint8Array, result: T): void;
}

/** Computes every result. For callers that have no lab. */
export const NO_CACHE: CodecCache = Object.freeze({
  get: <T>(fn: Cacheable<T>, bytes: Uint8Array): T => fn.compute(bytes, NO_CACHE),
  put: () => {},
});

/** A cache with one fixed-size table per function, allocated on first use. */
export class MemoryCodecCache implements CodecCache {
  /** A snapshot need not undo a result, because it holds at any time. */
  static readonly unsaved = ["tables"];
  private readonly tables = new Map<Cacheable<unknown>, ByteMemo<unknown>>();

  get<T>(fn: Cacheable<T>, bytes: Uint8Array): T {
    return (this.tables.get(fn) ?? this.addTable(fn)).of(bytes) as T;
  }

  put<T>(fn: Cacheable<T>, bytes: Uint8Array, result: T): void {
    (this.tables.get(fn) ?? this.addTable(fn)).keep(bytes, result);
  }

  private addTable(fn: Cacheable<unknown>): ByteMemo<unknown> {
    const table = new ByteMemo(fn.slots, (bytes) => fn.compute(bytes, this));
    this.tables.set(fn, table);
    return table;
  }
}
