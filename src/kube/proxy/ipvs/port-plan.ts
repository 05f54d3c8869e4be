/** The virtual servers and set elements that one port of a Service needs (syncProxyRules in pkg/proxy/ipvs/proxier.go). */

import type { DestSpec, ServiceKey } from "../../../engine/ctl/ipvs.ts";
import type { SetElement } from "../../../engine/netfilter/ipset/element.ts";
import { parseCidr, parseIp4 } from "../../../engine/wire/address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import type { ServicePort } from "../service-ports.ts";
import { type Member, memberOf, type SetName } from "./sets.ts";
import type { VirtualServer } from "./virtual-servers.ts";

export interface PortPlan {
  readonly clusterIp: VirtualServer;
  /** The servers at external and load balancer addresses. */
  readonly external: readonly VirtualServer[];
  /** Each address of the node gets a copy of it. */
  readonly nodePort: VirtualServer | null;
  readonly members: readonly Member[];
  /** The load balancer addresses whose source ranges exclude the node. */
  readonly closedToNode: readonly ServiceKey[];
}

const protocolOf = ({ protocol }: ServicePort): number => (protocol === "tcp" ? IPPROTO_TCP : IPPROTO_UDP);

/** Unlike the other modes, the policy Local falls back to the other nodes' endpoints if a Service is reachable from outside. */
function destsOf({ local, cluster }: ServicePort, isLocal: boolean): DestSpec[] {
  const endpoints = isLocal && local.length > 0 ? local : cluster;
  return endpoints.map(({ ip, port }) => ({ addr: parseIp4(ip)!, port, weight: 1, forward: "Masq" }));
}

function* membersOf(port: ServicePort): Generator<Member> {
  const { isExternalLocal, allowedSources, balancerIps, nodePort } = port;
  const at = (set: SetName, ip: string, number: number, more?: Partial<SetElement>): Member =>
    memberOf(set, { addr: parseIp4(ip)!, port: (protocolOf(port) << 16) | number, ...more });
  for (const { ip, port: target, isLocal } of port.endpoints)
    if (isLocal) yield at("LOOP-BACK", ip, target, { addr2: parseIp4(ip)! });
  yield at("CLUSTER-IP", port.clusterIp, port.port);
  for (const ip of port.externalIps)
    yield at(isExternalLocal ? "EXTERNAL-IP-LOCAL" : "EXTERNAL-IP", ip, port.port);
  for (const ip of balancerIps) {
    yield at("LOAD-BALANCER", ip, port.port);
    if (isExternalLocal) yield at("LOAD-BALANCER-LOCAL", ip, port.port);
    if (allowedSources.length > 0) yield at("LOAD-BALANCER-FW", ip, port.port);
    if (allowedSources.includes(ip))
      yield at("LOAD-BALANCER-SOURCE-IP", ip, port.port, { addr2: parseIp4(ip)! });
    for (const range of allowedSources.filter((source) => !balancerIps.includes(source))) {
      const { addr, prefixLen } = parseCidr(range)!;
      yield at("LOAD-BALANCER-SOURCE-CIDR", ip, port.port, { addr2: addr, length2: prefixLen });
    }
  }
  const suffix = port.protocol === "tcp" ? "TCP" : "UDP";
  if (nodePort !== 0) yield memberOf(`NODE-PORT-${suffix}`, { port: nodePort });
  if (nodePort !== 0 && isExternalLocal) yield memberOf(`NODE-PORT-LOCAL-${suffix}`, { port: nodePort });
  const { healthCheckNodePort } = port.service.spec;
  if (healthCheckNodePort) yield memberOf("HEALTH-CHECK-NODE-PORT", { port: healthCheckNodePort });
}

function derive(port: ServicePort): PortPlan {
  const { allowedSources, balancerIps, affinitySec: persistentSec } = port;
  const keyOf = (ip: string, number = port.port): ServiceKey => ({
    fwmark: 0,
    protocol: protocolOf(port),
    addr: parseIp4(ip)!,
    port: number,
  });
  const dests = destsOf(port, port.isExternalLocal);
  return {
    clusterIp: { key: keyOf(port.clusterIp), persistentSec, dests: destsOf(port, port.isInternalLocal) },
    external: [...port.externalIps, ...balancerIps].map((ip) => ({ key: keyOf(ip), persistentSec, dests })),
    nodePort: port.nodePort === 0 ? null : { key: keyOf("0.0.0.0", port.nodePort), persistentSec, dests },
    members: [...membersOf(port)],
    closedToNode: balancerIps.flatMap((ip) =>
      allowedSources.length === 0 || allowedSources.includes(ip) ? [] : keyOf(ip),
    ),
  };
}

const plans = new WeakMap<ServicePort, PortPlan>();

/** The nodes that share a port share its plan. */
export const planOf = (port: ServicePort): PortPlan => plans.getOrInsertComputed(port, derive);
