/** Sends the requests of each node's containers: to the VIPs, to the containers without one, and to Docker's DNS server. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { protoName } from "../../../engine/trace/comment.ts";
import { hopsOf } from "../../../engine/trace/hops.ts";
import { interfaceLabel } from "../../../engine/trace/packet-fate.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { CheckResult, Finding } from "../../check/finding.ts";
import { type Focus, involves } from "../../check/focus.ts";
import { DISCARD_PORT, endOf, type Probe, type ProbeLoss, runProbes } from "../../check/probe.ts";
import { listenersFor } from "../../check/servers.ts";
import { arrivalTest, deviationOf, sidecarDeviation } from "../../check/service-probe.ts";
import { singledOutIn, withOwnRules } from "../../check/singled-out.ts";
import { DNS_PORT } from "../../diagnosis/causes/dns.ts";
import { fault } from "../../diagnosis/failure.ts";
import { namespaceOf } from "../../diagnosis/underlay.ts";
import type { Lab } from "../../lab.ts";
import { CONVENTIONS } from "../conventions.ts";
import type { MeshPort } from "../intent/balancer.ts";
import type { IntendedNetwork } from "../intent/intent.ts";
import { type Endpoint, endpointText } from "../intent/overlays.ts";
import { frontendText } from "../intent/real-servers.ts";
import { resolverPorts } from "../intent/sandbox-rules.ts";
import { dockerRestart } from "../state.ts";
import { isInsideNode } from "./probes.ts";

/** The most ports of one service that are called. */
const MAX_PORTS = 16;

interface Call {
  readonly network: IntendedNetwork;
  readonly client: Endpoint;
  readonly target: Target;
}

interface Target extends MeshPort {
  readonly text: string;
  /** An int32. */
  readonly address: number;
  /** The service that must respond. */
  readonly owner: string | undefined;
  readonly servers: readonly Endpoint[];
}

/** A VIP forwards every port, so a closed one shows the path too. An open one also passes the task's own firewall. */
function portsOf(lab: Lab, server: Endpoint | undefined): MeshPort[] {
  const listeners = (server === undefined ? [] : listenersFor(lab, server.ns, 4)).filter(({ addr }) =>
    [0, server!.ip].includes(addr),
  );
  const of = (proto: number): MeshPort[] =>
    [...new Set(listeners.flatMap(({ protocol, port }) => (protocol === protoName(proto) ? port : [])))].map(
      (port) => ({ proto, port }),
    );
  const tcp = of(IPPROTO_TCP);
  return [...(tcp.length > 0 ? tcp : [{ proto: IPPROTO_TCP, port: DISCARD_PORT }]), ...of(IPPROTO_UDP)];
}

const containersOf = ({ overlay, balancers, isIngress }: IntendedNetwork): Endpoint[] =>
  isIngress ? [] : overlay.endpoints.filter((one) => !balancers.some(({ endpoint }) => endpoint === one));

function targetsOf(
  lab: Lab,
  { overlay, services, balancers, owners }: IntendedNetwork,
  containers: readonly Endpoint[],
): Target[] {
  // dockerd removes an IPVS service with its last real server.
  const isEmpty = (vip: number): boolean => balancers.some((one) => one.serviceOf(vip)?.dests.length === 0);
  const served = services.filter(({ name, vip, tasks }) => tasks.length > 0 || (name === "" && isEmpty(vip)));
  const vips = served.map((service) => {
    const { name, vip, tasks } = service;
    return { text: frontendText(vip, service), address: vip, owner: name, servers: tasks };
  });
  const others = containers
    .filter(
      (one) => !served.some(({ name, tasks }) => tasks.includes(one) || (name && name === owners.get(one))),
    )
    .map((one) => ({ text: endpointText(one), address: one.ip, owner: owners.get(one), servers: [one] }));
  // Docker's own rules treat all ports alike.
  const count = withOwnRules([...overlay.endpoints, ...overlay.parts]).length > 0 ? MAX_PORTS : 1;
  return [...vips, ...others].flatMap((one) =>
    portsOf(lab, one.servers[0])
      .slice(0, count)
      .map((port) => ({ ...one, ...port })),
  );
}

/** Round-robin scheduling sends a node's calls to one task after another. Its containers take turns as the client. */
function callsOf(lab: Lab, network: IntendedNetwork): Call[] {
  const containers = containersOf(network);
  if (containers.length === 0) return [];
  const custom = withOwnRules(containers);
  const targets = targetsOf(lab, network, containers);
  const turn = targets.flatMap((target) => Array<Target>(Math.max(1, target.servers.length)).fill(target));
  const usual = groupBy(containers, ({ node }) => node.name).flatMap((clients) =>
    Array.from({ length: turn.length && Math.max(turn.length, clients.length) }, (_, i) => ({
      network,
      client: clients[i % clients.length],
      target: turn[i % turn.length],
    })),
  );
  const special = containers.flatMap((client) => {
    const isSingledOut = singledOutIn(client.ns);
    return targets
      .filter(({ address }) => custom.includes(client) || isSingledOut(address))
      .map((target) => ({ network, client, target }));
  });
  return [...usual, ...special].filter(({ client, target }) => client.ip !== target.address);
}

/** Reports whether a namespace is a container of the service `owner`, as far as that is known. */
function isTaskOf(
  { overlay, owners, balancers }: IntendedNetwork,
  owner: string | undefined,
  ns: NetNs | undefined,
): boolean {
  const server = overlay.endpoints.find((one) => one.ns === ns);
  return (
    server !== undefined &&
    (owners.get(server) ?? owner) === owner &&
    !balancers.some(({ endpoint }) => endpoint === server)
  );
}

function probeOf(lab: Lab, { network, client, target: { address, proto, port, owner } }: Call): Probe {
  const probe = { from: client.ns, address, proto, port };
  const arrives = arrivalTest(probe, false);
  return {
    ...probe,
    passes: arrives && ((arrival) => arrives(arrival) && isTaskOf(network, owner, arrival.ns)),
    expect(observed) {
      const intercepted = sidecarDeviation(lab, probe, observed);
      if (intercepted !== undefined) return intercepted;
      const { machine, netns } = observed.packets[0].path.stops.at(-1)!.at;
      const isTask = isTaskOf(network, owner, namespaceOf(lab, machine, netns));
      return isTask ? deviationOf(probe, false, observed) : endOf(observed, 0);
    },
  };
}

function lossFinding(lab: Lab, client: Endpoint, subject: string, loss: ProbeLoss): Finding {
  const at = loss.place === null ? "" : ` at ${interfaceLabel(loss.place)}`;
  // A reply with the wrong source ends at the client, whose node has the load balancer that it bypassed.
  const machine = loss.place?.machine ?? client.node.name;
  const message = `Requests from ${client.node.name} for ${subject} fail${at}: ${loss.reason}`;
  return {
    where: client.node.name,
    problem: `${client.ns.name} to ${subject}: ${loss.isReply ? "reply dropped" : "dropped"}${at}: ${loss.reason}`,
    cause:
      loss.fault.code === "unknown"
        ? fault("overlay-state", machine, message, dockerRestart(lab, machine))
        : loss.fault,
  };
}

/** Returns a query for the embedded DNS server of a container, if it has one. */
function queryOf(lab: Lab, client: Endpoint): (Probe & { client: Endpoint })[] {
  const [address, ports] = [CONVENTIONS.embeddedDns!, resolverPorts(lab, client.ns)];
  if (ports === null) return [];
  const expect: Probe["expect"] = (observed) => {
    const { daddr, dport } = hopsOf(observed.packets[0].path).at(-1)!.after;
    return daddr === address && dport === ports.udp ? null : endOf(observed, 0);
  };
  return [{ client, from: client.ns, address, proto: IPPROTO_UDP, port: DNS_PORT, expect }];
}

const hasEnded = ({ ns, dev }: Endpoint): boolean =>
  !ns.kernel.namespaces.includes(ns) || !ns.devices().includes(dev);

const isDroppedByServer = ({ servers }: Target, loss: ProbeLoss | null): boolean =>
  loss?.cause === "NETFILTER_DROP" &&
  !loss.isReply &&
  loss.packets[0].path.stops.length > 1 &&
  servers.some(({ node, ns }) => node.name === loss.place?.machine && ns.name === loss.place.netns);

/** A service may close a port on purpose: then all of its tasks do, and another port works. */
function closedTargets(calls: readonly Call[], losses: readonly (ProbeLoss | null)[]): Set<Target> {
  const closed = new Set(calls.map(({ target }) => target));
  const serving = new Set(calls.flatMap(({ target }, i) => (losses[i] === null ? [target.servers] : [])));
  for (const [i, { target }] of calls.entries())
    if (!serving.has(target.servers) || !isDroppedByServer(target, losses[i])) closed.delete(target);
  return closed;
}

/**
 * Checks the VIPs from the nodes with these names. Unless `isMeshSound`, only the losses inside a node count.
 * Virtual time passes.
 */
export function checkVips(
  lab: Lab,
  networks: readonly IntendedNetwork[],
  nodes: readonly string[],
  isMeshSound: boolean,
  focus: Focus,
): Required<Pick<CheckResult, "findings" | "warnings">> {
  const isChecked = ({ client }: Pick<Call, "client">): boolean => nodes.includes(client.node.name);
  const calls = networks
    .flatMap((network) => callsOf(lab, network))
    .filter(isChecked)
    .filter(({ client, target }) =>
      [client, ...target.servers].some(({ node }) => involves(focus, node.name)),
    );
  const clients = new Map(networks.flatMap(containersOf).map((one) => [one.ns, one]));
  const queries = [...clients.values()].flatMap((client) => queryOf(lab, client)).filter(isChecked);
  const losses = runProbes(lab, [...calls.map((call) => probeOf(lab, call)), ...queries]);
  const closed = closedTargets(calls, losses);
  const findings = losses.flatMap((loss, i) => {
    const { client } = calls[i] ?? queries[i - calls.length];
    if (loss === null || hasEnded(client)) return [];
    if (i >= calls.length) return lossFinding(lab, client, "Docker's DNS server", loss);
    const { target } = calls[i];
    // The firewall of either container may close a port that nothing serves.
    const isUnserved =
      target.port === DISCARD_PORT &&
      loss.cause === "NETFILTER_DROP" &&
      lab.orchestrators.roleOf(loss.place?.netns ?? "host") === "container";
    if (isUnserved || closed.has(target) || target.servers.some(hasEnded)) return [];
    // A server that is busy with another client has still been reached.
    if (loss.fault.state?.table === "backlog") return [];
    return isMeshSound || isInsideNode(loss) ? lossFinding(lab, client, target.text, loss) : [];
  });
  return {
    findings: groupBy(findings, ({ where, cause }) => `${where} ${cause.message}`).map(([first]) => first),
    warnings: [...closed]
      .filter(({ port }) => port !== DISCARD_PORT)
      .map(
        ({ text, port, proto }) =>
          `the containers behind ${text} close ${port}/${protoName(proto)} with their own rules`,
      ),
  };
}
