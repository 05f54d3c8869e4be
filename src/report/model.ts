/**
 * The data of a report: a run as plain JSON. `src/report` writes it, and the HTML page reads it.
 *
 * A number that is named after a list (`device`, `packet`) is an index in that list; -1 means none. Times are
 * nanoseconds since the lab started. Increase {@link REPORT_VERSION} with every incompatible change.
 */

import type { Journey } from "../engine/trace/journey.ts";
import type { Cause, FixCommand, Outcome, PacketMark, Symptom } from "../inspect/types.ts";
import type { MapService, NamespaceRole } from "../lab/inventory.ts";
import type { Verdict } from "../lab/verdict.ts";
import type { ExplainHint } from "../questions/explain/hint.ts";
import type { Table } from "../questions/plan/table.ts";

export type { Outcome, PacketMark };

export const REPORT_VERSION = 6;

/** The start of a page: what the terminal prints about the whole answer. */
export interface PageVerdict {
  readonly verdict: Verdict;
  readonly headline: string;
  /** Sentences. */
  readonly reasons: readonly string[];
  /** The doubts and the notes, as sentences. */
  readonly remarks: readonly string[];
  readonly hasDoubts: boolean;
}

/** A report as its page gets it. */
export interface ReportPage extends Report {
  readonly verdict: PageVerdict;
}

export interface Report {
  readonly version: number;
  /** The first heading of the lab file. */
  readonly title: string;
  readonly file: string;
  readonly seed: number;
  readonly commands: readonly ReportCommand[];
  readonly captures: readonly ReportCapture[];
  /** Failed requests, most severe first. */
  readonly findings: readonly Finding[];
  /** Present if the frames come from real captures. `measurements` has the clocks and links as text. */
  readonly stitched?: {
    readonly measurements: string;
    readonly nextSteps: string;
  };
  /** Present in the report of `check`, whose only capture has the map and no packets. */
  readonly check?: ReportCheck;
  /** Present in the report of `run`. */
  readonly mismatches?: readonly Mismatch[];
  /** The report is that of `trace`, about its only command. */
  readonly isTrace?: true;
  /** The hops of its requests. */
  readonly spans?: readonly SpanRow[];
}

/** A hop of a request, in a lab with `calls`. */
export interface SpanRow {
  /** The `span` of its packets. */
  readonly span: string;
  /** As `trace` prints them: the indented hop, the server, the time and the detail. */
  readonly cells: readonly string[];
  readonly hasFailed: boolean;
}

/** The verdict of a run, as its exit status gives it. */
export interface RunAnswer extends PageVerdict {
  readonly mismatches: readonly Mismatch[];
}

/** A command whose output or status was not as expected, or that could not run. */
export interface Mismatch {
  /** Its line in the lab file. */
  readonly line: number;
  readonly command: string;
  /** Expected lines start with `-`, and actual ones with `+`. A long one is truncated. */
  readonly diff: readonly string[];
  /** Why it could not run; null if it ran. */
  readonly problem: string | null;
}

/** What the answer of `check` says about a machine. */
export interface Mark {
  readonly machine: string;
  /** It has a cause. */
  readonly isFailing: boolean;
  /** The numbers of the plan's steps that change it. */
  readonly steps: readonly number[];
}

/** A sentence, and the commands or the listing that it introduces. */
export interface Passage {
  readonly text: string;
  readonly script?: string;
}

/** The details of `check` for a cluster. They are already worded, which keeps that code out of the site's start page. */
export interface ReportCheck {
  readonly table: Table;
  readonly entrances: readonly string[];
  /** Without a plan, each is followed by its own fix. */
  readonly reasons: readonly Passage[];
  /** The sentences above the steps; empty if no plan is needed. */
  readonly summary: readonly string[];
  readonly steps: readonly { readonly title: string; readonly script: string; readonly isShort: boolean }[];
  readonly commands: readonly FixCommand[];
  /** The warnings, and what a pass assumes. */
  readonly warnings: readonly string[];
  readonly marks: readonly Mark[];
}

export interface ReportCommand {
  readonly machine: string;
  readonly text: string;
  /** Long output is truncated. */
  readonly output: string;
  readonly status: number;
  readonly atNs: number;
  readonly tookNs: number;
  /** The causes of its failure; empty if it worked, if it is not a request, or if none is known. */
  readonly causes: readonly ReportCause[];
  /** How to find a fix; present if there are causes. */
  readonly hint?: ExplainHint;
}

export interface ReportCause extends Cause {
  /** The connection that failed, as `tcp SOURCE -> TARGET`; null if the command opened none. */
  readonly connection: string | null;
}

/** A capture, with the network map at the time it stopped. */
export interface ReportCapture {
  readonly name: string;
  /** The frames come from real captures, and not from a lab. */
  readonly isReal?: boolean;
  /** The capture omits interfaces. */
  readonly isPartial?: boolean;
  readonly startNs: number;
  readonly endNs: number;
  /**
   * The path of the pcapng file relative to the report; "" if none was written; null for traffic outside the
   * lab file's captures.
   */
  readonly pcapng: string | null;
  /** The number of captured frames; `frames` may hold fewer. */
  readonly recorded: number;
  /** The number of connections that are not background traffic; `connections` may hold fewer. */
  readonly requests: number;
  readonly map: NetworkMap;
  readonly frames: FrameTable;
  readonly packets: readonly Packet[];
  readonly connections: readonly Connection[];
}

export interface NetworkMap {
  readonly segments: readonly MapSegment[];
  readonly machines: readonly MapMachine[];
  readonly namespaces: readonly MapNamespace[];
  readonly devices: readonly MapDevice[];
  readonly tunnels: readonly MapTunnel[];
  readonly services: readonly MapService[];
}

export interface MapTunnel {
  /** `wireguard`, `ipip`, `gre` … */
  readonly type: string;
  /** Its devices, on two machines. */
  readonly ends: readonly [number, number];
}

export interface MapSegment {
  readonly name: string;
  /** `192.168.200.0/24` */
  readonly subnet: string;
  /** `200 us, 1000 Mbit/s, MTU 1500` */
  readonly properties: string;
}

export type { MapService, NamespaceRole };

export interface MapMachine {
  readonly name: string;
  /** The title of the orchestrator that it runs, or "". */
  readonly orchestrator: string;
  /** The machine has IP forwarding enabled and runs no orchestrator. */
  readonly router: boolean;
  readonly gateway: MapGateway | null;
  readonly isOn: boolean;
  /** `8080->80/tcp (web)` */
  readonly published: readonly string[];
}

/** A NAT gateway or stateful firewall. */
export interface MapGateway {
  readonly preset: string;
  /** False for a firewall. */
  readonly translates: boolean;
  /** The segment on its outside. */
  readonly outside: number;
  /** Its public addresses with their hosts: `203.0.113.11 = m1`. */
  readonly oneToOne: readonly string[];
}

/** The output of a command such as `ip route`. A long one is truncated. */
export interface Listing {
  readonly title: string;
  readonly lines: readonly string[];
}

export interface MapNamespace {
  readonly machine: number;
  /** `host`, `ingress_sbox`, `ovl-mynet`, `ctr-web.1` … */
  readonly name: string;
  readonly role: NamespaceRole;
  /** A description for the tooltip, such as the image of a container. */
  readonly note: string;
  /** Its routes and rules; empty if it was removed or its machine is off. */
  readonly listings: readonly Listing[];
}

export interface MapDevice {
  readonly namespace: number;
  readonly name: string;
  /** `nic`, `veth`, `bridge`, `vxlan` … */
  readonly kind: string;
  /** `192.168.200.10/24` */
  readonly addresses: readonly string[];
  readonly mac: string;
  readonly mtu: number;
  readonly isUp: boolean;
  /** It is down because of `ip link set`, whatever its link does. */
  readonly isDisabled?: true;
  readonly segment: number;
  /** The device was removed or renamed before the capture stopped. */
  readonly isRemoved: boolean;
}

/**
 * The direction of a frame at its device. UNCAPTURED is a packet that was dropped before any device captured
 * it.
 */
export const FRAME_IN = 0;
export const FRAME_OUT = 1;
export const FRAME_UNCAPTURED = 2;
/** A real capture that records no directions saw the frame. */
export const FRAME_SEEN = 3;

/** Starts the name of the namespace of a task or a pod. */
export const CONTAINER_PREFIX = /^(ctr|pod)-/;

/** Frames in time order, with one array per column. */
export interface FrameTable {
  /** The 1-based number among the held frames, which is that of the pcapng file for `stitch`; 0 for an uncaptured packet. */
  readonly number: readonly number[];
  readonly timeNs: readonly number[];
  readonly device: readonly number[];
  /** A `FRAME_*` constant. */
  readonly direction: readonly number[];
  readonly packet: readonly number[];
  readonly lengthBytes: readonly number[];
  /** The frame as tcpdump prints it. */
  readonly text: readonly string[];
  /** The number of bytes kept of each frame. `bytes` holds them concatenated, in base64. */
  readonly keptBytes: readonly number[];
  readonly bytes: string;
}

/** One step of the walk along a packet's journey: a captured frame and the decisions that follow it. */
export interface Step {
  /** Index in the journey's hops. */
  readonly hop: number;
  /** Index of the step's first decision in that hop. Its decisions end where the hop's next step starts. */
  readonly decision: number;
  /** -1 for the processing that precedes the hop's first frame, such as local output. */
  readonly frame: number;
  readonly device: number;
}

export interface Packet {
  /** Its `frame.packet_id`, if a pcapng file of a lab has it. */
  readonly id?: number;
  /** The packet travels towards the client. */
  readonly isReply: boolean;
  /** `SYN`, `PSH ACK, 78 bytes`, `echo request` … */
  readonly label: string;
  readonly mark: PacketMark;
  /** The comment of its frames in a lab with `calls`, such as `request 1: api > db:5432`. */
  readonly span?: string | undefined;
  /** The report lacks the packets of its connection just before it. */
  readonly followsOmission?: boolean;
  /** The journey of the copy that got farthest. Its `replies` are empty: they are packets of the connection. */
  readonly journey: Journey;
  readonly steps: readonly Step[];
  /** The device at which the journey ended. */
  readonly endDevice: number;
  readonly endNs: number;
  /** Real captures lose sight of it, but cannot show what dropped it. The message of its fate says where. */
  readonly isLastSeen?: boolean;
}

export interface Connection {
  /** `tcp`, `udp`, `icmp`, `arp` … */
  readonly protocol: string;
  /** The endpoints as the client sees them: `192.168.200.1:43210`. */
  readonly source: string;
  readonly target: string;
  /** The namespace of the first packet. */
  readonly namespace: number;
  /** The machine, container or service that has the target address; "" if unknown. */
  readonly targetName: string;
  readonly outcome: Outcome;
  /** It is a TCP connection that was opened before the capture started. */
  readonly isOlder?: boolean;
  /** The packet that explains the failure; -1 if there was none. */
  readonly keyPacket: number;
  /** A daemon or a kernel started it by itself: heartbeats, gossip, health checks, ARP. */
  readonly isBackground: boolean;
  /** It calls a control plane, as a node that joins does. */
  readonly isControl?: boolean;
  /** The cause of its failure, if its command has none: the connection outlived it. Otherwise null. */
  readonly cause: ReportCause | null;
  /** What happened to its key packet; null if it has none. */
  readonly symptom: Symptom | null;
  /** The command that started it. */
  readonly command: number;
  readonly packets: readonly number[];
  /** The number of its frames that the report omits. */
  readonly omittedFrames: number;
  /** The number of further connections of its command that failed in the same way, and that the report omits. */
  readonly omittedRepeats?: number;
}

/** A failed request. Repeats with the same cause are counted in one finding. */
export interface Finding {
  readonly capture: number;
  /** -1 if none of its packets was captured. */
  readonly connection: number;
  readonly command: number;
  /** The root cause; null if none is known. */
  readonly cause: ReportCause | null;
  readonly symptom: Symptom;
  /** The number of requests. */
  readonly count: number;
}
