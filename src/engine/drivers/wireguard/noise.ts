/**
 * The WireGuard handshake, Noise_IKpsk2_25519_ChaChaPoly_BLAKE2s (drivers/net/wireguard/noise.c; Noise
 * protocol framework, revision 34). After an initiation and a response, each end has one key per direction.
 */

import { chacha20poly1305 } from "@noble/ciphers/chacha.js";
import { x25519 } from "@noble/curves/ed25519.js";
import { blake2s } from "@noble/hashes/blake2.js";
import { hmac } from "@noble/hashes/hmac.js";
import { concat } from "../../../util/bytes.ts";
import type { Prng } from "../../../util/prng.ts";
import { ignoringErrors, unlessThrown } from "../../../util/unless-thrown.ts";
import { utf8Encode } from "../../../util/utf8.ts";
import {
  AUTHTAG_LEN,
  INITIATION_LEN,
  MESSAGE_HANDSHAKE_INITIATION,
  MESSAGE_HANDSHAKE_RESPONSE,
  RESPONSE_LEN,
} from "./messages.ts";

export const KEY_LEN = 32;
const MAC_LEN = 16;
const TIMESTAMP_LEN = 12;
const EMPTY = new Uint8Array(0);

/** The handshake uses each key once, so the nonce is always 0. */
const ZERO_NONCE = new Uint8Array(12);

const INITIAL_CHAINING_KEY = blake2s(utf8Encode("Noise_IKpsk2_25519_ChaChaPoly_BLAKE2s"));
const INITIAL_HASH = hashOf(INITIAL_CHAINING_KEY, utf8Encode("WireGuard v1 zx2c4 Jason@zx2c4.com"));
const LABEL_MAC1 = utf8Encode("mac1----");

function hashOf(...parts: Uint8Array[]): Uint8Array {
  return blake2s(concat(parts));
}

/** Derives `count` keys with HKDF and BLAKE2s (kdf). */
function kdf(chainingKey: Uint8Array, data: Uint8Array, count: number): Uint8Array[] {
  const secret = hmac(blake2s, chainingKey, data);
  const keys: Uint8Array[] = [];
  for (let i = 1; i <= count; i++) keys.push(hmac(blake2s, secret, concat(i === 1 ? [i] : [keys[i - 2], i])));
  return keys;
}

/** Returns a copy of a private key, clamped as Curve25519 requires. */
export function clampKey(key: Uint8Array): Uint8Array {
  const clamped = key.slice();
  clamped[0] &= 248;
  clamped[31] = (clamped[31] & 127) | 64;
  return clamped;
}

/** X25519 (RFC 7748). */
interface Curve {
  getPublicKey(privateKey: Uint8Array): Uint8Array;
  /** Throws for a public key of low order. */
  getSharedSecret(privateKey: Uint8Array, publicKey: Uint8Array): Uint8Array;
}

let curve: Curve = x25519;

/** Registers the platform's X25519. The output does not change. */
export function usePlatformCurve(platform: Curve): void {
  curve = platform;
}

export const publicKeyOf = (privateKey: Uint8Array): Uint8Array => curve.getPublicKey(privateKey);

/** Returns the X25519 shared secret, or null if the public key is invalid. */
export function sharedSecret(privateKey: Uint8Array, publicKey: Uint8Array): Uint8Array | null {
  return ignoringErrors(() => curve.getSharedSecret(privateKey, publicKey), null);
}

/** The chaining key and hash of the handshake so far. */
class Transcript {
  chainingKey: Uint8Array = INITIAL_CHAINING_KEY;
  hash: Uint8Array;

  /** `responder` is the responder's static public key. */
  constructor(responder: Uint8Array) {
    this.hash = hashOf(INITIAL_HASH, responder);
  }

  ephemeral(key: Uint8Array): void {
    this.hash = hashOf(this.hash, key);
    [this.chainingKey] = kdf(this.chainingKey, key, 1);
  }

  /** Mixes in a shared secret and returns the next encryption key. */
  mix(secret: Uint8Array | null): Uint8Array {
    if (secret === null) throw new BadMessage();
    const [chainingKey, key] = kdf(this.chainingKey, secret, 2);
    this.chainingKey = chainingKey;
    return key;
  }

  presharedKey(psk: Uint8Array): Uint8Array {
    const [chainingKey, hashed, key] = kdf(this.chainingKey, psk, 3);
    this.chainingKey = chainingKey;
    this.hash = hashOf(this.hash, hashed);
    return key;
  }

  encrypt(key: Uint8Array, text: Uint8Array): Uint8Array {
    const sealed = chacha20poly1305(key, ZERO_NONCE, this.hash).encrypt(text);
    this.hash = hashOf(this.hash, sealed);
    return sealed;
  }

  decrypt(key: Uint8Array, sealed: Uint8Array): Uint8Array {
    let text: Uint8Array;
    try {
      text = chacha20poly1305(key, ZERO_NONCE, this.hash).decrypt(sealed);
    } catch {
      throw new BadMessage();
    }
    this.hash = hashOf(this.hash, sealed);
    return text;
  }
}

/** Thrown for a message that does not match this end's keys. The message is dropped silently. */
class BadMessage extends Error {}

/** Runs a handshake step, and returns null if it throws {@link BadMessage}. */
function attempt<T>(part: () => T): T | null {
  return unlessThrown(BadMessage, part, null);
}

/** The static key pair of a device. */
export interface StaticIdentity {
  readonly privateKey: Uint8Array;
  readonly publicKey: Uint8Array;
}

/** The keys of a peer. `shared` is the precomputed secret of both static keys. */
export interface PeerKeys {
  readonly publicKey: Uint8Array;
  readonly presharedKey: Uint8Array;
  readonly shared: Uint8Array | null;
}

/** The keys of one end, with which a capture reader decrypts the session. */
export interface HandshakeKeys {
  readonly own: StaticIdentity;
  readonly peer: PeerKeys;
  readonly ephemeral: Uint8Array;
}

/** A completed handshake, for the captures that start after it. */
export interface Handshake {
  readonly initiation: Uint8Array;
  readonly response: Uint8Array;
  readonly keys: HandshakeKeys;
  readonly timeNs: number;
}

/** The state of a handshake between the initiation and the response. */
export interface PendingHandshake {
  readonly initiation: Uint8Array;
  readonly transcript: { readonly chainingKey: Uint8Array; readonly hash: Uint8Array };
  /** The initiator's ephemeral key: the private key at the initiator, and the public key at the responder. */
  readonly ephemeral: Uint8Array;
  /** The initiator's index. Only set at the responder. */
  readonly remoteIndex: number;
}

/** The transport keys that a handshake produces. */
export interface SessionKeys {
  readonly sending: Uint8Array;
  readonly receiving: Uint8Array;
  readonly remoteIndex: number;
  /** Absent if a capture must not reveal its keys. */
  readonly handshake?: Handshake;
}

function sessionKeys(chainingKey: Uint8Array, isInitiator: boolean, remoteIndex: number): SessionKeys {
  const [first, second] = kdf(chainingKey, EMPTY, 2);
  return {
    sending: isInitiator ? first : second,
    receiving: isInitiator ? second : first,
    remoteIndex,
  };
}

const word = (value: number): Uint8Array => {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value, true);
  return bytes;
};

const wordAt = (message: Uint8Array, off: number): number =>
  new DataView(message.buffer, message.byteOffset).getUint32(off, true);

/**
 * Appends mac1, which proves that the sender knows the receiver's key, and a zero mac2, which is only used
 * under load.
 */
function withMacs(parts: readonly Uint8Array[], receiver: Uint8Array): Uint8Array {
  const message = concat(parts);
  return concat([message, macOf(message, receiver), new Uint8Array(MAC_LEN)]);
}

function macOf(message: Uint8Array, receiver: Uint8Array): Uint8Array {
  return blake2s(message, { key: hashOf(LABEL_MAC1, receiver), dkLen: MAC_LEN });
}

/** Reports whether a complete handshake message has a valid mac1 for the static key `receiver`. */
export function hasValidMac(message: Uint8Array, receiver: Uint8Array): boolean {
  const end = message.length - 2 * MAC_LEN;
  const mac = macOf(message.subarray(0, end), receiver);
  return mac.every((byte, i) => byte === message[end + i]);
}

/** Creates a handshake initiation. `index` is the local index of the future keypair. */
export function createInitiation(
  own: StaticIdentity,
  peer: PeerKeys,
  ephemeral: Uint8Array,
  index: number,
  timestamp: Uint8Array,
): { message: Uint8Array; pending: PendingHandshake } | null {
  return attempt(() => {
    const transcript = new Transcript(peer.publicKey);
    const ephemeralPublic = publicKeyOf(ephemeral);
    transcript.ephemeral(ephemeralPublic);
    const sealedKey = transcript.encrypt(
      transcript.mix(sharedSecret(ephemeral, peer.publicKey)),
      own.publicKey,
    );
    const sealedTime = transcript.encrypt(transcript.mix(peer.shared), timestamp);
    const parts = [word(MESSAGE_HANDSHAKE_INITIATION), word(index), ephemeralPublic, sealedKey, sealedTime];
    const message = withMacs(parts, peer.publicKey);
    return { message, pending: { initiation: message, transcript, ephemeral, remoteIndex: 0 } };
  });
}

/** Processes a handshake initiation. `find` returns the peer for a public key. */
export function consumeInitiation<P extends { readonly keys: PeerKeys }>(
  own: StaticIdentity,
  message: Uint8Array,
  find: (publicKey: Uint8Array) => P | undefined,
): { peer: P; timestamp: Uint8Array; pending: PendingHandshake } | null {
  if (message.length !== INITIATION_LEN) return null;
  return attempt(() => {
    const transcript = new Transcript(own.publicKey);
    const at = 8 + KEY_LEN;
    const ephemeral = message.slice(8, at);
    transcript.ephemeral(ephemeral);
    const keyEnd = at + KEY_LEN + AUTHTAG_LEN;
    const publicKey = transcript.decrypt(
      transcript.mix(sharedSecret(own.privateKey, ephemeral)),
      message.subarray(at, keyEnd),
    );
    const peer = find(publicKey);
    if (peer === undefined) return null;
    const sealedTime = message.subarray(keyEnd, keyEnd + TIMESTAMP_LEN + AUTHTAG_LEN);
    const timestamp = transcript.decrypt(transcript.mix(peer.keys.shared), sealedTime);
    return {
      peer,
      timestamp,
      pending: { initiation: message, transcript, ephemeral, remoteIndex: wordAt(message, 4) },
    };
  });
}

/** Creates a handshake response and the responder's session keys. */
export function createResponse(
  peer: PeerKeys,
  { transcript: state, ephemeral: theirs, remoteIndex }: PendingHandshake,
  ephemeral: Uint8Array,
  index: number,
): { message: Uint8Array; keys: SessionKeys } | null {
  return attempt(() => {
    const transcript = Object.assign(new Transcript(peer.publicKey), state);
    const ephemeralPublic = publicKeyOf(ephemeral);
    transcript.ephemeral(ephemeralPublic);
    transcript.mix(sharedSecret(ephemeral, theirs));
    transcript.mix(sharedSecret(ephemeral, peer.publicKey));
    const nothing = transcript.encrypt(transcript.presharedKey(peer.presharedKey), EMPTY);
    const parts = [
      word(MESSAGE_HANDSHAKE_RESPONSE),
      word(index),
      word(remoteIndex),
      ephemeralPublic,
      nothing,
    ];
    return {
      message: withMacs(parts, peer.publicKey),
      keys: sessionKeys(transcript.chainingKey, false, remoteIndex),
    };
  });
}

/** Processes a handshake response and returns the initiator's session keys. */
export function consumeResponse(
  own: StaticIdentity,
  peer: PeerKeys,
  { transcript: state, ephemeral }: PendingHandshake,
  message: Uint8Array,
): SessionKeys | null {
  if (message.length !== RESPONSE_LEN) return null;
  return attempt(() => {
    const transcript = Object.assign(new Transcript(peer.publicKey), state);
    const at = 12 + KEY_LEN;
    const theirs = message.slice(12, at);
    transcript.ephemeral(theirs);
    transcript.mix(sharedSecret(ephemeral, theirs));
    transcript.mix(sharedSecret(own.privateKey, theirs));
    transcript.decrypt(transcript.presharedKey(peer.presharedKey), message.subarray(at, at + AUTHTAG_LEN));
    return sessionKeys(transcript.chainingKey, true, wordAt(message, 4));
  });
}

export function randomIdentity(prng: Prng): StaticIdentity {
  const privateKey = clampKey(Uint8Array.from({ length: KEY_LEN }, () => prng.below(256)));
  return { privateKey, publicKey: publicKeyOf(privateKey) };
}
