/**
 * Test cases of the IPVS oracle as plain data: a director with its NICs and virtual services, and the
 * commands and frames to apply.
 */

export type Step =
  /** A command on the director, whose output is compared. */
  | { readonly kind: "run"; readonly run: string }
  /** A listing, or `cat` of a file under /proc/net. Times in the output may differ slightly. */
  | { readonly kind: "ask"; readonly run: string }
  /** A pause. */
  | { readonly kind: "wait"; readonly seconds: number }
  /** Waits until the estimator has run and the displayed counters change. */
  | { readonly kind: "tick" }
  /** One packet from a station, as one or more hex-encoded frames. */
  | {
      readonly kind: "send";
      readonly flow: string;
      readonly nic: number;
      readonly frames: readonly string[];
      readonly note: string;
      readonly rest?: boolean;
    }
  /** A datagram from a socket on the director. */
  | {
      readonly kind: "local";
      readonly flow: string;
      readonly sport: number;
      readonly dst: string;
      readonly dport: number;
      readonly size: number;
      readonly rest?: boolean;
    }
  | Reply
  | IcmpError;

/**
 * A reply from the backend ("b") or client ("c") to its last packet of the flow. Skipped if it received none.
 */
export interface Reply {
  readonly kind: "reply";
  readonly flow: string;
  readonly at: "b" | "c";
  /** TCP flag bits. */
  readonly flags: number;
  /** Payload length; defaults to that of the received packet. */
  readonly size?: number;
  readonly ttl?: number;
  readonly df?: boolean;
  /** If set, the reply is split into two fragments at this offset. */
  readonly cut?: number;
  readonly note: string;
  readonly rest?: boolean;
}

/** An ICMP error about the last packet that the backend or client received. */
export interface IcmpError {
  readonly kind: "icmp";
  readonly flow: string;
  readonly at: "b" | "c";
  readonly type: number;
  readonly code: number;
  /** Number of quoted bytes; defaults to 28. */
  readonly quote?: number;
  /** Flip one bit, so that the checksum fails. */
  readonly damaged?: boolean;
  readonly rest?: boolean;
}

export interface Case {
  readonly name: string;
  readonly seed: number;
  readonly nics: number;
  /** Input for `ip -batch` on the director. */
  readonly ip: readonly string[];
  readonly sysctl: readonly (readonly [string, string])[];
  /** Input for iptables-restore, or "". */
  readonly restore: string;
  /** Input for `ipvsadm -R`. */
  readonly services: readonly string[];
  readonly steps: readonly Step[];
}

/** The result of a step: command output, frames by NIC, or null if the step was skipped. */
export type StepResult =
  { readonly status: number; readonly out: string } | readonly (readonly [number, string])[] | null;

/** The result and duration of a step on the real kernel. */
export interface RecordedStep {
  readonly ms: number;
  readonly answer: StepResult;
}

/** A case with the results recorded on the real kernel. */
export interface RecordedCase {
  readonly case: Case;
  readonly real: readonly RecordedStep[];
}
