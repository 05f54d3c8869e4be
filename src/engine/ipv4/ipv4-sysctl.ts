/**
 * The net.ipv4.* sysctls of a namespace (net/ipv4/sysctl_net_ipv4.c, devinet.c, ip_fragment.c and route.c).
 */

import { SysError } from "../../util/errors.ts";
import type { NetDevice } from "../core/net-device.ts";
import type { NetNs } from "../core/net-ns.ts";
import {
  type IntFields,
  IntSysctls,
  parseSysctlInt,
  parseSysctlRanges,
  type SysctlProvider,
  singleSysctl,
  splitDeviceSysctl,
  sysctlNameOf,
} from "../core/sysctl.ts";
import { neighSysctlInit } from "../inet/neigh-sysctl.ts";
import { inDevOf } from "./in-device.ts";
import { DEVCONF_FIELDS, type DevconfField, type Ipv4Devconf } from "./ipv4-conf.ts";
import type { Ipv4Net } from "./ipv4-net.ts";
import { inertSysctls } from "./ipv4-sysctl-inert.ts";

const INT_MAX = 0x7fffffff;
const CONF = "net.ipv4.conf.";

const FIELDS: IntFields<Ipv4Net["sysctls"]> = {
  "net.ipv4.fib_multipath_hash_fields": ["fibMultipathHashFields", 1, 0xfff],
  "net.ipv4.fib_multipath_hash_policy": ["fibMultipathHashPolicy", 0, 3],
  "net.ipv4.fib_multipath_use_neigh": ["fibMultipathUseNeigh", 0, 1],
  "net.ipv4.fwmark_reflect": ["fwmarkReflect", 0, INT_MAX],
  "net.ipv4.icmp_echo_ignore_all": ["icmpEchoIgnoreAll", 0, 1],
  "net.ipv4.icmp_echo_ignore_broadcasts": ["icmpEchoIgnoreBroadcasts", 0, 1],
  "net.ipv4.icmp_errors_use_inbound_ifaddr": ["icmpErrorsUseInboundIfaddr", 0, 1],
  "net.ipv4.icmp_ignore_bogus_error_responses": ["icmpIgnoreBogusErrorResponses", 0, 1],
  "net.ipv4.icmp_msgs_burst": ["icmpMsgsBurst", 0, INT_MAX],
  "net.ipv4.icmp_msgs_per_sec": ["icmpMsgsPerSec", 0, INT_MAX],
  "net.ipv4.icmp_ratelimit": ["icmpRatelimit", 0, INT_MAX],
  "net.ipv4.icmp_ratemask": ["icmpRatemask", 0, INT_MAX],
  "net.ipv4.ip_autobind_reuse": ["ipAutobindReuse", 0, 1],
  "net.ipv4.ip_dynaddr": ["ipDynaddr", 0, 255],
  "net.ipv4.ip_early_demux": ["ipEarlyDemux", 0, 255],
  "net.ipv4.ip_forward_update_priority": ["ipForwardUpdatePriority", 0, 1],
  "net.ipv4.ip_forward_use_pmtu": ["ipForwardUsePmtu", 0, 255],
  "net.ipv4.ip_no_pmtu_disc": ["ipNoPmtuDisc", 0, 255],
  "net.ipv4.ip_nonlocal_bind": ["ipNonlocalBind", 0, 1],
  "net.ipv4.ip_unprivileged_port_start": ["ipUnprivilegedPortStart", 0, 65535],
  "net.ipv4.ipfrag_max_dist": ["ipfragMaxDist", 0, INT_MAX],
  "net.ipv4.ipfrag_time": ["ipfragTime", 0, INT_MAX],
  "net.ipv4.route.min_adv_mss": ["routeMinAdvMss", 0, INT_MAX],
  "net.ipv4.route.min_pmtu": ["routeMinPmtu", 68, INT_MAX],
  "net.ipv4.route.mtu_expires": ["routeMtuExpires", 0, INT_MAX],
  "net.ipv4.tcp_early_demux": ["tcpEarlyDemux", 0, 255],
};
/** The parameters whose `default` applies only to later devices. Linux gives them handlers of their own. */
const NOT_COPIED: readonly DevconfField[] = [
  "disablePolicy",
  "disableXfrm",
  "dropUnicastInL2Multicast",
  "forwarding",
  "promoteSecondaries",
  "routeLocalnet",
];
const TTL: IntFields<Ipv4Net> = { "net.ipv4.ip_default_ttl": ["defaultTtl", 1, 255] };

/** Registers the IPv4 sysctls of a namespace. */
export function ipv4SysctlInit(ns: NetNs, net: Ipv4Net): void {
  ns.sysctl.register(new IntSysctls(net.sysctls, FIELDS));
  ns.sysctl.register(new IntSysctls(net, TTL));
  ns.sysctl.register(portRange(net));
  ns.sysctl.register(reservedPorts(net));
  ns.sysctl.register(fragmentThreshold(net, "ipfrag_high_thresh"));
  ns.sysctl.register(fragmentThreshold(net, "ipfrag_low_thresh"));
  ns.sysctl.register(ipForward(ns, net));
  ns.sysctl.register(new ConfSysctls(ns, net));
  neighSysctlInit(net);
  ns.sysctl.register(inertSysctls(ns.id === 0));
}

function portRange(net: Ipv4Net): SysctlProvider {
  const name = "net.ipv4.ip_local_port_range";
  return singleSysctl(
    name,
    () => net.localPortRange.join("\t"),
    (value) => {
      const [low, high, ...rest] = value.trim().split(/\s+/).map(Number);
      const valid = rest.length === 0 && Number.isInteger(low) && Number.isInteger(high);
      const least = Math.max(net.sysctls.ipUnprivilegedPortStart, 1);
      if (!valid || low < least || high > 65535 || high < low)
        throw new SysError("EINVAL", `${name} = ${value}`);
      net.localPortRange = [low, high];
    },
  );
}

function reservedPorts(net: Ipv4Net): SysctlProvider {
  const name = "net.ipv4.ip_local_reserved_ports";
  return singleSysctl(
    name,
    () => net.localReservedPorts,
    (value) => {
      net.reservedRanges = parseSysctlRanges(name, value);
      net.localReservedPorts = value.trim();
    },
  );
}

/**
 * Returns the provider for a reassembly memory threshold. The high threshold may not be below the low one.
 */
function fragmentThreshold(net: Ipv4Net, name: "ipfrag_high_thresh" | "ipfrag_low_thresh"): SysctlProvider {
  const full = `net.ipv4.${name}`;
  const { sysctls } = net;
  const isHigh = name === "ipfrag_high_thresh";
  return singleSysctl(
    full,
    () => String(isHigh ? sysctls.ipfragHighThresh : sysctls.ipfragLowThresh),
    (value) => {
      if (isHigh) sysctls.ipfragHighThresh = parseSysctlInt(full, value, sysctls.ipfragLowThresh);
      else sysctls.ipfragLowThresh = parseSysctlInt(full, value, 0, sysctls.ipfragHighThresh);
    },
  );
}

/** Returns the provider for ip_forward, an alias of conf.all.forwarding. */
function ipForward(ns: NetNs, net: Ipv4Net): SysctlProvider {
  const name = "net.ipv4.ip_forward";
  return singleSysctl(
    name,
    () => String(net.confAll.forwarding),
    (value) => forwardingChange(ns, net, parseSysctlInt(name, value)),
  );
}

/**
 * Sets forwarding on all current and future devices (inet_forward_change). Routers do not accept redirects.
 */
function forwardingChange(ns: NetNs, net: Ipv4Net, value: number): void {
  const on = value !== 0 ? 1 : 0;
  if (net.confAll.forwarding !== value) {
    net.confAll.acceptRedirects = 1 - on;
    net.confDefault.forwarding = value;
    for (const dev of ns.devices()) {
      const inDev = inDevOf(dev);
      if (inDev !== null) inDev.conf.forwarding = value;
    }
  }
  net.confAll.forwarding = value;
  net.flushRoutes();
}

/** net.ipv4.conf.* */
class ConfSysctls implements SysctlProvider {
  private readonly ns: NetNs;
  private readonly net: Ipv4Net;

  constructor(ns: NetNs, net: Ipv4Net) {
    this.ns = ns;
    this.net = net;
  }

  names(): string[] {
    const devices = this.ns.devices().filter((dev) => inDevOf(dev) !== null);
    return ["all", "default", ...devices.map(sysctlNameOf)].flatMap((dev) =>
      [...DEVCONF_FIELDS.keys()].map((field) => `${CONF}${dev}.${field}`),
    );
  }

  get(name: string): string | undefined {
    const found = this.find(name);
    return found === null ? undefined : String(found.conf[found.field]);
  }

  set(name: string, value: string): boolean {
    const found = this.find(name);
    if (found === null) return false;
    const number = parseSysctlInt(name, value);
    if (found.field === "forwarding" && found.conf === this.net.confAll) {
      forwardingChange(this.ns, this.net, number);
      return true;
    }
    found.conf[found.field] = number;
    if (found.conf === this.net.confDefault) this.copyDefault(found.field, number);
    else if (found.dev !== undefined) inDevOf(found.dev)!.overridden.add(found.field);
    this.net.flushRoutes();
    return true;
  }

  private find(name: string): { conf: Ipv4Devconf; field: DevconfField; dev: NetDevice | undefined } | null {
    const parts = splitDeviceSysctl(name, CONF);
    const field = parts === null ? undefined : DEVCONF_FIELDS.get(parts[1]);
    if (parts === null || field === undefined) return null;
    if (parts[0] === "all") return { conf: this.net.confAll, field, dev: undefined };
    if (parts[0] === "default") return { conf: this.net.confDefault, field, dev: undefined };
    const dev = this.ns.device(parts[0]);
    if (dev === undefined) this.ns.mentionDevice(parts[0]);
    const inDev = dev === undefined ? null : inDevOf(dev);
    return inDev === null ? null : { conf: inDev.conf, field, dev };
  }

  /** Copies a new default to the devices that have neither overridden it nor had an address (devinet_copy_dflt_conf). */
  private copyDefault(field: DevconfField, value: number): void {
    const { isBooting } = this.ns.kernel;
    if (NOT_COPIED.includes(field) && !isBooting) return;
    this.net.writtenDefaults.add(field);
    for (const dev of this.ns.devices()) {
      const inDev = inDevOf(dev);
      if (inDev === null || inDev.overridden.has(field)) continue;
      if (isBooting || !inDev.hadAddress) inDev.conf[field] = value;
    }
  }
}
