/** The TLS 1.3 key schedule for SHA-256 and AES-128-GCM (RFC 8446, section 7). */

import type { AeadCipher } from "../../engine/xfrm/aead.ts";
import { aesGcm } from "../../engine/xfrm/aes-gcm.ts";
import { type CipherSwitch, skippableCipher } from "../../engine/xfrm/skippable-cipher.ts";
import { concat } from "../../util/bytes.ts";
import type { Cacheable, CodecCache } from "../../util/codec-cache.ts";
import { utf8Encode } from "../../util/utf8.ts";
import { primitives } from "./primitives.ts";

const HASH_BYTES = 32;
const SHARED_BYTES = 32;
const KEY_BYTES = 16;
const NONCE_BYTES = 12;
export const TAG_BYTES = 16;
const NONE = new Uint8Array(0);
const ZERO = new Uint8Array(HASH_BYTES);
const EMPTY_HASH = primitives.sha256(NONE);

/** An HkdfLabel, encoded up to its context. */
interface HkdfLabel {
  readonly length: number;
  readonly head: Uint8Array;
}

/** Returns the label for an output of `length` bytes, at most 32. */
function hkdfLabel(label: string, length = HASH_BYTES): HkdfLabel {
  const name = utf8Encode(`tls13 ${label}`);
  return { length, head: concat([0, length, name.length, name]) };
}

const LABELS = {
  derived: hkdfLabel("derived"),
  clientHandshake: hkdfLabel("c hs traffic"),
  serverHandshake: hkdfLabel("s hs traffic"),
  clientTraffic: hkdfLabel("c ap traffic"),
  serverTraffic: hkdfLabel("s ap traffic"),
  finished: hkdfLabel("finished"),
  key: hkdfLabel("key", KEY_BYTES),
  iv: hkdfLabel("iv", NONCE_BYTES),
} as const;

/** HKDF-Expand-Label. For outputs this short, HKDF-Expand is a single HMAC (RFC 5869, section 2.3). */
function expand(secret: Uint8Array, { length, head }: HkdfLabel, value: Uint8Array = NONE): Uint8Array {
  const at = head.length;
  const text = new Uint8Array(at + value.length + 2);
  text.set(head);
  text[at] = value.length;
  text.set(value, at + 1);
  text[text.length - 1] = 1;
  return primitives.hmac(secret, text).subarray(0, length);
}

/** HKDF-Extract (RFC 5869, section 2.2). */
const extract = (salt: Uint8Array, secret: Uint8Array): Uint8Array => primitives.hmac(salt, secret);

/** A traffic secret and the key and IV derived from it. */
export interface Secrets {
  readonly secret: Uint8Array;
  readonly key: Uint8Array;
  readonly iv: Uint8Array;
}

function secretsOf(secret: Uint8Array): Secrets {
  return Object.freeze({ secret, key: expand(secret, LABELS.key), iv: expand(secret, LABELS.iv) });
}

export interface TrafficSecrets {
  readonly client: Secrets;
  readonly server: Secrets;
}

export interface HandshakeSecrets extends TrafficSecrets {
  /** MAC key for the client's Finished message. */
  readonly clientFinished: Uint8Array;
  readonly serverFinished: Uint8Array;
  /** The master secret, from which the application secrets are derived. */
  readonly master: Uint8Array;
}

const EARLY = expand(extract(ZERO, ZERO), LABELS.derived, EMPTY_HASH);

// Both ends of a connection derive the same values in quick succession, so a few slots are enough.
const HANDSHAKE_SECRETS: Cacheable<HandshakeSecrets> = {
  slots: 16,
  compute: (bytes) => {
    const secret = extract(EARLY, bytes.subarray(0, SHARED_BYTES));
    const hellos = bytes.subarray(SHARED_BYTES);
    const client = expand(secret, LABELS.clientHandshake, hellos);
    const server = expand(secret, LABELS.serverHandshake, hellos);
    return Object.freeze({
      client: secretsOf(client),
      server: secretsOf(server),
      clientFinished: expand(client, LABELS.finished),
      serverFinished: expand(server, LABELS.finished),
      master: extract(expand(secret, LABELS.derived, EMPTY_HASH), ZERO),
    });
  },
};

const APPLICATION_SECRETS: Cacheable<TrafficSecrets> = {
  slots: 16,
  compute: (bytes) => {
    const master = bytes.subarray(0, HASH_BYTES);
    const transcript = bytes.subarray(HASH_BYTES);
    return Object.freeze({
      client: secretsOf(expand(master, LABELS.clientTraffic, transcript)),
      server: secretsOf(expand(master, LABELS.serverTraffic, transcript)),
    });
  },
};

/** Derives the handshake secrets from the shared secret and the hash of the two hellos. */
export const handshakeSecrets = (
  shared: Uint8Array,
  hellos: Uint8Array,
  cache: CodecCache,
): HandshakeSecrets => cache.get(HANDSHAKE_SECRETS, concat([shared, hellos]));

/**
 * Derives the application secrets from the master secret and the transcript hash up to the server's Finished.
 */
export const applicationSecrets = (
  master: Uint8Array,
  transcript: Uint8Array,
  cache: CodecCache,
): TrafficSecrets => cache.get(APPLICATION_SECRETS, concat([master, transcript]));

const FINISHED_DATA: Cacheable<Uint8Array> = {
  slots: 16,
  compute: (bytes) => primitives.hmac(bytes.subarray(0, HASH_BYTES), bytes.subarray(HASH_BYTES)),
};

/** Returns the verify_data of a Finished message. */
export const finishedData = (key: Uint8Array, transcript: Uint8Array, cache: CodecCache): Uint8Array =>
  cache.get(FINISHED_DATA, concat([key, transcript]));

/** Encrypts or decrypts the records of one direction. */
export class RecordCipher {
  private readonly cipher: AeadCipher;
  private readonly iv: Uint8Array;
  private readonly nonce = new Uint8Array(NONCE_BYTES);
  private sequence = 0;

  /** Only a cluster's own connections have a `cipherSwitch`. */
  constructor({ key, iv }: Secrets, cipherSwitch?: CipherSwitch) {
    this.cipher = cipherSwitch === undefined ? aesGcm(key) : skippableCipher(key, cipherSwitch);
    this.iv = iv;
  }

  /** Encrypts `body` in place. Its last 16 bytes receive the tag. */
  seal(header: Uint8Array, body: Uint8Array): void {
    const end = body.length - TAG_BYTES;
    this.cipher.seal(this.next(), header, body.subarray(0, end), body.subarray(end));
  }

  /** Decrypts in place. Returns null if authentication fails. */
  open(header: Uint8Array, body: Uint8Array): Uint8Array | null {
    const end = body.length - TAG_BYTES;
    if (end < 1) return null;
    const text = body.subarray(0, end);
    return this.cipher.open(this.next(), header, text, body.subarray(end)) ? text : null;
  }

  private next(): Uint8Array {
    this.nonce.set(this.iv);
    let rest = this.sequence++;
    for (let i = NONCE_BYTES - 1; rest > 0; i--) {
      this.nonce[i] ^= rest & 255;
      rest = Math.floor(rest / 256);
    }
    return this.nonce;
  }
}
