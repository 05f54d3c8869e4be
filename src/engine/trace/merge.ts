/**
 * Writes the frames of all interfaces of a capture as one pcapng file, batch by batch. Besides the frames, the file has
 * their comments and packet IDs, and the interfaces, host names and secrets, each before the frames that need it.
 */

import { utf8Encode } from "../../util/utf8.ts";
import { PACKET_OUTGOING } from "../core/skb.ts";
import { espKeyTable } from "../pcap/esp-keys.ts";
import { claimRecords, type IndexedFrame, PacketIndex } from "../pcap/packet-index.ts";
import { PcapngWriter, TLS_KEY_LOG, WIREGUARD_KEY_LOG } from "../pcap/pcapng.ts";
import { type RecordedInterface, type Recorder, wallNsec, wallSec } from "../pcap/recorder.ts";
import { wireguardKeyLog } from "../pcap/wireguard-keys.ts";
import type { XfrmStateSpec } from "../xfrm/xfrm-state.ts";
import { CommentCache, type FrameComment } from "./frame-comment.ts";
import type { Place } from "./packet-fate.ts";
import type { Tunnel } from "./tunnels.ts";

/** Longer messages, such as the gossip tables of a large swarm, are truncated. */
const MAX_LINES = 300;
/**
 * The room for the file comment, which holds the gossip keys of two weeks. dumpcap 4.0 crashes on a pipe whose section
 * header exceeds 2048 bytes.
 */
const FILE_COMMENT_BYTES = 1536;
/** Wireshark decodes this UDP port as VXLAN by itself. */
const IANA_VXLAN_PORT = 4789;

/** Returns an interface's name in the merged file, such as `swarm-manager/ingress_sbox/eth1`. */
export function interfaceLabel({ machine, netns, name }: Place): string {
  return name === "" ? `${machine}/${netns}` : `${machine}/${netns}/${name}`;
}

/** Returns the frames that a recorder holds, linked to their packets. */
export function indexedFrames(recorder: Recorder): IndexedFrame[] {
  const index = new PacketIndex();
  const frames = Array.from({ length: recorder.frameCount }, (_, i) => index.add(recorder.sightingAt(i)));
  claimRecords(frames);
  return frames;
}

/** Returns the comment of each frame that a recorder holds, without its summary. */
export function frameComments(recorder: Recorder): string[] {
  const comments = new CommentCache(recorder.interfaces);
  return indexedFrames(recorder).map((frame) => comments.of(frame).steps);
}

/** Returns the VXLAN ports that the file comment of a merged file lists. */
export function vxlanPortsInComment(comment: string): number[] {
  return [...comment.matchAll(/^vxlan port (\d+)$/gm)].map(([, port]) => Number(port));
}

/** Decodes encrypted payloads for frame comments. */
export interface FrameReader {
  /**
   * Returns the decoded lines of a frame, or none if it is of another protocol. Frames of an interface come
   * in order, and `frame` is valid only during the call.
   */
  lines(frame: Uint8Array, linkType: number, interfaceId: number): readonly string[];
  /** A file comment with the keys that other readers need to decode the same frames. */
  readonly note: string;
}

/** What a merged file needs to know about its capture. All of it can grow between batches. */
export interface MergeSource {
  readonly interfaces: readonly RecordedInterface[];
  readonly reader: FrameReader | null;
  /** Returns the TLS secrets since the previous call, in the NSS key log format. */
  newKeyLog(): string;
  /** Returns a number that changes with the configuration of any machine. */
  configGeneration(): number;
  /** Returns the names of IPv4 addresses. */
  hostNames(): ReadonlyMap<number, string>;
}

export class MergedWriter {
  private readonly source: MergeSource;
  private readonly writer = new PcapngWriter("", FILE_COMMENT_BYTES);
  private interfaceCount = 0;
  private comments: CommentCache | null = null;
  private configGeneration = 0;
  private readonly writtenNames = new Map<number, string>();
  private readonly associations = new Set<XfrmStateSpec>();
  private readonly vxlanPorts = new Set<number>();
  /** Whether no WireGuard message so far starts a handshake; null if there is no message. */
  missesHandshake: boolean | null = null;

  constructor(source: MergeSource) {
    this.source = source;
  }

  /** Returns the next part of the file. The bytes are valid until the next call. */
  write(frames: readonly IndexedFrame[]): Uint8Array {
    this.writeDeclarations();
    const comments = this.currentComments();
    for (const frame of frames) this.writeFrame(frame, comments.of(frame));
    return this.writer.drain();
  }

  /** The file comment: the gossip keys and unusual VXLAN ports of the frames so far. */
  get comment(): string {
    const ports = [...this.vxlanPorts].filter((port) => port !== IANA_VXLAN_PORT);
    return [...ports.map((port) => `vxlan port ${port}`), this.source.reader?.note ?? ""].join("\n").trim();
  }

  /** Returns the start of the file with the file comment. It replaces the same number of bytes. */
  header(): Uint8Array {
    return new PcapngWriter(this.comment, FILE_COMMENT_BYTES).finish();
  }

  /** Returns the keys of the ESP packets so far as Wireshark's `esp_sa` table, or "" if there are none. */
  espKeys(): string {
    return espKeyTable(this.associations);
  }

  /** Returns the cache of comments. It starts again after a change, because a comment can name a device or an MTU. */
  private currentComments(): CommentCache {
    const generation = this.source.configGeneration();
    if (this.comments === null || !this.comments.isReusable || generation !== this.configGeneration)
      this.comments = new CommentCache(this.source.interfaces);
    this.configGeneration = generation;
    return this.comments;
  }

  private writeFrame({ sighting, copy }: IndexedFrame, comment: FrameComment): void {
    const { timeNs, interfaceId, type, bytes } = sighting;
    for (const tunnel of comment.tunnels) this.noteTunnel(tunnel);
    this.writer.addFrame(interfaceId, wallSec(timeNs), wallNsec(timeNs), bytes, {
      outgoing: type === PACKET_OUTGOING,
      comment: this.withDecodedLines(comment, bytes, interfaceId),
      packetId: copy?.packet.id,
    });
  }

  /** Writes the interfaces, secrets and names that are new. */
  private writeDeclarations(): void {
    const { source, writer } = this;
    for (const added of source.interfaces.slice(this.interfaceCount))
      writer.addInterface(interfaceLabel(added), "", added.linkType);
    this.interfaceCount = source.interfaces.length;
    const keyLog = source.newKeyLog();
    if (keyLog !== "") writer.addSecrets(TLS_KEY_LOG, keyLog);
    const names = [...source.hostNames()].filter(([addr, name]) => this.writtenNames.get(addr) !== name);
    if (names.length > 0) writer.addHostNames(names);
    for (const [addr, name] of names) this.writtenNames.set(addr, name);
  }

  /** Notes what a reader needs to look inside a tunnel. */
  private noteTunnel({ type, port, esp, keys }: Tunnel): void {
    if (type === "vxlan") this.vxlanPorts.add(port);
    if (esp !== undefined) this.associations.add(esp.state.spec);
    if (type === "wireguard") this.missesHandshake = (this.missesHandshake ?? true) && keys === undefined;
    if (keys !== undefined) this.writer.addSecrets(WIREGUARD_KEY_LOG, wireguardKeyLog(keys));
  }

  private withDecodedLines(
    { text, bytes }: FrameComment,
    frame: Uint8Array,
    interfaceId: number,
  ): Uint8Array {
    const { reader, interfaces } = this.source;
    const lines = reader?.lines(frame, interfaces[interfaceId].linkType, interfaceId);
    if (lines === undefined || lines.length === 0) return bytes;
    const shown = lines.slice(0, MAX_LINES);
    if (shown.length < lines.length) shown.push(`and ${lines.length - shown.length} more lines`);
    return utf8Encode([...(text === "" ? [] : [text]), ...shown].join("\n"));
  }
}
