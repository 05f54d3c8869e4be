/** The result of `meshwire stitch`, as its JSON has it. docs/reference/json.md describes the keys. */
import type { Fate } from "../../engine/trace/journey.ts";
import type { Direction, Form } from "./frames.ts";

export type Outcome =
  | "answered"
  | "refused"
  | "unanswered"
  | "stalled"
  | "reset"
  | "abandoned"
  | "aborted"
  | "unknown";

export interface FileResult {
  readonly name: string;
  readonly frames: number;
  readonly offsetNs: number | null;
  readonly driftPpm: number | null;
  readonly uncertaintyNs: number | null;
}

export interface LinkResult {
  readonly from: string;
  readonly to: string;
  /** Includes the lost packets. */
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
  readonly missingAt: string | null;
}

export interface Signs {
  readonly mtu?: { readonly passedBytes: number; readonly lostBytes: number };
  readonly idle?: { readonly idleNs: number; readonly survivedNs: number | null };
  readonly remapped?: { readonly from: string; readonly to: string };
  readonly wrongSource?: { readonly from: string };
  /** `after` is the file before the one that ignored the frame. It is the sender if no router lies between them. */
  readonly wrongMac?: { readonly after: string; readonly isSender: boolean };
}

/** The place where a RST that neither end sent entered the path. If both files are the same, that machine sent it. */
export interface Forgery {
  /** The file that shows the alleged sender's segments, but not the RST. Null if only the TTL gives it away. */
  readonly after: string | null;
  /** The first file that shows the RST. */
  readonly before: string;
}

/** What was lost, if it was not the packet as a whole. `stop` then locates that. */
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
  readonly forms: readonly FormResult[];
  /** Those of the first request and of the first reply. */
  readonly tunnelTranslations: readonly TunnelTranslation[];
  readonly stop: Stop | null;
  readonly signal: Signal | null;
  readonly signs: Signs;
  readonly loss: Loss | null;
  /** How the client experienced a failure, if the outcome does not say it. */
  readonly reason: string | null;
  /** What an answered connection is worth naming for, such as `HTTP 503`. */
  readonly symptoms: readonly string[];
  prediction: Fate | null;
}

export interface PacketResult {
  readonly connection: number;
  readonly reply: boolean;
  readonly frames: readonly (readonly [file: string, number: number])[];
}
