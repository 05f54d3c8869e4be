/** Reads and marks the frames in a qdisc. Those of a layer 3 tunnel have no link-layer header. */

import { FLOW_NONE } from "../core/flow-cache/flow-id.ts";
import { applyLazyEncap } from "../core/flow-cache/lazy-encap.ts";
import { tracedHeaders, traceHeaderChanges } from "../core/header-trace.ts";
import type { Skb } from "../core/skb.ts";
import { ipEcnSetCe } from "../wire/ecn.ts";
import { ETH_P_IP, ETH_P_IPV6, ethType, isIpEtherType } from "../wire/ethernet.ts";

/** Returns the buffer offset of the header that follows the link-layer header. */
export const networkOffset = ({ data, dev }: Skb): number => data + dev!.hardHeaderLen;

/** Returns the frame's EtherType. */
export const frameType = ({ view, data, dev, protocol }: Skb): number =>
  dev!.hardHeaderLen !== 0 ? ethType(view, data) : protocol === ETH_P_IPV6 ? ETH_P_IPV6 : ETH_P_IP;

/** Signals congestion in an ECN-capable packet, and returns false for any other (INET_ECN_set_ce). */
export function markCongestion(skb: Skb): boolean {
  if (!isIpEtherType(frameType(skb))) return false;
  applyLazyEncap(skb);
  const ip = networkOffset(skb);
  const headers = tracedHeaders(skb, ip);
  if (!ipEcnSetCe(skb.view, ip)) return false;
  if (headers !== null) traceHeaderChanges(skb, ip, headers);
  skb.flow = FLOW_NONE;
  return true;
}

/** Reports whether TCP Small Queues limits the sender of a frame. */
export const isLocalTcp = ({ sender }: Skb): boolean => sender?.startPacing !== undefined;
