/** The daemon of a running machine is in a swarm, but cannot start its node or one of its overlay networks. */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import { vxlanOf } from "../../../engine/vxlan/vxlan-private.ts";
import { formatIp, type IpAddr } from "../../../engine/wire/ip-address.ts";
import type { Lab } from "../../../lab/lab.ts";
import { VXLAN_ID_LIST } from "../../../swarm/api/network-extras.ts";
import { LOCKED } from "../../../swarm/dockerd/cluster/swarm-errors.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { deviceArguments } from "../../../userland/net/ip/link-args.ts";
import { type Fault, fault } from "../../failure/failure.ts";
import { objectAt } from "../../failure/object.ts";
import { notAtBoot, run } from "../../fix/remedy.ts";
import { dockerRestart } from "../state.ts";

/** The name of an overlay's VXLAN device while it is on the host. */
const DOCKER_VXLAN = /^vx-[\da-f]{6}-\w+$/;

/** `error` is the one that `docker info` shows. */
export const exitText = (name: string, error: string): string =>
  `Docker runs on ${name}, but takes no part in the swarm: ${error.replace(/\.$/, "")}`;

export const stoppedText = (name: string): string =>
  `Docker is not running on ${name}, a member of the swarm`;

/** Returns why the swarm node of a running machine does not run, or null. */
export function daemonFault(lab: Lab, name: string): Fault | null {
  const dockerd = dockerdOf(lab.machine(name));
  if (dockerd === null || !dockerd.machine.isOn) return null;
  const { node, failed, locked } = dockerd.swarm;
  if ((node ?? failed ?? locked) === null) return null;
  const object = objectAt(name, "node");
  if (dockerd.isDown) return fault("no-listener", object, stoppedText(name), dockerRestart(lab, name));
  if (locked !== null) return fault("no-listener", object, exitText(name, LOCKED));
  const error = failed?.error ?? (node!.isStopped ? "its manager has stopped" : node!.supervisor.exit);
  return error === null
    ? null
    : fault("no-listener", object, exitText(name, error), dockerRestart(lab, name));
}

export const displacedText = (name: string, address: IpAddr): string =>
  `Gossip has dropped ${name}, because another node has advertised its address ${formatIp(address)}`;

/** Finds the running daemons that a member of gossip takes for gone. A restart cures none whose address is still shared. */
export function displacedFaults(lab: Lab): Fault[] {
  const members = [...lab.machines.values()].flatMap((machine) => {
    const db = dockerdOf(machine)?.membership?.db;
    return db?.members.isOpen ? { name: machine.name, db, ip: db.members.ip } : [];
  });
  return members
    .filter((one) => members.some(({ db }) => db.hasLeft(one.db.nodeName)))
    .filter((one) => !members.some((other) => other !== one && other.ip === one.ip))
    .map(({ name, ip }) =>
      fault("overlay-state", objectAt(name, "node"), displacedText(name, ip), dockerRestart(lab, name)),
    );
}

const vniOf = (dev: NetDevice): number => vxlanOf(dev)?.cfg.vni ?? -1;

/**
 * Finds a device that holds the VNI of an overlay. A shutdown that times out leaves one on the host (destroySandbox), and no
 * restart deletes it. `isNeeded` selects the VNIs that count besides those for which the daemon has had an error.
 */
export function heldVniFault(lab: Lab, name: string, isNeeded?: (vni: number) => boolean): Fault | null {
  const machine = lab.machine(name);
  const conflicts = dockerdOf(machine)?.controller.overlay?.conflicts;
  const holder = machine.hostNs
    .devices()
    .filter((dev) => vxlanOf(dev) !== null)
    .find((dev) => conflicts?.has(vniOf(dev)) || (DOCKER_VXLAN.test(dev.name) && isNeeded?.(vniOf(dev))));
  if (holder === undefined) return null;
  const isLeftover = DOCKER_VXLAN.test(holder.name);
  const error = conflicts?.get(vniOf(holder)) ?? "error creating vxlan interface: file exists";
  const message = `On ${name}, ${isLeftover ? "Docker's leftover" : "the"} device ${holder.name} holds VNI ${vniOf(holder)}, so an overlay network cannot start: ${error}`;
  const object = objectAt(holder.ns, "interface", holder.name);
  if (!isLeftover) return fault("overlay-state", object, `${message}. Give that device another VNI`);
  const deletion = ["ip", "link", "del", ...deviceArguments(holder.name)];
  const removal = notAtBoot(run("interface", holder.ns, holder.name, ...deletion));
  const remedies = dockerRestart(lab, name).map((one) => ({ ...one, steps: [...removal, ...one.steps] }));
  const advice =
    remedies.length > 0 ? "" : `. A restart alone does not help: first run \`${removal[0].line}\``;
  return fault("overlay-state", object, message + advice, remedies);
}

/** Finds that a daemon has failed to create the ingress network. It tries again only for a new task or session. */
export function ingressErrorFault(lab: Lab, name: string): Fault | null {
  const { controller, membership } = dockerdOf(lab.machine(name)) ?? {};
  const { agent } = membership ?? {};
  if (controller === undefined || agent === undefined || controller.ingress !== undefined) return null;
  const wanted = [...agent.networks.values()].find(({ id, ingress }) => ingress && agent.balancerAddr(id));
  const error = controller.overlay?.conflicts.get(Number(wanted?.options.get(VXLAN_ID_LIST)));
  if (error === undefined) return null;
  const message = `Docker on ${name} could not create the ingress network: ${error}`;
  return fault("overlay-state", objectAt(name, "network", "ingress"), message, dockerRestart(lab, name));
}
