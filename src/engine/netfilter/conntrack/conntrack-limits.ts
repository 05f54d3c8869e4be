/** Conntrack settings that all namespaces of a kernel share, such as nf_conntrack_max. */

import type { Kernel } from "../../core/kernel.ts";
import type { NatFtp } from "./helper/ftp.ts";
import type { NatTftp } from "./helper/tftp.ts";

const DEFAULT_MAX = 65536;
/** Number of hash buckets in which Linux looks for an entry to evict. */
const NF_CT_EVICTION_RANGE = 8;

export class ConntrackLimits {
  /** Maximum number of entries per namespace. 0 means no limit. */
  max = DEFAULT_MAX;
  expectMax = 1024;
  buckets = 65536;
  /** Number of event listeners in all namespaces. New connections get an event cache while there is one. */
  listeners = 0;
  /** The NAT helpers, which their modules install. */
  natFtp: NatFtp | null = null;
  natTftp: NatTftp | null = null;

  /** Returns the mean number of entries that an eviction examines in a table of `count`. Each is hashed twice. */
  evictionCandidates(count: number): number {
    return (2 * NF_CT_EVICTION_RANGE * count) / this.buckets;
  }

  /** Logs that a packet was dropped because the table is full. */
  warnFull(kernel: Kernel): void {
    kernel.printkRatelimited("nf_conntrack: nf_conntrack: table full, dropping packet");
  }
}
