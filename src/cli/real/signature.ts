/** Verifies the TLS signatures of real servers, whose certificates can have any kind of key. */
import { constants, verify, X509Certificate } from "node:crypto";
import type { SignatureVerifier } from "../../host/tls/connection.ts";

/** The hash of each scheme: ECDSA, RSA-PSS and Ed25519 (RFC 8446, section 4.2.3). */
const HASHES: ReadonlyMap<number, string | null> = new Map([
  [0x0403, "sha256"],
  [0x0503, "sha384"],
  [0x0603, "sha512"],
  [0x0804, "sha256"],
  [0x0807, null],
]);

export const ANY_KEY: SignatureVerifier = {
  schemes: [...HASHES.keys()],
  verify(scheme, signature, content, certificate) {
    try {
      const key = new X509Certificate(certificate).publicKey;
      const padding = key.asymmetricKeyType === "rsa" ? constants.RSA_PKCS1_PSS_PADDING : undefined;
      return HASHES.has(scheme) && verify(HASHES.get(scheme), content, { key, padding }, signature);
    } catch {
      // OpenSSL has no error class for a malformed certificate or key.
      return false;
    }
  },
};
