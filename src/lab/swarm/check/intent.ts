/** The services that a swarm intends to offer: from a manager in a lab, and from the nodes' own evidence in dumps. */

import { addressesOf } from "../../../engine/ctl/address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../engine/wire/ipv4.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { Lab } from "../../lab.ts";
import { onlyValue } from "../../rules/conditions.ts";
import { rulesOf } from "../../rules/view.ts";
import { dumpedServiceAt } from "../dumps.ts";
import { servicesAt } from "../map-state.ts";
import { dumpOf } from "../nodes.ts";
import { isRunning, type SwarmState, tasksOf } from "../state.ts";
import { Balancer, type MeshPort } from "./balancer.ts";
import type { Endpoint, Overlay } from "./overlays.ts";

/** A service on one overlay network. */
export interface IntendedService {
  readonly name: string;
  /** An int32. */
  readonly vip: number;
  /** Its ports in the routing mesh, if this is the ingress network. */
  readonly ports: readonly MeshPort[];
  /** The tasks that must get requests. Those that are starting or stopping may. */
  readonly tasks: readonly Endpoint[];
}

export interface IntendedNetwork {
  readonly overlay: Overlay;
  readonly isIngress: boolean;
  readonly balancers: readonly Balancer[];
  /** The service of each endpoint, or "" for none. It lacks the containers that a dump does not name. */
  readonly owners: ReadonlyMap<Endpoint, string>;
  readonly services: readonly IntendedService[];
  /** The int32 VIPs in dumps that lead only to tasks of a service with another VIP. */
  readonly strayVips: readonly number[];
}

type Members = Omit<IntendedNetwork, "services" | "strayVips">;
type Promises = Pick<IntendedNetwork, "services" | "strayVips">;

const PROTOCOLS: Readonly<Record<string, number>> = { tcp: IPPROTO_TCP, udp: IPPROTO_UDP };

function membersOf(lab: Lab, overlay: Overlay): Members {
  const owners = new Map<Endpoint, string>();
  const balancers: Balancer[] = [];
  let isIngress = false;
  for (const endpoint of overlay.endpoints) {
    const { node, ns } = endpoint;
    const role = lab.orchestrators.roleOf(ns.name);
    const dump = dumpOf(lab, node.name);
    const isBalancer = role === "ingress" || role === "balancer";
    const owner = dump === undefined ? (servicesAt(lab, ns)[0] ?? "") : dumpedServiceAt(dump, ns.path);
    if (isBalancer) balancers.push(new Balancer(endpoint));
    if (isBalancer || owner !== null) owners.set(endpoint, owner ?? "");
    isIngress ||= role === "ingress";
  }
  return { overlay, isIngress, balancers, owners };
}

function declared(swarm: SwarmState, { overlay, owners, isIngress }: Members): Promises {
  const { networks, services: all } = swarm.replica;
  const services = [...all.values()].flatMap((service): IntendedService | [] => {
    const vip = service.vips.find(({ networkId }) => networks.get(networkId)?.vni === overlay.vni);
    if (vip === undefined) return [];
    const { name } = service.spec;
    const running = tasksOf(swarm, service)
      .filter(isRunning)
      .flatMap((task) => task.networks.filter(({ networkId }) => networkId === vip.networkId));
    const tasks = overlay.endpoints.filter(
      (endpoint) => owners.get(endpoint) === name && running.some(({ addr }) => addr === endpoint.ip),
    );
    const ports = service.ports
      .filter(({ mode, protocol }) => isIngress && mode === "ingress" && protocol in PROTOCOLS)
      .map(({ protocol, publishedPort }) => ({ proto: PROTOCOLS[protocol], port: publishedPort }));
    return { name, vip: vip.addr, ports, tasks };
  });
  return { services, strayVips: [] };
}

/** Returns the published ports that tasks redirect to their servers. */
function redirectedPorts(tasks: readonly Endpoint[]): MeshPort[] {
  const ports = tasks
    .flatMap(({ ns }) => rulesOf(ns, "nat"))
    .flatMap((rule) => {
      const [proto, port] = [onlyValue(rule, "protocol"), onlyValue(rule, "dport")];
      return rule.action === "REDIRECT" && proto !== undefined && port !== undefined ? { proto, port } : [];
    });
  return groupBy(ports, ({ proto, port }) => `${proto} ${port}`).map(([first]) => first);
}

/**
 * Each real server of a VIP is a vote for the service of its task. A service has one VIP on a network, so the
 * clearest majorities choose first. Marks differ between nodes, and identify nothing.
 */
function inferred({ overlay, owners, balancers, isIngress }: Members): Promises {
  const aliases = balancers.flatMap(({ endpoint }) => addressesOf(endpoint.dev).slice(1));
  const vips = new Set([
    ...aliases.map(({ local }) => local),
    ...balancers.flatMap((one) => one.markedVips()),
  ]);
  const claims = [...vips].flatMap((vip) => {
    const marked = balancers.flatMap((one) => one.serviceOf(vip) ?? []);
    const lists = marked.length > 0 ? marked : balancers.flatMap((one) => one.unmarked());
    const votes = lists
      .flatMap(({ servers }) => overlay.endpoints.filter(({ ip }) => servers.includes(ip)))
      .filter((endpoint) => owners.get(endpoint));
    return groupBy(votes, (endpoint) => owners.get(endpoint)!).map((own) => ({
      vip,
      own,
      share: own.length / votes.length,
    }));
  });
  const services: IntendedService[] = [];
  for (const { vip, own } of claims.sort((a, b) => b.share - a.share || b.own.length - a.own.length)) {
    const name = owners.get(own[0])!;
    if (services.some((one) => one.vip === vip || one.name === name)) continue;
    const tasks = [...new Set(own)];
    services.push({ name, vip, tasks, ports: isIngress ? redirectedPorts(tasks) : [] });
  }
  const stray = claims.map(({ vip }) => vip).filter((vip) => !services.some((one) => one.vip === vip));
  return { services, strayVips: [...new Set(stray)] };
}

/** Returns the intended state of each overlay network. */
export function intendedNetworks(lab: Lab, overlays: readonly Overlay[]): IntendedNetwork[] {
  // A manager without a quorum may be out of date.
  const [leader] = [...lab.machines.values()].flatMap((machine): SwarmState | [] => {
    const manager = machine.isOn ? dockerdOf(machine)?.membership?.manager : null;
    return manager?.leading ? { manager: machine.name, replica: manager.replica } : [];
  });
  return overlays.map((overlay) => {
    const members = membersOf(lab, overlay);
    return { ...members, ...(leader === undefined ? inferred(members) : declared(leader, members)) };
  });
}
