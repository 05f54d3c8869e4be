/**
 * Published ports of the routing mesh on one host, up to Docker 29.7 (libnetwork service_linux.go
 * programIngress, filterPortConfigs, plumbProxy): the rules, and a socket that only reserves each port.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Machine } from "../../host/machine.ts";
import { forever, type Process } from "../../host/process.ts";
import { GO_BACKLOG, listenTcp, openUdp } from "../../host/socket.ts";
import type { PortConfig } from "../api/objects.ts";
import { trySyscall } from "../errors/try-syscall.ts";
import { joinDaemon } from "../process/daemon.ts";
import type { HostFirewall } from "../profile/profile.ts";
import { programIngressPort, setupIngressChains } from "./ingress-rules.ts";
import type { Endpoint } from "./types.ts";

export const GW_BRIDGE = "docker_gwbridge";

/** Writes the rules of ports that lead to the ingress sandbox at `gateway`, into a namespace that has none yet. */
export function writeIngressRules(
  ns: NetNs,
  bridge: string,
  gateway: number,
  ports: readonly PortConfig[],
  firewall: HostFirewall,
): void {
  if (ports.length > 0) setupIngressChains(ns, bridge, firewall);
  for (const port of ports) programIngressPort(ns, gateway, port, true, firewall);
}

/** The ports that lead from a host to its ingress sandbox, whose endpoint on docker_gwbridge is `gateway`. */
export interface MeshPorts {
  /** Opens or closes a service's ports, which are reference-counted. Returns false if it could not open them. */
  program(gateway: Endpoint, ports: readonly PortConfig[], add: boolean): boolean;
  /** Writes the rules that the bridge driver does not write into another namespace. */
  writeRules(ns: NetNs, gateway: Endpoint): void;
  /** Reports whether dockerd holds the port in both families, with a socket that never answers. */
  isReserved(protocol: PortConfig["protocol"], port: number): boolean;
  /** dockerd's error for each port that it could not open, by a key such as `tcp/80`. */
  readonly errors: ReadonlyMap<string, string>;
  /** Closes all ports when the node leaves the routing mesh (cleanupServiceBindings). */
  close(gateway: Endpoint): void;
}

export class IngressPorts implements MeshPorts {
  /** Stays empty: the rules take a port over even if another program has it. */
  readonly errors = new Map<string, string>();
  private readonly machine: Machine;
  private readonly firewall: HostFirewall;
  private readonly uses = new Map<string, number>();
  private readonly open = new Map<string, PortConfig>();
  private readonly holders = new Map<string, Process>();

  constructor(machine: Machine, firewall: HostFirewall) {
    this.machine = machine;
    this.firewall = firewall;
  }

  program(gateway: Endpoint, ports: readonly PortConfig[], add: boolean): boolean {
    const ns = this.machine.hostNs;
    // A docker_gwbridge that the user has created can have a device with another name (findOIFName).
    const { bridge } = gateway.network;
    if (add) {
      setupIngressChains(ns, bridge, this.firewall);
      ns.sysctl.set(`net.ipv4.conf.${bridge.replaceAll(".", "/")}.route_localnet`, "1");
    }
    for (const port of ports) {
      const key = `${port.protocol}/${port.publishedPort}/${port.targetPort}`;
      const uses = (this.uses.get(key) ?? 0) + (add ? 1 : -1);
      this.uses.set(key, Math.max(0, uses));
      if (add ? uses > 1 : uses !== 0) continue;
      programIngressPort(ns, gateway.addr, port, add, this.firewall);
      if (add) this.hold(key, port);
      else this.release(key);
      if (add) this.open.set(key, port);
      else this.open.delete(key);
    }
    return true;
  }

  writeRules(ns: NetNs, gateway: Endpoint): void {
    writeIngressRules(ns, gateway.network.bridge, gateway.addr, [...this.open.values()], this.firewall);
  }

  isReserved(protocol: PortConfig["protocol"], port: number): boolean {
    return [...this.open.values()].some((one) => one.protocol === protocol && one.publishedPort === port);
  }

  close(gateway: Endpoint): void {
    for (const [key, port] of [...this.open]) {
      this.uses.set(key, 1);
      this.program(gateway, [port], false);
    }
  }

  private hold(key: string, port: PortConfig): void {
    if (port.protocol === "sctp") return;
    const process = this.machine.spawn("dockerd", this.machine.hostNs, forever);
    this.holders.set(key, joinDaemon(process));
    // Docker only logs it if another process holds the port.
    trySyscall(() => {
      const sk =
        port.protocol === "tcp"
          ? listenTcp(process, "dual-stack", port.publishedPort, GO_BACKLOG)
          : openUdp(process, "dual-stack", port.publishedPort);
      sk.dualStack = true;
    });
  }

  private release(key: string): void {
    this.holders.get(key)?.kill(9);
    this.holders.delete(key);
  }
}
