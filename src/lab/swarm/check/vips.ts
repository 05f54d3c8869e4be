/** Sends the requests of each node's containers: to the VIPs, to the containers without one, and to Docker's DNS server. */

import { hopsOf } from "../../../engine/trace/hops.ts";
import { interfaceLabel } from "../../../engine/trace/merge.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { Finding } from "../../check/finding.ts";
import { type Focus, involves } from "../../check/focus.ts";
import { DISCARD_PORT, endOf, type Probe, type ProbeLoss, runProbes } from "../../check/probe.ts";
import { listenersFor } from "../../check/servers.ts";
import { deviationOf } from "../../check/service-probe.ts";
import { singledOutIn } from "../../check/singled-out.ts";
import { DNS_PORT } from "../../diagnosis/causes/dns.ts";
import { fault } from "../../diagnosis/failure.ts";
import type { Lab } from "../../lab.ts";
import { CONVENTIONS } from "../conventions.ts";
import type { IntendedNetwork } from "../intent/intent.ts";
import { type Endpoint, endpointText } from "../intent/overlays.ts";
import { frontendText } from "../intent/real-servers.ts";
import { resolverPorts } from "../intent/sandbox-rules.ts";
import { dockerRestart } from "../state.ts";
import { isInsideNode } from "./probes.ts";

interface Call {
  readonly network: IntendedNetwork;
  readonly client: Endpoint;
  readonly target: Target;
}

interface Target {
  readonly text: string;
  /** An int32. */
  readonly address: number;
  readonly port: number;
  /** The service that must respond. */
  readonly owner: string | undefined;
  readonly servers: readonly Endpoint[];
}

/** A VIP forwards every port, so a closed one shows the path too. An open one also passes the task's own firewall. */
function portOf(lab: Lab, server: Endpoint | undefined): number {
  const listeners = server === undefined ? [] : listenersFor(lab, server.ns, 4);
  return listeners.find(({ protocol }) => protocol === "tcp")?.port ?? DISCARD_PORT;
}

const containersOf = ({ overlay, balancers, isIngress }: IntendedNetwork): Endpoint[] =>
  isIngress ? [] : overlay.endpoints.filter((one) => !balancers.some(({ endpoint }) => endpoint === one));

function targetsOf(
  lab: Lab,
  { services, balancers, owners }: IntendedNetwork,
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
  return [...vips, ...others].map((one) => ({ ...one, port: portOf(lab, one.servers[0]) }));
}

/** Round-robin scheduling sends a node's calls to one task after another. Its containers take turns as the client. */
function callsOf(lab: Lab, network: IntendedNetwork): Call[] {
  const containers = containersOf(network);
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
      .filter(({ address }) => isSingledOut(address))
      .map((target) => ({ network, client, target }));
  });
  return [...usual, ...special].filter(({ client, target }) => client.ip !== target.address);
}

function probeOf({ network, client, target: { address, port, owner } }: Call): Probe {
  const probe = { from: client.ns, address, proto: IPPROTO_TCP, port };
  return {
    ...probe,
    expect(observed) {
      const { machine, netns } = observed.packets[0].path.stops.at(-1)!.at;
      const server = network.overlay.endpoints.find(
        ({ node, ns }) => node.name === machine && ns.name === netns,
      );
      const isTask =
        server !== undefined &&
        (network.owners.get(server) ?? owner) === owner &&
        !network.balancers.some(({ endpoint }) => endpoint === server);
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

/** A task's own firewall may close the ports that it does not serve. */
const isClosedPort = ({ servers, port }: Target, { cause, place }: ProbeLoss): boolean =>
  port === DISCARD_PORT &&
  cause === "NETFILTER_DROP" &&
  servers.some(({ node, ns }) => node.name === place?.machine && ns.name === place.netns);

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
): Finding[] {
  const isChecked = ({ client }: Pick<Call, "client">): boolean => nodes.includes(client.node.name);
  const calls = networks
    .flatMap((network) => callsOf(lab, network))
    .filter(isChecked)
    .filter(({ client, target }) =>
      [client, ...target.servers].some(({ node }) => involves(focus, node.name)),
    );
  const clients = new Map(networks.flatMap(containersOf).map((one) => [one.ns, one]));
  const queries = [...clients.values()].flatMap((client) => queryOf(lab, client)).filter(isChecked);
  const findings = runProbes(lab, [...calls.map(probeOf), ...queries]).flatMap((loss, i) => {
    const { client } = calls[i] ?? queries[i - calls.length];
    if (loss === null || hasEnded(client)) return [];
    if (i >= calls.length) return lossFinding(lab, client, "Docker's DNS server", loss);
    const { target } = calls[i];
    if (isClosedPort(target, loss) || target.servers.some(hasEnded)) return [];
    // A server that is busy with another client has still been reached.
    if (loss.fault.state?.table === "backlog") return [];
    return isMeshSound || isInsideNode(loss) ? lossFinding(lab, client, target.text, loss) : [];
  });
  return groupBy(findings, ({ where, cause }) => `${where} ${cause.message}`).map(([first]) => first);
}
