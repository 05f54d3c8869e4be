/** Lists the published ports of a swarm's nodes: those of the routing mesh, and those of single containers. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { type IpAddr, type IpFamily, ipFamily, isIp6 } from "../../engine/wire/ip-address.ts";
import { containerPortsOf } from "../../inspect/swarm/intent/host-ports.ts";
import type { IntendedNetwork } from "../../inspect/swarm/intent/intent.ts";
import { ingressSandboxOf, meshRuleTest, portOfRule } from "../../inspect/swarm/mesh-rules.ts";
import { gatewayDevice } from "../../inspect/swarm/state.ts";
import type { MapService } from "../../lab/inventory.ts";
import type { Lab } from "../../lab/lab.ts";
import {
  addressesIn,
  attachmentsIn,
  contains,
  isTunnelDevice,
  segmentOf,
} from "../../lab/network/underlay.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { mayMatch } from "../../lab/rules/conditions.ts";
import { type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { servicesOf } from "../../lab/swarm/map-state.ts";
import { skipped } from "../../lab/verdict.ts";
import type { PortConfig } from "../../swarm/api/objects.ts";
import { COMM as PROXY } from "../../swarm/network/docker-proxy.ts";
import type { Doubt } from "../../util/doubt.ts";
import { distinct } from "../../util/group-by.ts";
import { type Call, type PublishedPort, portText } from "../calls/calls.ts";
import { listenersFor, listensOn } from "../invariants/servers.ts";
import { possibleTasks } from "./calls.ts";
import type { SwarmCheck } from "./networks.ts";

type Port = Pick<PublishedPort, "protocol" | "port">;
type MeshDoor = Omit<PublishedPort, "to" | "address">;

const isAmong = ({ protocol, port }: Port, all: readonly Port[]): boolean =>
  all.some((one) => one.protocol === protocol && one.port === port);
const portOf = (protocol: string, port: number): Port[] =>
  protocol === "tcp" || protocol === "udp" ? [{ protocol, port }] : [];
const calledPort = ({ protocol, publishedPort }: PortConfig): Port[] => portOf(protocol, publishedPort);

/** Returns the ports of the DNAT rules that `selects` accepts. */
const translatedPorts = (ns: NetNs, selects: (rule: RuleView) => boolean, family: IpFamily = 4): Port[] =>
  rulesOf(ns, "nat", family)
    .filter((rule) => rule.action === "DNAT" && selects(rule))
    .flatMap(portOfRule)
    .flatMap(calledPort);

/** Returns the ports that docker-proxy serves at an address of a node. */
const relayedPorts = (lab: Lab, host: NetNs, at: IpAddr): Port[] =>
  listenersFor(lab, host, ipFamily(at))
    .filter(({ program, addr }) => program === PROXY && [0, at].includes(addr))
    .flatMap(({ protocol, port }) => portOf(protocol, port));

/** Returns a node's IPv4 address on the interface that it advertises, because the routing mesh forwards only IPv4. */
export function ip4Of({ address, machine: { hostNs } }: ClusterNode): number | undefined {
  if (!isIp6(address)) return address;
  const advertised = addressesIn(hostNs).find(({ addr }) => addr === address);
  return attachmentsIn(hostNs).find(({ dev }) => dev === advertised?.dev)?.addr;
}

const hasTask = ({ tasks }: MapService): boolean => tasks.some(({ state }) => /^running/i.test(state));

/** Returns the ports of the routing mesh that a running service publishes, or that a node has a DNAT rule for. */
function meshPorts({ lab, nodes }: SwarmCheck, ingress: IntendedNetwork | undefined): MeshDoor[] {
  const intended = (ingress?.services ?? [])
    .filter(({ name, tasks }) => name === "" || tasks.length > 0)
    .flatMap(({ name, tasks, ports }) => {
      const ends = { servers: tasks.map(({ ns }) => ns), others: possibleTasks(ingress!, name) };
      return ports.flatMap(calledPort).map((port) => ({ ...port, ...ends }));
    });
  const others = ingress === undefined ? [] : possibleTasks(ingress, undefined);
  const unattributed = [
    ...nodes.flatMap(({ machine: { hostNs } }) => translatedPorts(hostNs, meshRuleTest(hostNs))),
    ...servicesOf(lab)
      .filter(hasTask)
      .flatMap(({ ports }) =>
        ports.flatMap((label) => portOf(label.split("/")[1], Number.parseInt(label, 10))),
      ),
  ].map((port) => ({ ...port, servers: [], others }));
  return distinct([...intended, ...unattributed], portText).map((first) => ({
    ...first,
    what: `${portText(first)} (published port)`,
  }));
}

export interface Published {
  readonly publishedPorts: PublishedPort[];
  /** The connections that docker-proxy opens for mesh ports, since an exchange ends at the proxy. */
  readonly relays: Call[];
}

function relayOf({ name, machine }: ClusterNode, port: MeshDoor): Call[] {
  const { hostNs } = machine;
  const sandbox = ingressSandboxOf(hostNs);
  const bridge = attachmentsIn(hostNs).find(({ dev }) => dev.name === gatewayDevice(machine));
  const address =
    sandbox && bridge && attachmentsIn(sandbox).find(({ addr }) => contains(bridge, addr))?.addr;
  const what = `${portText(port)} (published port, behind docker-proxy)`;
  return address ? [{ ...port, duty: "published-ports", from: hostNs, to: name, address, what }] : [];
}

function overIp4(lab: Lab, node: ClusterNode, mesh: readonly MeshDoor[]): Published {
  const { hostNs } = node.machine;
  const own = attachmentsIn(hostNs).filter(({ dev }) => !lab.orchestrators.isInternalDevice(dev));
  // A node behind NAT is called on its own link, because its gateway need not forward these ports.
  const address = (own.find(({ addr }) => addr === ip4Of(node)) ?? own[0])?.addr ?? ip4Of(node)!;
  const [relayed, translated] = [relayedPorts(lab, hostNs, address), translatedPorts(hostNs, () => true)];
  // docker-proxy serves a port that has no DNAT rule: since Docker 29.8, also one of the mesh.
  const isRelayed = (port: Port): boolean => isAmong(port, relayed) && !isAmong(port, translated);
  // A port on another address is meant for the hosts of that network.
  const single = containerPortsOf(lab, node.machine)
    .filter(({ ns, hostIp = 0 }) => ns !== ingressSandboxOf(hostNs) && [0, address].includes(hostIp))
    .flatMap((port) =>
      calledPort(port).map((one) => ({
        ...one,
        servers: [port.ns],
        what: `${portText(one)} (host-mode port)`,
      })),
    );
  const isInTunnel = own.some(({ addr, dev }) => addr === address && isTunnelDevice(dev));
  const outerAddress = isInTunnel ? own.find(({ dev }) => segmentOf(lab, dev))?.addr : undefined;
  return {
    publishedPorts: distinct([...mesh, ...single], portText).map((port) => ({
      ...port,
      to: node.name,
      address,
      ...(mesh.includes(port) && { outerAddress }),
      ...(isRelayed(port) && { servers: [hostNs] }),
    })),
    relays: mesh.filter(isRelayed).flatMap((port) => relayOf(node, port)),
  };
}

/** Docker publishes host-mode ports over IPv6, by DNAT or through docker-proxy, and since 29.8 those of the routing mesh. */
function overIp6(lab: Lab, node: ClusterNode, mesh: readonly MeshDoor[]): Published {
  const { hostNs, kernel } = node.machine;
  const own = addressesIn(hostNs);
  const advertised = own.find(({ addr }) => addr === node.address);
  const address = own.find(({ dev, addr }) => dev === advertised?.dev && isIp6(addr))?.addr;
  if (address === undefined) return { publishedPorts: [], relays: [] };
  const relayed = relayedPorts(lab, hostNs, address);
  const translated = translatedPorts(
    hostNs,
    (rule) => rule.chain === "DOCKER" && mayMatch(rule, { dst: address }),
    6,
  );
  return {
    publishedPorts: distinct([...relayed, ...translated], portText).map((port) => ({
      ...port,
      to: node.name,
      address,
      servers: kernel.namespaces.filter((ns) => ns !== hostNs || relayed.includes(port)),
      maxConnections: 1,
      what: `${portText(port)} (${isAmong(port, mesh) ? "published" : "host-mode"} port over IPv6)`,
    })),
    relays: mesh.filter((port) => isAmong(port, relayed)).flatMap((port) => relayOf(node, port)),
  };
}

/** Returns why it is unknown whether a server stands behind each published port. */
function unservedDoubts(lab: Lab, ingress: IntendedNetwork | undefined): Doubt[] {
  const idle = servicesOf(lab)
    .filter((service) => service.ports.length + service.hostPorts.length > 0 && !hasTask(service))
    .map(({ name }) =>
      skipped(
        `the service ${name} has no running task behind its published ports`,
        "start a task, or remove the service",
      ),
    );
  const guessed = (ingress?.services ?? []).flatMap(({ tasks: [task], ports }) =>
    ports.map(
      ({ protocol, targetPort }) =>
        task !== undefined && targetPort !== 0 && listensOn(lab, task.ns, protocol, targetPort),
    ),
  );
  return [...idle, ...guessed.filter((one) => typeof one !== "boolean")];
}

/** Returns the published ports of the `targets`. */
export function publishedOn(
  swarm: SwarmCheck,
  targets: readonly ClusterNode[],
  ingress: IntendedNetwork | undefined,
): Published & { doubts: Doubt[] } {
  const { lab, family } = swarm;
  const mesh = meshPorts(swarm, ingress);
  const all = [
    ...(family === 6 ? [] : targets.map((node) => overIp4(lab, node, mesh))),
    ...(family === 4 ? [] : targets.map((node) => overIp6(lab, node, mesh))),
  ];
  const publishedPorts = all.flatMap((one) => one.publishedPorts);
  const doubts = unservedDoubts(lab, ingress);
  if (family === 6 && publishedPorts.length === 0)
    doubts.push(skipped("no node publishes a port at an IPv6 address", "leave out --family"));
  return { publishedPorts, relays: all.flatMap(({ relays }) => relays), doubts };
}
