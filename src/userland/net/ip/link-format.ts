/**
 * Formats a device for `ip link` and `ip addr`, as text or JSON (iproute2 6.1 ip/ipaddress.c print_linkinfo).
 */

import { bridgeOf, bridgePortOf } from "../../../engine/bridge/br-private.ts";
import { devGetFlags, IFF_RUNNING, operStateOf } from "../../../engine/core/link-watch.ts";
import {
  IFF_ALLMULTI,
  IFF_BROADCAST,
  IFF_DYNAMIC,
  IFF_LOOPBACK,
  IFF_LOWER_UP,
  IFF_MULTICAST,
  IFF_NOARP,
  IFF_POINTOPOINT,
  IFF_PROMISC,
  IFF_UP,
  type NetDevice,
} from "../../../engine/core/net-device.ts";
import { type IpTunnel, ipTunnelOf, isFallbackTunnel } from "../../../engine/drivers/ip-tunnel.ts";
import { nicOf } from "../../../engine/drivers/nic.ts";
import { vlanDevOf } from "../../../engine/drivers/vlan-dev.ts";
import { xfrmiOf } from "../../../engine/drivers/xfrm-interface.ts";
import { in6DevOf } from "../../../engine/ipv6/inet6-device.ts";
import { hex } from "../../../engine/libxtables/values.ts";
import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import { formatIp4, formatMac } from "../../../engine/wire/address.ts";
import type { IpOptions } from "./ip-options.ts";
import { ADDR_GEN_MODES } from "./link-args.ts";
import { bridgeFields, bridgeSlaveFields } from "./link-bridge.ts";
import {
  aliasedField,
  type Field,
  Fixed2,
  field,
  fieldsJson,
  fieldsText,
  tsoMaxSize,
} from "./link-detail.ts";
import { greFields } from "./link-gre.ts";
import { ipTunnelFields } from "./link-iptnl.ts";
import { statsJson, statsText } from "./link-stats.ts";
import { vlanFields } from "./link-vlan.ts";
import { vxlanFields } from "./link-vxlan.ts";

const FLAGS: readonly (readonly [number, string])[] = [
  [IFF_LOOPBACK, "LOOPBACK"],
  [IFF_BROADCAST, "BROADCAST"],
  [IFF_POINTOPOINT, "POINTOPOINT"],
  [IFF_MULTICAST, "MULTICAST"],
  [IFF_NOARP, "NOARP"],
  [IFF_ALLMULTI, "ALLMULTI"],
  [IFF_PROMISC, "PROMISC"],
  [IFF_DYNAMIC, "DYNAMIC"],
  [IFF_UP, "UP"],
  [IFF_LOWER_UP, "LOWER_UP"],
];

const BROADCAST_MAC = "ff:ff:ff:ff:ff:ff";
const ZERO_MAC = "00:00:00:00:00:00";

/** Returns the device's peer or lower device (IFLA_LINK). `netnsid` is -1 if it is in the same namespace. */
function linkOf(dev: NetDevice): { index: number; netnsid: number; name: string; down: boolean } | null {
  if (dev.link !== null) {
    const netnsid = dev.ns.netnsId(dev.link.ns);
    return { index: dev.link.ifindex, netnsid, name: dev.link.name, down: netnsid < 0 && !dev.link.isUp };
  }
  // A veth device without a peer.
  if (dev.ops.kind === "veth") return { index: 0, netnsid: -1, name: "NONE", down: false };
  if ((ipTunnelOf(dev) ?? xfrmiOf(dev)) !== null && dev.linkIndex === 0)
    return { index: 0, netnsid: dev.ns.netnsId(dev.linkNs!), name: "NONE", down: false };
  const lower = dev.linkIndex === 0 ? undefined : dev.linkNs?.deviceByIndex(dev.linkIndex);
  if (dev.linkNs !== null && dev.linkNs !== dev.ns) {
    // Without a lower device the kernel reports the device's own index.
    const index = dev.linkIndex === 0 ? dev.ifindex : dev.linkIndex;
    return { index, netnsid: dev.ns.netnsId(dev.linkNs), name: "", down: false };
  }
  const index = dev.linkIndex;
  if (index === 0) return null;
  return { index, netnsid: -1, name: lower?.name ?? `if${index}`, down: lower?.isUp === false };
}

/** Returns the flag names shown between angle brackets. */
export function linkFlags(dev: NetDevice): string[] {
  const flags = devGetFlags(dev);
  const names: string[] = [];
  if ((flags & IFF_UP) !== 0 && (flags & IFF_RUNNING) === 0) names.push("NO-CARRIER");
  for (const [bit, name] of FLAGS) if ((flags & bit) !== 0) names.push(name);
  if (linkOf(dev)?.down) names.push("M-DOWN");
  return names;
}

/** Formats the name with its peer or lower device: `veth0@if6`, `veth0@veth1` or `eth0`. */
export function linkName(dev: NetDevice): string {
  const link = linkOf(dev);
  if (link === null) return dev.name;
  return `${dev.name}@${link.netnsid >= 0 && link.index !== 0 ? `if${link.index}` : link.name}`;
}

const MACVLAN_FIELDS: readonly Field[] = [
  field("mode", "bridge"),
  field("bcqueuelen", 1000),
  field("usedbcqueuelen", 1000),
];

function linkKind(dev: NetDevice): { kind: string; fields: readonly Field[] } | null {
  const br = bridgeOf(dev);
  if (br !== null) return { kind: "bridge", fields: bridgeFields(br) };
  const vxlan = vxlanOf(dev);
  if (vxlan !== null) return { kind: "vxlan", fields: vxlanFields(vxlan) };
  const tunnel = ipTunnelOf(dev);
  if (tunnel !== null) {
    const { kind } = dev.ops;
    return { kind, fields: kind === "ipip" ? ipTunnelFields(tunnel) : greFields(tunnel) };
  }
  const xfrm = xfrmiOf(dev);
  if (xfrm !== null) return { kind: "xfrm", fields: [field("if_id", hex(xfrm.ifId))] };
  const vlan = vlanDevOf(dev);
  if (vlan !== null) return { kind: "vlan", fields: vlanFields(vlan) };
  const { kind } = dev.ops;
  if (kind === "macvlan") return { kind, fields: MACVLAN_FIELDS };
  return kind === "veth" || kind === "dummy" || kind === "wireguard" ? { kind, fields: [] } : null;
}

/** Returns the fields for queue count, segmentation limits and parent device. */
function limitFields(dev: NetDevice): Field[] {
  const { parentBus = "", parentDev = "" } = nicOf(dev) ?? {};
  return [
    aliasedField("numtxqueues", "num_tx_queues", 1),
    field("gso_max_size", 65536),
    field("gso_max_segs", 65535),
    field("tso_max_size", tsoMaxSize(dev)),
    field("tso_max_segs", 65535),
    field("gro_max_size", 65536),
    ...(parentBus === "" ? [] : [field("parentbus", parentBus)]),
    ...(parentDev === "" ? [] : [field("parentdev", parentDev)]),
  ];
}

const groupName = ({ group }: NetDevice): string => (group === 0 ? "default" : String(group));

/** Formats the first line: index, name, flags, MTU and state. Only `ip link` shows `mode`. */
function headLine(dev: NetDevice, isLink: boolean): string {
  let line = `${dev.ifindex}: ${linkName(dev)}: <${linkFlags(dev).join(",")}> mtu ${dev.mtu} qdisc ${qdiscOf(dev)} `;
  if (dev.master !== null) line += `master ${dev.master.name} `;
  line += `state ${operStateOf(dev)} `;
  if (isLink) line += "mode DEFAULT ";
  line += `group ${groupName(dev)} `;
  if (dev.txQueueLen > 0) line += `qlen ${dev.txQueueLen | 0}`;
  return line;
}

/** Returns the link type (ARPHRD_*), the link-layer address, and the broadcast or peer address. */
function linkLayer(dev: NetDevice): { type: string; address: string; broadcast: string } {
  const tunnel: IpTunnel | null = ipTunnelOf(dev);
  if (tunnel !== null && !tunnel.isTap) {
    const { local, remote } = tunnel.parms;
    return { type: dev.ops.kind, address: formatIp4(local), broadcast: formatIp4(remote) };
  }
  if (dev.hardHeaderLen === 0) return { type: "none", address: "", broadcast: "" };
  const address = formatMac(dev.addrHi, dev.addrLo);
  return (dev.flags & IFF_LOOPBACK) !== 0
    ? { type: "loopback", address, broadcast: ZERO_MAC }
    : { type: "ether", address, broadcast: BROADCAST_MAC };
}

function isPointToPoint(dev: NetDevice): boolean {
  return (dev.flags & IFF_POINTOPOINT) !== 0;
}

function qdiscOf(dev: NetDevice): string {
  return dev.qdiscAttached ? dev.qdisc : "noop";
}

/** Formats a device for `ip monitor`, which omits the queue length. */
export function linkEventText(dev: NetDevice, options: IpOptions): string {
  return linkText(dev, { ...options, stats: false }, false).replace(/(group \S+ )qlen -?\d+/, "$1");
}

/** Formats a device. `isLink` selects the format of `ip link` rather than `ip addr`. */
export function linkText(dev: NetDevice, options: IpOptions, isLink: boolean): string {
  const nl = options.oneline ? "\\" : "\n";
  let text = headLine(dev, isLink);
  if (options.family === 0 || options.details || isLink) {
    const { type, address, broadcast } = linkLayer(dev);
    text += `${nl}    link/${type} `;
    if (address !== "") text += `${address} ${isPointToPoint(dev) ? "peer" : "brd"} ${broadcast}`;
  }
  const link = linkOf(dev);
  if (link !== null && link.netnsid >= 0) text += ` link-netnsid ${link.netnsid}`;
  if (options.details) text += detailText(dev, isLink, nl);
  if (dev.alias !== "" && (isLink || options.details)) text += `${nl}    alias ${dev.alias}`;
  if (options.stats && isLink) text += nl + statsText(dev, nl, options);
  return `${text}\n`;
}

/** Reports whether the device has an IPv6 address generation mode. Layer 3 fallback tunnels do not. */
function hasAddrGenMode(dev: NetDevice): boolean {
  return dev.hardHeaderLen !== 0 || !isFallbackTunnel(dev);
}

const addrGenMode = (dev: NetDevice): string => ADDR_GEN_MODES[in6DevOf(dev)?.conf.addrGenMode ?? 0];

function detailText(dev: NetDevice, isLink: boolean, nl: string): string {
  let text = ` promiscuity ${dev.promiscuity}  allmulti ${dev.allmulti} minmtu ${dev.minMtu} maxmtu ${dev.maxMtu} `;
  const kind = linkKind(dev);
  if (kind !== null) text += `${nl}    ${kind.kind} ${fieldsText(kind.fields)}`;
  const port = bridgePortOf(dev);
  if (port !== null) text += `${nl}    bridge_slave ${fieldsText(bridgeSlaveFields(port))}`;
  if (isLink && hasAddrGenMode(dev)) text += `addrgenmode ${addrGenMode(dev)} `;
  return text + fieldsText(limitFields(dev));
}

/** Formats one line of `ip -br link`. */
export function linkBrief(dev: NetDevice): string {
  return `${briefHead(dev)}${linkLayer(dev).address} <${linkFlags(dev).join(",")}> \n`;
}

/** Formats the name and state columns of `ip -br`. */
export function briefHead(dev: NetDevice): string {
  return `${linkName(dev).padEnd(16)} ${operStateOf(dev).padEnd(14)} `;
}

function nameJson(dev: NetDevice): Record<string, unknown> {
  const link = linkOf(dev);
  if (link === null) return { ifname: dev.name };
  if (link.index === 0) return { link: null, ifname: dev.name };
  return { ...(link.netnsid >= 0 ? { link_index: link.index } : { link: link.name }), ifname: dev.name };
}

/** Returns the object for `ip -br -j`. `isLink` adds the address and flags. */
export function briefJson(dev: NetDevice, isLink: boolean): Record<string, unknown> {
  const more = isLink ? { address: linkLayer(dev).address, flags: linkFlags(dev) } : {};
  return { ...nameJson(dev), operstate: operStateOf(dev), ...more };
}

/** Returns the object for `ip -j`. */
export function linkJson(
  dev: NetDevice,
  options: Pick<IpOptions, "details" | "stats" | "moreStats">,
  isLink: boolean,
): Record<string, unknown> {
  const link = linkOf(dev);
  const out: Record<string, unknown> = { ifindex: dev.ifindex, ...nameJson(dev) };
  out.flags = linkFlags(dev);
  out.mtu = dev.mtu;
  out.qdisc = qdiscOf(dev);
  if (dev.master !== null) out.master = dev.master.name;
  out.operstate = operStateOf(dev);
  if (isLink) out.linkmode = "DEFAULT";
  out.group = groupName(dev);
  if (dev.txQueueLen > 0) out.txqlen = dev.txQueueLen | 0;
  const { type, address, broadcast } = linkLayer(dev);
  out.link_type = type;
  if (address !== "") {
    out.address = address;
    if (isPointToPoint(dev)) out.link_pointtopoint = true;
    out.broadcast = broadcast;
  }
  if (link !== null && link.netnsid >= 0) out.link_netnsid = link.netnsid;
  if (options.details) Object.assign(out, detailJson(dev, isLink));
  if (dev.alias !== "" && (isLink || options.details)) out.ifalias = dev.alias;
  if (options.stats && isLink) out.stats64 = statsJson(dev, options.moreStats);
  return out;
}

function detailJson(dev: NetDevice, isLink: boolean): Record<string, unknown> {
  const out: Record<string, unknown> = {
    promiscuity: dev.promiscuity,
    allmulti: dev.allmulti,
    min_mtu: dev.minMtu,
    max_mtu: dev.maxMtu,
  };
  const kind = linkKind(dev);
  const port = bridgePortOf(dev);
  const info: Record<string, unknown> = {};
  if (kind !== null) info.info_kind = kind.kind;
  if (kind !== null && kind.fields.length > 0) info.info_data = fieldsJson(kind.fields);
  if (port !== null) {
    info.info_slave_kind = "bridge";
    info.info_slave_data = fieldsJson(bridgeSlaveFields(port));
  }
  if (Object.keys(info).length > 0) out.linkinfo = info;
  if (isLink && hasAddrGenMode(dev)) out.inet6_addr_gen_mode = addrGenMode(dev);
  return Object.assign(out, fieldsJson(limitFields(dev)));
}

/** Serialises JSON on one line like iproute2, keeping two decimals for timers. */
export function toJson(value: unknown): string {
  if (value instanceof Fixed2) return value.value.toFixed(2);
  if (Array.isArray(value)) return `[${value.map(toJson).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  return `{${Object.entries(value)
    .map(([key, item]) => `${JSON.stringify(key)}:${toJson(item)}`)
    .join(",")}}`;
}
