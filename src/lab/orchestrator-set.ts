/** Asks the orchestrators of a lab in the order of the registry, and combines their answers. */

import type { NetDevice } from "../engine/core/net-device.ts";
import { parseIp4 } from "../engine/wire/address.ts";
import type { Machine } from "../host/machine.ts";
import { firstResult } from "../util/first-result.ts";
import type { MapService, NamespaceRole } from "./inventory.ts";
import type {
  ClusterNode,
  ControlPlaneCapture,
  ControlPort,
  Conventions,
  Daemon,
  LabContainer,
  Orchestrator,
  PinProblem,
} from "./orchestrator.ts";

/** Returns the problem of a pin that was never used. `what` says what did not happen. */
export const unusedPin = (path: readonly string[], what: string): PinProblem => ({
  path,
  message: `unused pin: ${what}; correct the name or remove the pin`,
});

export class Orchestrators {
  readonly all: readonly Orchestrator[];
  readonly conventions: readonly Conventions[];
  readonly controlPorts: readonly ControlPort[];
  private readonly controlPortNumbers: ReadonlySet<number>;

  constructor(all: readonly Orchestrator[]) {
    this.all = all;
    this.conventions = all.map(({ kind }) => kind.conventions);
    this.controlPorts = [...this.conventions, ...all].flatMap(({ controlPorts = [] }) => controlPorts);
    this.controlPortNumbers = new Set(this.controlPorts.map(({ port }) => port));
  }

  /** Returns the first answer that is neither null nor undefined. Later orchestrators are not asked. */
  first<T>(ask: (orchestrator: Orchestrator) => T | null | undefined): T | null {
    return firstResult(this.all, ask);
  }

  /** Joins the lists that the orchestrators return. */
  collect<T>(ask: (orchestrator: Orchestrator) => readonly T[] | undefined): T[] {
    return this.all.flatMap((orchestrator) => ask(orchestrator) ?? []);
  }

  /** Returns the orchestrator of a machine key. */
  byKey(key: string | undefined): Orchestrator | undefined {
    return this.all.find(({ kind }) => kind.syntax.machineKey === key);
  }

  /** Returns each orchestrator that has nodes. An imported node belongs to the first that recognizes it. */
  clusters(): [Orchestrator, ClusterNode[]][] {
    const claimed = new Set<string>();
    return this.all.flatMap((orchestrator): [Orchestrator, ClusterNode[]][] => {
      const nodes = orchestrator.nodes().filter(({ name }) => !claimed.has(name));
      for (const { name } of nodes) claimed.add(name);
      return nodes.length === 0 ? [] : [[orchestrator, nodes]];
    });
  }

  nodes(): ClusterNode[] {
    return this.clusters().flatMap(([, nodes]) => nodes);
  }

  containers(machine: Machine): LabContainer[] {
    return this.collect((orchestrator) => orchestrator.containers(machine));
  }

  services(): MapService[] {
    return this.collect((orchestrator) => orchestrator.services());
  }

  /** Returns the int32 virtual IPs of all services. They can exist in rules alone, on no interface. */
  virtualAddresses(): number[] {
    return this.services().flatMap(({ vips }) => vips.flatMap((vip) => parseIp4(vip.split(" ")[0]) ?? []));
  }

  daemons(): Daemon[] {
    return this.collect((orchestrator) => orchestrator.daemons?.());
  }

  recordControlPlane(): ControlPlaneCapture {
    return this.first(({ captures }) => captures?.recordControlPlane?.()) ?? { pcapng: () => null };
  }

  /** Reports whether a packet with this `Skb.daemon` belongs to a health check. */
  isHealthCheck(daemon: string | null): boolean {
    return this.all.some(({ healthChecker }) => healthChecker === daemon);
  }

  /** Reports whether a port belongs to a control plane. */
  isControlPort(port: number): boolean {
    return this.controlPortNumbers.has(port);
  }

  isEmbeddedDns(address: number): boolean {
    return this.conventions.some(({ embeddedDns }) => embeddedDns === address);
  }

  /** A dump has no running orchestrator, so the usual names count too. */
  isContainerBridge(dev: NetDevice): boolean {
    return (
      this.conventions.some(({ bridges }) => bridges.test(dev.name)) ||
      (dev.ops.kind === "bridge" && this.all.some((one) => one.ownsBridge?.(dev)))
    );
  }

  /** Reports whether a device of a host namespace serves containers, rather than the network between machines. */
  isInternalDevice(dev: NetDevice): boolean {
    return (
      this.isContainerBridge(dev) ||
      this.conventions.some(({ internalDevices }) => internalDevices?.test(dev.name))
    );
  }

  /** Reports whether an orchestrator rewrites the iptables chain or nftables table of that name. */
  managesRules(name: string): boolean {
    return this.conventions.some(({ managedRules }) => managedRules?.test(name));
  }

  /** Reports whether a chain enforces network policies. */
  enforcesPolicy(chain: string): boolean {
    return this.conventions.some(({ policyChains }) => policyChains?.test(chain));
  }

  isCommand(type: "management" | "exec", text: string): boolean {
    return this.conventions.some(({ commands }) => commands[type].test(text));
  }

  /** Returns the role of a namespace by its name. A namespace that nobody knows counts as a container's. */
  roleOf(netns: string): NamespaceRole {
    if (netns === "host") return "host";
    return this.first(({ kind }) => kind.conventions.namespace?.(netns))?.role ?? "container";
  }
}
