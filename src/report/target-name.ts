/** Names the destination of a connection. Every node has the same addresses on `docker_gwbridge`, and sites may share a subnet. */

import { placeText } from "../util/place-text.ts";
import type { MapDevice, NetworkMap } from "./model.ts";

/**
 * Returns the owner of an address: a service for a virtual IP, otherwise a machine or container. `path` has the devices
 * that the client's packets passed, which decide between several owners. Returns "" if they do not.
 */
export function targetName(map: NetworkMap, address: string, path: readonly number[]): string {
  if (address.startsWith("127.")) return "localhost";
  const { devices, namespaces, machines, services } = map;
  const service = services.find(({ vips }) => vips.some((vip) => vip.startsWith(`${address} `)));
  if (service !== undefined) return `service ${service.name}`;
  const owners = devices.filter(({ addresses }) => addresses.some((one) => one.startsWith(`${address}/`)));
  const passed = path.map((device) => devices[device]);
  const machineOf = ({ namespace }: MapDevice): number => namespaces[namespace].machine;
  const nearestFirst: ((owner: MapDevice) => boolean)[] = [
    (owner) => passed.some(({ namespace }) => namespace === owner.namespace),
    (owner) => passed.some((device) => machineOf(device) === machineOf(owner)),
    (owner) => owner.segment >= 0 && passed.some(({ segment }) => segment === owner.segment),
    () => true,
  ];
  const nearest = nearestFirst.map((isNear) => owners.filter(isNear)).find(({ length }) => length > 0) ?? [];
  if (new Set(nearest.map(({ namespace }) => namespace)).size !== 1) return "";
  const { name, machine } = namespaces[nearest[0].namespace];
  return placeText({ machine: machines[machine].name, netns: name });
}
