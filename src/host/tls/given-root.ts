/** Reads and writes a root certificate and its key in OpenSSL's PEM formats (RFC 5280, 5915, 5958). */
import { equalBytes } from "@noble/ciphers/utils.js";
import { concat } from "../../util/bytes.ts";
import { allFromPem, type Credentials, EC_P256, fromPem, P256, pem } from "./certificate.ts";
import { bitString, context, der, INTEGER, OCTET_STRING, SEQUENCE, valueAt } from "./der.ts";
import { type KeyPair, keyPairOf } from "./keys.ts";

const SECRET_BYTES = 32;

/** Returns the first certificate in the text if it has an ECDSA P-256 key, or else null. */
export function p256Certificate(text: string): Uint8Array | null {
  const [certificate = new Uint8Array(0)] = allFromPem(text);
  const kind = valueAt(certificate, 0, 6, 0);
  return kind !== undefined && equalBytes(kind.whole, EC_P256) ? certificate : null;
}

/**
 * Returns the private key in a PEM text, or null if there is none. It skips the curve parameters that OpenSSL
 * may write first.
 */
export function parsePrivateKey(text: string): Uint8Array | null {
  const [key = new Uint8Array(0)] = allFromPem(
    text.replace(/-----BEGIN EC PARAMETERS-----[^-]*-----END EC PARAMETERS-----/, ""),
  );
  const isWrapped = valueAt(key, 1)?.tag === SEQUENCE;
  const secret = isWrapped ? valueAt(valueAt(key, 2)?.body ?? key, 1) : valueAt(key, 1);
  return secret?.body.length === SECRET_BYTES ? secret.body : null;
}

/** Returns a certificate's public key. */
const pointOf = (certificate: Uint8Array): Uint8Array =>
  valueAt(certificate, 0, 6, 1)?.body.subarray(1) ?? new Uint8Array(0);

/** Encodes a key as managers store the root key (RFC 5915). */
export const keyText = ({ secret, public: point }: KeyPair): string =>
  pem(
    "EC PRIVATE KEY",
    concat([
      der(
        SEQUENCE,
        der(INTEGER, 1),
        der(OCTET_STRING, secret),
        der(context(0), P256),
        der(context(1), bitString(point)),
      ),
    ]),
  );

/** Parses a certificate and key that a manager wrote, without validation. */
export function parseStoredRoot(certificateText: string, key: string): Credentials {
  const certificate = fromPem(certificateText);
  return {
    key: { secret: parsePrivateKey(key) ?? new Uint8Array(0), public: pointOf(certificate) },
    certificate,
  };
}

/** Parses a user-supplied certificate and key. Returns null if either is invalid or they do not match. */
export function parseUserRoot(certificateText: string, keyText: string): Credentials | null {
  const certificate = p256Certificate(certificateText);
  const secret = parsePrivateKey(keyText);
  if (certificate === null || secret === null) return null;
  const key = keyPairOf(secret);
  return equalBytes(pointOf(certificate), key.public) ? { key, certificate } : null;
}
