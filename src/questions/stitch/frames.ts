/** The frames of all files, in typed columns. A frame is an index in them; the files follow each other. */
import { endText } from "../../engine/trace/inner-packet.ts";

/** A capture file. `read` is called again for each output that needs the bytes. */
export interface Source {
  readonly name: string;
  /** Names the file in errors. */
  readonly path: string;
  read(): Iterable<Uint8Array>;
  /** The later files of a rotated capture, in time order. */
  readonly continuations?: readonly Source[];
}

export interface FileFacts {
  readonly source: Source;
  /** Its first frame. */
  readonly first: number;
  count: number;
  /** The second since 1970 from which its times count, until the clocks are corrected. */
  baseSec: number;
  isTruncated: boolean;
  /** Whether it has ARP outside a tunnel, which a filter for a protocol or a port would hide. */
  hasArp: boolean;
  /** The numbers of frames that could not be followed, by reason. */
  readonly skipped: Record<Skip, number>;
}

export type Skip = "cut" | "encrypted" | "protocol" | "link";
export type Direction = "in" | "out" | null;

/** One direction of an interface. If the file has no directions, the sender's MAC address tells them apart. */
export interface Place {
  readonly file: number;
  readonly direction: Direction;
  /** The interface's name in a pcapng file, or "". */
  readonly name: string;
  /** 0 if the file has none. */
  readonly ifindex: number;
  readonly linkType: number;
  /** The first cooked format shows all interfaces as one. */
  readonly isMerged: boolean;
}

export const TUNNELS = ["vxlan", "geneve", "ipip", "gre"] as const;

/** The headers that NAT and tunnels change. An ICMP error has the endpoints of a reply to the packet that it quotes. */
export interface Form {
  readonly proto: number;
  readonly saddr: number;
  readonly daddr: number;
  /** For a ping, the client's port is the identifier, and the server's is 0. */
  readonly sport: number;
  readonly dport: number;
  /** Numbers for the two endpoints, and for their unordered pair. */
  readonly src: number;
  readonly dst: number;
  readonly pair: number;
  readonly tunnel: (typeof TUNNELS)[number] | null;
  readonly vni: number | null;
  /** The outermost IP header, which is the only one outside a tunnel. */
  readonly outerProto: number;
  readonly outerSaddr: number;
  readonly outerDaddr: number;
  /** The destination port of a UDP tunnel, or 0. */
  readonly tunnelPort: number;
}

/** An ARP request or reply inside a tunnel. Its frame has a form, but is `IGNORED`. */
export interface ArpMessage {
  readonly frame: number;
  readonly isReply: boolean;
  readonly asker: number;
  readonly target: number;
}

export const srcText = ({ saddr, sport, proto }: Form): string => endText(saddr, sport, proto);
export const dstText = ({ daddr, dport, proto }: Form): string => endText(daddr, dport, proto);

/** The kinds of frames. Those from `REJECTION` on are ICMP errors. Fragments after the first are `IGNORED`. */
export const IGNORED = 0;
export const SEGMENT = 1;
export const DATAGRAM = 2;
export const PING = 3;
export const PONG = 4;
export const REJECTION = 5;
export const TOO_BIG = 6;
export const REDIRECT = 7;

/** The words of `Frames.content` for each frame. */
export const CONTENT_WORDS = 4;
const FIRST_FRAMES = 1024;

function doubled<T extends Uint8Array | Uint16Array | Int32Array | Float64Array>(column: T): T {
  const larger = new (column.constructor as new (length: number) => T)(2 * column.length);
  larger.set(column);
  return larger;
}

export class Frames {
  readonly files: FileFacts[] = [];
  readonly places: Place[] = [];
  readonly forms: Form[] = [];
  /** The later fragments of each first fragment. */
  readonly fragments = new Map<number, number[]>();
  /** The offset of each later fragment in its datagram, in bytes. */
  readonly fragmentStarts = new Map<number, number>();
  readonly tunnelledArp: ArpMessage[] = [];
  /** The frames whose receiver would reject a checksum. */
  readonly badChecksums = new Set<number>();
  /** The first fragments whose file lacks a later one. */
  readonly incomplete = new Set<number>();
  /** The TCP segments that advertise no room for data. */
  readonly zeroWindows = new Set<number>();
  /** The frames that Linux marked as addressed to another host's MAC address. */
  readonly forOtherHosts = new Set<number>();
  /** The least length, from the start of a segment, of the HTTP response or TLS record that continues after it. */
  readonly announcedBytes = new Map<number, number>();
  /** What ends the HTTP responses that show no Content-Length. A header that is cut off does not tell. */
  readonly unknownLengths = new Map<number, "chunks" | "close" | "hidden">();
  count = 0;
  /** The payload bytes that every datagram and ping shows despite the snap lengths. */
  commonBytes = 4 * CONTENT_WORDS;
  hasCutTimestamps = false;

  /** After the clocks are corrected, all times count from the `baseSec` of the first file. */
  timeNs = new Float64Array(FIRST_FRAMES);
  place = new Int32Array(FIRST_FRAMES);
  form = new Int32Array(FIRST_FRAMES);
  kind = new Uint8Array(FIRST_FRAMES);
  /** 1 if the frame matches the filter. */
  selected = new Uint8Array(FIRST_FRAMES);
  ttl = new Uint8Array(FIRST_FRAMES);
  outerTtl = new Uint8Array(FIRST_FRAMES);
  outerBytes = new Int32Array(FIRST_FRAMES);
  /** The IP ID or the flow label. */
  id = new Int32Array(FIRST_FRAMES);
  /** TCP's flags. */
  flags = new Uint8Array(FIRST_FRAMES);
  /** The message that a TCP segment starts (see `messages.ts`), or 0. */
  message = new Uint16Array(FIRST_FRAMES);
  /** How the payload of a TCP segment ends (see `messages.ts`). */
  tail = new Uint8Array(FIRST_FRAMES);
  /** The payload length of TCP and UDP, the sequence number of a ping, or the type and code of an error. */
  detail = new Int32Array(FIRST_FRAMES);
  /** TCP's sequence number, acknowledgement and two timestamps, or the first bytes of another payload. */
  content = new Int32Array(FIRST_FRAMES * CONTENT_WORDS);

  /** Appends a frame whose columns are 0. */
  add(): number {
    if (this.count === this.kind.length) {
      this.timeNs = doubled(this.timeNs);
      this.message = doubled(this.message);
      for (const name of ["place", "form", "outerBytes", "id", "detail", "content"] as const)
        this[name] = doubled(this[name]);
      for (const name of ["kind", "selected", "ttl", "outerTtl", "flags", "tail"] as const)
        this[name] = doubled(this[name]);
    }
    return this.count++;
  }

  formOf(frame: number): Form {
    return this.forms[this.form[frame]];
  }

  placeOf(frame: number): Place {
    return this.places[this.place[frame]];
  }

  fileOf(frame: number): number {
    return this.placeOf(frame).file;
  }

  directionOf(frame: number): Direction {
    return this.placeOf(frame).direction;
  }

  isToSelf(frame: number): boolean {
    const { outerSaddr, outerDaddr } = this.formOf(frame);
    return outerSaddr === outerDaddr;
  }

  fileName(file: number): string {
    return this.files[file].source.name;
  }

  /** Returns the number of a frame in its own file, from 1. */
  numberOf(frame: number): number {
    return frame - this.files[this.fileOf(frame)].first + 1;
  }

  /** Returns a number for the place and the TTLs. A packet can return to a place, but passes each spot only once. */
  spotOf(frame: number): number {
    const isTunnelled = this.formOf(frame).tunnel !== null;
    return this.place[frame] * 0x10000 + this.ttl[frame] * 0x100 + (isTunnelled ? this.outerTtl[frame] : 0);
  }

  seqOf(frame: number): number {
    return this.content[frame * CONTENT_WORDS];
  }

  ackOf(frame: number): number {
    return this.content[frame * CONTENT_WORDS + 1];
  }

  /** Returns TCP's timestamp, or 0 if it has none or if it was cut off. */
  stampOf(frame: number): number {
    return this.content[frame * CONTENT_WORDS + 2];
  }
}

/** Returns the frames with their later fragments. A fragment in a tunnel can have fragments of its own. */
export function withFragments(frames: Frames, path: readonly number[]): readonly number[] {
  if (frames.fragments.size === 0) return path;
  const all = new Set(path);
  for (const frame of all) for (const fragment of frames.fragments.get(frame) ?? []) all.add(fragment);
  return [...all];
}
