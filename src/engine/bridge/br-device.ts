/** The bridge's own network device (net/bridge/br_device.c). */

import { countTx } from "../core/dev.ts";
import { rec } from "../core/flow-cache/recorder.ts";
import { type DeviceOps, IFF_BROADCAST, IFF_MULTICAST, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import type { Skb } from "../core/skb.ts";
import { ETH_HLEN, ETH_P_ARP, ethDstHi, ethDstLo, ethType } from "../wire/ethernet.ts";
import { brSuppressArp } from "./br-arp-proxy.ts";
import { brFdbFind } from "./br-fdb-local.ts";
import { BR_PKT_BROADCAST, BR_PKT_MULTICAST, BR_PKT_UNICAST, brFlood, brForward } from "./br-forward.ts";
import { brDelIf, brWatchPorts } from "./br-if.ts";
import { brHandleFrameFinish } from "./br-input.ts";
import { brNfDevXmit } from "./br-netfilter.ts";
import { BR_STATE_DISABLED, Bridge, bridgeOf } from "./br-private.ts";
import { brPortCarrierCheck, brPortStateSelection, brStpDisablePort } from "./br-stp.ts";
import { brAllowedIngress, brVlanAdd } from "./br-vlan.ts";

const bridgeOps: DeviceOps = {
  kind: "bridge",
  reads: "path",
  vlanTx: true,
  xmit: brDevXmit,
  open: brDevOpen,
  stop: brDevStop,
  uninit: brDevUninit,
};

/**
 * Creates a bridge in the down state. Its MAC address (upper 16 and lower 32 bits) is replaced when the first
 * port is added. Throws EEXIST if the name is in use.
 */
export function brNewlink(ns: NetNs, name: string, addrHi: number, addrLo: number, ifindex = 0): NetDevice {
  brWatchPorts(ns);
  const dev = ns.addDevice(name, bridgeOps, IFF_BROADCAST | IFF_MULTICAST, 1500, ifindex);
  dev.addrHi = addrHi;
  dev.addrLo = addrLo;
  dev.addrAssign = 1;
  const br = new Bridge(dev);
  dev.priv = br;
  // It has a carrier until it gets a port or a MAC address.
  dev.operState = "UNKNOWN";
  brVlanAdd(br, null, br.defaultPvid, true, true);
  return dev;
}

function brDevOpen(dev: NetDevice): void {
  const br = bridgeOf(dev)!;
  br.openedNs = dev.ns.kernel.sim.now;
  for (let i = br.ports.length - 1; i >= 0; i--) brPortCarrierCheck(br.ports[i]);
}

function brDevStop(dev: NetDevice): void {
  const br = bridgeOf(dev)!;
  for (let i = br.ports.length - 1; i >= 0; i--)
    if (br.ports[i].state !== BR_STATE_DISABLED) brStpDisablePort(br.ports[i]);
  if (br.ports.length > 0) brPortStateSelection(br);
}

function brDevUninit(dev: NetDevice): void {
  const br = bridgeOf(dev)!;
  while (br.ports.length > 0) brDelIf(br, br.ports[0].dev);
}

/** Transmits a locally generated frame (br_dev_xmit). `data` is at the Ethernet header. */
function brDevXmit(skb: Skb, dev: NetDevice): void {
  const br = dev.priv as Bridge;
  const dnated = skb.nfBridge === null ? null : brNfDevXmit(skb);
  if (dnated !== null) {
    brHandleFrameFinish(skb, dnated);
    return;
  }
  countTx(dev, skb.length);
  const { view, data } = skb;
  skb.macOff = data;
  skb.data = data + ETH_HLEN;
  const dstHi = ethDstHi(view, data);
  const dstLo = ethDstLo(view, data);
  const vid = br.vlanFiltering ? brAllowedIngress(br, br.vlans, skb) : 0;
  if (vid < 0) return;
  if ((dstHi & 0x100) !== 0) {
    const broadcast = dstHi === 0xffff && dstLo === -1;
    const answered = ethType(view, skb.macOff) === ETH_P_ARP && brSuppressArp(skb, br, null, vid);
    brFlood(br, null, skb, broadcast ? BR_PKT_BROADCAST : BR_PKT_MULTICAST, false, answered);
    return;
  }
  const entry = brFdbFind(br, dstHi, dstLo, vid);
  if (rec !== null && entry?.ages) rec.expireAt(entry.updatedNs + br.ageingNs);
  if (entry === null) brFlood(br, null, skb, BR_PKT_UNICAST, false);
  else brForward(entry.port, null, skb, false);
}
