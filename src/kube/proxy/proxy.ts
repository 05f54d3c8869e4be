/** kube-proxy on one node: it programs the rules, serves health checks and removes stale UDP flows. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { conntrackDelete, conntrackList } from "../../engine/ctl/conntrack.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Machine } from "../../host/machine.ts";
import type { Process } from "../../host/process.ts";
import { SIGNALS } from "../../host/signals.ts";
import { type ClusterSettings, cidrText } from "../api/settings.ts";
import { healthCheckServer } from "./health-check.ts";
import { iptablesProxy } from "./iptables.ts";
import { IpvsProxy } from "./ipvs/proxier.ts";
import { NftablesProxy, type NftParser } from "./nftables.ts";
import type { Proxier } from "./proxier.ts";
import {
  isSamePort,
  type ProxyNode,
  type ServicePort,
  type ServiceState,
  servicePorts,
} from "./service-ports.ts";

export class KubeProxy {
  private readonly machine: Machine;
  private readonly node: ProxyNode;
  private readonly proxier: Proxier;
  private readonly proxierFor: (ns: NetNs) => Proxier;
  private readonly healthAddress: number;
  private readonly healthServers = new Map<number, Process>();
  /** Null until the first synchronization after a start. */
  private ports: readonly ServicePort[] | null = null;
  /** The ports of each Service at the last synchronization. They hold as long as the Service keeps its cache. */
  private derived: readonly (readonly ServicePort[])[] = [];
  private zone: string | undefined;

  constructor(machine: Machine, node: ProxyNode, settings: ClusterSettings, nftParser: NftParser) {
    this.machine = machine;
    this.node = node;
    this.proxierFor = (ns) => {
      if (settings.proxy === "nftables") return new NftablesProxy(ns, settings, node.address, nftParser);
      const pods = cidrText(settings.pods);
      return settings.proxy === "ipvs" ? new IpvsProxy(ns, pods) : iptablesProxy(ns, pods);
    };
    this.proxier = this.proxierFor(machine.hostNs);
    this.healthAddress = settings.proxy === "nftables" ? node.address : 0;
  }

  /** Programs the node, unless nothing has changed since the last call. */
  sync(services: readonly ServiceState[]): void {
    const ports: ServicePort[] = [];
    const earlier = this.zone === this.node.zone ? this.derived : [];
    this.zone = this.node.zone;
    this.derived = services.map((service, i) =>
      earlier[i]?.[0]?.cache === service.cache ? earlier[i] : servicePorts(service, this.node),
    );
    for (const own of this.derived) ports.push(...own);
    if (this.ports?.length === ports.length && this.ports.every((port, i) => isSamePort(port, ports[i])))
      return;
    this.proxier.program(ports, this.ports === null);
    this.ports = ports;
    this.serveHealthChecks(ports);
    this.removeStaleFlows(ports);
  }

  get isRunning(): boolean {
    return this.ports !== null;
  }

  /** The ports of the last synchronization, whose rules stay after a stop. */
  get lastPorts(): readonly ServicePort[] {
    return this.derived.flat();
  }

  /** Writes the rules of the last synchronization into another namespace; none if it is stopped. */
  writeRules(ns: NetNs): void {
    if (this.ports !== null) this.proxierFor(ns).program(this.ports, true);
  }

  /** Returns the longest time until it restores its rules, in ns. Null if they are intact, or if it is stopped. */
  repairsWithinNs(): number | null {
    return this.ports === null ? null : this.proxier.repairsWithinNs();
  }

  /** Writes all rules of the last synchronization again. */
  repair(): void {
    if (this.ports !== null) this.proxier.program(this.ports, true);
  }

  /** The rules stay in the kernel. The next synchronization writes all of them again. */
  stop(): void {
    this.serveHealthChecks([]);
    this.proxier.stop?.();
    this.ports = null;
  }

  private serveHealthChecks(ports: readonly ServicePort[]): void {
    const [machine, healthServers] = [this.machine, this.healthServers];
    const numberOf = ({ service }: ServicePort): number => service.spec.healthCheckNodePort ?? 0;
    const wanted = new Set(ports.map(numberOf));
    for (const [number, server] of healthServers)
      if (!wanted.has(number) && healthServers.delete(number)) server.kill(SIGNALS.KILL);
    for (const number of wanted) {
      if (number === 0 || healthServers.has(number)) continue;
      const server = healthCheckServer(
        this.healthAddress,
        number,
        () => this.ports?.filter((port) => numberOf(port) === number) ?? [],
      );
      healthServers.set(number, machine.spawn("kube-proxy", machine.hostNs, server));
    }
  }

  /** Deletes the UDP flows to a Service that do not lead to a serving endpoint (pkg/proxy/conntrack/cleanup.go). */
  private removeStaleFlows(ports: readonly ServicePort[]): void {
    const ns = this.machine.hostNs;
    const exactly = (value: number) => ({ value, mask: -1 });
    const flows = conntrackList(ns, { proto: IPPROTO_UDP });
    for (const { protocol, port, nodePort, clusterIp, externalIps, balancerIps, endpoints } of ports) {
      if (protocol !== "udp") continue;
      const serving = endpoints.filter(({ isServing }) => isServing).map(({ text }) => text);
      if (serving.length === 0) continue;
      const addresses = [clusterIp, ...externalIps, ...balancerIps];
      for (const { conn } of flows) {
        const { origDst, origDport, replSrc, replSport } = conn;
        const isOurs = origDport === port ? addresses.includes(formatIp4(origDst)) : origDport === nodePort;
        if (isOurs && !serving.includes(`${formatIp4(replSrc)}:${replSport}`))
          conntrackDelete(
            ns,
            {
              proto: IPPROTO_UDP,
              origDst: exactly(origDst),
              origDport,
              replSrc: exactly(replSrc),
              replSport,
            },
            0,
          );
      }
    }
  }
}
