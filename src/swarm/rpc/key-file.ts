/**
 * The format of a node's key file (swarmkit ca/keyreadwriter.go, ca/pkcs8): PKCS #8 (RFC 5958), encrypted on
 * an autolocked manager with PBES2 (RFC 8018) and the unlock key.
 */
import { cbc } from "@noble/ciphers/aes.js";
import { sha1 } from "@noble/hashes/legacy.js";
import { pbkdf2 } from "@noble/hashes/pbkdf2.js";
import { EC_P256, fromPem, pem } from "../../host/tls/certificate.ts";
import {
  bitString,
  context,
  der,
  INTEGER,
  OCTET_STRING,
  objectId,
  SEQUENCE,
  valueAt,
} from "../../host/tls/der.ts";
import type { KeyPair } from "../../host/tls/keys.ts";
import { primitives } from "../../host/tls/primitives.ts";
import { concat, u16 } from "../../util/bytes.ts";
import { type Cacheable, NO_CACHE } from "../../util/codec-cache.ts";
import { ignoringErrors } from "../../util/unless-thrown.ts";

const PLAIN = "PRIVATE KEY";
const ENCRYPTED = "ENCRYPTED PRIVATE KEY";
const PBES2 = "1.2.840.113549.1.5.13";
const PBKDF2 = "1.2.840.113549.1.5.12";
const AES_256_CBC = "2.16.840.1.101.3.4.1.42";
const ROUNDS = 2048;
const SALT_BYTES = 8;
const IV_BYTES = 16;

/** Derives the encryption key from a salt followed by a password. */
const deriveKey = (input: Uint8Array): Uint8Array =>
  pbkdf2(sha1, input.subarray(SALT_BYTES), input.subarray(0, SALT_BYTES), { c: ROUNDS, dkLen: 32 });

/** PBKDF2 is slow by design, and a shell reads a file several times. */
const DERIVE_KEY: Cacheable<Uint8Array> = { slots: 16, compute: deriveKey };

/** Encodes a key as PEM, encrypted unless `password` is empty. */
export function keyFile({ secret, public: point }: KeyPair, password: Uint8Array, cache = NO_CACHE): string {
  const inner = der(SEQUENCE, der(INTEGER, 1), der(OCTET_STRING, secret), der(context(1), bitString(point)));
  const plain = concat([der(SEQUENCE, der(INTEGER, 0), EC_P256, der(OCTET_STRING, inner))]);
  if (password.length === 0) return pem(PLAIN, plain);
  // Derive the salt and IV instead of drawing them, so that every read returns the same file.
  const digest = primitives.sha256(concat([secret, password]));
  const [salt, iv] = [digest.slice(0, SALT_BYTES), digest.slice(-IV_BYTES)];
  const derivation = der(
    SEQUENCE,
    objectId(PBKDF2),
    der(SEQUENCE, der(OCTET_STRING, salt), der(INTEGER, u16(ROUNDS))),
  );
  const cipher = der(SEQUENCE, objectId(AES_256_CBC), der(OCTET_STRING, iv));
  const scheme = der(SEQUENCE, objectId(PBES2), der(SEQUENCE, derivation, cipher));
  const text = cbc(cache.get(DERIVE_KEY, concat([salt, password])), iv).encrypt(plain);
  return pem(ENCRYPTED, concat([der(SEQUENCE, scheme, der(OCTET_STRING, text))]));
}

export const isEncrypted = (file: string): boolean => file.includes(`-----BEGIN ${ENCRYPTED}-----`);

/** Returns the unencrypted PEM. A wrong password gives null or, occasionally, an invalid key. */
export function decrypted(file: string, password: Uint8Array): string | null {
  const bytes = fromPem(file);
  const [salt, iv, text] = [[0, 1, 0, 1, 0], [0, 1, 1, 1], [1]].map((path) => valueAt(bytes, ...path)?.body);
  if (salt?.length !== SALT_BYTES || iv === undefined || text === undefined) return null;
  const key = deriveKey(concat([salt, password]));
  // The library has no error class for bad padding or length.
  return ignoringErrors(() => pem(PLAIN, cbc(key, iv).decrypt(text)), null);
}
