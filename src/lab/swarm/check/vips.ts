/** Calls each service's VIP from the containers of each node. Only these probes pass the load balancers of overlays. */

import { addressesOf } from "../../../engine/ctl/address.ts";
import { interfaceLabel } from "../../../engine/trace/merge.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../../engine/wire/ipv4.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { Finding } from "../../check/finding.ts";
import { DISCARD_PORT, endOf, type Probe, type ProbeLoss, runProbes } from "../../check/probe.ts";
import { listenersFor } from "../../check/servers.ts";
import { deviationOf } from "../../check/service-probe.ts";
import { fault } from "../../diagnosis/failure.ts";
import { ipAddr, iptables, step } from "../../diagnosis/remedy.ts";
import type { Lab } from "../../lab.ts";
import { dockerRestart } from "../state.ts";
import type { Balancer } from "./balancer.ts";
import type { IntendedNetwork, IntendedService } from "./intent.ts";
import type { Endpoint } from "./overlays.ts";
import { balancerFinding, editServer, frontendText } from "./real-servers.ts";

/** Limit on the probes per service and node. The first node of a network tries every task. */
const MAX_PROBES = 8;

interface Call {
  readonly network: IntendedNetwork;
  readonly service: IntendedService;
  readonly client: Endpoint;
  readonly port: number;
}

/** A VIP forwards every port, so a closed one shows the path too. An open one also passes the task's own firewall. */
function portOf(lab: Lab, { tasks }: IntendedService): number {
  const listeners = listenersFor(lab, tasks[0].ns, 4);
  return listeners.find(({ protocol }) => protocol === "tcp")?.port ?? DISCARD_PORT;
}

/** Round-robin scheduling sends a node's calls to one task after another. Its containers take turns as the client. */
function callsOf(lab: Lab, network: IntendedNetwork): Call[] {
  const { overlay, balancers, services, isIngress } = network;
  const served = services.filter(({ tasks }) => tasks.length > 0 && !isIngress);
  const ports = served.map((service) => portOf(lab, service));
  const containers = overlay.endpoints.filter((one) => !balancers.some(({ endpoint }) => endpoint === one));
  return groupBy(containers, ({ node }) => node.name).flatMap((clients, nodeIndex) => {
    const wanted = served.flatMap((service, i) =>
      service.tasks
        .slice(0, nodeIndex === 0 ? undefined : MAX_PROBES)
        .map(() => ({ service, port: ports[i] })),
    );
    const length = wanted.length === 0 ? 0 : Math.max(wanted.length, clients.length);
    return Array.from({ length }, (_, i) => ({
      ...wanted[i % wanted.length],
      network,
      client: clients[i % clients.length],
    }));
  });
}

function probeOf({ network, service, client, port }: Call): Probe {
  const probe = { from: client.ns, address: service.vip, proto: IPPROTO_TCP, port };
  return {
    ...probe,
    expect(observed) {
      const { machine, netns } = observed.packets[0].path.stops.at(-1)!.at;
      const server = network.overlay.endpoints.find(
        ({ node, ns }) => node.name === machine && ns.name === netns,
      );
      const isTask = server !== undefined && (network.owners.get(server) ?? service.name) === service.name;
      return isTask ? deviationOf(probe, false, observed) : endOf(observed, 0);
    },
  };
}

/** Finds the part of a VIP that a load balancer lacks: its address, its mark or its IPVS service. */
function missingPart(lab: Lab, balancer: Balancer, service: IntendedService): Finding | null {
  const { ns, dev } = balancer.endpoint;
  const { vip, tasks } = service;
  const marked = balancer.markOf(vip);
  const spare = balancer.unmarked().find(({ servers }) => tasks.some(({ ip }) => servers.includes(ip)));
  const mark = marked ?? spare?.mark;
  const parts = [
    !addressesOf(dev).some(({ local }) => local === vip) && {
      name: "address",
      steps: ipAddr(ns, "add", `${formatIp(vip)}/32`, dev.name),
    },
    marked === undefined && {
      name: "MARK rule",
      steps: iptables(ns, "mangle", `-A INPUT -d ${formatIp(vip)} -j MARK --set-mark ${mark}`),
    },
    (marked === undefined ? spare : balancer.serviceOf(vip)) === undefined && {
      name: "IPVS service",
      steps: [
        ...step("ipvs", ns, `${mark}`, `ipvsadm -A -f ${mark} -s rr`),
        ...tasks.flatMap(({ ip }) => editServer(balancer, "a", mark ?? 0, ip)),
      ],
    },
  ].filter((part) => part !== false);
  if (parts.length === 0) return null;
  const problem = `has no ${parts.map(({ name }) => name).join(" and no ")} for ${frontendText(vip, service)}`;
  // Only dockerd may choose a new mark.
  return balancerFinding(
    lab,
    balancer,
    problem,
    mark === undefined ? [] : parts.flatMap(({ steps }) => steps),
  );
}

function lossFinding(lab: Lab, { service, client }: Call, loss: ProbeLoss): Finding {
  const subject = frontendText(service.vip, service);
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

const hasEnded = ({ ns, dev }: Endpoint): boolean =>
  !ns.kernel.namespaces.includes(ns) || !ns.devices().includes(dev);

/** A task's own firewall may close the ports that it does not serve. */
const isClosedPort = ({ service, port }: Call, { cause, place }: ProbeLoss): boolean =>
  port === DISCARD_PORT &&
  cause === "NETFILTER_DROP" &&
  service.tasks.some(({ node, ns }) => node.name === place?.machine && ns.name === place.netns);

/**
 * Checks the VIPs from the nodes with these names. Unless `isMeshSound`, a loss counts only if the client's own load
 * balancer explains it. Virtual time passes.
 */
export function checkVips(
  lab: Lab,
  networks: readonly IntendedNetwork[],
  nodes: readonly string[],
  isMeshSound: boolean,
): Finding[] {
  const calls = networks
    .flatMap((network) => callsOf(lab, network))
    .filter(({ client }) => nodes.includes(client.node.name));
  const findings = runProbes(lab, calls.map(probeOf)).flatMap((loss, i) => {
    const call = calls[i];
    const { network, service, client } = call;
    if (loss === null || isClosedPort(call, loss) || [client, ...service.tasks].some(hasEnded)) return [];
    // A server that is busy with another client has still been reached.
    if (loss.fault.state?.table === "backlog") return [];
    const balancer = network.balancers.find(({ endpoint }) => endpoint.node === client.node);
    const own = balancer && missingPart(lab, balancer, service);
    return own ?? (isMeshSound ? lossFinding(lab, call, loss) : []);
  });
  return groupBy(findings, ({ where, cause }) => `${where} ${cause.message}`).map(([first]) => first);
}
