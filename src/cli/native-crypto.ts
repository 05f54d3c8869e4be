/**
 * Replaces the portable cryptography with that of Node.js. The results are identical, and take a tenth of the
 * time.
 */

import {
  type CipherGCMTypes,
  createCipheriv,
  createDecipheriv,
  createECDH,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  diffieHellman,
  type ECDH,
  hash,
  type KeyObject,
  verify,
} from "node:crypto";
import { usePlatformChaCha } from "../engine/drivers/wireguard/cipher.ts";
import { usePlatformCurve } from "../engine/drivers/wireguard/noise.ts";
import type { AeadCipher } from "../engine/xfrm/aead.ts";
import { usePlatformCiphers } from "../engine/xfrm/aes-gcm.ts";
import { type Primitives, usePrimitives } from "../host/tls/primitives.ts";

const HASH_BYTES = 32;
const HASH_BLOCK_BYTES = 64;
const TAG_BYTES = 16;
const MAX_SCRATCH_BYTES = 448;

/** Views a Buffer as a Uint8Array, because `Buffer.slice` does not copy. */
const asUint8Array = ({ buffer, byteOffset, length }: Buffer): Uint8Array =>
  new Uint8Array(buffer, byteOffset, length);

function hashInto(target: Uint8Array, at: number, bytes: Uint8Array): Uint8Array {
  // A binary string costs less than a third of a Buffer.
  const text = hash("sha256", bytes, "binary");
  for (let i = 0; i < HASH_BYTES; i++) target[at + i] = text.charCodeAt(i);
  return target;
}

const sha256 = (bytes: Uint8Array): Uint8Array => hashInto(new Uint8Array(HASH_BYTES), 0, bytes);

/** Scratch buffers for the inner and outer HMAC inputs. Each starts with the padded key. */
const inner = new Uint8Array(HASH_BLOCK_BYTES + MAX_SCRATCH_BYTES);
const outer = new Uint8Array(HASH_BLOCK_BYTES + HASH_BYTES);

/** Computes HMAC-SHA-256 for a key of at most 64 bytes. `createHmac` is four times slower on short inputs. */
function hmac(key: Uint8Array, text: Uint8Array): Uint8Array {
  const size = HASH_BLOCK_BYTES + text.length;
  const first = size > inner.length ? new Uint8Array(size) : inner.subarray(0, size);
  first.fill(0x36, 0, HASH_BLOCK_BYTES);
  outer.fill(0x5c, 0, HASH_BLOCK_BYTES);
  for (let i = 0; i < key.length; i++) {
    first[i] ^= key[i];
    outer[i] ^= key[i];
  }
  first.set(text, HASH_BLOCK_BYTES);
  hashInto(outer, HASH_BLOCK_BYTES, first);
  return sha256(outer);
}

const privateX25519 = (secret: Uint8Array): KeyObject =>
  createPrivateKey({ key: secret, format: "raw-private", asymmetricKeyType: "x25519" });

const publicX25519 = (key: Uint8Array): KeyObject =>
  createPublicKey({ key, format: "raw-public", asymmetricKeyType: "x25519" });

/**
 * The size of the cache of verification keys. A few keys, those of the root CA and the managers, are used
 * repeatedly.
 */
const MAX_CACHED_KEYS = 256;
const publicKeys = boundedCache<KeyObject>(MAX_CACHED_KEYS);

function publicP256(key: Uint8Array): KeyObject {
  return publicKeys(textOf(key), () =>
    createPublicKey({ key, format: "raw-public", asymmetricKeyType: "ec", namedCurve: "prime256v1" }),
  );
}

const NAMES = { 16: "aes-128-gcm", 24: "aes-192-gcm", 32: "aes-256-gcm" } as const;

function aead(algorithm: CipherGCMTypes | "chacha20-poly1305", bytes: Uint8Array): AeadCipher {
  // Both kinds have the same methods, but Node.js declares no overload for their union.
  const name = algorithm as CipherGCMTypes;
  const key = createSecretKey(bytes);
  return {
    seal: (nonce, aad, text, tag) => {
      const cipher = createCipheriv(name, key, nonce);
      if (aad.length > 0) cipher.setAAD(aad);
      text.set(cipher.update(text));
      cipher.final();
      const fullTag = cipher.getAuthTag();
      tag.set(tag.length === TAG_BYTES ? fullTag : fullTag.subarray(0, tag.length));
    },
    open: (nonce, aad, text, tag) => {
      const options = tag.length === TAG_BYTES ? undefined : { authTagLength: tag.length };
      const cipher = createDecipheriv(name, key, nonce, options).setAuthTag(tag);
      if (aad.length > 0) cipher.setAAD(aad);
      const clear = cipher.update(text);
      try {
        cipher.final();
      } catch {
        return false;
      }
      text.set(clear);
      return true;
    },
  };
}

/** Reused for all keys, because creating it costs more than computing a public key. */
let curve: ECDH | undefined;

const PRIMITIVES: Primitives = {
  sha256,
  hmac,
  p256Public: (secret) => {
    curve ??= createECDH("prime256v1");
    curve.setPrivateKey(secret);
    return asUint8Array(curve.getPublicKey());
  },
  p256Verify: (signature, message, key) => verify("sha256", message, publicP256(key), signature),
  x25519: (secret) => {
    const privateKey = privateX25519(secret);
    // The public key was computed during the import.
    const { x } = privateKey.export({ format: "jwk" });
    return {
      public: asUint8Array(Buffer.from(x!, "base64url")),
      secretWith: (other) => asUint8Array(diffieHellman({ privateKey, publicKey: publicX25519(other) })),
    };
  },
};

/** Returns a cache that forgets everything when it has `limit` entries. */
function boundedCache<T>(limit: number): (key: string, compute: () => T) => T {
  const known = new Map<string, T>();
  return (key, compute) => {
    if (known.size === limit && !known.has(key)) known.clear();
    return known.getOrInsertComputed(key, compute);
  };
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("binary");
const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, "binary"));

// Both ends of a WireGuard handshake compute the same secrets, and each fresh run of a question repeats them. The limits
// suffice for a full mesh of 100 peers.
const importedKeys = boundedCache<ReturnType<Primitives["x25519"]>>(1 << 13);
const curveResults = boundedCache<string>(1 << 16);

const imported = (secret: Uint8Array): ReturnType<Primitives["x25519"]> =>
  importedKeys(textOf(secret), () => PRIMITIVES.x25519(secret));
const publicOf = (secret: Uint8Array): string =>
  curveResults(textOf(secret), () => textOf(imported(secret).public));

function sharedSecretOf(secret: Uint8Array, other: Uint8Array): Uint8Array {
  const ends = [publicOf(secret), textOf(other)].sort().join("");
  return bytesOf(curveResults(ends, () => textOf(imported(secret).secretWith(other))));
}

export function useNativeCrypto(): void {
  usePrimitives(PRIMITIVES);
  usePlatformCurve({ getPublicKey: (secret) => bytesOf(publicOf(secret)), getSharedSecret: sharedSecretOf });
  usePlatformCiphers((key) => aead(NAMES[key.length as keyof typeof NAMES], key));
  usePlatformChaCha((key) => aead("chacha20-poly1305", key));
}
