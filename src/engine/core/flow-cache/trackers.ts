/**
 * Runs the segment trackers and rate limits of a flow. A replay first checks the packet with all of them, then
 * updates them.
 */
import type { Skb } from "../skb.ts";
import type { FlowActions } from "./actions.ts";
import { type FlowTable, T_EXPIRES } from "./table.ts";

/** Reports whether all trackers of an entry expect this packet, and its rate limits give the recorded results. */
export function isExpected(
  table: FlowTable,
  e: number,
  { trackers, limits, owners, shape }: FlowActions,
  skb: Skb,
  nowNs: number,
): boolean {
  for (let i = 0; i < limits.length; i++) {
    const { bucket, off, conforms } = limits[i];
    if (bucket.conforms(nowNs, skb.tail - off) === conforms) continue;
    // A flow that has emptied a bucket usually keeps it empty, so that is the result to record.
    if (conforms) table.times[(e >> 1) + T_EXPIRES] = nowNs;
    return false;
  }
  if (trackers.length > 0 && !trackers[0].tracker.read(skb, shape.l4)) return false;
  for (let i = 0; i < trackers.length; i++) {
    const { tracker, context, owner, dir } = trackers[i];
    if (!tracker.expects(context, table.ownerOf(e, owner, owners), dir)) return false;
  }
  return true;
}

/** Updates the trackers and rate limits with the packet that {@link isExpected} last accepted. */
export function updateTrackers(
  table: FlowTable,
  e: number,
  { trackers, limits, owners }: FlowActions,
  skb: Skb,
): void {
  for (let i = 0; i < limits.length; i++)
    if (limits[i].conforms) limits[i].bucket.take(skb.tail - limits[i].off);
  for (let i = 0; i < trackers.length; i++) {
    const { tracker, context, owner, dir } = trackers[i];
    tracker.follow(context, table.ownerOf(e, owner, owners), dir);
  }
}
