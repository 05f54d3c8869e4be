/**
 * Control plane keys: ECDSA on P-256 for certificates and X25519 for connections. Each machine has its own
 * keys.
 */

import { p256 } from "@noble/curves/nist.js";
import { bytesToNumberBE, createHmacDrbg, numberToBytesBE } from "@noble/curves/utils.js";
import { concat } from "../../util/bytes.ts";
import { type Cacheable, NO_CACHE } from "../../util/codec-cache.ts";
import type { Prng } from "../../util/prng.ts";
import { der, integer, SEQUENCE } from "./der.ts";
import { inverse } from "./numbers.ts";
import { primitives, type Share } from "./primitives.ts";

const SEED_BYTES = 48;
const X25519_BYTES = 32;
const SCALAR_BYTES = 32;

export const randomBytes = (prng: Prng, count: number): Uint8Array => {
  const bytes = new Uint8Array(count);
  for (let i = 0; i < count; i++) bytes[i] = prng.i32() >>> 24;
  return bytes;
};

export interface KeyPair {
  readonly secret: Uint8Array;
  /** Uncompressed point, 65 bytes. */
  readonly public: Uint8Array;
}

export function newKeyPair(prng: Prng): KeyPair {
  return keyPairOf(p256.utils.randomSecretKey(randomBytes(prng, SEED_BYTES)));
}

export const keyPairOf = (secret: Uint8Array): KeyPair => ({ secret, public: primitives.p256Public(secret) });

/** The order of the curve. */
const ORDER = p256.Point.Fn.ORDER;
const bytesOf = (scalar: bigint): Uint8Array => numberToBytesBE(scalar, SCALAR_BYTES);
const nonces = createHmacDrbg<Uint8Array>(
  SCALAR_BYTES,
  SCALAR_BYTES,
  (key, text) => primitives.hmac(key, text) as Uint8Array<ArrayBuffer>,
);

/** Verifies a signature. The input is the signature's length, the key's length, the signature, the key and the message. */
const VERIFY: Cacheable<boolean> = {
  slots: 256,
  compute: (bytes) => {
    const key = 2 + bytes[0];
    const message = key + bytes[1];
    return primitives.p256Verify(
      bytes.subarray(2, key),
      bytes.subarray(message),
      bytes.subarray(key, message),
    );
  },
};

const verifyInput = (signature: Uint8Array, message: Uint8Array, key: Uint8Array): Uint8Array =>
  concat([signature.length, key.length, signature, key, message]);

/** Verifies a DER signature with an uncompressed public key. */
export const verify = (
  signature: Uint8Array,
  message: Uint8Array,
  key: Uint8Array,
  cache = NO_CACHE,
): boolean => cache.get(VERIFY, verifyInput(signature, message, key));

/**
 * Returns a deterministic ECDSA signature with SHA-256, as DER (RFC 6979). Platform libraries use random
 * nonces, so only the point multiplication is delegated to them.
 */
export function sign(message: Uint8Array, { secret, public: point }: KeyPair, cache = NO_CACHE): Uint8Array {
  const digest = bytesToNumberBE(primitives.sha256(message)) % ORDER;
  const key = bytesToNumberBE(secret);
  const signature = nonces(concat([secret, bytesOf(digest)]), (nonce) => {
    const k = bytesToNumberBE(nonce);
    if (k === 0n || k >= ORDER) return undefined;
    const r = bytesToNumberBE(primitives.p256Public(nonce).subarray(1, 1 + SCALAR_BYTES)) % ORDER;
    const s = (inverse(k, ORDER) * (digest + r * key)) % ORDER;
    if (r === 0n || s === 0n) return undefined;
    return concat([der(SEQUENCE, integer(bytesOf(r)), integer(bytesOf(s)))]);
  });
  cache.put(VERIFY, verifyInput(signature, message, point), true);
  return signature;
}

/**
 * The shared secret that the peer has already computed, by own and then peer public key. Public keys alone do
 * not determine it, so a miss yields null.
 */
const PEER_SECRET: Cacheable<Uint8Array | null> = { slots: 16, compute: () => null };

/** Creates an X25519 key share. The second endpoint to compute a shared secret gets it from the cache. */
export function newShare(prng: Prng, cache = NO_CACHE): Share {
  const share = primitives.x25519(randomBytes(prng, X25519_BYTES));
  return {
    public: share.public,
    secretWith: (other) => {
      const known = cache.get(PEER_SECRET, concat([share.public, other]));
      if (known !== null) return known;
      const secret = share.secretWith(other);
      cache.put(PEER_SECRET, concat([other, share.public]), secret);
      return secret;
    },
  };
}
