/** The HTTPS keys of a lab: a CA that every client trusts, and the certificates that it issues. All follow from the seed. */

import type { Sim } from "../../engine/sim/sim.ts";
import { ByteMemo } from "../../util/byte-memo.ts";
import { concat, type Part } from "../../util/bytes.ts";
import { MemoryCodecCache } from "../../util/codec-cache.ts";
import type { Prng } from "../../util/prng.ts";
import { asciiBytes } from "../ascii.ts";
import { SocketRecords } from "../socket-records.ts";
import {
  authorityKey,
  type Credentials,
  extension,
  issue,
  leafExtensions,
  nameOf,
  pem,
  rootExtensions,
  subjectOf,
} from "./certificate.ts";
import type { SignatureVerifier } from "./connection.ts";
import { der, objectId } from "./der.ts";
import type { HandshakeFailure } from "./failures.ts";
import { type KeyPair, newKeyPair, newShare } from "./keys.ts";
import type { Share } from "./primitives.ts";
import { TlsSecrets } from "./secrets.ts";
import { readChain, type WebCertificate } from "./trust.ts";

/** The system's trusted certificates. */
export const CA_BUNDLE = "/etc/ssl/certs/ca-certificates.crt";

/** The key and the chain of a server. */
export interface ServerIdentity extends Credentials {
  readonly intermediates: readonly Uint8Array[];
}

/** In seconds of virtual time. The period is long, because real clients compare it with the real date. */
const VALIDITY = { from: -5 * 365 * 86400, until: 20 * 365 * 86400 };
/**
 * P-256 certificates are small. This comment brings one to about 1,300 bytes, like the RSA certificates of public CAs, so
 * that a handshake has full-sized segments.
 */
const COMMENT = "Padding to the size of an RSA certificate.".padEnd(780);
const IA5_STRING = 22;
const PADDING = extension(
  concat([objectId("2.16.840.1.113730.1.13")]),
  false,
  der(IA5_STRING, asciiBytes(COMMENT)),
);
/** Clients choose names, so the number of remembered certificates needs a limit. */
const MAX_CACHED = 1024;
const MAX_COMMON_NAME = 64;

export class Pki {
  readonly secrets: TlsSecrets;
  readonly failures = new SocketRecords<HandshakeFailure>();
  readonly cache = new MemoryCodecCache();
  readonly prng: Prng;
  /** Set if real servers run in the lab. They have any kind of key, and log no secrets. */
  realServers: SignatureVerifier | undefined;
  private readonly identities = new Map<string, ServerIdentity>();
  private readonly shares: { client?: Share; server?: Share } = {};

  constructor(sim: Sim, prng: Prng) {
    this.secrets = new TlsSecrets(sim);
    this.prng = prng;
  }

  /** Returns the key share of all clients or all servers. Reusing it saves a handshake three curve multiplications. */
  share(side: "client" | "server"): Share {
    if (this.shares[side] !== undefined) return this.shares[side];
    const share = newShare(this.prng.stream(side));
    const secrets = new ByteMemo(4, (other) => share.secretWith(other));
    this.shares[side] = { public: share.public, secretWith: (other) => secrets.of(other) };
    return this.shares[side];
  }

  /** The certificates that clients trust by default. */
  get roots(): WebCertificate[] {
    return readChain([this.root.certificate], this.cache);
  }

  get rootPem(): string {
    return pem("CERTIFICATE", this.root.certificate);
  }

  /** Returns a trusted certificate for one or more host names, wildcards or IPv4 addresses. */
  issue(names: readonly string[]): ServerIdentity {
    const { root } = this;
    const issuer = this.identity(["meshwire lab issuing CA"], root, (key) => [
      ...rootExtensions(key.public),
      authorityKey(root.key.public),
      PADDING,
    ]);
    return this.identity(names, issuer, (key) => [...leafExtensions(names, key.public, issuer.key), PADDING]);
  }

  selfSigned(commonName: string, host: string): ServerIdentity {
    return this.identity([commonName, host], null, (key) => [
      ...leafExtensions([host], key.public, key),
      PADDING,
    ]);
  }

  private get root(): Credentials {
    return this.identity(["meshwire lab root CA"], null, (key) => rootExtensions(key.public));
  }

  /** The first of `names` is the common name. The result does not depend on what was issued before. */
  private identity(
    names: readonly string[],
    issuer: Credentials | null,
    extensionsOf: (key: KeyPair) => Part[],
  ): ServerIdentity {
    const known = this.identities.get(names.join());
    if (known !== undefined) return known;
    const prng = this.prng.stream(`certificate/${names.join()}`);
    const key = newKeyPair(prng);
    const subject = nameOf({ organization: "", unit: "", name: names[0].slice(0, MAX_COMMON_NAME) });
    const content = {
      ...VALIDITY,
      subject,
      issuer: issuer === null ? subject : subjectOf(issuer.certificate).name,
      publicKey: key.public,
      extensions: extensionsOf(key),
    };
    const certificate = issue(content, issuer?.key ?? key, prng);
    const identity = { key, certificate, intermediates: issuer === null ? [] : [issuer.certificate] };
    if (this.identities.size === MAX_CACHED) this.identities.clear();
    this.identities.set(names.join(), identity);
    return identity;
  }
}
