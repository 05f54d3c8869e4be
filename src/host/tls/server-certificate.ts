/** Loads the certificate that a server's configuration names, or a stand-in if the lab cannot use it. */
import { ignoringErrors } from "../../util/unless-thrown.ts";
import type { Machine } from "../machine.ts";
import { allFromPem } from "./certificate.ts";
import { derValues, INTEGER, SEQUENCE, valueAt } from "./der.ts";
import { parsePrivateKey } from "./given-root.ts";
import { type KeyPair, keyPairOf, newKeyPair } from "./keys.ts";
import type { ServerIdentity } from "./pki.ts";
import { certificatesIn, matchingName, type WebCertificate, withKey } from "./trust.ts";

export interface DeclaredCertificate {
  /** Names the certificate in notes, such as its path. */
  readonly source: string;
  /** PEM texts, or undefined for a missing file. */
  readonly chain?: string | undefined;
  readonly key?: string | undefined;
  /** The names of a stand-in. Without any, it has the name that the client requests. */
  readonly names: readonly string[];
}

export interface ServerCertificate {
  /** Empty for a stand-in that fits any name. */
  readonly names: readonly string[];
  identityFor(serverName: string): ServerIdentity;
}

/** Returns a certificate from the lab's CA. Without `names`, it has the requested name, but never an IP address. */
export const labCertificate = ({ pki }: Machine, names: readonly string[]): ServerCertificate => ({
  names,
  identityFor: (serverName) => pki.issue(names.length > 0 ? names : [serverName || "stand-in.invalid"]),
});

function keyIn(text = ""): KeyPair | null {
  const secret = parsePrivateKey(/-----BEGIN (?:EC )?PRIVATE KEY.*/s.exec(text)?.[0] ?? "");
  // The libraries have no error class for a key that is out of range.
  return secret && ignoringErrors(() => keyPairOf(secret), null);
}

/** Returns the modulus in an RSA certificate. */
function modulusOf({ bytes }: WebCertificate): Uint8Array | undefined {
  // Version 1 certificates lack the first field.
  const bits = valueAt(bytes, 0, valueAt(bytes, 0, 0)?.tag === INTEGER ? 5 : 6, 1)?.body.subarray(1);
  return bits?.[0] === SEQUENCE ? valueAt(bits, 0)?.body : undefined;
}

/** True if a PEM text is certain to hold the key of another certificate. It knows unencrypted RSA and P-256 keys. */
export function isOtherKey(leaf: WebCertificate, text: string): boolean {
  const [key = new Uint8Array(0)] = allFromPem(
    /-----BEGIN (?:RSA )?PRIVATE KEY-----[^-]*-----END[^-]*-----/.exec(text)?.[0] ?? "",
  );
  const rsa = valueAt(key, 1)?.tag === SEQUENCE ? derValues(valueAt(key, 2)?.body ?? key)[0]?.whole : key;
  const modulus = rsa && valueAt(rsa, 1);
  const wanted = leaf.publicKey ?? modulusOf(leaf);
  const found = modulus?.tag === INTEGER ? modulus.body : keyIn(text)?.public;
  return wanted !== undefined && found !== undefined && wanted.join() !== found.join();
}

/** Adds a note if the certificate or its key is replaced. */
export function loadCertificate(
  machine: Machine,
  { source, chain, key, names }: DeclaredCertificate,
): ServerCertificate {
  const [leaf, ...issuers] = certificatesIn(chain);
  if (leaf === undefined) {
    const hosts = names.join(", ") || "any host name";
    machine.kernel.noteNotModelled(
      `the ${chain === undefined ? "missing" : "unreadable"} certificate ${source}`,
      `the lab's CA issues one for ${hosts}`,
      "none",
    );
    return labCertificate(machine, names);
  }
  let pair = keyIn(key);
  let certificate = leaf.bytes;
  if (pair === null || pair.public.join() !== leaf.publicKey?.join()) {
    const problem = leaf.publicKey === null ? "is not ECDSA P-256" : "is missing or does not match";
    machine.kernel.noteNotModelled(
      `the key of ${source}`,
      `it ${problem}, so the certificate gets a new key, which only the lab's clients accept`,
      "none",
    );
    pair = newKeyPair(machine.pki.prng.stream(`key/${source}`));
    certificate = withKey(leaf, pair.public);
  }
  const identity = { key: pair, certificate, intermediates: issuers.map(({ bytes }) => bytes) };
  return { names: leaf.names, identityFor: () => identity };
}

/** Returns the certificate for a server name: an exact match, or else a wildcard. */
export const certificateFor = (
  all: readonly ServerCertificate[],
  serverName: string,
): ServerCertificate | undefined =>
  all.find(({ names }) => names.includes(serverName)) ??
  all.find(({ names }) => matchingName(names, serverName) !== undefined);
