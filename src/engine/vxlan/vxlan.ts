/**
 * The life cycle of a VXLAN device and its socket (drivers/net/vxlan/vxlan_core.c, RFC 7348). The packet
 * paths are in vxlan-xmit.ts and vxlan-rcv.ts.
 */

import { SysError } from "../../util/errors.ts";
import { type DeviceOps, IFF_BROADCAST, IFF_MULTICAST, type NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import { NUD_PERMANENT, NUD_REACHABLE } from "../inet/neighbour.ts";
import { UdpSock } from "../socket/udp-sock.ts";
import { ip6IsLinkLocal, ipFamily } from "../wire/ip-address.ts";
import { VxlanRdst } from "./vxlan-fdb.ts";
import { vxlanMulticastJoin, vxlanMulticastLeave } from "./vxlan-multicast.ts";
import {
  type VxlanConfig,
  VxlanDev,
  VxlanSock,
  vxlanHeadroom,
  vxlanNetOf,
  vxlanOf,
  vxlanSockKey,
} from "./vxlan-private.ts";
import { vxlanRcv } from "./vxlan-rcv.ts";
import { vxlanXmit } from "./vxlan-xmit.ts";

const vxlanOps: DeviceOps = {
  kind: "vxlan",
  reads: "path",
  keepsDst: true,
  xmit: vxlanXmit,
  open: vxlanOpen,
  stop: vxlanStop,
  uninit: vxlanUninit,
  // It follows neither the carrier nor the MTU (vxlan_netdevice_event).
  lowerChanged: (dev, _lower, event) => {
    if (event === "moving") dev.ns.removeDevice(dev);
  },
};

const MIN_MTU = 68;
const MAX_MTU = 65535;

/** Returns the largest MTU that fits the lower device. A later change of that device leaves the MTU as it is. */
export function vxlanMaxMtu({ lower, family }: VxlanConfig): number {
  return lower === null ? MAX_MTU : Math.max(MIN_MTU, lower.mtu - vxlanHeadroom(family));
}

/**
 * Creates a device in the down state, with `ns` as its permanent underlay. The caller sets its address.
 * An `mtu` of 0 selects the default, and one that the lower device cannot carry is reduced (vxlan_config_apply).
 * Throws EEXIST if the name, or the VNI on that port, is in use, and EINVAL for an unsuitable address or MTU.
 */
export function vxlanNewlink(
  ns: NetNs,
  name: string,
  cfg: VxlanConfig,
  mtu: number,
  ifindex: number,
): NetDevice {
  if (!ns.kernel.modules.request("vxlan")) throw new SysError("EOPNOTSUPP", "Error: Unknown device type.");
  if (mtu !== 0 && (mtu < MIN_MTU || mtu > MAX_MTU))
    throw new SysError("EINVAL", `Error: MTU must be between ${MIN_MTU} and ${MAX_MTU}.`);
  if (cfg.portMax < cfg.portMin) throw new SysError("EINVAL", "Error: Invalid source port range.");
  checkAddresses(cfg);
  const net = vxlanNetOf(ns);
  for (const { cfg: other } of net.devs)
    if (other.vni === cfg.vni && vxlanSockKey(other) === vxlanSockKey(cfg))
      throw new SysError("EEXIST", "Error: A VXLAN device with the specified VNI already exists.");
  const fitting = Math.min(mtu || (cfg.lower?.mtu ?? 1500), vxlanMaxMtu(cfg));
  const dev = ns.addDevice(name, vxlanOps, IFF_BROADCAST | IFF_MULTICAST, fitting, ifindex);
  dev.operState = "UNKNOWN";
  dev.linkNs = ns;
  const vxlan = new VxlanDev(dev, cfg);
  dev.priv = vxlan;
  vxlan.fdb.stopAgeing(ns.kernel.sim.now);
  dev.setLower(cfg.lower);
  net.devs.push(vxlan);
  if (cfg.remote !== 0)
    vxlan.fdb.create(0, 0, defaultRemote(cfg), NUD_REACHABLE | NUD_PERMANENT, ns.kernel.sim.now);
  return dev;
}

function defaultRemote({ remote, dstPort, vni, lower }: VxlanConfig): VxlanRdst {
  const rdst = new VxlanRdst(remote, dstPort, vni);
  rdst.via = lower;
  return rdst;
}

/** The address checks of vxlan_config_validate. */
function checkAddresses({ family, local, remote, lower }: VxlanConfig): void {
  const given = [local, remote].filter((addr) => addr !== 0);
  if (given.some((addr) => ipFamily(addr) !== family))
    throw new SysError("EINVAL", "Error: Local and remote address must be from the same family.");
  if (!given.some(ip6IsLinkLocal)) return;
  if (!given.every(ip6IsLinkLocal))
    throw new SysError("EINVAL", "Error: Invalid combination of local and remote address scopes.");
  if (lower === null && local !== 0)
    throw new SysError("EINVAL", "Error: Local interface required for link-local local/remote addresses.");
}

/**
 * The options that cannot be changed on an existing device, with the kernel's error messages (vxlan_nl2conf).
 */
const FIXED: readonly (readonly [keyof VxlanConfig, string])[] = [
  ["vni", "Error: Cannot change VNI."],
  ["dstPort", "Error: Cannot change port number."],
  ["portMin", "Error: Cannot change port range."],
  ["maxAddresses", "Error: Cannot change limit."],
  ["ttlInherit", "Error: vxlan: cannot change TTL_INHERIT flag."],
  ["proxy", "Error: Proxy flag cannot be changed."],
  ["l2miss", "Error: L2miss flag cannot be changed."],
  ["l3miss", "Error: L3miss flag cannot be changed."],
  ["udpCsum", "Error: UDP csum flag cannot be changed."],
  ["zeroCsum6Tx", "Error: vxlan: cannot change UDP_ZERO_CSUM6_TX flag."],
  ["zeroCsum6Rx", "Error: vxlan: cannot change UDP_ZERO_CSUM6_RX flag."],
];

/**
 * Changes a device's options, or throws EOPNOTSUPP (vxlan_changelink). A new default remote replaces the old
 * one in the all-zeros FDB entry.
 */
export function vxlanChangelink(dev: NetDevice, changes: Partial<VxlanConfig>): void {
  const vxlan = vxlanOf(dev)!;
  const old = vxlan.cfg;
  for (const [key, text] of FIXED)
    if (changes[key] !== undefined && (key !== "vni" || changes.vni !== old.vni))
      throw new SysError("EOPNOTSUPP", text);
  if ((changes.family ?? old.family) !== old.family) {
    const what =
      changes.remote === undefined
        ? "local address family does not match old"
        : "group address family does not match old group";
    throw new SysError("EOPNOTSUPP", `Error: New ${what}.`);
  }
  checkAddresses({ ...old, ...changes });
  for (let below = changes.lower ?? null; below !== null; below = below.lower)
    if (below === dev) throw new SysError("EBUSY", dev.name);
  vxlan.cfg = { ...old, ...changes };
  dev.setLower(vxlan.cfg.lower);
  const { remote, ageingSec } = vxlan.cfg;
  vxlan.fdb.setAgeing(ageingSec, dev.ns.kernel.sim.now);
  if (remote === old.remote) return;
  // Linux 6.1 keeps its membership in the old group until the device restarts.
  const { fdb, net } = vxlan;
  const { now } = net.kernel.sim;
  const entry = fdb.peek(0, 0, now);
  if (remote !== 0 && entry === null) {
    const rdst = defaultRemote(vxlan.cfg);
    fdb.create(0, 0, rdst, NUD_REACHABLE | NUD_PERMANENT, now);
  }
  if (entry === null) return;
  if (remote !== 0 && !entry.remotes.some(({ ip }) => ip === remote))
    entry.remotes.push(defaultRemote(vxlan.cfg));
  const gone = old.remote === 0 ? -1 : entry.remotes.findIndex(({ ip }) => ip === old.remote);
  if (gone >= 0) entry.remotes.splice(gone, 1);
  if (entry.remotes.length === 0) fdb.delete(entry);
}

/** Attaches the device to its port's socket, opening that if needed (vxlan_sock_add). Throws EADDRINUSE. */
function vxlanOpen(dev: NetDevice): void {
  const vxlan = vxlanOf(dev)!;
  const { dstPort, vni, family, zeroCsum6Rx } = vxlan.cfg;
  const { socks } = vxlanNetOf(vxlan.net);
  let vs = socks.get(vxlanSockKey(vxlan.cfg));
  if (vs === undefined) {
    const sock = new UdpSock(vxlan.net);
    sock.ip6Only = family === 6;
    sock.noCheck6Rx = zeroCsum6Rx;
    sock.bind(0, dstPort);
    vs = new VxlanSock(sock);
    sock.userData = vs;
    sock.encapRcv = vxlanRcv;
    socks.set(vxlanSockKey(vxlan.cfg), vs);
  }
  vs.devs.set(vni, vxlan);
  vxlanMulticastJoin(vxlan);
  vxlan.fdb.startAgeing(dev.ns.kernel.sim.now);
}

function vxlanStop(dev: NetDevice): void {
  const vxlan = vxlanOf(dev)!;
  vxlanMulticastLeave(vxlan);
  vxlan.fdb.stopAgeing(dev.ns.kernel.sim.now);
  vxlan.fdb.flushDynamic();
  const { socks } = vxlanNetOf(vxlan.net);
  const vs = socks.get(vxlanSockKey(vxlan.cfg));
  if (vs === undefined || vs.devs.get(vxlan.cfg.vni) !== vxlan) return;
  vs.devs.delete(vxlan.cfg.vni);
  if (vs.devs.size > 0) return;
  vs.sock.close();
  socks.delete(vxlanSockKey(vxlan.cfg));
}

function vxlanUninit(dev: NetDevice): void {
  const vxlan = vxlanOf(dev)!;
  const { devs } = vxlanNetOf(vxlan.net);
  devs.splice(devs.indexOf(vxlan), 1);
}
