/** Packet classification (cls_api.c) by header bytes (cls_u32.c) or by mark (cls_fw.c). */

import { applyLazyEncap } from "../core/flow-cache/lazy-encap.ts";
import type { Skb } from "../core/skb.ts";
import { requireCiphertext } from "../core/stand-in-cipher.ts";
import { isVlanProtocol } from "../core/vlan.ts";
import { ETH_P_IP } from "../wire/ethernet.ts";
import { IP_HLEN, ipTos } from "../wire/ipv4.ts";
import { vlanInnerType } from "../wire/vlan.ts";
import { frameType, networkOffset } from "./frame.ts";

const ETH_P_ALL = 3;

/** A match on the int32 at `off` bytes after the link-layer header. */
export interface U32Key {
  readonly value: number;
  readonly mask: number;
  readonly off: number;
  /** The number of packets that matched. */
  hits: number;
}

export interface Filter {
  readonly kind: "u32" | "fw" | "matchall";
  /** The EtherType, or ETH_P_ALL. */
  readonly protocol: number;
  readonly priority: number;
  readonly classId: number;
  /** For `u32`, the keys that must all match. */
  readonly keys: readonly U32Key[];
  /** For `fw`, the mark to match. */
  readonly mark: number;
  /** For `u32`, the hash table and node numbers that `tc` shows. */
  readonly table: number;
  readonly node: number;
  /** For `u32`, the numbers of packets examined and matched. */
  examined: number;
  matched: number;
}

function matches(filter: Filter, skb: Skb): boolean {
  const { view, tail, mark } = skb;
  if (filter.kind === "matchall") return true;
  if (filter.kind === "fw") return mark !== 0 && mark === filter.mark;
  const network = networkOffset(skb);
  filter.examined++;
  for (const key of filter.keys) {
    const { value, mask, off } = key;
    if (network + off + 4 > tail) return false;
    if (off >= IP_HLEN) {
      applyLazyEncap(skb);
      requireCiphertext(skb);
    }
    if (((view.getInt32(network + off) ^ value) & mask) !== 0) return false;
    key.hits++;
  }
  filter.matched++;
  return true;
}

/** The filters of one parent, in priority order. */
export class FilterList {
  readonly filters: Filter[] = [];

  add(filter: Filter): void {
    const { filters } = this;
    const at = filters.findIndex(({ priority }) => priority > filter.priority);
    filters.splice(at < 0 ? filters.length : at, 0, filter);
  }

  /** Returns the class ID of the first matching filter, or 0. */
  classify(skb: Skb): number {
    if (this.filters.length === 0) return 0;
    const type = frameType(skb);
    const protocol = isVlanProtocol(type) ? vlanInnerType(skb.view, networkOffset(skb)) : type;
    for (const filter of this.filters)
      if ((filter.protocol === ETH_P_ALL || filter.protocol === protocol) && matches(filter, skb))
        return filter.classId;
    return 0;
  }
}

/** The priority for each TOS value (ip_tos2prio). */
const TOS_PRIORITY = [0, 0, 0, 0, 2, 2, 2, 2, 6, 6, 6, 6, 4, 4, 4, 4];

/** Returns skb->priority, or the priority derived from the TOS if that is unset. */
export function priorityOf(skb: Skb): number {
  if (skb.priority !== 0 || frameType(skb) !== ETH_P_IP) return skb.priority;
  return TOS_PRIORITY[(ipTos(skb.view, networkOffset(skb)) & 0x1e) >> 1];
}
