/** An overlay network has no free address for a task or a container. */

import { formatCidr } from "../../../engine/wire/address.ts";
import type { Lab } from "../../../lab/lab.ts";
import { type NetworkObject, needsIngress, type ServiceObject } from "../../../swarm/api/objects.ts";
import { firstResult } from "../../../util/first-result.ts";
import { type Fault, type FinishedCommand, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { recreateOverlay } from "../recreate-overlay.ts";
import { isRunning, type SwarmState, swarmNetworks, swarmStateOf, tasksOf } from "../state.ts";
import { spareSubnet } from "./overlap.ts";

/** The network, broadcast and gateway addresses of a subnet. */
export const RESERVED_ADDRESSES = 3;
/** The prefix length of an overlay network without `--subnet`. */
const DEFAULT_PREFIX_LEN = 24;

/** Describes a network whose free addresses are at most those that its nodes take, one each. */
function poolFault(
  swarm: SwarmState,
  network: NetworkObject,
  machine: string,
  waiting: string,
): Fault | null {
  const { tasks, services, nodes } = swarm.replica;
  const used = [
    ...[...tasks.values()].flatMap(({ networks }) => networks),
    ...[...services.values()].flatMap(({ vips }) => vips),
  ].filter(({ networkId }) => networkId === network.id).length;
  const { name, subnet, prefixLen, vni } = network;
  const capacity = 2 ** (32 - prefixLen) - RESERVED_ADDRESSES;
  if (vni === 0 || used + nodes.size < capacity) return null;
  const larger = spareSubnet(swarm.lab, Math.min(DEFAULT_PREFIX_LEN, prefixLen - 2));
  const message = `The overlay network ${name} (${formatCidr(subnet, prefixLen)}) has no free address for ${waiting}: each task, service and node on it takes one of its ${capacity}`;
  return fault(
    "no-backend",
    objectAt(machine, "network", vni),
    message,
    recreateOverlay(swarm.lab, vni, { subnet: larger }),
  );
}

/** Finds that tasks of a service wait for an address. `machine` is the one that got the request. */
export function waitingTasksFault(swarm: SwarmState, service: ServiceObject, machine: string): Fault | null {
  const waiting = tasksOf(swarm, service).filter((task) => !isRunning(task));
  const isRejected = [...swarm.replica.tasks.values()].some(
    ({ serviceId, status }) => serviceId === service.id && status.err.includes("addresses may be exhausted"),
  );
  if (!waiting.some(({ allocated }) => !allocated || isRejected)) return null;
  const what = `${waiting.length} of the tasks of ${service.spec.name}`;
  const networks = [...swarm.replica.networks.values()].filter(({ id, ingress }) =>
    ingress ? needsIngress(service.spec) : service.spec.task.networks.includes(id),
  );
  return firstResult(networks, (network) => poolFault(swarm, network, machine, what));
}

/** Explains a Docker command that failed to attach a container, or that looks at services whose tasks have no address. */
export function dockerCommandFault(lab: Lab, { machine, text, result }: FinishedCommand): Fault | null {
  const swarm = swarmStateOf(lab);
  if (swarm === null) return null;
  const words = text.split(/[^\w.-]+/);
  const isNamed = ({ name }: { readonly name: string }) => words.includes(name);
  const all = [...swarm.replica.services.values()];
  const named = all.filter(({ spec }) => isNamed(spec));
  const services = /\bdocker (service|stack)\b/.test(text) ? (named.length > 0 ? named : all) : [];
  const networks = result.text.includes("attaching to network failed") ? swarmNetworks(lab) : [];
  return (
    firstResult(services, (service) => waitingTasksFault(swarm, service, machine)) ??
    firstResult(networks.filter(isNamed), (network) => poolFault(swarm, network, machine, "the container"))
  );
}
