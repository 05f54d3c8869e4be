/** Where the time of a transfer went, as plain JSON. */

/**
 * - `rate`: the busiest link or shaper on the path sent the transfer's packets.
 * - `encryption`: the same for a CPU that decrypts them.
 * - `queue`: the transfer waited there behind other traffic.
 *
 * In the remaining time that place was idle, because the sender waited:
 * - `receive-window`, `send-buffer`: for a buffer that cannot grow.
 * - `loss`: for a timeout, or for a congestion window that losses had cut.
 * - `round-trips`: for the handshake, for slow start, or for its pacing.
 * - `application`: for a program to write or to read.
 */
export type TimeKind =
  "rate" | "encryption" | "queue" | "receive-window" | "send-buffer" | "loss" | "round-trips" | "application";

export interface TimePart {
  readonly kind: TimeKind;
  /** Its fraction of the time, from 0 to 1. */
  readonly share: number;
  /** The machine that has the link, rule or setting. */
  readonly machine: string;
  /** A noun phrase with that link, rule or setting. */
  readonly cause: string;
  /** The same in a few words, such as `loss on wan`. */
  readonly label: string;
  /** Present if that link is on the return path. */
  readonly carriesAcks?: true;
}

/** The parts of at least 1%. The first is the limit: the bottleneck if it was full, and otherwise what kept it idle most. */
export type TimeAccount = readonly TimePart[];

/** The TCP connections of a command. */
export interface RequestTime {
  /** From the first handshake to the last acknowledgement. */
  readonly durationMs: number;
  /** Received in both directions. */
  readonly bytes: number;
  readonly account: TimeAccount;
}
