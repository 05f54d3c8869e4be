/**
 * The stand-in for the ciphers of ESP, WireGuard, gossip and a swarm's TLS, in a run that shows none of their bytes. It
 * leaves the text clear, and writes a tag of the real length that depends on the key and the message's number. So all
 * sizes stay, and a wrong key still fails.
 */
import type { Skb } from "./skb.ts";

/** ESP has its SPI, sequence number and IV in this many bytes, and WireGuard its type, index and counter. */
const TUNNEL_HEADER_BYTES = 16;
const FNV_PRIME = 0x01000193;

/** Ends a run in which something is about to read clear text. The caller must repeat the run with the real ciphers. */
export class CiphertextNeeded extends Error {
  /** How many this thread has thrown. The caller compares it, because a handler on the way may keep any error. */
  static count = 0;

  constructor() {
    super("the run needs the real ciphers");
    CiphertextNeeded.count++;
  }
}

/** Call it before a result depends on a packet's payload, or on a checksum that covers it. Throws CiphertextNeeded. */
export function requireCiphertext(skb: Skb): void {
  if (skb.standInSum !== 0) throw new CiphertextNeeded();
}

/** Returns the word that fills a tag. The bytes from `from` to `to` identify the message. */
export function standInWord(key: Uint8Array, bytes: Uint8Array, from: number, to: number): number {
  let word = key.length;
  for (let i = 0; i < key.length; i++) word = Math.imul(word ^ key[i], FNV_PRIME);
  for (let i = from; i < to; i++) word = Math.imul(word ^ bytes[i], FNV_PRIME);
  return word;
}

/** Returns one byte of a tag. It depends on its position, so that the end of a tag is no valid shorter tag. */
const tagByte = (word: number, at: number): number => ((word >>> (8 * (at & 3))) + at) & 0xff;

export function writeStandInTag(word: number, bytes: Uint8Array, from: number, to: number): void {
  for (let i = from; i < to; i++) bytes[i] = tagByte(word, i - from);
}

export function isStandInTag(word: number, bytes: Uint8Array, from: number, to: number): boolean {
  for (let i = from; i < to; i++) if (bytes[i] !== tagByte(word, i - from)) return false;
  return true;
}

/** Returns a positive number that is small enough for the sum of nested tunnels to stay unboxed. */
const summand = (word: number): number => (word & 0x3ffffff) + 1;

/** Seals the tunnel message whose header and tag are at these offsets. Returns false if the real cipher must do that. */
export function sealWithStandIn(key: Uint8Array, skb: Skb, header: number, tag: number): boolean {
  if (!skb.pool.skipsCiphers) return false;
  const word = standInWord(key, skb.bytes, header, header + TUNNEL_HEADER_BYTES);
  writeStandInTag(word, skb.bytes, tag, skb.tail);
  skb.standInSum += summand(word);
  return true;
}

/** Opens a message that {@link sealWithStandIn} has sealed with the same key. Returns false for any other. */
export function openWithStandIn(key: Uint8Array, skb: Skb, header: number, tag: number): boolean {
  if (!skb.pool.skipsCiphers) return false;
  const word = standInWord(key, skb.bytes, header, header + TUNNEL_HEADER_BYTES);
  if (!isStandInTag(word, skb.bytes, tag, skb.tail)) return false;
  skb.standInSum -= summand(word);
  return true;
}

/**
 * After a loss and a wrap of the IP IDs, reassembly can join fragments of two messages. Their ciphertext would fail its
 * checksum and its tag, but their clear text can be equal. So this damages the tag. `first` starts the list of fragments.
 */
export function spoilIfMixed(first: Skb, whole: Skb): void {
  for (let part = first.next; part !== null; part = part.next) {
    if (part.standInSum === first.standInSum) continue;
    // A packet of another kind may have no check that rejects the foreign bytes.
    if (part.standInSum === 0 || first.standInSum === 0) throw new CiphertextNeeded();
    whole.bytes[whole.tail - 1] ^= 1;
    return;
  }
}
