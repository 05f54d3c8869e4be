/** The bridge's receive path (net/bridge/br_input.c). `data` is after the Ethernet header throughout. */

import { countRx, deliverSkb, netifReceiveSkb } from "../core/dev.ts";
import { DROP, type DropReason } from "../core/drop-reason.ts";
import type { PendingCounters } from "../core/flow-cache/actions.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import type { NetDevice } from "../core/net-device.ts";
import { PACKET_HOST, type Skb } from "../core/skb.ts";
import { ETH_P_ARP, ethDstHi, ethDstLo, ethSrcHi, ethSrcLo } from "../wire/ethernet.ts";
import { brSuppressArp } from "./br-arp-proxy.ts";
import type { FdbEntry } from "./br-fdb.ts";
import { brFdbFind, brFdbUpdate } from "./br-fdb-local.ts";
import { BR_PKT_BROADCAST, BR_PKT_MULTICAST, BR_PKT_UNICAST, brFlood, brForward } from "./br-forward.ts";
import { brCheckLoop } from "./br-loop.ts";
import { brNfLocalIn, brNfPreRouting } from "./br-netfilter.ts";
import { BR_STATE_FORWARDING, type Bridge, type BridgePort } from "./br-private.ts";
import { brAllowedEgress, brAllowedIngress, brHandleVlan, brVlanOf } from "./br-vlan.ts";

/** The link-local group addresses 01:80:c2:00:00:0X, which a bridge does not forward (IEEE 802.1D). */
const GROUP_HI = 0x0180;
const GROUP_LO = 0xc2000000 | 0;
const ETH_PAUSE = 1;
const ETH_STP = 0;
/** The groups of customers, which a provider bridge forwards (BR_GROUPFWD_8021AD). */
const GROUPFWD_8021AD = 0xb801;

/** Handles a frame received on a port (br_handle_frame). Consumes the packet. */
export function brHandleFrame(skb: Skb, dev: NetDevice): void {
  const port = dev.bridgePort as BridgePort;
  const { view, macOff } = skb;
  const srcHi = ethSrcHi(view, macOff);
  if ((srcHi & 0x100) !== 0 || (srcHi === 0 && ethSrcLo(view, macOff) === 0)) {
    skb.drop(DROP.BRIDGE_NO_PORT);
    return;
  }
  const dstHi = ethDstHi(view, macOff);
  const dstLo = ethDstLo(view, macOff);
  if (dstHi === GROUP_HI && (dstLo & ~15) === GROUP_LO && !forwardsGroup(port, dstLo & 15)) {
    if ((dstLo & 15) === ETH_PAUSE) skb.drop(DROP.BRIDGE_LINK_LOCAL);
    else brHandleLocal(skb, port);
    return;
  }
  if (port.state !== BR_STATE_FORWARDING) {
    skb.drop(DROP.BRIDGE_NO_PORT);
    return;
  }
  const bridge = port.br.dev;
  if (dstHi === bridge.addrHi && dstLo === bridge.addrLo) skb.pktType = PACKET_HOST;
  const from = bridge.ns.kernel.bridgeNetfilter ? brNfPreRouting(skb, port) : port;
  if (from !== null) brHandleFrameFinish(skb, from);
}

/**
 * Reports whether to forward a link-local group address. STP frames pass because STP is off; others need
 * group_fwd_mask.
 */
function forwardsGroup(port: BridgePort, address: number): boolean {
  if (address === ETH_STP) return true;
  const { br } = port;
  const required = br.isProvider ? GROUPFWD_8021AD & ~(1 << br.group) : 0;
  return ((required | br.groupFwdMask | port.groupFwdMask) & (1 << address)) !== 0;
}

/** Delivers a link-local frame to the port's own device (br_handle_local_finish, RX_HANDLER_PASS). */
function brHandleLocal(skb: Skb, port: BridgePort): void {
  const { view, macOff } = skb;
  const { br, vlans } = port;
  const vid = br.vlanFiltering ? brVlanOf(br, vlans, skb) : 0;
  const learns = port.learning && port.state === BR_STATE_FORWARDING && !br.noLinkLocalLearn;
  if (learns && (!br.vlanFiltering || vlans.has(vid)))
    brFdbUpdate(br, port, ethSrcHi(view, macOff), ethSrcLo(view, macOff), vid);
  deliverSkb(skb, port.dev);
}

/**
 * Learns the source address, then forwards, floods or delivers the frame (br_handle_frame_finish). Consumes
 * the packet.
 */
export function brHandleFrameFinish(skb: Skb, port: BridgePort): void {
  const { br } = port;
  const bridge = br.dev;
  const vid = br.vlanFiltering ? brAllowedIngress(br, port.vlans, skb) : 0;
  if (vid < 0 || (port.locked && !passesLock(skb, port, vid))) return;
  const { view, macOff } = skb;
  if (port.learning) brFdbUpdate(br, port, ethSrcHi(view, macOff), ethSrcLo(view, macOff), vid);
  const dstHi = ethDstHi(view, macOff);
  const dstLo = ethDstLo(view, macOff);
  const localRcv = bridge.isPromiscuous;
  if ((dstHi & 0x100) !== 0) {
    if (!brCheckLoop(skb, port, true)) return;
    const broadcast = dstHi === 0xffff && dstLo === -1;
    if (!broadcast) bridge.rxMulticast++;
    const answered = skb.protocol === ETH_P_ARP && brSuppressArp(skb, br, port, vid);
    const reason = brFlood(br, port, skb, broadcast ? BR_PKT_BROADCAST : BR_PKT_MULTICAST, true, answered);
    brPassFrameUp(skb, br, localRcv, reason);
    return;
  }
  const entry = brFdbFind(br, dstHi, dstLo, vid);
  if (entry?.local) {
    brPassFrameUp(skb, br, false, DROP.BRIDGE_VLAN_FILTERED);
    return;
  }
  if (!brCheckLoop(skb, port, entry === null)) return;
  if (entry === null) brFlood(br, port, skb, BR_PKT_UNICAST, localRcv);
  else {
    entry.usedNs = bridge.ns.kernel.sim.now;
    if (rec !== null) {
      rec.countShared(touchUsed, entry);
      if (entry.ages) rec.expireAt(entry.updatedNs + br.ageingNs);
    }
    brForward(entry.port, port, skb, localRcv);
  }
  if (localRcv) brPassFrameUp(skb, br, true, DROP.BRIDGE_NO_EGRESS);
}

/** Drops a frame, and returns false, unless the FDB has its source on the locked port. */
function passesLock(skb: Skb, port: BridgePort, vid: number): boolean {
  if (rec !== null) rec.abort("a locked bridge port");
  const entry = brFdbFind(port.br, ethSrcHi(skb.view, skb.macOff), ethSrcLo(skb.view, skb.macOff), vid);
  if (entry !== null && entry.port === port && !entry.local) return true;
  skb.drop(DROP.BRIDGE_PORT_LOCKED);
  return false;
}

function touchUsed(entry: FdbEntry, { lastNs }: PendingCounters): void {
  if (lastNs > entry.usedNs) entry.usedNs = lastNs;
}

/**
 * Delivers a frame to the bridge device (br_pass_frame_up). `promisc` is true if promiscuous mode selected
 * it. `reason` applies if the bridge is not in the frame's VLAN.
 */
function brPassFrameUp(skb: Skb, br: Bridge, promisc: boolean, reason: DropReason): void {
  const bridge = br.dev;
  countRx(bridge, skb.length);
  if (br.vlanFiltering) {
    if (!bridge.isPromiscuous && !brAllowedEgress(br.vlans, skb)) {
      skb.dev = bridge;
      skb.drop(reason);
      return;
    }
    brHandleVlan(br.vlans, skb);
  }
  if (bridge.ns.kernel.bridgeNetfilter && !brNfLocalIn(skb, bridge.ns, promisc)) return;
  skb.dev = bridge;
  netifReceiveSkb(skb);
}
