/**
 * Encodes and decodes memberlist datagrams on port 7946, including the compound, compression, CRC and
 * encryption layers (memberlist net.go, security.go, util.go).
 */
import { type IpAddr, isIp6, readIp6, unmapIp, writeIp6 } from "../../engine/wire/ip-address.ts";
import type { AeadCipher } from "../../engine/xfrm/aead.ts";
import { aesGcm } from "../../engine/xfrm/aes-gcm.ts";
import { type CipherSwitch, skippableCipher } from "../../engine/xfrm/skippable-cipher.ts";
import { concat, type Part, u16, u32 } from "../../util/bytes.ts";
import { type Cacheable, type CodecCache, NO_CACHE } from "../../util/codec-cache.ts";
import { crc32 } from "../../util/crc32.ts";
import type { Prng } from "../../util/prng.ts";
import { lzwCompress, lzwDecompress } from "./lzw.ts";
import type { MemberUpdate } from "./members.ts";
import { bytesAt, encodeMap, MsgpackReader, numberAt, textAt } from "./msgpack.ts";

const TYPE = {
  ping: 0,
  indirect: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  crc: 12,
} as const;
export const MESSAGE_TYPE = TYPE;
export const GOSSIP_PORT = 7946;
const VERSION = 1;
/** Size up to which compression is skipped. Pings and single updates never shrink. */
const MIN_COMPRESS_BYTES = 100;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** Minimum, maximum and current protocol version, then the same for the delegate. */
const VERSIONS = Uint8Array.of(1, 5, 2, 0, 0, 0);
const EMPTY = new Uint8Array(0);

/** A failure detector message. `source` is the reply address (int32). */
export type ProbeMessage =
  | { readonly kind: "ping"; readonly seq: number; readonly target: string; readonly source: number }
  | {
      readonly kind: "indirect";
      readonly seq: number;
      readonly target: string;
      readonly ip: number;
      readonly source: number;
    }
  | { readonly kind: "ack"; readonly seq: number }
  | { readonly kind: "nack"; readonly seq: number };

export type GossipMessage =
  | ProbeMessage
  | { readonly kind: "news"; readonly news: MemberUpdate }
  | { readonly kind: "user"; readonly body: Uint8Array };

function address(ip: IpAddr): Uint8Array {
  if (!isIp6(ip)) return Uint8Array.of(ip >> 24, ip >> 16, ip >> 8, ip);
  const bytes = new Uint8Array(16);
  writeIp6(new DataView(bytes.buffer), 0, ip);
  return bytes;
}

const firstWord = (bytes: Uint8Array): number =>
  (bytes[0] << 24) | (bytes[1] << 16) | (bytes[2] << 8) | bytes[3];
export const addressOf = (bytes: Uint8Array): IpAddr =>
  bytes.length === 16 ? unmapIp(readIp6(new DataView(bytes.buffer), bytes.byteOffset)) : firstWord(bytes);

/** Encodes a probe message sent by the node named `from`. */
export function encodeProbe(message: ProbeMessage, from: string): Uint8Array {
  const SeqNo = message.seq;
  if (message.kind === "ack") return encodeMap({ Payload: null, SeqNo }, TYPE.ack);
  if (message.kind === "nack") return encodeMap({ SeqNo }, TYPE.nack);
  const Node = message.target;
  const source = { SeqNo, SourceAddr: address(message.source), SourceNode: from, SourcePort: GOSSIP_PORT };
  if (message.kind === "ping") return encodeMap({ Node, ...source }, TYPE.ping);
  const Target = address(message.ip);
  return encodeMap({ Nack: true, Node, Port: GOSSIP_PORT, ...source, Target }, TYPE.indirect);
}

/** Returns a node's metadata: empty when the node describes itself, and nil when another node relays it. */
const metaOf = (name: string, from: string): Uint8Array | null => (name === from ? EMPTY : null);

export function encodeUpdate({ kind, name, ip, incarnation, from }: MemberUpdate): Uint8Array {
  const Incarnation = incarnation;
  if (kind !== "alive") {
    // A leave is encoded as a dead message from the node itself.
    const From = kind === "left" ? name : from;
    return encodeMap({ From, Incarnation, Node: name }, kind === "suspect" ? TYPE.suspect : TYPE.dead);
  }
  const Meta = metaOf(name, from);
  return encodeMap(
    { Addr: address(ip), Incarnation, Meta, Node: name, Port: GOSSIP_PORT, Vsn: VERSIONS },
    TYPE.alive,
  );
}

export const encodeUser = (body: Uint8Array): Uint8Array => concat([TYPE.user, body]);

const DECOMPRESS: Cacheable<Uint8Array> = {
  slots: 1024,
  compute: (text) => lzwDecompress(bytesAt(new MsgpackReader(text.subarray(1)).map(), "Buf")),
};

export function compress(bytes: Uint8Array, cache = NO_CACHE): Uint8Array {
  const text = encodeMap({ Algo: 0, Buf: lzwCompress(bytes) }, TYPE.compress);
  cache.put(DECOMPRESS, text, bytes);
  return text;
}

/** Decompresses a compressed message. Throws RangeError if it is malformed. */
export const decompress = (text: Uint8Array, cache = NO_CACHE): Uint8Array => cache.get(DECOMPRESS, text);

/** Encodes and compresses a user message for a stream, ready for encryption. */
export function encodeUserStream(body: Uint8Array, cache: CodecCache): Uint8Array {
  return compress(concat([TYPE.user, encodeMap({ UserMsgLen: body.length }), body]), cache);
}

/** Returns the user message of a stream. `body` starts after the type byte. */
export function decodeUserStream(body: Uint8Array): Uint8Array {
  const reader = new MsgpackReader(body);
  reader.map();
  return reader.rest();
}

/** The AES key schedule. All nodes of a cluster have the same keys. */
const CIPHER: Cacheable<AeadCipher> = { slots: 64, compute: (key) => aesGcm(key) };

/** The cluster's gossip keys, for decryption only. */
export class GossipReadKeys {
  protected ciphers: readonly AeadCipher[] = [];

  get isEmpty(): boolean {
    return this.ciphers.length === 0;
  }

  set(keys: readonly Uint8Array[], cache = NO_CACHE): void {
    this.ciphers = keys.map((key) => cache.get(CIPHER, key));
  }

  /**
   * Decrypts in place and returns the plaintext. Returns null and leaves the input unchanged if no key fits.
   */
  open(sealed: Uint8Array, aad: Uint8Array = EMPTY): Uint8Array | null {
    const end = sealed.length - TAG_BYTES;
    if (end <= NONCE_BYTES || sealed[0] !== VERSION) return null;
    const text = sealed.subarray(1 + NONCE_BYTES, end);
    const nonce = sealed.subarray(1, 1 + NONCE_BYTES);
    const tag = sealed.subarray(end);
    const { ciphers } = this;
    for (let i = 0; i < ciphers.length; i++) if (ciphers[i].open(nonce, aad, text, tag)) return text;
    return null;
  }
}

/** Scratch buffer for encryption. Senders copy the result immediately. */
const scratch = new Uint8Array(65536);
const nonce = new Uint8Array(NONCE_BYTES);
const tag = new Uint8Array(TAG_BYTES);

/** The cluster's gossip keys. The first is the primary key, which encrypts. */
export class GossipKeys extends GossipReadKeys {
  private readonly prng: Prng;
  private readonly cipherSwitch: CipherSwitch;

  constructor(prng: Prng, cipherSwitch: CipherSwitch) {
    super();
    this.prng = prng;
    this.cipherSwitch = cipherSwitch;
  }

  override set(keys: readonly Uint8Array[], cache = NO_CACHE): void {
    this.ciphers = keys.map((key) => skippableCipher(key, this.cipherSwitch, () => cache.get(CIPHER, key)));
  }

  /** Encrypts a message. The result is valid until the next call. */
  seal(text: Uint8Array, aad: Uint8Array = EMPTY): Uint8Array {
    const size = 1 + NONCE_BYTES + text.length + TAG_BYTES;
    const bytes = size > scratch.length ? new Uint8Array(size) : scratch.subarray(0, size);
    bytes[0] = VERSION;
    for (let i = 0; i < NONCE_BYTES; i++) nonce[i] = this.prng.i32() >>> 24;
    bytes.set(nonce, 1);
    bytes.set(text, 1 + NONCE_BYTES);
    const end = size - TAG_BYTES;
    this.ciphers[0].seal(nonce, aad, bytes.subarray(1 + NONCE_BYTES, end), tag);
    bytes.set(tag, end);
    return bytes;
  }
}

function compressIfSmaller(bytes: Uint8Array, cache: CodecCache): Uint8Array {
  if (bytes.length <= MIN_COMPRESS_BYTES) return bytes;
  const small = compress(bytes, cache);
  return small.length < bytes.length ? small : bytes;
}

const ENCODE_WITH_CRC: Cacheable<Uint8Array> = {
  slots: 1024,
  compute: (bytes, cache) => {
    const text = compressIfSmaller(bytes, cache);
    const packet = concat([TYPE.crc, u32(crc32(text)), text]);
    // Saves the receiver from verifying the CRC.
    cache.put(DECODE, packet, readPacket(text, cache));
    return packet;
  },
};

/** Encodes messages as one datagram. `isKnown` means that the receiver is a member, and adds a CRC. */
export function encodePacket(
  messages: readonly Uint8Array[],
  isKnown: boolean,
  cache = NO_CACHE,
): Uint8Array {
  let bytes = messages[0];
  if (messages.length > 1) {
    const lengths = messages.map(({ length }): Part => u16(length));
    bytes = concat([TYPE.compound, messages.length, lengths, messages]);
  }
  return isKnown ? cache.get(ENCODE_WITH_CRC, bytes) : compressIfSmaller(bytes, cache);
}

const DECODE: Cacheable<readonly GossipMessage[]> = { slots: 1024, compute: readPacket };

/** Returns the messages in a decrypted datagram. Decoding stops at the first malformed one. */
export function decodePacket(bytes: Uint8Array, cache = NO_CACHE): readonly GossipMessage[] {
  // Datagrams without a CRC carry probes, which never repeat and are not worth caching.
  return bytes[0] === TYPE.crc ? cache.get(DECODE, bytes) : readPacket(bytes, cache);
}

function readPacket(bytes: Uint8Array, cache: CodecCache): readonly GossipMessage[] {
  const found: GossipMessage[] = [];
  try {
    collect(bytes, found, cache);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  return found;
}

function collect(bytes: Uint8Array, found: GossipMessage[], cache: CodecCache): void {
  const body = bytes.subarray(1);
  switch (bytes[0]) {
    case TYPE.crc:
      if ((crc32(body.subarray(4)) | 0) === firstWord(body)) collect(body.subarray(4), found, cache);
      return;
    case TYPE.compress:
      collect(decompress(bytes, cache), found, cache);
      return;
    case TYPE.compound: {
      let at = 1 + 2 * body[0];
      for (let i = 0; i < body[0]; i++) {
        const length = body[1 + 2 * i] * 256 + body[2 + 2 * i];
        collect(body.subarray(at, at + length), found, cache);
        at += length;
      }
      return;
    }
    case TYPE.user:
      found.push({ kind: "user", body });
      return;
    default:
      found.push(decodeMessage(bytes[0], body));
  }
}

function decodeMessage(type: number, body: Uint8Array): GossipMessage {
  const map = new MsgpackReader(body).map();
  const seq = numberAt(map, "SeqNo");
  const name = textAt(map, "Node");
  switch (type) {
    case TYPE.ping:
      return { kind: "ping", seq, target: name, source: addressOf(bytesAt(map, "SourceAddr")) };
    case TYPE.indirect: {
      const source = addressOf(bytesAt(map, "SourceAddr"));
      return { kind: "indirect", seq, target: name, ip: addressOf(bytesAt(map, "Target")), source };
    }
    case TYPE.ack:
    case TYPE.nack:
      return { kind: type === TYPE.ack ? "ack" : "nack", seq };
    case TYPE.alive:
    case TYPE.suspect:
    case TYPE.dead: {
      const from = textAt(map, "From");
      const incarnation = numberAt(map, "Incarnation");
      const ip = type === TYPE.alive ? addressOf(bytesAt(map, "Addr")) : 0;
      const kind =
        type === TYPE.alive ? "alive" : type === TYPE.suspect ? "suspect" : from === name ? "left" : "dead";
      return { kind: "news", news: { kind, name, ip, incarnation, from } };
    }
    default:
      throw new RangeError("unknown message");
  }
}

const STATES = ["alive", "suspect", "dead", "left"] as const;

/** Encodes a push/pull message: the state of all members, followed by the user state. */
export function encodeState(members: readonly MemberUpdate[], user: Uint8Array, isJoin: boolean): Uint8Array {
  return concat([
    TYPE.pushPull,
    encodeMap({ Join: isJoin, Nodes: members.length, UserStateLen: user.length }),
    ...members.map(({ name, ip, incarnation, kind, from }) =>
      encodeMap({
        Addr: address(ip),
        Incarnation: incarnation,
        Meta: metaOf(name, from),
        Name: name,
        Port: GOSSIP_PORT,
        State: STATES.indexOf(kind),
        Vsn: VERSIONS,
      }),
    ),
    user,
  ]);
}

export interface PushPullState {
  readonly isJoin: boolean;
  readonly members: readonly MemberUpdate[];
  readonly user: Uint8Array;
}

/** Decodes a push/pull message. `body` starts after the type byte. */
export function decodeState(body: Uint8Array): PushPullState {
  const reader = new MsgpackReader(body);
  const head = reader.map();
  const count = numberAt(head, "Nodes");
  const members: MemberUpdate[] = [];
  for (let i = 0; i < count; i++) {
    const map = reader.map();
    const kind = STATES[numberAt(map, "State")];
    const name = textAt(map, "Name");
    const ip = addressOf(bytesAt(map, "Addr"));
    members.push({ kind, name, ip, incarnation: numberAt(map, "Incarnation"), from: name });
  }
  return { isJoin: head.get("Join") === true, members, user: reader.rest() };
}
