/** The net.ipv6.* sysctls of a namespace (net/ipv6/sysctl_net_ipv6.c, addrconf.c, icmp.c and route.c). */

import {
  type IntFields,
  IntSysctls,
  parseSysctlInt,
  parseSysctlRanges,
  prefixSysctls,
  StoredSysctls,
  type SysctlProvider,
  singleSysctl,
  splitDeviceSysctl,
  sysctlFields,
  sysctlNameOf,
} from "../core/sysctl.ts";
import { neighSysctlInit } from "../inet/neigh-sysctl.ts";
import { IPV6_MIN_MTU } from "../wire/ipv6.ts";
import { syncAnycasts } from "./addrconf.ts";
import { autoconfigure, startDevice, stopDevice } from "./device-events.ts";
import { type Inet6Device, Ipv6Devconf } from "./inet6-device.ts";
import type { Ipv6Net } from "./ipv6-net.ts";
import { purgeRouters } from "./router-discovery.ts";

const INT_MAX = 0x7fffffff;
const CONF = "net.ipv6.conf.";
const RATEMASK = "net.ipv6.icmp.ratemask";

const FIELDS: IntFields<Ipv6Net["sysctls"]> = {
  "net.ipv6.auto_flowlabels": ["autoFlowlabels", 0, 3],
  "net.ipv6.bindv6only": ["bindv6only", 0, 255],
  "net.ipv6.fib_multipath_hash_policy": ["fibMultipathHashPolicy", 0, 3],
  "net.ipv6.fwmark_reflect": ["fwmarkReflect", 0, 255],
  "net.ipv6.icmp.echo_ignore_all": ["icmpEchoIgnoreAll", 0, 255],
  "net.ipv6.icmp.echo_ignore_multicast": ["icmpEchoIgnoreMulticast", 0, 255],
  "net.ipv6.icmp.ratelimit": ["icmpRatelimit", 0, INT_MAX],
  "net.ipv6.ip6frag_high_thresh": ["ipfragHighThresh", 0, INT_MAX],
  "net.ipv6.ip6frag_time": ["ipfragTime", 0, INT_MAX],
  "net.ipv6.ip_nonlocal_bind": ["ipNonlocalBind", 0, 255],
  "net.ipv6.route.min_adv_mss": ["routeMinAdvMss", 0, INT_MAX],
  "net.ipv6.route.mtu_expires": ["routeMtuExpires", 0, INT_MAX],
};

const STORED = prefixSysctls("net.ipv6.", {
  anycast_src_echo_reply: "0",
  fib_multipath_hash_fields: "7",
  flowlabel_reflect: "0",
  "icmp.echo_ignore_anycast": "0",
  ip6frag_low_thresh: "3145728",
  "route.gc_interval": "30",
  "route.gc_thresh": "1024",
  "route.gc_timeout": "60",
  "route.max_size": "2147483647",
  "route.skip_notify_on_dev_down": "0",
  xfrm6_gc_thresh: "32768",
});

type ConfField = Exclude<keyof Ipv6Devconf, "copy">;

const CONF_FIELDS = sysctlFields(Object.keys(new Ipv6Devconf()) as ConfField[]);
/** The parameters whose value under `all` replaces that of every device. */
const SPREADING: readonly ConfField[] = [
  "addrGenMode",
  "disableIpv6",
  "forwarding",
  "ignoreRoutesWithLinkdown",
];

function setOnDevice(in6: Inet6Device, field: ConfField, value: number): void {
  if (in6.conf[field] === value) return;
  in6.conf[field] = value;
  if (field === "forwarding") syncAnycasts(in6);
  else if (field === "addrGenMode" && in6.isReady) autoconfigure(in6);
  else if (field === "disableIpv6" && value !== 0) stopDevice(in6, false);
  else if (field === "disableIpv6") startDevice(in6);
}

function confSysctls(net: Ipv6Net): SysctlProvider {
  const find = (
    name: string,
  ): { conf: Ipv6Devconf; field: ConfField; in6: Inet6Device | undefined } | null => {
    const [device, key = ""] = splitDeviceSysctl(name, CONF) ?? [];
    const field = CONF_FIELDS.get(key);
    const in6 = field && net.devices.find(({ dev }) => dev.name === device);
    const conf = device === "all" ? net.confAll : device === "default" ? net.confDefault : in6?.conf;
    return field === undefined || conf === undefined ? null : { conf, field, in6 };
  };
  return {
    names: () =>
      ["all", "default", ...net.devices.map(({ dev }) => sysctlNameOf(dev))].flatMap((device) =>
        [...CONF_FIELDS.keys()].map((key) => `${CONF}${device}.${key}`),
      ),
    get(name) {
      const found = find(name);
      return found === null ? undefined : String(found.conf[found.field]);
    },
    set(name, text) {
      const found = find(name);
      if (found === null) return false;
      const { conf, field, in6 } = found;
      const ranges: Partial<Record<ConfField, number[]>> = {
        acceptUntrackedNa: [0, 2],
        addrGenMode: [0, 3],
        hopLimit: [1, 255],
        mtu: [IPV6_MIN_MTU, in6?.dev.mtu ?? INT_MAX],
        ndiscEvictNocarrier: [0, 1],
        ndiscTclass: [0, 255],
        raDefrtrMetric: [1, INT_MAX],
        routerSolicitations: [-1, INT_MAX],
      };
      const [min, max] = ranges[field] ?? [];
      const value = parseSysctlInt(name, text, min, max);
      if (field === "acceptDad" && value > 1)
        net.ns.kernel.noteNotModelled(
          `sysctl ${name}=${value}`,
          "a duplicate address does not disable IPv6",
          "none",
        );
      if (in6 === undefined) conf[field] = value;
      else setOnDevice(in6, field, value);
      if (conf === net.confAll && SPREADING.includes(field)) {
        net.confDefault[field] = value;
        for (const one of net.devices) setOnDevice(one, field, value);
      }
      if (field === "forwarding" && value !== 0 && conf !== net.confDefault) purgeRouters(net);
      net.flushRoutes();
      return true;
    },
  };
}

function ratemask({ icmpRatemask }: Ipv6Net): SysctlProvider {
  return singleSysctl(
    RATEMASK,
    () =>
      [...icmpRatemask.join("").matchAll(/1+/g)]
        .map(({ index, 0: run }) => (run.length === 1 ? index : `${index}-${index + run.length - 1}`))
        .join(),
    (value) => {
      const ranges = parseSysctlRanges(RATEMASK, value);
      icmpRatemask.fill(0);
      for (const [low, high] of ranges) icmpRatemask.fill(1, low, high + 1);
    },
  );
}

export function ipv6SysctlInit(net: Ipv6Net): void {
  const { sysctl } = net.ns;
  net.confAll.acceptDad = 0;
  sysctl.register(new IntSysctls(net.sysctls, FIELDS));
  sysctl.register(new StoredSysctls(STORED));
  sysctl.register(confSysctls(net));
  sysctl.register(ratemask(net));
  neighSysctlInit(net);
}
