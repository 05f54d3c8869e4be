/** The services that a swarm intends to offer: from a manager in a lab, and from the nodes' own evidence in dumps. */

import { dumpOf } from "../../../lab/dumped-netns.ts";
import { isBalancer } from "../../../lab/inventory.ts";
import type { Lab } from "../../../lab/lab.ts";
import { dumpedServiceAt } from "../../../lab/swarm/dumps.ts";
import { managersOf, servicesAt } from "../../../lab/swarm/map-state.ts";
import type { PortConfig } from "../../../swarm/api/objects.ts";
import { isRunning, type SwarmState, tasksOf } from "../state.ts";
import { Balancer } from "./balancer.ts";
import { dumpedServices } from "./dumped-services.ts";
import type { Endpoint, Overlay } from "./overlays.ts";

/** A service on one overlay network. */
export interface IntendedService {
  /** "" if dumps do not show it. */
  readonly name: string;
  /** An int32. */
  readonly vip: number;
  /** Its ports in the routing mesh, if this is the ingress network. A `targetPort` is 0 if dumps do not show it. */
  readonly ports: readonly PortConfig[];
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

export type Members = Omit<IntendedNetwork, "services" | "strayVips">;
export type Promises = Pick<IntendedNetwork, "services" | "strayVips">;

function membersOf(lab: Lab, overlay: Overlay): Members {
  const owners = new Map<Endpoint, string>();
  const balancers: Balancer[] = [];
  let isIngress = false;
  for (const endpoint of overlay.endpoints) {
    const { node, ns } = endpoint;
    const role = lab.orchestrators.roleOf(ns.name);
    const dump = dumpOf(lab, node.name);
    const owner = dump === undefined ? (servicesAt(lab, ns)[0] ?? "") : dumpedServiceAt(dump, ns.path);
    if (isBalancer(role)) balancers.push(new Balancer(endpoint));
    if (isBalancer(role) || owner !== null) owners.set(endpoint, owner ?? "");
    isIngress ||= role === "ingress";
  }
  return { overlay, isIngress, balancers, owners };
}

function declared(swarm: Pick<SwarmState, "replica">, { overlay, owners, isIngress }: Members): Promises {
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
    const ports = service.ports.filter(
      ({ mode, protocol }) => isIngress && mode === "ingress" && protocol !== "sctp",
    );
    return { name, vip: vip.addr, ports, tasks };
  });
  return { services, strayVips: [] };
}

/** Returns the intended state of each overlay network. */
export function intendedNetworks(lab: Lab, overlays: readonly Overlay[]): IntendedNetwork[] {
  // A manager without a quorum may be out of date.
  const leader = managersOf(lab).find(({ leading }) => leading !== null);
  return overlays.map((overlay) => {
    const members = membersOf(lab, overlay);
    return { ...members, ...(leader === undefined ? dumpedServices(members) : declared(leader, members)) };
  });
}
