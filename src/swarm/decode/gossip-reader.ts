/**
 * Decrypts and decodes port 7946 traffic in a capture with the cluster's keys, reassembling TCP streams. A
 * datagram captured on several interfaces is decrypted once.
 */

import type { FrameData } from "../../engine/pcap/byte-range.ts";
import { LINKTYPE_ETHERNET, LINKTYPE_RAW } from "../../engine/pcap/link-type.ts";
import type { FrameReader } from "../../engine/trace/merge.ts";
import { ETH_HLEN, ETH_P_IP } from "../../engine/wire/ethernet.ts";
import { IP_HLEN, IP_MF, IP_OFFSET } from "../../engine/wire/ipv4.ts";
import { TCP_SYN, tcpFlags, tcpSeq } from "../../engine/wire/tcp.ts";
import { MemoryCodecCache } from "../../util/codec-cache.ts";
import { GOSSIP_PORT, GossipReadKeys, MESSAGE_TYPE } from "../gossip/packets.ts";
import { StreamReader } from "../gossip/streams.ts";
import { Fragments } from "./fragments.ts";
import { type FramePayload, fragmentIn, framePayload } from "./frame-payload.ts";
import { describeGossip, renderLines } from "./gossip-text.ts";

const NONCE_END = 13;
/** Maximum number of decoded datagrams cached for other interfaces. */
const MAX_CACHED = 1024;
/** Maximum number of TCP streams that are followed. The oldest is forgotten first. */
const MAX_STREAMS = 8192;
/** Matches an AES-128, AES-192 or AES-256 key in a capture comment. */
const KEY_LINE = /^gossip key ((?:[0-9a-f]{32}|[0-9a-f]{48}|[0-9a-f]{64}))$/gm;

/** Returns the hexadecimal gossip keys in the comment of a capture that meshwire wrote. */
export function keysInComment(comment: string): string[] {
  return [...comment.matchAll(KEY_LINE)].map(([, key]) => key);
}

/** The first byte of an IPv4 header without options. */
const PLAIN_IPV4 = 0x45;

/** Recognises, without allocating, the common Ethernet frame that is neither gossip nor a fragment. */
function isOtherTraffic({ view, off, length }: FrameData): boolean {
  const ip = off + ETH_HLEN;
  const l4 = ip + IP_HLEN;
  return (
    l4 + 4 <= off + length &&
    view.getUint16(ip - 2) === ETH_P_IP &&
    view.getUint8(ip) === PLAIN_IPV4 &&
    (view.getUint16(ip + 6) & (IP_MF | IP_OFFSET)) === 0 &&
    view.getUint16(l4) !== GOSSIP_PORT &&
    view.getUint16(l4 + 2) !== GOSSIP_PORT
  );
}

function gossipIn(frame: Uint8Array, linkType: number): FramePayload | null {
  const payload = framePayload(frame, linkType);
  return payload?.sport === GOSSIP_PORT || payload?.dport === GOSSIP_PORT ? payload : null;
}

/** Tries each key in turn and records the keys that decrypt a message. */
class TrialKeyring {
  readonly used = new Set<string>();
  private readonly keys: readonly string[];
  private readonly keyrings = new Map<string, GossipReadKeys>();

  constructor(keys: readonly string[]) {
    this.keys = keys;
  }

  private keyringOf(key: string): GossipReadKeys {
    return this.keyrings.getOrInsertComputed(key, () => {
      const keyring = new GossipReadKeys();
      keyring.set([Uint8Array.fromHex(key)]);
      return keyring;
    });
  }

  open(sealed: Uint8Array, aad?: Uint8Array): Uint8Array | null {
    for (const text of this.keys) {
      const opened = this.keyringOf(text).open(sealed.slice(), aad);
      if (opened === null) continue;
      this.used.add(text);
      return opened;
    }
    return null;
  }
}

/** One direction of a TCP connection. It carries a single message. */
interface Stream {
  /** Null once the message has been read. */
  reader: StreamReader | null;
  /** Next expected sequence number, as an int32. */
  next: number;
  receivedBytes: number;
  /** Out-of-order segments, by sequence number. */
  readonly outOfOrder: Map<number, Uint8Array>;
  /** True if the capture lacks the start or another part of the stream. */
  isIncomplete: boolean;
}

export class GossipReader implements FrameReader {
  /** Number of datagrams and stream messages that no key decrypts. */
  unread = 0;
  private readonly keys: TrialKeyring;
  private readonly cached = new Map<string, readonly string[]>();
  private readonly streams = new Map<string, Stream>();
  private readonly fragments = new Fragments();
  private readonly codecCache = new MemoryCodecCache();

  /** @param keys gossip keys in hexadecimal; the caller may add more later */
  constructor(keys: readonly string[]) {
    this.keys = new TrialKeyring(keys);
  }

  /** Returns the keys that decrypted a message, in the format that {@link keysInComment} parses. */
  get note(): string {
    return [...this.keys.used].map((key) => `gossip key ${key}`).join("\n");
  }

  mayDecode(frame: FrameData, linkType: number): boolean {
    if (linkType === LINKTYPE_ETHERNET && isOtherTraffic(frame)) return false;
    return fragmentIn(frame.bytes, linkType) !== null || gossipIn(frame.bytes, linkType) !== null;
  }

  lines(frame: Uint8Array, linkType: number, interfaceId: number): readonly string[] {
    const fragment = fragmentIn(frame, linkType);
    if (fragment !== null) return this.fragment(fragment.slice(), interfaceId);
    const payload = gossipIn(frame, linkType);
    if (payload === null) return [];
    if (payload.isTcp) return this.segment(payload, frame, interfaceId);
    if (payload.isTruncated) return ["gossip, truncated in the capture"];
    return this.datagram(payload.bytes);
  }

  /** Describes a fragment. The one that completes a packet gets the description of the whole packet. */
  private fragment(bytes: Uint8Array, interfaceId: number): readonly string[] {
    const { packet, receivedBytes, sizeBytes, hasFirstFragment } = this.fragments.add(bytes, interfaceId);
    if (sizeBytes > 0 && receivedBytes === sizeBytes) return this.lines(packet, LINKTYPE_RAW, interfaceId);
    return hasFirstFragment && gossipIn(packet, LINKTYPE_RAW) !== null ? ["gossip, IP fragment"] : [];
  }

  /** Describes a datagram, caching the result by nonce. */
  private datagram(sealed: Uint8Array): readonly string[] {
    const nonce = sealed.subarray(0, NONCE_END).join(" ");
    const cached = this.cached.get(nonce);
    if (cached !== undefined) return cached;
    const lines = this.describe(this.keys.open(sealed), false);
    this.cached.set(nonce, lines);
    if (this.cached.size > MAX_CACHED) this.cached.delete(this.cached.keys().next().value!);
    return lines;
  }

  private describe(text: Uint8Array | null, isStream: boolean): string[] {
    if (text === null) {
      this.unread++;
      return ["gossip encrypted, no matching key"];
    }
    try {
      // Streams are always compressed, and StreamReader returns them decompressed.
      const layers = isStream ? "gossip encrypted, compressed" : "gossip encrypted";
      return renderLines({ text: layers, parts: [describeGossip(text, isStream, this.codecCache)] });
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return ["gossip encrypted, malformed"];
    }
  }

  private segment(payload: FramePayload, frame: Uint8Array, interfaceId: number): readonly string[] {
    const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
    const { saddr, sport, daddr, dport, l4, bytes, isTruncated } = payload;
    const id = `${interfaceId} ${saddr}:${sport} ${daddr}:${dport}`;
    const seq = tcpSeq(view, l4);
    const isSyn = (tcpFlags(view, l4) & TCP_SYN) !== 0;
    let stream = this.streams.get(id);
    if (isSyn || (stream === undefined && bytes.length > 0)) {
      const isIncomplete = !isSyn && bytes[0] !== MESSAGE_TYPE.encrypt;
      const next = isSyn ? (seq + 1) | 0 : seq;
      stream = {
        reader: new StreamReader(this.keys, this.codecCache),
        next,
        receivedBytes: 0,
        outOfOrder: new Map(),
        isIncomplete,
      };
      this.streams.delete(id);
      this.streams.set(id, stream);
      if (this.streams.size > MAX_STREAMS) this.streams.delete(this.streams.keys().next().value!);
    }
    if (stream === undefined || bytes.length === 0) return [];
    stream.isIncomplete ||= isTruncated;
    if (stream.isIncomplete) return ["gossip, segment of an incompletely captured message"];
    const overlap = (stream.next - seq) | 0;
    if (overlap >= bytes.length) return ["gossip, TCP retransmission"];
    stream.outOfOrder.set(overlap > 0 ? stream.next : seq, bytes.slice(Math.max(0, overlap)));
    return this.advance(stream);
  }

  /** Reads the stream's contiguous data. */
  private advance(stream: Stream): readonly string[] {
    const { reader, outOfOrder } = stream;
    if (reader === null) return ["gossip, extra data after the message"];
    for (let bytes = outOfOrder.get(stream.next); bytes !== undefined; bytes = outOfOrder.get(stream.next)) {
      outOfOrder.delete(stream.next);
      stream.next = (stream.next + bytes.length) | 0;
      stream.receivedBytes += bytes.length;
      const message = reader.read(bytes);
      if (message === null && (reader.size === 0 || stream.receivedBytes < reader.size)) continue;
      stream.reader = null;
      return this.describe(message, true);
    }
    const size = reader.size > 0 ? ` of ${reader.size}` : "";
    return [`gossip, segment of a message: ${stream.receivedBytes}${size} bytes so far`];
  }
}
