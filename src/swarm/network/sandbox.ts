/**
 * A sandbox (libnetwork sandbox.go, sandbox_linux.go): the namespace of a container or load balancer, with
 * the interfaces of its endpoints. A load balancer's endpoints are populated as they join, and a container's
 * once runc has created the namespace.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { addressAdd, addressDel } from "../../engine/ctl/address.ts";
import { iptChains } from "../../engine/ctl/iptables.ts";
import { linkGet } from "../../engine/ctl/link.ts";
import { type RouteSpec, routeAdd, routeDel, routeDump } from "../../engine/ctl/route.ts";
import { RT_TABLE_MAIN } from "../../engine/inet/fib.ts";
import type { Cidr } from "../../engine/wire/address.ts";
import { formatIp, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import type { Machine } from "../../host/machine.ts";
import type { PortConfig } from "../api/objects.ts";
import { DockerError } from "../errors/docker-error.ts";
import { trySyscall } from "../errors/try-syscall.ts";
import { areOverlapping } from "./ipam.ts";
import { addInterface, announce, setupNamespace } from "./links.ts";
import { EmbeddedResolver, type ResolverHost } from "./resolver.ts";
import { addRedirectRules, setupResolverRules } from "./sandbox-rules.ts";
import { type Endpoint, endpointBefore, usesDsr } from "./types.ts";

/** Number of leading ID characters in the name of the namespace file. */
const KEY_LENGTH = 12;

/** A namespace that the sandbox does not own: the host's or another container's. */
export interface SharedNamespace {
  readonly ns: NetNs;
  /** Path of the namespace file. */
  readonly key: string;
}

export class Sandbox {
  readonly id: string;
  /** `ingress-sbox`, `lb-mynet`, or the container ID. */
  readonly containerId: string;
  /** Path of the namespace file if the sandbox has its own namespace. */
  private readonly ownKey: string;
  /** Must be set before the container starts. */
  shared: SharedNamespace | null = null;
  readonly loadBalancer: boolean;
  readonly ingress: boolean;
  /** Null until the container starts. */
  ns: NetNs | null = null;
  /** Sorted by `endpointBefore`. */
  readonly endpoints: Endpoint[] = [];
  private readonly machine: Machine;
  private readonly names: ResolverHost;
  private resolver: EmbeddedResolver | null = null;
  private nextInterface = 0;
  /** The endpoint that provides the default route. */
  private via: Endpoint | null = null;
  /** The nameservers that were configured for this container. */
  nameservers: readonly string[] = [];
  /** True if `ndots` was set. Unknown single-label names then get an empty response, so that the search list applies. */
  searches = false;
  /** False if a sysctl of the container disables IPv6, so that its endpoints get no such address. */
  acceptsIp6 = true;
  /** Container ports to publish on the host. */
  published: readonly PortConfig[] = [];

  constructor(
    machine: Machine,
    names: ResolverHost,
    id: string,
    containerId: string,
    kind: "container" | "lb" | "ingress",
  ) {
    this.machine = machine;
    this.names = names;
    this.id = id;
    this.containerId = containerId;
    this.ownKey = `/var/run/docker/netns/${kind === "ingress" ? id : id.slice(0, KEY_LENGTH)}`;
    this.loadBalancer = kind !== "container";
    this.ingress = kind === "ingress";
  }

  /** Path of the namespace file. */
  get key(): string {
    return this.shared?.key ?? this.ownKey;
  }

  /**
   * True once the sandbox has joined a network other than the default bridge. It then uses the embedded DNS
   * server.
   */
  get hasResolver(): boolean {
    return this.resolver !== null;
  }

  /**
   * Creates the namespace and populates the endpoints that have joined. Load balancers do this at once,
   * containers at start.
   */
  createNs(name: string, aliases: readonly string[] = []): NetNs {
    if (this.shared !== null) {
      this.ns = this.shared.ns;
      return this.ns;
    }
    const ns = this.machine.kernel.createNs(name, this.key);
    ns.aliases = aliases;
    setupNamespace(ns, this.names.profile.hasIp6Loopback);
    this.ns = ns;
    for (const endpoint of this.endpoints) this.populate(endpoint);
    return ns;
  }

  /** Adds an endpoint whose device the driver has created. */
  join(endpoint: Endpoint): void {
    let i = this.endpoints.length;
    while (i > 0 && endpointBefore(endpoint, this.endpoints[i - 1])) i--;
    this.endpoints.splice(i, 0, endpoint);
    if (this.ns !== null) this.populate(endpoint);
  }

  leave(endpoint: Endpoint): void {
    const i = this.endpoints.indexOf(endpoint);
    if (i >= 0) this.endpoints.splice(i, 1);
    const vip = dsrAddress(endpoint);
    if (vip !== 0 && this.ns !== null) trySyscall(() => addressDel(linkGet(this.ns!, "lo"), vip, 32));
  }

  /** Returns the endpoint on docker_gwbridge or another network with a gateway, or null. */
  gatewayEndpoint(): Endpoint | null {
    return this.endpoints.find((endpoint) => endpoint.gateway !== 0) ?? null;
  }

  /**
   * Reports whether the sandbox needs docker_gwbridge for external traffic because it is only on overlays
   * (needDefaultGW).
   */
  needsDefaultGateway(): boolean {
    if (this.loadBalancer && !this.ingress) return false;
    const outward = this.endpoints.filter(
      ({ network, isGatewayBridge }) => !isGatewayBridge && !network.internal && network.prefixLen > 0,
    );
    return outward.length > 0 && outward.every((endpoint) => endpoint.gateway === 0);
  }

  /** Deletes the namespace. The endpoints must have left. */
  destroy(): void {
    this.resolver?.stop();
    this.resolver = null;
    if (this.ns !== null && this.shared === null) this.machine.kernel.deleteNs(this.ns);
    this.ns = null;
  }

  /** Points the default route at the first endpoint that has a gateway. */
  updateGateway(): void {
    const { ns } = this;
    const via = this.via;
    const next = this.gatewayEndpoint();
    if (ns === null || next === via) return;
    if (via !== null && via.dev !== null) routeDel(ns, defaultRoute(via));
    if (next !== null) routeAdd(ns, defaultRoute(next));
    // The user may have disabled IPv6 in the namespace since it joined.
    if (via?.dev && via.gateway6 !== 0) trySyscall(() => routeDel(ns, defaultRoute6(via)));
    if (next !== null && next.gateway6 !== 0) trySyscall(() => routeAdd(ns, defaultRoute6(next)));
    this.via = next;
  }

  private populate(endpoint: Endpoint): void {
    const ns = this.ns!;
    if (this.resolver === null && endpoint.network.name !== "bridge") this.startResolver(ns);
    const { addr, addr6, network, dev } = endpoint;
    checkRouteConflict(ns, dev!.name, { addr, prefixLen: network.prefixLen });
    const ip6 = addr6 === 0 ? undefined : { addr: addr6, prefixLen: network.ip6!.prefixLen };
    addInterface(dev!, ns, this.interfaceName(), { addr, prefixLen: network.prefixLen, ip6 });
    for (const own of endpoint.addresses) announce(dev!, own, this.names.profile.announcements);
    const vip = dsrAddress(endpoint);
    if (vip !== 0) addDsrAddress(ns, dev!.name, vip);
    if (this.gatewayEndpoint() === endpoint) this.updateGateway();
    const ports = endpoint.service?.ingressPorts ?? [];
    if (network.ingress && !this.loadBalancer) addRedirectRules(ns, addr, ports);
  }

  private interfaceName(): string {
    if (!this.names.profile.reusesInterfaces) return `eth${this.nextInterface++}`;
    const taken = new Set(this.endpoints.map(({ dev }) => dev?.name));
    let number = 0;
    while (taken.has(`eth${number}`)) number++;
    return `eth${number}`;
  }

  private startResolver(ns: NetNs): void {
    this.resolver = new EmbeddedResolver(this.machine, ns, this.names, this);
    if (this.names.profile.listsFilterTable) iptChains(ns, "filter");
    setupResolverRules(ns, this.resolver.udpPort, this.resolver.tcpPort);
  }
}

/** Throws DockerError if the subnet of a new interface overlaps a route, as it does in a second network with that subnet. */
function checkRouteConflict(ns: NetNs, device: string, own: Cidr): void {
  const route = routeDump(ns).find(
    ({ table, dst, prefixLen }) =>
      table === RT_TABLE_MAIN && prefixLen > 0 && areOverlapping(own, { addr: dst, prefixLen }),
  );
  if (route === undefined || own.prefixLen === 0) return;
  const address = formatIpPrefix(own.addr, own.prefixLen);
  const [src, gateway] = [route.prefSrc, route.gateway].map((one) => (one ? formatIp(one) : "<nil>"));
  throw new DockerError(
    `failed to add interface ${device} to sandbox: error setting interface "${device}" IP to ${address}: ` +
      `cannot program address ${address} in sandbox interface because it conflicts with existing route ` +
      `{Ifindex: ${route.dev?.ifindex ?? 0} Dst: ${formatIpPrefix(route.dst, route.prefixLen)} Src: ${src} Gw: ${gateway} Flags: [] Table: 254 Realm: 0}`,
  );
}

/** Returns the VIP that a task holds itself for direct server return, or 0. */
function dsrAddress({ network, service }: Endpoint): number {
  return usesDsr(network) ? (service?.virtualIp ?? 0) : 0;
}

/**
 * Adds the VIP to the task's loopback device and leaves ARP replies for it to the load balancer
 * (DisableARPForVIP).
 */
function addDsrAddress(ns: NetNs, device: string, vip: number): void {
  ns.sysctl.set(`net.ipv4.conf.${device}.arp_ignore`, "1");
  ns.sysctl.set(`net.ipv4.conf.${device}.arp_announce`, "2");
  addressAdd(linkGet(ns, "lo"), { local: vip, prefixLen: 32 });
}

function defaultRoute({ gateway, dev }: Endpoint) {
  return { dst: 0, dstLen: 0, gateway, dev: dev! };
}

function defaultRoute6(endpoint: Endpoint): RouteSpec {
  return { ...defaultRoute(endpoint), family: 6, gateway: endpoint.gateway6 };
}
