/** Starts and stops IPv6 on devices (addrconf_notify in net/ipv6/addrconf.c, ndisc_netdev_event). */

import { hash4, mix32 } from "../../util/hash.ts";
import { RTN_MULTICAST } from "../core/dst.ts";
import { IFF_LOOPBACK, IFF_NOARP, type NetDevice } from "../core/net-device.ts";
import type { DeviceListener, NetNs } from "../core/net-ns.ts";
import { RT_SCOPE_LINK, RT_TABLE_LOCAL } from "../inet/fib.ts";
import { IFA_F_PERMANENT } from "../ipv4/in-device.ts";
import { syncPmtus } from "../ipv4/route/route-exception.ts";
import { IP6_ALL_NODES, IP6_LOOPBACK, type IpAddr, ip6FromWords, ip6Word } from "../wire/ip-address.ts";
import { IPV6_MIN_MTU } from "../wire/ipv6.ts";
import {
  addPrefixRoute,
  announce,
  dadCompleted,
  dadStart,
  inet6AddAddress,
  inet6DelAddress,
} from "./addrconf.ts";
import {
  fib6Ensure,
  fib6MtuChanged,
  fib6Remove,
  fib6RemoveHops,
  fib6Routes,
  fib6SyncPaths,
  ip6RouteConfig,
} from "./fib6.ts";
import { IFA_F_NODAD, IFA_F_TENTATIVE, Inet6Device, in6DevOf } from "./inet6-device.ts";
import { type Ipv6Net, ipv6Of } from "./ipv6-net.ts";

/** Values of addr_gen_mode. The higher ones give opaque interface identifiers. */
const ADDR_GEN_EUI64 = 0;
const ADDR_GEN_NONE = 1;

/** Returns the device's own address in a /64, or 0 if it generates none (addrconf_addr_gen). */
export function generatedAddress({ dev, conf }: Inet6Device, prefix: IpAddr): IpAddr {
  if (dev.hardHeaderLen === 0) return 0;
  const { addrHi, addrLo } = dev;
  const [a, b] = [ip6Word(prefix, 0), ip6Word(prefix, 1)];
  if (conf.addrGenMode === ADDR_GEN_EUI64 || conf.addrGenMode === ADDR_GEN_NONE)
    return ip6FromWords(
      a,
      b,
      ((addrHi ^ 0x200) << 16) | (addrLo >>> 16) | 0xff,
      0xfe000000 | (addrLo & 0xffffff),
    );
  const hash = hash4(a, b, addrHi, addrLo, dev.ns.kernel.hashKey);
  return ip6FromWords(a, b, hash, mix32(hash));
}

/** Adds the multicast route and the link-local address, or `::1` (addrconf_dev_config, init_loopback). */
export function autoconfigure(in6: Inet6Device): void {
  const { dev } = in6;
  const isLoopback = (dev.flags & IFF_LOOPBACK) !== 0;
  const multicast = ip6RouteConfig(IP6_ALL_NODES, 8, { dev, type: RTN_MULTICAST, table: RT_TABLE_LOCAL });
  if (!isLoopback) fib6Ensure(ipv6Of(dev.ns), multicast);
  if (!isLoopback && in6.conf.addrGenMode === ADDR_GEN_NONE) return;
  const local = isLoopback ? IP6_LOOPBACK : generatedAddress(in6, ip6FromWords(0xfe80 << 16, 0, 0, 0));
  if (local !== 0 && in6.find(local) === null)
    inet6AddAddress(in6, { local, prefixLen: isLoopback ? 128 : 64 });
}

/** Restores the prefix routes of a device that is up, and configures it once it has a carrier. */
export function startDevice(in6: Inet6Device): void {
  const { dev } = in6;
  if (!dev.isUp || in6.conf.disableIpv6 !== 0) return;
  fib6SyncPaths(ipv6Of(dev.ns), dev, false);
  if (in6.isReady) return;
  for (const ifa of in6.addresses) addPrefixRoute(in6, ifa);
  if (!dev.carrier) return;
  in6.isReady = true;
  for (const ifa of in6.addresses) dadStart(in6, ifa);
  autoconfigure(in6);
  if (in6.conf.mtu === dev.mtu) return;
  fib6MtuChanged(ipv6Of(dev.ns), dev, in6.conf.mtu, dev.mtu);
  in6.conf.mtu = dev.mtu;
}

/** Removes the routes, neighbours and addresses of a device (addrconf_ifdown). */
export function stopDevice(in6: Inet6Device, mayKeepAddresses: boolean): void {
  const { dev, conf } = in6;
  const net = ipv6Of(dev.ns);
  const keeps = mayKeepAddresses && (net.confAll.keepAddrOnDown || conf.keepAddrOnDown) > 0;
  in6.isReady = false;
  in6.solicitTimer?.shutdown();
  for (const ifa of [...in6.addresses]) {
    ifa.dadTimer.cancel();
    if (!keeps || (ifa.flags & IFA_F_PERMANENT) === 0 || ifa.scope >= RT_SCOPE_LINK)
      inet6DelAddress(in6, ifa);
    else if ((ifa.flags & IFA_F_NODAD) === 0) ifa.flags |= IFA_F_TENTATIVE;
  }
  in6.anycasts = [];
  fib6SyncPaths(net, dev, true);
  fib6Remove(net, (route) => route.uses(dev) && route.paths.every((path) => path.dead));
  net.neighbours.flushDev(dev, false);
  net.proxies.remove((entry) => entry.dev === dev);
}

/** Ends duplicate detection at once, as on a machine that was set up before the lab began. */
export function settleAddresses(dev: NetDevice): void {
  const in6 = in6DevOf(dev);
  if (in6 !== null) for (const ifa of in6.addresses) if (ifa.dadTimer.armed) dadCompleted(in6, ifa);
}

function register(dev: NetDevice): void {
  if (dev.in6 !== null || dev.mtu < IPV6_MIN_MTU) return;
  const net = ipv6Of(dev.ns);
  const in6 = new Inet6Device(dev, net.confDefault.copy(), net.neighDefault.copy());
  if ((dev.flags & (IFF_NOARP | IFF_LOOPBACK)) !== 0) in6.conf.acceptDad = -1;
  if (dev.ops.kind === "wireguard") in6.conf.addrGenMode = ADDR_GEN_NONE;
  dev.in6 = in6;
  net.devices.push(in6);
  startDevice(in6);
}

function unregister(in6: Inet6Device, net: Ipv6Net): void {
  const { dev } = in6;
  stopDevice(in6, false);
  for (const route of fib6Routes(net))
    if (route.uses(dev)) fib6RemoveHops(net, route, (hop) => hop.dev === dev);
  net.fragments.flushDev(dev);
  net.devices.splice(net.devices.indexOf(in6), 1);
  dev.in6 = null;
}

const ifEnabled =
  (handle: (in6: Inet6Device, net: Ipv6Net) => void) =>
  (dev: NetDevice): void => {
    if (dev.in6 !== null) handle(in6DevOf(dev)!, ipv6Of(dev.ns));
  };

const LISTENER: DeviceListener = {
  registered: register,
  unregistering: ifEnabled(unregister),
  up: ifEnabled(startDevice),
  down: ifEnabled((in6) => stopDevice(in6, true)),
  arpChanged: ifEnabled((in6, net) => net.neighbours.flushDev(in6.dev, false)),
  addressChanged: ifEnabled((in6, net) => {
    net.neighbours.flushDev(in6.dev, false);
    for (const ifa of in6.addresses) announce(in6, ifa);
  }),
  carrierChanged: ifEnabled((in6, net) => {
    const evicts = net.confAll.ndiscEvictNocarrier !== 0 && in6.conf.ndiscEvictNocarrier !== 0;
    if (!in6.dev.carrier && evicts) net.neighbours.flushDev(in6.dev, true);
    startDevice(in6);
  }),
  mtuChanged(dev, oldMtu) {
    const in6 = in6DevOf(dev);
    const net = ipv6Of(dev.ns);
    if (in6 === null) register(dev);
    else if (dev.mtu < IPV6_MIN_MTU) unregister(in6, net);
    else {
      fib6MtuChanged(net, dev, in6.conf.mtu, dev.mtu);
      in6.conf.mtu = dev.mtu;
      syncPmtus(dev, 6, oldMtu);
    }
  },
};

export function deviceEventsInit(ns: NetNs): void {
  ns.listeners.push(LISTENER);
  for (const dev of ns.devices()) register(dev);
}
