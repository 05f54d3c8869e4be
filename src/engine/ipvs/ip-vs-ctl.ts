/**
 * The IPVS control interface (net/netfilter/ipvs/ip_vs_ctl.c): adds, edits and deletes virtual services and
 * their destinations (real servers). The netfilter hooks are registered only while a service exists.
 */

import { NotModelledError, SysError } from "../../util/errors.ts";
import { RTN_LOCAL, RTN_UNICAST } from "../core/dst.ts";
import type { HookTable } from "../core/hooks.ts";
import type { NetNs } from "../core/net-ns.ts";
import { noteMade } from "../core/provenance.ts";
import { inetAddrType } from "../ipv4/route/route.ts";
import { conntrackHold } from "../netfilter/conntrack/conntrack.ts";
import { HOLDS_CONNTRACK, HOLDS_DEFRAG, holdsIn } from "../netfilter/conntrack/holds.ts";
import { JIFFY_NS } from "../sim/timer-wheel.ts";
import { ip6IsLinkLocal, isIp6 } from "../wire/ip-address.ts";
import { IpvsNet } from "./ip-vs.ts";
import { ipvsHookEntries } from "./ip-vs-core.ts";
import { ipVsInIcmp, ipVsOutIcmp } from "./ip-vs-icmp.ts";
import { createScheduler } from "./schedulers.ts";
import {
  type ForwardMethod,
  FTP_PORT,
  IP_VS_CONN_F_MASQ,
  IP_VS_CONN_F_TUNNEL,
  IpvsDest,
  IpvsService,
  type ServiceKey,
  type ServiceOptions,
} from "./service.ts";
import { Estimator } from "./stats.ts";
import { ipvsSysctls } from "./sysctl.ts";
import { ipvsWheel } from "./wheel.ts";

/** Options of a destination. */
export interface DestOptions {
  weight: number;
  method: ForwardMethod;
  upperThreshold: number;
  lowerThreshold: number;
}

/** Initialises IPVS in a namespace, without services or hooks. */
export function ipvsInit(ns: NetNs): void {
  const net = new IpvsNet(ns, new Estimator(ns.kernel.sim));
  ns.ipvs = net;
  ns.sysctl.register(ipvsSysctls(net));
}

/** Adds a virtual service. An IPv6 one needs a network with IPv6. Throws EEXIST if the key is in use. */
export function addService(net: IpvsNet, key: ServiceKey, options: ServiceOptions): IpvsService {
  if (net.find(key) !== null) throw new SysError("EEXIST");
  tableChanged(net);
  if (!hasFamily(net, key)) registerHooks(net, key);
  const service = new IpvsService(key, options, createScheduler(options.scheduler), net.estimator);
  noteMade(service);
  net.link(service);
  return service;
}

/** Changes the options of a service. Throws ESRCH if it does not exist. */
export function editService(net: IpvsNet, key: ServiceKey, options: ServiceOptions): void {
  const service = findService(net, key);
  tableChanged(net);
  const schedulerChanged = service.options.scheduler !== options.scheduler;
  Object.assign(service.options, options);
  if (!schedulerChanged) return;
  service.sched = createScheduler(options.scheduler);
  service.sched.destAdded(service);
}

export function deleteService(net: IpvsNet, key: ServiceKey): void {
  const service = findService(net, key);
  while (service.dests.length > 0) unlinkDest(net, service, service.dests[0], false);
  tableChanged(net);
  conntrackHold(net.ns, service, 0);
  net.unlink(service);
  if (!hasFamily(net, key)) for (const entry of net.hookEntries) hooksOf(net, key).unregister(entry);
}

/** Deletes every service (ipvsadm -C). */
export function flushServices(net: IpvsNet): void {
  while (net.services.length > 0) deleteService(net, net.services[0].key);
}

/** Throws ERANGE for a negative weight or a lower threshold above the upper one. */
function checkDest(
  { family }: ServiceKey,
  addr: number,
  { weight, method, upperThreshold, lowerThreshold }: DestOptions,
): void {
  if (method === IP_VS_CONN_F_TUNNEL && (family === 6 || isIp6(addr)))
    throw new NotModelledError("IPVS tunnelling with IPv6");
  if ((family === 6) !== isIp6(addr)) throw new SysError("EINVAL");
  if (weight < 0 || lowerThreshold > upperThreshold) throw new SysError("ERANGE");
}

/**
 * Adds a destination at the head of the service's list. A recently deleted one is restored from the trash.
 */
export function addDest(
  net: IpvsNet,
  key: ServiceKey,
  addr: number,
  port: number,
  options: DestOptions,
): IpvsDest {
  const service = findService(net, key);
  checkDest(key, addr, options);
  if (net.findDest(service, addr, port) !== undefined) throw new SysError("EEXIST");
  const dest = net.trash.take(service, addr, port) ?? newDest(net, service, addr, port);
  if (dest.service !== service) dest.usedStats?.reset();
  dest.usedStats?.setStopped(false);
  dest.service = service;
  dest.available = true;
  applyOptions(net, dest, options);
  service.dests.unshift(dest);
  net.destTable.add(addr, port, dest);
  service.sched.destAdded(service);
  return dest;
}

/** Creates a destination (ip_vs_new_dest). Throws EINVAL for a multicast, broadcast or link-local address. */
function newDest(net: IpvsNet, service: IpvsService, addr: number, port: number): IpvsDest {
  const type = inetAddrType(net.ns, addr);
  if (type !== RTN_LOCAL && (type !== RTN_UNICAST || ip6IsLinkLocal(addr))) throw new SysError("EINVAL");
  const dest = new IpvsDest(service, addr, port);
  noteMade(dest);
  return dest;
}

/** Changes the options of a destination. Throws ENOENT if the service does not have it. */
export function editDest(
  net: IpvsNet,
  key: ServiceKey,
  addr: number,
  port: number,
  options: DestOptions,
): void {
  const service = findService(net, key);
  checkDest(key, addr, options);
  const dest = net.findDest(service, addr, port);
  if (dest === undefined) throw new SysError("ENOENT");
  applyOptions(net, dest, options);
  service.sched.destChanged(service);
}

export function deleteDest(net: IpvsNet, key: ServiceKey, addr: number, port: number): void {
  const service = findService(net, key);
  const dest = net.findDest(service, addr, port);
  if (dest === undefined) throw new SysError("ENOENT");
  unlinkDest(net, service, dest, true);
}

function tableChanged({ ns }: IpvsNet): void {
  ns.kernel.invalidateFlows();
  ns.onRulesChanged?.();
}

function findService(net: IpvsNet, key: ServiceKey): IpvsService {
  const service = net.find(key);
  if (service === null) throw new SysError("ESRCH");
  return service;
}

function applyOptions(net: IpvsNet, dest: IpvsDest, options: DestOptions): void {
  const { upperThreshold } = options;
  tableChanged(net);
  dest.weight = options.weight;
  dest.method = options.method;
  // FTP over NAT may need payload rewriting, which requires conntrack.
  if (dest.service.key.port === FTP_PORT && options.method === IP_VS_CONN_F_MASQ)
    conntrackHold(net.ns, dest.service, holdsIn(dest.service.key.family ?? 4, HOLDS_CONNTRACK));
  if (upperThreshold === 0 || upperThreshold > dest.upperThreshold) dest.overloaded = false;
  dest.upperThreshold = upperThreshold;
  dest.lowerThreshold = options.lowerThreshold;
  dest.route = null;
}

function unlinkDest(net: IpvsNet, service: IpvsService, dest: IpvsDest, notifyScheduler: boolean): void {
  const index = service.dests.indexOf(dest);
  tableChanged(net);
  dest.available = false;
  service.dests.splice(index, 1);
  net.destTable.remove(dest.addr, dest.port, dest);
  if (notifyScheduler) service.sched.destDeleted(service, dest, index);
  net.trash.add(dest);
  dest.usedStats?.setStopped(true);
  if (net.sysctl.expireNodestConn !== 0)
    net.nodestTimer.armAt(ipvsWheel.expiryNs(net.ns.kernel.sim.now, JIFFY_NS));
}

const hasFamily = ({ services }: IpvsNet, { family }: ServiceKey): boolean =>
  services.findLast(({ key }) => key.family === family) !== undefined;

const hooksOf = ({ ns }: IpvsNet, { family }: ServiceKey): HookTable => (family === 6 ? ns.hooks6 : ns.hooks);

function registerHooks(net: IpvsNet, key: ServiceKey): void {
  // IPVS never releases it.
  if (key.family === 6) conntrackHold(net.ns, { holds: 0 }, holdsIn(6, HOLDS_DEFRAG));
  if (net.services.length === 0) net.hookEntries = ipvsHookEntries({ in: ipVsInIcmp, out: ipVsOutIcmp });
  for (const entry of net.hookEntries) hooksOf(net, key).register(entry);
}
