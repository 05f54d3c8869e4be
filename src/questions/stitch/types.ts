/** The result of `meshwire stitch`, as its JSON has it. */
import type { Fate } from "../../engine/trace/journey.ts";
import type { Direction, Form } from "./frames.ts";

export type Outcome =
  "answered" | "refused" | "unanswered" | "stalled" | "reset" | "abandoned" | "aborted" | "unknown";

export interface FileResult {
  readonly name: string;
  readonly frames: number;
  /** How far its clock is ahead of the first file's, at its own first frame. Null if no packets link them. */
  readonly offsetNs: number | null;
  /** How fast its clock gains time. */
  readonly driftPpm: number | null;
  /** The largest error that asymmetric delays can cause. Null if packets passed in only one direction. */
  readonly uncertaintyNs: number | null;
}

export interface LinkResult {
  readonly from: string;
  readonly to: string;
  /** The packets between these consecutive files, and the lost ones among them. */
  readonly packets: number;
  readonly lost: number;
  /** Null if no packet arrived. */
  readonly delayNs: { readonly min: number; readonly p50: number; readonly p99: number } | null;
}

/** The outermost IP header of a tunnelled packet. */
export interface OuterHeader {
  readonly src: string;
  readonly dst: string;
  /** The destination port of a UDP tunnel. */
  readonly port: number | null;
}

/** A change of an outer header, between the sightings in the files `before` and `after`. They can be the same file. */
export interface TunnelTranslation {
  readonly reply: boolean;
  readonly field: keyof OuterHeader;
  readonly from: string;
  readonly to: string;
  readonly before: string;
  readonly after: string;
}

export interface FormResult extends Pick<Form, "tunnel" | "vni"> {
  readonly src: string;
  readonly dst: string;
  /** The distinct outer headers in path order. Empty outside a tunnel. */
  readonly outer: readonly OuterHeader[];
}

/** The last sighting of the packet that shows a failure. */
export interface Stop {
  readonly reply: boolean;
  readonly file: string;
  readonly direction: Direction;
  /** The file that should have shown it next. */
  readonly missingAt: string | null;
}

export interface Signs {
  /** The connection stalled, but smaller packets still pass. The sizes are outer IP lengths. */
  readonly mtu?: { readonly passedBytes: number; readonly lostBytes: number };
  /** The failure followed at least 2 s of silence. `survivedNs` is the longest harmless one, or null. */
  readonly idle?: { readonly idleNs: number; readonly survivedNs: number | null };
  /** NAT gave the connection a new source. */
  readonly remapped?: { readonly from: string; readonly to: string };
  /** The reply came from an address or port that the client had not called. */
  readonly wrongSource?: { readonly from: string };
  /** The frame was for another host. `after` is the previous file, and `isSender` says that no router follows it. */
  readonly wrongMac?: { readonly after: string; readonly isSender: boolean };
}

/** The place where a RST that neither end sent entered the path. If both files are the same, that machine sent it. */
export interface Forgery {
  /** The file that shows the alleged sender's segments, but not the RST. Null if only the TTL gives it away. */
  readonly after: string | null;
  /** The first file that shows the RST. */
  readonly before: string;
}

/** A lost ARP message inside a tunnel, a lost later fragment, or the first damaged copy. `stop` then locates that. */
export type Loss =
  | { readonly kind: "arp"; readonly target: string; readonly reply: boolean }
  | { readonly kind: "fragment"; readonly offsetBytes: number }
  | { readonly kind: "checksum"; readonly file: string; readonly frame: number };

/** The first sighting of the RST or ICMP error that answered a failed packet. */
export interface Signal {
  /** Null for a RST. */
  readonly icmp: string | null;
  /** The sender of an ICMP error outside a tunnel. A RST has the peer's address, even if a firewall sent it. */
  readonly from: string | null;
  readonly file: string;
  readonly frame: number;
  readonly direction: Direction;
  readonly forged: Forgery | null;
}

export interface ConnectionResult {
  readonly protocol: string;
  readonly src: string;
  readonly dst: string;
  readonly outcome: Outcome;
  /** The distinct headers of the first request, in path order. */
  readonly forms: readonly FormResult[];
  /** Each outer `field` that changed `from` one value `to` another between the files `before` and `after`. */
  readonly tunnelTranslations: readonly TunnelTranslation[];
  readonly stop: Stop | null;
  readonly signal: Signal | null;
  readonly signs: Signs;
  readonly loss: Loss | null;
  /** How the client experienced a failure, if the outcome does not say it. */
  readonly reason: string | null;
  /** What an answered connection is worth naming for, such as `HTTP 503`. */
  readonly symptoms: readonly string[];
  /** What becomes of the packet in the dump. */
  prediction: Fate | null;
}

export interface PacketResult {
  readonly connection: number;
  readonly reply: boolean;
  readonly frames: readonly (readonly [file: string, number: number])[];
}
