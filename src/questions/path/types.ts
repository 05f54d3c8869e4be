/** The options and the result of a path check, as plain JSON. */

import type { Cause, Rejection } from "../../inspect/types.ts";
import type { Judgement } from "../../lab/verdict.ts";
import type { Dependency } from "../../search/exchange/types.ts";
import type { Conditions } from "../conditions/types.ts";
import type { Fix } from "../explain/types.ts";

/** The options of `check`. They follow the flags of `meshwire check`. */
export interface PathOptions {
  /** The client, as `MACHINE[/NETNS]`. Default: the lab's only client. */
  readonly from?: string;
  /** The server, as `ADDRESS:PORT[/udp]` or `NAME:PORT[/udp]`. */
  readonly to: string;
  /** Asserts that a connection survives this much silence, such as `10m`, whichever end speaks next. */
  readonly minIdle?: string;
  /** Asserts that the client can hold this many connections. */
  readonly minConnections?: number;
  /** Asserts that the client can sustain this many new connections per second. */
  readonly minRate?: number;
  /** Asserts that every backend sees the client's own address. */
  readonly keepsAddress?: boolean;
}

/** A value of a NAT preset that its provider does not document. */
export interface AssumedValue {
  readonly machine: string;
  readonly preset: string;
  readonly key: string;
  readonly value: string;
}

/** The place and the setting behind a limit. */
export interface LimitOrigin {
  /** "" if no drop and no table entry shows the place. */
  readonly machine: string;
  readonly netns: string;
  /** A sysctl, the key of a gateway, a rule, or the reason of a drop. */
  readonly setting: string;
  readonly assumed: readonly AssumedValue[];
}

/** What the sender sees past a limit. `error` is a failed system call, or an ICMP error. */
export type LimitSymptom = "reset" | "error" | "silence";

export interface TimeLimit extends LimitOrigin {
  readonly seconds: number;
  /** The value of the setting, if it is shorter: a tunnel's own packets have extended the limit. */
  readonly timeoutSeconds?: number;
  /** True if the entry that expires is that of a tunnel's outer packets. */
  readonly isOfTunnel?: boolean;
  readonly symptom: LimitSymptom;
}

export interface Capacity extends LimitOrigin {
  /** False if the figure was calculated from the sizes and timeouts of tables. */
  readonly measured: boolean;
  readonly symptom: LimitSymptom;
}

export interface LargeTransfer {
  /** Whether 1 MB arrives over TCP, or datagrams of all tried sizes over UDP. */
  readonly request: boolean;
  readonly response: boolean;
  /** For UDP: the payload up to which datagrams arrive. */
  readonly datagramBytes?: { readonly request: number; readonly response: number };
  /** For UDP: where a larger datagram is lost. */
  readonly lostAt?: LimitOrigin;
  /** The machines that fragmented packets. A namespace of `ip netns add` is `MACHINE/NETNS`. */
  readonly fragmentedBy: readonly string[];
}

/** The limits of the worst backend that works. A null limit means that none was found. */
export interface PathLimits {
  /** The backends that answer, as `MACHINE[/NETNS]:PORT`. */
  readonly backends: readonly string[];
  readonly clientAddress: {
    readonly kept: boolean;
    readonly seen: readonly string[];
    /** The places that translate it, as `MACHINE[/NETNS]`, in the order of the path. */
    readonly changedBy: readonly string[];
  };
  readonly largeTransfer: LargeTransfer;
  readonly idle: {
    /** The limit on a silence after which the client, or the server, sends first. */
    readonly clientFirst: TimeLimit | null;
    readonly serverFirst: TimeLimit | null;
    /** For UDP: `serverFirst` after several exchanges instead of one. Absent if no entry can make it differ. */
    readonly stream?: TimeLimit | null;
    /** The longest silence that was tested. */
    readonly examinedSeconds: number;
    /** For TCP: the client's `net.ipv4.tcp_keepalive_time`. */
    readonly keepaliveSeconds?: number;
  };
  /** The limit on a half-closed TCP connection. */
  readonly halfClosed: TimeLimit | null;
  /** The limit on open connections. */
  readonly connections: (Capacity & { readonly count: number }) | null;
  /** The limit on new connections. */
  readonly rate: (Capacity & { readonly perSecond: number }) | null;
  /** For each machine in the middle that has state: whether a connection survives its loss, by the next speaker. */
  readonly stateLoss: readonly {
    readonly machine: string;
    /** Set for a namespace of `ip netns add`, which loses its state alone. */
    readonly netns?: string;
    readonly clientFirst: boolean;
    readonly serverFirst: boolean;
    /** The longest wait of a connection that survived. Absent below one second. */
    readonly stallSeconds?: number;
  }[];
  /** The rows whose experiments could not finish. Their values mean nothing, and `doubts` has the reason. */
  readonly undecided: readonly PathRow[];
}

export type PathRow =
  | "largeTransfer"
  | "clientFirst"
  | "serverFirst"
  | "stream"
  | "halfClosed"
  | "connections"
  | "rate"
  | "stateLoss";

export interface PathAssertion {
  /** The flag and its value, such as `--min-idle 600s`. */
  readonly name: string;
  /** Null if it is undecided. */
  readonly holds: boolean | null;
}

/** The result of `check`. `ok` is false if a backend fails, a TCP transfer stalls or an assertion fails. */
export interface PathCheck extends Judgement {
  /** True if the verdict is `true`. */
  readonly ok: boolean;
  readonly from: string;
  /** The address that was called, as `ADDRESS:PORT/PROTOCOL`. A name with several addresses stays a name. */
  readonly to: string;
  /** Null if no backend answers. */
  readonly path: PathLimits | null;
  /** Those that `explain` gives for the same connection. */
  readonly causes: readonly Cause[];
  /** Its fix; null if the connection works, or if no change without a cost helped. */
  readonly fix: Fix | null;
  /** Why a connection that fails has no fix, as a clause. */
  readonly obstacle?: string;
  /** As for `explain`. */
  readonly rejected?: readonly Rejection[];
  readonly assertions: readonly PathAssertion[];
  /** True if the server may be a proxy. The limits and assertions cover nothing behind it. */
  readonly endsAtProxy: boolean;
  /** The assumed values on which the limits and the verdict rest. */
  readonly assumed: readonly AssumedValue[];
  /** Its segments have no random loss, jitter or reordering, because the check turns those off. */
  readonly conditions: Conditions;
  /** What a real network can still break. Null if the check fails, or if no complete exchange works. */
  readonly dependencies: readonly Dependency[] | null;
  /** For a path in a cluster: the ports that real firewalls must admit too, such as `4789/udp`. Empty for a single node. */
  readonly assumedPorts?: readonly string[];
  readonly warnings: readonly string[];
}
