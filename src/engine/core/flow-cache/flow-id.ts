/**
 * The values of `Skb.flow`, the tag that the flow cache puts on a packet.
 *
 * | value | meaning                                                                       |
 * | ----- | ----------------------------------------------------------------------------- |
 * | 0     | FLOW_NONE                                                                     |
 * | -1    | FLOW_WAITS_RECORDED                                                           |
 * | -2    | FLOW_WAITS_REPLAYED                                                           |
 * | -3    | FLOW_WAITS_SHARED                                                             |
 * | > 0   | a flow ID: bit 0 is {@link isInnerKnown}, the rest is {@link flowIdSerial}    |
 *
 * A flow ID names the cached flow that produced a packet. All packets with one ID have the same key fields, so
 * the next lookup point can use the ID as its key instead of reading the headers.
 */

import type { Skb } from "../skb.ts";

/** The packet has no tag. */
export const FLOW_NONE = 0;
/** The packet is in the backlog, and its recording continues when it leaves. */
export const FLOW_WAITS_RECORDED = -1;
/** The packet is in the backlog, and its replay continues when it leaves. */
export const FLOW_WAITS_REPLAYED = -2;
/** The packet is in the backlog, and looks for a shared path when it leaves. */
export const FLOW_WAITS_SHARED = -3;

/** Packs a flow ID. `serial` counts from 1. */
export function makeFlowId(serial: number, innerKnown: boolean): number {
  return 2 * serial + (innerKnown ? 1 : 0);
}

/** Returns the serial number of a flow ID, which is unique within a lab. */
export function flowIdSerial(flowId: number): number {
  return flowId >> 1;
}

/** Reports whether a flow ID also determines the headers inside the packet's tunnel. */
export function isInnerKnown(flowId: number): boolean {
  return (flowId & 1) !== 0;
}

/**
 * Returns 0 for an ordinary packet, 1 if its checksum is unfinished, and 2 for a GSO packet. Each class of a
 * connection is a flow of its own, because headers are rewritten differently for each.
 */
export function offloadClass({ csumStart, gsoSize }: Skb): number {
  if (csumStart === 0) return 0;
  return gsoSize === 0 ? 1 : 2;
}

/**
 * Returns the key for the flow ID of a packet, or its tag if it has no ID. A packet keeps its ID when it is
 * segmented, merged or checksummed, so the key includes its class.
 */
export function flowIdKey(skb: Skb): number {
  return skb.csumStart === 0 || skb.flow <= 0 ? skb.flow : skb.flow | (offloadClass(skb) << 28);
}
