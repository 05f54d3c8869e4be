/**
 * The cryptographic primitives that the swarm uses. The default implementations are portable. A platform's
 * native ones are about ten times faster, especially in short runs, because they need no JIT warm-up.
 */
import { x25519 } from "@noble/curves/ed25519.js";
import { p256 } from "@noble/curves/nist.js";
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";

export interface Primitives {
  sha256(bytes: Uint8Array): Uint8Array;
  /** Computes HMAC-SHA-256 (RFC 2104). `key` is at most 64 bytes. */
  hmac(key: Uint8Array, text: Uint8Array): Uint8Array;
  /** Returns the public key for a private key, as a 65-byte uncompressed point. */
  p256Public(secret: Uint8Array): Uint8Array;
  /** Verifies a DER ECDSA signature with SHA-256 and an uncompressed public key. */
  p256Verify(signature: Uint8Array, message: Uint8Array, key: Uint8Array): boolean;
  /** Returns the key share for a 32-byte private key. */
  x25519(secret: Uint8Array): Share;
}

/** One endpoint's X25519 key share (RFC 7748). */
export interface Share {
  /** The 32-byte public key. */
  readonly public: Uint8Array;
  /** Returns the shared secret, given the peer's public key. */
  secretWith(other: Uint8Array): Uint8Array;
}

/** A swarm creates few keys, so the default table for 8-bit windows would cost more than it saves. */
p256.Point.BASE.precompute(4);

export const PORTABLE: Primitives = {
  sha256: (bytes) => sha256(bytes),
  hmac: (key, text) => hmac(sha256, key, text),
  p256Public: (secret) => p256.getPublicKey(secret, false),
  p256Verify: (signature, message, key) =>
    p256.verify(signature, message, key, { format: "der", lowS: false }),
  x25519: (secret) => ({
    public: x25519.getPublicKey(secret),
    secretWith: (other) => x25519.getSharedSecret(secret, other),
  }),
};

export let primitives = PORTABLE;

/** Replaces the implementations. The new ones must produce identical results. */
export function usePrimitives(others: Primitives): void {
  primitives = others;
}
