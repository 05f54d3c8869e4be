/** Address learning from received VXLAN frames (vxlan_snoop in drivers/net/vxlan/vxlan_core.c). */

import { DROP } from "../core/drop-reason.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { Skb } from "../core/skb.ts";
import { NUD_REACHABLE } from "../inet/neighbour.ts";
import { formatMac } from "../wire/address.ts";
import { ethSrcHi, ethSrcLo } from "../wire/ethernet.ts";
import { formatIp, ipNeedsZone } from "../wire/ip-address.ts";
import { VxlanRdst } from "./vxlan-fdb.ts";
import type { VxlanDev } from "./vxlan-private.ts";

/**
 * Learns that the source of the frame at `macOff` is reachable through the VTEP `srcIp`. Returns true if the
 * frame must be dropped, because its source is invalid or a static entry maps it to another VTEP.
 */
export function vxlanSnoop(vxlan: VxlanDev, skb: Skb, srcIp: number): boolean {
  const { dev, fdb } = vxlan;
  const { view, macOff } = skb;
  const hi = ethSrcHi(view, macOff);
  const lo = ethSrcLo(view, macOff);
  if (!isValidSource(hi, lo)) return true;
  const { sim, vxlanRefreshesOnReceive } = dev.ns.kernel;
  const entry = fdb.findMac(hi, lo, sim, vxlanRefreshesOnReceive);
  if (entry === null) {
    if (vxlan.isFdbFull) {
      if (rec !== null) rec.abort("a full FDB");
      return false;
    }
    dev.ns.kernel.invalidateFlows();
    fdb.create(hi, lo, newRemote(vxlan, srcIp), NUD_REACHABLE, sim.now);
    return false;
  }
  const rdst = entry.remotes[0];
  // Only a link-local source has a device, so no other equals a remote with `via`.
  if (rdst.ip === srcIp && (rdst.via === null || ipNeedsZone(srcIp))) return false;
  if (entry.isStatic) return true;
  const from = formatIp(rdst.ip);
  dev.ns.kernel.printkRatelimited(
    `${dev.name}: ${formatMac(hi, lo)} migrated from ${from} to ${formatIp(srcIp)}`,
  );
  dev.ns.kernel.invalidateFlows();
  rdst.ip = srcIp;
  entry.updatedNs = sim.now;
  return false;
}

/** Drops a frame that {@link vxlanSnoop} has rejected, and names both VTEPs in its trace. */
export function dropFromWrongVtep({ dev, fdb }: VxlanDev, skb: Skb, srcIp: number): void {
  const { view, macOff, trace } = skb;
  const hi = ethSrcHi(view, macOff);
  const lo = ethSrcLo(view, macOff);
  const entry = isValidSource(hi, lo) ? fdb.findMac(hi, lo, dev.ns.kernel.sim, false) : null;
  skb.drop(DROP.VXLAN_WRONG_VTEP);
  if (entry !== null) trace?.noteVteps(srcIp, entry.remotes[0].ip);
}

const isValidSource = (hi: number, lo: number): boolean => (hi & 0x100) === 0 && (hi !== 0 || lo !== 0);

function newRemote(vxlan: VxlanDev, ip: number): VxlanRdst {
  return new VxlanRdst(ip, vxlan.cfg.dstPort, vxlan.cfg.vni);
}
