/** The part of kube-proxy that depends on its mode. */

import { SEC } from "../../engine/sim/sim.ts";
import type { ServicePort } from "./service-ports.ts";

/** kube-proxy writes all of its rules at least this often (FullSyncPeriod). */
export const FULL_SYNC_NS = 3600 * SEC;

/** One change that a node needs. Without calling it, it shows that the node differs from the Services. */
export type Change = () => void;

export interface Proxier {
  /** Unless `isFull` is set, the chains of unchanged Services keep their rules. */
  program(ports: readonly ServicePort[], isFull: boolean): void;
  /** Returns the longest time until kube-proxy restores its rules, in ns, or null if they are intact. */
  repairsWithinNs(): number | null;
  /** Ends the work that it does between synchronizations. */
  stop?(): void;
}
