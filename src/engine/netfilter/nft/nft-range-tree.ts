/**
 * Finds the keys of a set that contain a packet's fields, or that overlap another key. It stands for nft_set_hash.c,
 * nft_set_rbtree.c and nft_set_pipapo.c.
 *
 * It is a treap in the order of the lower bounds, so its depth is logarithmic for any order of additions. Each node
 * also has the bounds of its whole subtree, by which a search skips it.
 */

import { mix32 } from "../../../util/hash.ts";
import { ip6Word } from "../../wire/ip-address.ts";
import { isRange6, wordOf } from "./nft-interval.ts";
import type { NftNameIds } from "./nft-key.ts";
import type { NftKeyPart } from "./nft-set.ts";

/** The words of a node: its two children, a flag, and then the lower and upper bounds of its key and of its subtree. */
const IS_DISABLED = 2;
const KEY = 3;
/** Node 0 is no child. Its key is the one that is being searched for. */
const NONE = 0;

/** The numbers of the keys that the latest search has found, in no order. */
export const found: number[] = [];

export class NftRangeTree {
  private readonly names: NftNameIds | undefined;
  /** The first word of each field of a bound, and then its end. An IPv6 address has four words. */
  private readonly starts = [0];
  /** The number of words of a bound and of a node, and the offset of the subtree's bounds. */
  private readonly width: number;
  private readonly stride: number;
  private readonly subtree: number;
  private words: Uint32Array;
  private root = NONE;
  private count = 0;

  /** Keys are numbered from 0, and have the fields of the first. Only text needs `names`. */
  constructor(keys: readonly (readonly NftKeyPart[])[], names?: NftNameIds) {
    this.names = names;
    for (const part of keys[0] ?? []) this.starts.push(this.starts.at(-1)! + (isRange6(part) ? 4 : 1));
    this.width = this.starts.at(-1)!;
    this.subtree = KEY + 2 * this.width;
    this.stride = KEY + 4 * this.width;
    this.words = new Uint32Array((keys.length + 1) * this.stride);
    for (const key of keys) this.add(key);
  }

  add(key: readonly NftKeyPart[]): void {
    const node = ++this.count;
    const old = this.words;
    if (node * this.stride === old.length) {
      this.words = new Uint32Array(2 * old.length);
      this.words.set(old);
    }
    this.write(node, key);
    this.root = this.insert(this.root, node);
  }

  /** Searches find only the keys that are enabled, as all are at first. */
  enable(number: number, isEnabled: boolean): void {
    this.words[(number + 1) * this.stride + IS_DISABLED] = Number(!isEnabled);
    this.refitPath(this.root, number + 1);
  }

  /** Fills {@link found} with the keys that overlap this one, and returns their count. */
  searchKey(key: readonly NftKeyPart[]): number {
    this.write(NONE, key);
    return this.search(this.root, 0);
  }

  /** Does the same for the fields of a packet, whose IPv6 addresses are handles. */
  searchFields(fields: Uint32Array): number {
    const { words, starts, width } = this;
    for (let i = 0; i + 1 < starts.length; i++) {
      const at = KEY + starts[i];
      if (starts[i + 1] === starts[i] + 1) words[at] = words[at + width] = fields[i];
      else for (let j = 0; j < 4; j++) words[at + j] = words[at + width + j] = ip6Word(fields[i] | 0, j);
    }
    return this.search(this.root, 0);
  }

  private search(node: number, earlier: number): number {
    const { words } = this;
    const at = node * this.stride;
    if (node === NONE || !this.overlaps(at + this.subtree)) return earlier;
    let count = earlier;
    if (words[at + IS_DISABLED] === 0 && this.overlaps(at + KEY)) found[count++] = node - 1;
    return this.search(words[at + 1], this.search(words[at], count));
  }

  /** Reports whether each field of the bounds at `low` overlaps that of the searched key. */
  private overlaps(low: number): boolean {
    const { starts, width } = this;
    for (let i = 1; i < starts.length; i++) {
      if (this.isBelow(KEY + width, low, starts[i - 1], starts[i])) return false;
      if (this.isBelow(low + width, KEY, starts[i - 1], starts[i])) return false;
    }
    return true;
  }

  /** Compares the words `from` to `to` of two bounds. */
  private isBelow(a: number, b: number, from: number, to: number): boolean {
    const { words } = this;
    for (let i = from; i < to; i++) if (words[a + i] !== words[b + i]) return words[a + i] < words[b + i];
    return false;
  }

  private write(node: number, key: readonly NftKeyPart[]): void {
    for (let end = 0; end < 2; end++) {
      let at = node * this.stride + KEY + end * this.width;
      for (const part of key)
        if (isRange6(part)) for (let i = 0; i < 4; i++) this.words[at++] = wordOf(part[end], i);
        else this.words[at++] = typeof part === "string" ? this.names!.idOf(part) : part[end];
    }
  }

  /** Returns 0 if `node` belongs to the left of `parent`, and else 1. Of equal keys, the older is on the left. */
  private sideOf(node: number, parent: number): number {
    const [older, newer] = [Math.min(node, parent), Math.max(node, parent)];
    const isNewerFirst = this.isBelow(newer * this.stride + KEY, older * this.stride + KEY, 0, this.width);
    return Number(isNewerFirst !== (node === newer));
  }

  /** Returns the new top of the subtree. The hash of a node's number is its priority. */
  private insert(top: number, node: number): number {
    if (top === NONE) return this.refit(node);
    const { words, stride } = this;
    const side = this.sideOf(node, top);
    const child = this.insert(words[top * stride + side], node);
    const rises = mix32(child) > mix32(top);
    words[top * stride + side] = rises ? words[child * stride + 1 - side] : child;
    this.refit(top);
    if (!rises) return top;
    words[child * stride + 1 - side] = top;
    return this.refit(child);
  }

  private refitPath(top: number, node: number): void {
    if (top !== node) this.refitPath(this.words[top * this.stride + this.sideOf(node, top)], node);
    this.refit(top);
  }

  /** Works out the bounds of a node's subtree, and returns the node. */
  private refit(node: number): number {
    const { words, stride, width, subtree } = this;
    const at = node * stride;
    for (let i = 0; i < 2 * width; i++) words[at + subtree + i] = i < width ? -1 : 0;
    if (words[at + IS_DISABLED] === 0) this.widen(at + subtree, at + KEY);
    if (words[at] !== NONE) this.widen(at + subtree, words[at] * stride + subtree);
    if (words[at + 1] !== NONE) this.widen(at + subtree, words[at + 1] * stride + subtree);
    return node;
  }

  /** Makes the bounds at `outer` enclose those at `inner`. */
  private widen(outer: number, inner: number): void {
    const { words, starts, width } = this;
    for (let field = 1; field < starts.length; field++) {
      const from = starts[field - 1];
      const to = starts[field];
      if (this.isBelow(inner, outer, from, to))
        for (let i = from; i < to; i++) words[outer + i] = words[inner + i];
      if (this.isBelow(outer + width, inner + width, from, to))
        for (let i = from + width; i < to + width; i++) words[outer + i] = words[inner + i];
    }
  }
}
