/**
 * Generates identifiers: 128 random bits as 25 base-36 digits (swarmkit identity), or 64 hex digits (moby
 * stringid).
 */
import type { Prng } from "../../util/prng.ts";

/** Returns an ID for a node, service, swarm network, task or cluster. */
export function newId(prng: Prng): string {
  return base36(prng, 4, 25);
}

/** Returns an ID for a container, endpoint, local network or sandbox. */
export function newHexId(prng: Prng): string {
  return prng.hex(64);
}

/** Returns `words` random 32-bit words in base 36, zero-padded to `width`. */
export function base36(prng: Prng, words: number, width: number): string {
  let value = 0n;
  for (let i = 0; i < words; i++) value = (value << 32n) | BigInt(prng.u32());
  return value.toString(36).padStart(width, "0");
}

/** Formats a join token: `SWMTKN-1-<digest of the root certificate>-<secret>`. */
export function joinToken(digest: string, secret: string): string {
  return `SWMTKN-1-${digest}-${secret}`;
}
