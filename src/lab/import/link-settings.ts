/** Converts the bridge, bridge port and tunnel settings of `ip -j -d addr`. */
import type { BridgeSettings, BrportSettings } from "../../engine/ctl/link-bridge.ts";
import type { IpTunnelParms } from "../../engine/drivers/ip-tunnel.ts";
import { VXLAN_DEFAULTS, type VxlanConfig } from "../../engine/vxlan/vxlan-private.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import { GRE_CSUM, GRE_KEY, GRE_SEQ } from "../../engine/wire/gre.ts";
import { type IpFamily, parseIp6 } from "../../engine/wire/ip-address.ts";
import { IPPROTO_IPIP } from "../../engine/wire/ipv4.ts";
import type { LinkJson, Values } from "./link-json.ts";

/** Reports a setting that is not modelled. */
export type Reject = (what: string) => void;

/** Rejects each setting that is present and differs from its value in `fixed`. */
function requireValues(values: Values, fixed: Readonly<Record<string, unknown>>, reject: Reject): void {
  for (const [key, value] of Object.entries(fixed))
    if (values[key] !== undefined && values[key] !== value)
      reject(`${key} ${typeof values[key] === "object" ? JSON.stringify(values[key]) : String(values[key])}`);
}

const CENTISECONDS = 100;

export function bridgeSettings(link: LinkJson, reject: Reject): BridgeSettings {
  const values = link.linkinfo?.info_data ?? {};
  requireValues(values, { nf_call_iptables: 0 }, reject);
  return {
    ageingSec: Number(values.ageing_time ?? 300 * CENTISECONDS) / CENTISECONDS,
    defaultPvid: Number(values.vlan_default_pvid ?? 1),
    groupFwdMask: Number(values.group_fwd_mask ?? 0),
  };
}

const PORT_FIXED = { vlan_tunnel: false, locked: false };

/** Defaults of a new bridge port. */
const PORT_DEFAULTS = {
  hairpin: false,
  learning: true,
  flood: true,
  mcastFlood: true,
  bcastFlood: true,
  isolated: false,
  neighSuppress: false,
};

export function portSettings(link: LinkJson, reject: Reject): BrportSettings {
  const values = link.linkinfo?.info_slave_data ?? {};
  requireValues(values, PORT_FIXED, reject);
  const flag = (key: string, fallback: boolean) => (values[key] ?? fallback) === true;
  return {
    hairpin: flag("hairpin", PORT_DEFAULTS.hairpin),
    learning: flag("learning", PORT_DEFAULTS.learning),
    flood: flag("flood", PORT_DEFAULTS.flood),
    mcastFlood: flag("mcast_flood", PORT_DEFAULTS.mcastFlood),
    bcastFlood: flag("bcast_flood", PORT_DEFAULTS.bcastFlood),
    isolated: flag("isolated", PORT_DEFAULTS.isolated),
    neighSuppress: flag("neigh_suppress", PORT_DEFAULTS.neighSuppress),
  };
}

/** Returns the bridge port number, which reflects the order in which the ports were added. */
export function portNumber(link: LinkJson): number {
  return Number(link.linkinfo?.info_slave_data?.no ?? 0);
}

const VXLAN_FIXED = {
  rsc: false,
  external: false,
  collect_metadata: false,
  vnifilter: false,
  gbp: false,
  gpe: false,
  remcsum_tx: false,
  remcsum_rx: false,
  ttl_inherit: false,
};

/** Parses a setting that is either a number or one of the given keywords. */
function numericSetting(
  value: unknown,
  keywords: Readonly<Record<string, number>>,
  name: string,
  reject: Reject,
): number {
  if (value === undefined) return 0;
  const number = keywords[String(value)] ?? Number(value);
  if (Number.isInteger(number)) return number;
  reject(`${name} ${String(value)}`);
  return 0;
}

function address(values: Values, key: string, reject: Reject, family: IpFamily = 4): number {
  if (values[key] === undefined || values[key] === "any") return 0;
  const addr = (family === 6 ? parseIp6 : parseIp4)(String(values[key]));
  if (addr === null) reject(`${key} ${String(values[key])}`);
  return addr ?? 0;
}

/** Returns the VXLAN configuration, except for the lower device. */
export function vxlanSettings(link: LinkJson, family: IpFamily, reject: Reject): Omit<VxlanConfig, "lower"> {
  const values = link.linkinfo?.info_data ?? {};
  requireValues(values, VXLAN_FIXED, reject);
  if (Number(values.label ?? 0) !== 0) reject(`flowlabel ${String(values.label)}`);
  const endpoint = (key: string): number => address(values, family === 6 ? `${key}6` : key, reject, family);
  const range = (values.port_range ?? {}) as { low?: number; high?: number };
  return {
    vni: Number(values.id),
    dstPort: Number(values.port ?? VXLAN_DEFAULTS.dstPort),
    family,
    local: endpoint("local"),
    remote: endpoint("remote") || endpoint("group"),
    portMin: range.low ?? 0,
    portMax: range.high ?? 0,
    learning: values.learning !== false,
    proxy: values.proxy === true,
    l2miss: values.l2miss === true,
    l3miss: values.l3miss === true,
    ttl: numericSetting(values.ttl, { auto: 0 }, "ttl", reject),
    tos: numericSetting(values.tos, { inherit: 1 }, "tos", reject),
    df: numericSetting(values.df, { unset: 0, set: 1, inherit: 2 }, "df", reject),
    ageingSec: numericSetting(values.ageing, { none: 0 }, "ageing", reject),
    udpCsum: values.udp_csum !== false,
    zeroCsum6Tx: values.udp_zero_csum6_tx === true,
    zeroCsum6Rx: values.udp_zero_csum6_rx === true,
  };
}

/** Returns the parameters of an IP-in-IP or GRE device, except for the lower device. */
export function tunnelSettings(link: LinkJson, reject: Reject): Partial<IpTunnelParms> {
  const values = link.linkinfo?.info_data ?? {};
  requireValues(values, { external: false, encap: null, fwmark: null }, reject);
  const greFlags = (side: "i" | "o"): number =>
    (`${side}key` in values ? GRE_KEY : 0) |
    (values[`${side}seq`] ? GRE_SEQ : 0) |
    (values[`${side}csum`] ? GRE_CSUM : 0);
  return {
    local: address(values, "local", reject),
    remote: address(values, "remote", reject),
    ttl: numericSetting(values.ttl, {}, "ttl", reject),
    tos: numericSetting(values.tos, {}, "tos", reject),
    iFlags: greFlags("i"),
    oFlags: greFlags("o"),
    iKey: address(values, "ikey", reject),
    oKey: address(values, "okey", reject),
    ignoreDf: values.ignore_df === true,
    pmtudisc: values.pmtudisc === true,
    protocol: numericSetting(values.proto, { any: 0, ipip: IPPROTO_IPIP }, "proto", reject),
  };
}
