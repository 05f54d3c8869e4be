/** Limits what capture files contain, like tcpdump's filter expression and `-s`. */
import { DEFAULT_SNAPLEN } from "./frame.ts";
import type { FramePredicate } from "./recorder.ts";

export interface CaptureLimits {
  /** The number of bytes that are written of each frame. */
  readonly snapLen: number;
  /** Sees the whole frame. Null accepts all frames. */
  readonly filter: FramePredicate | null;
}

export const NO_LIMITS: CaptureLimits = { snapLen: DEFAULT_SNAPLEN, filter: null };
