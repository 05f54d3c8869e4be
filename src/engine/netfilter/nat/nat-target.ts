/**
 * The kind of rule that chose a translation. Linux forgets it after the first packet. A connection keeps it here, so
 * that traces name the translation of every packet alike.
 */

/** SNAT or DNAT, also in an entry that `conntrack -I` created. */
export const NAT_PLAIN = 0;
export const NAT_MASQUERADE = 1;
export const NAT_REDIRECT = 2;
export const NAT_NETMAP = 3;
/** No rule matched, but another connection had the same reply tuple. */
export const NAT_CLASH = 4;
export type NatTargetKind = 0 | 1 | 2 | 3 | 4;

const NAMES = ["", "MASQUERADE", "REDIRECT", "NETMAP", "port clash SNAT"];
const KIND_BITS = 4;

/** Returns the bits of `Conn.natTargets` for the translation of the source or the destination. */
export function natTargetBits(kind: NatTargetKind, isSource: boolean): number {
  return isSource ? kind << KIND_BITS : kind;
}

/** Names one of the two translations in `Conn.natTargets`. */
export function natTargetName(bits: number, isSource: boolean): string {
  return isSource ? NAMES[bits >> KIND_BITS] || "SNAT" : NAMES[bits & ((1 << KIND_BITS) - 1)] || "DNAT";
}
