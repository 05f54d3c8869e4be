/** Validates a Service, and fills in its defaults, cluster IP and node ports (pkg/registry/core/service). */

import { type Cidr, formatIp4, parseIp4 } from "../../engine/wire/address.ts";
import type { Prng } from "../../util/prng.ts";
import { labName } from "../api/kinds.ts";
import { FieldError } from "../api/manifest.ts";
import type { Service } from "../api/schema.ts";
import { cidrHas, cidrText } from "../api/settings.ts";

type Spec = Service["spec"];

const FIRST_NODE_PORT = 30000;
const LAST_NODE_PORT = 32767;
/** The lowest node ports are left to Services that ask for one (KEP-3668). */
const STATIC_NODE_PORTS = 86;
const AFFINITY_SEC = 10800;

export interface Allocation {
  readonly range: Cidr;
  /** Returns the other Service that holds a cluster IP or a node port. */
  readonly ownerOf: (addressOrPort: string | number) => Service | undefined;
  readonly prng: Prng;
}

const hasNodePorts = ({ type }: Spec): boolean => type === "NodePort" || type === "LoadBalancer";
const hasHealthCheck = (spec: Spec): boolean =>
  spec.type === "LoadBalancer" && spec.externalTrafficPolicy === "Local";

function checkPorts({ type, clusterIP, ports = [] }: Spec): void {
  if (ports.length === 0 && type !== "ExternalName" && clusterIP !== "None")
    throw new FieldError("spec.ports", "is missing");
  for (const [i, { name, port, protocol, nodePort }] of ports.entries()) {
    const earlier = ports.slice(0, i);
    const fail = (field: string, message: string) => new FieldError(`spec.ports.${i}.${field}`, message);
    if (!name && ports.length > 1)
      throw fail("name", "is missing: each port needs a name if there are several");
    if (earlier.some((other) => other.name === name)) throw fail("name", `another port is called "${name}"`);
    const alike = earlier.filter((other) => other.protocol === protocol);
    if (alike.some((other) => other.port === port)) throw fail("port", `${port}/${protocol} is listed twice`);
    if (!nodePort) continue;
    if (type === "ClusterIP") throw fail("nodePort", "needs `type: NodePort` or `type: LoadBalancer`");
    if (alike.some((other) => other.nodePort === nodePort))
      throw fail("nodePort", `${nodePort}/${protocol} is listed twice`);
  }
}

function checkType({ type, externalName, clusterIP, loadBalancerSourceRanges = [] }: Spec): void {
  if (type === "ExternalName" && !externalName) throw new FieldError("spec.externalName", "is missing");
  if (clusterIP === "None" && type !== "ClusterIP")
    throw new FieldError("spec.clusterIP", `a Service of type ${type} cannot be headless`);
  if (type !== "LoadBalancer" && loadBalancerSourceRanges.length > 0)
    throw new FieldError("spec.loadBalancerSourceRanges", "needs `type: LoadBalancer`");
}

/** Returns a random number from `first` on that is not taken, or null. */
function pickFree(first: number, count: number, isTaken: (n: number) => boolean, prng: Prng): number | null {
  const start = prng.below(count);
  for (let i = 0; i < count; i++)
    if (!isTaken(first + ((start + i) % count))) return first + ((start + i) % count);
  return null;
}

function clusterIpOf(spec: Spec, previous: Spec | undefined, { range, ownerOf, prng }: Allocation): string {
  const [wanted, old] = [spec.clusterIP, previous?.clusterIP];
  const fail = (message: string) => new FieldError("spec.clusterIP", message);
  if (old !== undefined && wanted && wanted !== old)
    throw fail(`cannot change from ${old}: delete the Service first`);
  if (old !== undefined || wanted === "None") return old ?? "None";
  if (wanted) {
    const addr = parseIp4(wanted);
    if (addr === null || !cidrHas(range, addr))
      throw fail(`expected None or an address in ${cidrText(range)}, found "${wanted}"`);
    const owner = ownerOf(wanted);
    if (owner !== undefined) throw fail(`${wanted} is already allocated to the Service ${labName(owner)}`);
    return wanted;
  }
  const size = 2 ** (32 - range.prefixLen);
  // The lowest addresses are left to Services that ask for one (KEP-3070).
  const reserved = Math.min(Math.max(16, size / 16), 256);
  const isTaken = (addr: number) => ownerOf(formatIp4(addr)) !== undefined;
  const free = pickFree(range.addr + reserved + 1, size - reserved - 2, isTaken, prng);
  if (free === null) throw fail(`${cidrText(range)} is full`);
  return formatIp4(free);
}

const hasNodePort = ({ ports = [], healthCheckNodePort }: Spec, port: number | undefined): boolean =>
  healthCheckNodePort === port || ports.some(({ nodePort }) => nodePort === port);

/** Fills in the node ports of `spec`. It keeps those of the Service's previous version. */
function allocateNodePorts(spec: Spec, old: Spec | undefined, { ownerOf, prng }: Allocation): void {
  const allocate = (field: string, wanted: number | undefined): number => {
    if (!wanted) {
      const first = FIRST_NODE_PORT + STATIC_NODE_PORTS;
      const isTaken = (port: number) => ownerOf(port) !== undefined || hasNodePort(spec, port);
      const free = pickFree(first, LAST_NODE_PORT + 1 - first, isTaken, prng);
      if (free === null) throw new FieldError(field, "no node port is free");
      return free;
    }
    if (wanted < FIRST_NODE_PORT || wanted > LAST_NODE_PORT)
      throw new FieldError(
        field,
        `expected a port from ${FIRST_NODE_PORT} to ${LAST_NODE_PORT}, found ${wanted}`,
      );
    const owner = ownerOf(wanted);
    if (owner !== undefined)
      throw new FieldError(field, `${wanted} is already allocated to the Service ${labName(owner)}`);
    return wanted;
  };
  const { ports = [] } = spec;
  for (const [i, port] of ports.entries()) {
    const kept = old?.ports?.find(({ name }) => name === port.name)?.nodePort;
    const wanted = port.nodePort || (hasNodePort(spec, kept) ? undefined : kept);
    if (!wanted && spec.allocateLoadBalancerNodePorts === false) continue;
    // TCP and UDP on one port share a node port.
    const shared = ports.find((other) => other.port === port.port && other.nodePort)?.nodePort;
    port.nodePort = allocate(`spec.ports.${i}.nodePort`, wanted ?? shared);
  }
  if (hasHealthCheck(spec))
    spec.healthCheckNodePort = allocate(
      "spec.healthCheckNodePort",
      spec.healthCheckNodePort || old?.healthCheckNodePort,
    );
}

/** The address of a load balancer comes from the manifest. Without one, ServiceLB of k3s may publish those of the nodes. */
function loadBalancerOf({ spec, status }: Service, old: Service | undefined): NonNullable<Service["status"]> {
  if (spec.type !== "LoadBalancer") return { loadBalancer: {} };
  const given = status?.loadBalancer?.ingress ?? [];
  if (spec.loadBalancerIP && !given.some(({ ip }) => ip === spec.loadBalancerIP))
    return { loadBalancer: { ingress: [{ ip: spec.loadBalancerIP, ipMode: "VIP" }] } };
  if (given.length > 0) return { loadBalancer: { ingress: given } };
  return (old?.spec.loadBalancerIP ? undefined : old?.status) ?? { loadBalancer: {} };
}

/** Completes a Service in place. `old` is its stored version. Throws FieldError. */
export function completeService(service: Service, old: Service | undefined, allocation: Allocation): void {
  const { spec } = service;
  spec.clusterIP ||= spec.clusterIPs?.[0];
  // A Service that changes its type gives up the node ports that it had.
  if (old !== undefined && !hasNodePorts(spec))
    for (const port of spec.ports ?? []) if (hasNodePort(old.spec, port.nodePort)) port.nodePort = undefined;
  if (spec.type !== "LoadBalancer") spec.allocateLoadBalancerNodePorts = undefined;
  if (!hasHealthCheck(spec)) spec.healthCheckNodePort = undefined;
  if (!hasNodePorts(spec) && !spec.externalIPs?.length && spec.externalTrafficPolicy !== undefined) {
    if (spec.externalTrafficPolicy !== old?.spec.externalTrafficPolicy)
      throw new FieldError(
        "spec.externalTrafficPolicy",
        "needs `type: NodePort`, `type: LoadBalancer` or `externalIPs`",
      );
    spec.externalTrafficPolicy = undefined;
  }
  checkType(spec);
  checkPorts(spec);
  for (const port of spec.ports ?? []) port.targetPort ||= port.port;
  service.status = loadBalancerOf(service, old);
  if (spec.type === "ExternalName") {
    spec.clusterIP = undefined;
    return;
  }
  spec.clusterIP = clusterIpOf(spec, old?.spec, allocation);
  spec.internalTrafficPolicy ??= "Cluster";
  if (hasNodePorts(spec) || spec.externalIPs?.length) spec.externalTrafficPolicy ??= "Cluster";
  const timeoutSeconds = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? AFFINITY_SEC;
  spec.sessionAffinityConfig =
    spec.sessionAffinity === "ClientIP" ? { clientIP: { timeoutSeconds } } : undefined;
  if (hasNodePorts(spec)) allocateNodePorts(spec, old?.spec, allocation);
}
