/**
 * Checks that each published port reaches a task through every node, or in host mode through its own. Only these probes exercise Docker's NAT
 * rules, IP forwarding, the host's FORWARD chain and IPVS.
 */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { type IpFamily, ipFamily, isIp6 } from "../../../engine/wire/ip-address.ts";
import { familyOfNumber, ipOfNumber } from "../../../engine/wire/ip-number.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { GOSSIP_PORT } from "../../../swarm/gossip/packets.ts";
import { COMM as PROXY } from "../../../swarm/network/docker-proxy.ts";
import { GW_BRIDGE } from "../../../swarm/network/ingress.ts";
import { groupBy } from "../../../util/group-by.ts";
import { type CheckResult, type Finding, skipped } from "../../check/finding.ts";
import type { ProbeLoss } from "../../check/probe.ts";
import { listenersFor } from "../../check/servers.ts";
import { addressesIn, attachmentsIn, contains, segmentOf, underlayOf } from "../../diagnosis/underlay.ts";
import { lastVni } from "../../diagnosis/wire-packet.ts";
import type { MapService } from "../../inventory.ts";
import type { Lab } from "../../lab.ts";
import type { ClusterNode } from "../../orchestrator.ts";
import { publicAddresses } from "../../reach/query.ts";
import { onlyValue } from "../../rules/conditions.ts";
import { type RuleView, rulesOf } from "../../rules/view.ts";
import type { Doubt } from "../../verdict.ts";
import { containerPortsOf } from "../intent/host-ports.ts";
import type { IntendedNetwork } from "../intent/intent.ts";
import { servicesOf } from "../map-state.ts";
import { ingressSandboxOf, meshRuleTest } from "../mesh-rules.ts";
import {
  callFromClients,
  isStoppedOnTheWay,
  neighbourOf,
  portKey,
  repeatAsAdmitted,
  sentBy,
} from "./client-calls.ts";
import { isInsideNode, type NodeProbe, probeNodes } from "./probes.ts";
import { findingOf, type PortCheck } from "./reach.ts";
import type { OpenPort } from "./task-calls.ts";

/** A port that Docker forwards to a container. */
interface PublishedPort {
  readonly proto: typeof IPPROTO_TCP | typeof IPPROTO_UDP;
  readonly port: number;
  /** The only host address that it is published on, as an int32; null for all. */
  readonly address: number | null;
}

/** The chain of the nat table that has the ports of one node (`mode=host` and `docker run -p`). */
const HOST_CHAIN = "DOCKER";

/** The `use` of a probe that a node sends to its own ingress sandbox, as docker-proxy does. */
const BEHIND_PROXY = "published port, behind docker-proxy";

function portsOf(ns: NetNs, selects: (rule: RuleView) => boolean, family: IpFamily = 4): PublishedPort[] {
  return rulesOf(ns, "nat", family).flatMap((rule): PublishedPort | [] => {
    const [address = null, proto, port] = (["dst", "protocol", "dport"] as const).map((field) =>
      onlyValue(rule, field),
    );
    if (!selects(rule) || rule.action !== "DNAT" || port === undefined || (address ?? 0) >>> 24 === 127)
      return [];
    return proto === IPPROTO_TCP || proto === IPPROTO_UDP ? { proto, port, address } : [];
  });
}

const includesPort = (ports: readonly PublishedPort[], { proto, port }: PublishedPort): boolean =>
  ports.some((one) => one.proto === proto && one.port === port);

const labelOf = ({ proto, port }: PublishedPort): string =>
  `${port}/${proto === IPPROTO_TCP ? "tcp" : "udp"}`;

/** Returns the ports of a node's containers, even if their rules are gone. */
const declaredPorts = (lab: Lab, { machine }: ClusterNode): PublishedPort[] =>
  containerPortsOf(lab, machine)
    .filter(({ protocol, ns }) => protocol !== "sctp" && ns !== ingressSandboxOf(machine.hostNs))
    .map(({ protocol, port, address }) => ({
      proto: protocol === "tcp" ? IPPROTO_TCP : IPPROTO_UDP,
      port,
      address: address || null,
    }));

/** Returns the ports that docker-proxy serves at an address of a node. */
const relayedPorts = (lab: Lab, { machine }: ClusterNode, at: number): PublishedPort[] =>
  listenersFor(lab, machine.hostNs, ipFamily(at))
    .filter(({ program, addr }) => program === PROXY && [0, at].includes(addr))
    .map(({ protocol, port }) => ({
      proto: protocol === "tcp" ? IPPROTO_TCP : IPPROTO_UDP,
      port,
      address: null,
    }));

/** Returns the check of the connection that docker-proxy opens for a mesh port, since a probe ends at the proxy. */
function checkBehindProxy(to: ClusterNode, published: PublishedPort): PortCheck[] {
  const { hostNs } = to.machine;
  const sandbox = ingressSandboxOf(hostNs);
  const bridge = attachmentsIn(hostNs).find(({ dev }) => dev.name === GW_BRIDGE);
  const address =
    sandbox && bridge && attachmentsIn(sandbox).find(({ addr }) => contains(bridge, addr))?.addr;
  if (!address) return [];
  const { proto, port } = published;
  const probe = { from: to, to, address, proto, port, vni: 0, isPublished: true };
  return [{ probe, port: labelOf(published), use: BEHIND_PROXY }];
}

/** Returns a node's IPv4 address on the interface that it advertises, because the routing mesh forwards only IPv4. */
export function ip4Of({ address, machine: { hostNs } }: ClusterNode): number | undefined {
  if (!isIp6(address)) return address;
  const advertised = addressesIn(hostNs).find(({ addr }) => addr === address);
  return attachmentsIn(hostNs).find(({ dev }) => dev === advertised?.dev)?.addr;
}

const hasTask = ({ tasks }: MapService): boolean => tasks.some(({ state }) => /^running/i.test(state));

/** Returns the ports of the routing mesh that a running service publishes, or that a node has a DNAT rule for. */
function ingressPorts(
  lab: Lab,
  nodes: readonly ClusterNode[],
  ingress: IntendedNetwork | undefined,
): PublishedPort[] {
  const declared = servicesOf(lab)
    .filter(hasTask)
    .flatMap(({ ports }) => ports.filter((label) => /\/(tcp|udp)$/.test(label)))
    .map(
      (label): PublishedPort => ({
        proto: label.endsWith("tcp") ? IPPROTO_TCP : IPPROTO_UDP,
        port: Number.parseInt(label, 10),
        address: null,
      }),
    );
  const intended = (ingress?.services ?? [])
    .flatMap(({ name, tasks, ports }) => (name === "" || tasks.length > 0 ? ports : []))
    .flatMap(({ proto, port }): PublishedPort | [] =>
      proto === IPPROTO_TCP || proto === IPPROTO_UDP ? { proto, port, address: null } : [],
    );
  const all = [
    ...nodes.flatMap(({ machine: { hostNs } }) => portsOf(hostNs, meshRuleTest(hostNs))),
    ...intended,
    ...declared,
  ];
  return all.filter(
    (one, i) => all.findIndex(({ proto, port }) => proto === one.proto && port === one.port) === i,
  );
}

/** Returns a sender for probes to `node`: another node, a running machine outside the swarm, or else itself. */
function senderFor(lab: Lab, nodes: readonly ClusterNode[], node: ClusterNode): ClusterNode {
  const other = nodes.find((one) => one !== node);
  if (other !== undefined) return other;
  const machine = [...lab.machines.values()].find(
    (one) => one.isOn && nodes.every((known) => known.machine !== one),
  );
  return machine === undefined ? node : { ...node, name: machine.name, machine };
}

/**
 * Returns the sender and the address of the probes for a node's published ports. A node behind NAT is called from its
 * own link, because its gateway need not forward those ports.
 */
function approachOf(
  lab: Lab,
  nodes: readonly ClusterNode[],
  to: ClusterNode,
): Pick<NodeProbe, "from" | "address"> {
  const address = ip4Of(to)!;
  const all = underlayOf(lab);
  const own = all.filter(({ machine }) => machine === to.name);
  const segment = own.some(({ addr }) => addr === address) ? undefined : own[0] && segmentOf(lab, own[0].dev);
  const neighbour = all.find(
    ({ machine, dev }) => machine !== to.name && segment && segmentOf(lab, dev) === segment,
  );
  if (neighbour === undefined) return { from: senderFor(lab, nodes, to), address };
  return {
    from: { ...to, name: neighbour.machine, machine: lab.machine(neighbour.machine) },
    address: own[0].addr,
  };
}

/** Returns one check for each real server, so that round-robin scheduling tries them all. */
function portChecks(
  lab: Lab,
  nodes: readonly ClusterNode[],
  ingress: IntendedNetwork | undefined,
  meshPorts: readonly PublishedPort[],
): PortCheck[] {
  return nodes.flatMap((to) => {
    const approach = approachOf(lab, nodes, to);
    const balancer = ingress?.balancers.find(({ endpoint }) => endpoint.node === to);
    const turnOf = (port: PublishedPort): number => balancer?.serviceOf(port)?.dests.length || 1;
    const checksOf = (published: PublishedPort, use: string, count: number, isRelayed = false) =>
      Array.from({ length: count }, () => {
        const { proto, port } = published;
        const probe = { ...approach, to, proto, port, vni: 0, isPublished: true, isRelayed };
        return { probe, port: labelOf(published), use };
      });
    const { hostNs } = to.machine;
    const isMesh = meshRuleTest(hostNs);
    const [translated, relayed] = [portsOf(hostNs, isMesh), relayedPorts(lab, to, ip4Of(to)!)];
    // Since Docker 29.8, docker-proxy serves a mesh port that has no DNAT rule.
    const meshChecksOf = (port: PublishedPort): PortCheck[] =>
      includesPort(relayed, port) && !includesPort(translated, port)
        ? [
            ...checksOf(port, "published port", 1, true),
            ...Array.from({ length: turnOf(port) }).flatMap(() => checkBehindProxy(to, port)),
          ]
        : checksOf(port, "published port", turnOf(port));
    const ruled = portsOf(hostNs, (rule) => rule.chain === HOST_CHAIN && !isMesh(rule));
    // A port on one address is meant for the hosts of that network, which the sender may not be in.
    const hostPorts = groupBy(
      [...ruled, ...declaredPorts(lab, to)],
      (port) => `${labelOf(port)} ${port.address}`,
    )
      .map(([first]) => first)
      .filter(({ address }) => address === null || address === ip4Of(to)!);
    return [
      ...meshPorts.flatMap(meshChecksOf),
      ...hostPorts.flatMap((port) =>
        checksOf(port, "host-mode port", 1, !includesPort(ruled, port) && includesPort(relayed, port)),
      ),
    ];
  });
}

/**
 * Returns the checks of a node's IPv6 address on the interface that it advertises. Docker publishes host-mode ports
 * there, by DNAT or through docker-proxy, and since 29.8 those of the routing mesh.
 */
function portChecks6(lab: Lab, to: ClusterNode, meshPorts: readonly PublishedPort[]): PortCheck[] {
  const { hostNs } = to.machine;
  const own = addressesIn(hostNs);
  const advertised = own.find(({ addr }) => addr === to.address);
  const target = own.find(({ dev, addr }) => dev === advertised?.dev && isIp6(addr));
  if (target === undefined) return [];
  // A firewall further away may be intended.
  const { machine: name } =
    underlayOf(lab, target.addr).find((one) => one.machine !== to.name && contains(one, target.addr)) ??
    target;
  const from = name === to.name ? to : { ...to, name, machine: lab.machine(name) };
  const relayed = relayedPorts(lab, to, target.addr);
  const translated = portsOf(hostNs, ({ chain }) => chain === HOST_CHAIN, 6).filter(({ address }) =>
    [null, target.addr].includes(address),
  );
  return groupBy([...relayed, ...translated], labelOf).flatMap(([first]) => {
    const { proto, port } = first;
    const [isRelayed, isMesh] = [relayed.includes(first), includesPort(meshPorts, first)];
    const check = {
      probe: { from, to, address: target.addr, proto, port, vni: 0, isPublished: true, isRelayed },
      port: labelOf(first),
      use: `${isMesh ? "published" : "host-mode"} port over IPv6`,
    };
    return [check, ...(isMesh && isRelayed ? checkBehindProxy(to, first) : [])];
  });
}

/** Repeats the checks from a client outside, for each node that has a public address besides the advertised one. */
function publicChecks(lab: Lab, nodes: readonly ClusterNode[], checks: readonly PortCheck[]): PortCheck[] {
  const outside = [...lab.segments.values()].filter(({ ports }) =>
    ports.some(({ dev }) => lab.gateways.get(dev.ns.kernel.name)?.outside === dev),
  );
  const name = outside
    .flatMap(({ ports }) => ports.map(({ dev }) => dev.ns.kernel.name))
    .find(
      (one) =>
        lab.machines.get(one)?.isOn && !lab.gateways.has(one) && !nodes.some((node) => node.name === one),
    );
  if (name === undefined) return [];
  return checks.flatMap((check) => {
    const { probe } = check;
    if (check.use !== "published port") return [];
    const from = { ...probe.to, name, machine: lab.machine(name) };
    return publicAddresses(lab, probe.to.name, name)
      .filter(([address]) => familyOfNumber(address) === 4 && ipOfNumber(address) !== probe.address)
      .map(([address]) => ({ ...check, probe: { ...probe, from, address: ipOfNumber(address) } }));
  });
}

/** Reports whether the node has a gossip finding, which would explain why it lacks a service. */
const hasGossipFinding = (known: readonly Finding[], { name }: ClusterNode) =>
  known.some(
    ({ where, problem: what }) => what.startsWith(`${GOSSIP_PORT}/`) && where.split(" -> ").includes(name),
  );

/**
 * Reports whether a loss is independent of the known findings: the request was dropped on the probed node,
 * before the overlay, and not for lack of gossip.
 */
const isIndependent = (known: readonly Finding[], { place, isReply, cause }: ProbeLoss, { to }: NodeProbe) =>
  !isReply &&
  place?.machine === to.name &&
  (cause !== "NOT_FORWARDED" || (place.netns === "host" && !hasGossipFinding(known, to))) &&
  (place.netns === "host" || place.netns === "ingress_sbox");

/**
 * Reports whether a node was unreachable. The reachability check covers that, or the node has no dump. It does not
 * cover the link from the called node to its ingress sandbox.
 */
function isBetweenNodes({ place, cause, fault, isReply, packets }: ProbeLoss, { to }: NodeProbe): boolean {
  const isToSandbox =
    place?.machine === to.name && !isReply && packets.length > 0 && lastVni(packets[0].path) === undefined;
  return (
    place?.netns === "host" &&
    (cause === "NEIGH_FAILED" || cause === "IP_NOROUTE") &&
    !fault.isFromCluster &&
    !isToSandbox
  );
}

/** Returns the ports whose probes have all passed. */
function openPorts(checks: readonly PortCheck[], losses: readonly (ProbeLoss | null)[]): OpenPort[] {
  const tried = checks
    .map(({ probe, use }, i) => ({ ...probe, use, isOpen: losses[i] === null }))
    .filter(({ address }) => !isIp6(address));
  return groupBy(tried, ({ to, proto, port }) => `${to.name} ${proto} ${port}`)
    .filter((group) => group.every(({ isOpen, use }) => isOpen && use !== BEHIND_PROXY))
    .map(([{ to, address, proto, port }]) => ({ node: to.name, address, proto, port }));
}

/**
 * A router may keep another site from a published port on purpose, unless it shuts out all clients. Such checks are
 * repeated from the node's own link, in place. Returns a warning for each port.
 */
function repeatOnLink(
  lab: Lab,
  nodes: readonly ClusterNode[],
  shut: ReadonlySet<string>,
  checks: PortCheck[],
  losses: (ProbeLoss | null)[],
  doubts: Doubt[],
): string[] {
  const moved = checks.flatMap((check, i) => {
    const isMoved = isStoppedOnTheWay(nodes, losses[i]) && !shut.has(check.port);
    const neighbour = isMoved ? neighbourOf(lab, check) : undefined;
    if (neighbour === undefined) return [];
    const warning = `the firewall of ${losses[i]!.place?.machine} keeps ${check.probe.from.name} from ${check.port} of ${check.probe.to.name}`;
    return { i, check: sentBy(lab, check, neighbour), warning };
  });
  const repeated = probeNodes(
    lab,
    moved.map(({ check }) => check.probe),
    doubts,
  );
  for (const [n, { i, check }] of moved.entries()) [checks[i], losses[i]] = [check, repeated[n]];
  return groupBy(moved, ({ check }) => check.port).map(([{ warning }]) => warning);
}

const unservedDoubts = (lab: Lab): Doubt[] =>
  servicesOf(lab)
    .filter((service) => service.ports.length + service.hostPorts.length > 0 && !hasTask(service))
    .map(({ name }) =>
      skipped(
        `the service ${name} has no running task behind its published ports`,
        "start a task, or remove the service",
      ),
    );

function selfWarnings(checks: readonly PortCheck[]): string[] {
  const self = checks.find(({ probe, use }) => probe.from === probe.to && use !== BEHIND_PROXY)?.probe;
  if (self === undefined) return [];
  return isIp6(self.address)
    ? [`${self.to.name} has no IPv6 neighbour, so it called its own published ports over IPv6`]
    : ["the lab has no other machine, so the node called its own published ports"];
}

const privateWarning = ({ probe, port }: PortCheck): string =>
  `${probe.from.name} does not reach ${port} at the public address of ${probe.to.name}`;

/** Checks the published ports of the `targets`. Losses that the `known` findings may explain are omitted. */
export function checkPublished(
  lab: Lab,
  nodes: readonly ClusterNode[],
  targets: readonly ClusterNode[],
  ingress: IntendedNetwork | undefined,
  known: readonly Finding[],
  family?: IpFamily,
): Omit<CheckResult, "nodes"> & { open: OpenPort[] } {
  const doubts = unservedDoubts(lab);
  // Tasks on a node behind NAT are unreachable, because the dumps do not include the NAT.
  if (nodes.some(({ isTranslated }) => isTranslated)) return { findings: [], doubts, open: [] };
  const meshPorts = ingressPorts(lab, nodes, ingress);
  const inner = [
    ...(family === 6 ? [] : portChecks(lab, nodes, ingress, meshPorts)),
    ...(family === 4 ? [] : nodes.flatMap((node) => portChecks6(lab, node, meshPorts))),
  ].filter(({ probe }) => targets.includes(probe.to));
  if (family === 6 && inner.length === 0)
    doubts.push(skipped("no node publishes a port at an IPv6 address", "leave out --family"));
  const probeAll = (all: readonly PortCheck[]) =>
    probeNodes(
      lab,
      all.map(({ probe }) => probe),
      doubts,
    );
  const outer = publicChecks(lab, nodes, inner);
  const innerLosses = probeAll(inner);
  const clients = callFromClients(lab, nodes, inner);
  const distant = repeatOnLink(lab, nodes, clients.shut, inner, innerLosses, doubts);
  const selective = repeatAsAdmitted(lab, nodes, inner, innerLosses, doubts);
  const warnings = new Set([...distant, ...selective.values()]);
  const [checks, losses] = [
    [...inner, ...outer],
    [...innerLosses, ...probeAll(outer)],
  ];
  const found = new Map(clients.findings.map((one) => [`${one.where} ${one.problem}`, one]));
  for (const [i, check] of checks.entries()) {
    const loss = losses[i];
    if (loss === null) continue;
    // A security group often keeps a published port private on purpose.
    if (
      i >= inner.length &&
      (!nodes.some(({ name }) => name === loss.place?.machine) || selective.has(portKey(check)))
    ) {
      warnings.add(privateWarning(check));
      continue;
    }
    // The list of entrances shows the ports that a gateway keeps closed.
    const hasArrived = loss.packets[0]?.path.stops.some(({ at }) => at.machine === check.probe.to.name);
    if (!hasArrived && lab.gateways.has(loss.place?.machine ?? "")) continue;
    if (isBetweenNodes(loss, check.probe)) {
      const { from, to } = check.probe;
      if (known.length === 0)
        doubts.push(
          skipped(
            `a request from ${from.name} for ${check.port} of ${to.name} found no path to a task's node`,
            "add the missing node or route",
          ),
        );
      continue;
    }
    const isOwn = loss.cause === "NO_SOCKET" || isInsideNode(loss) || isIndependent(known, loss, check.probe);
    if (known.length > 0 && !isOwn) continue;
    const finding = findingOf(check, loss);
    found.set(`${finding.where} ${finding.problem}`, finding);
  }
  for (const warning of selfWarnings(checks)) warnings.add(warning);
  return { findings: [...found.values()], doubts, warnings: [...warnings], open: openPorts(inner, losses) };
}
