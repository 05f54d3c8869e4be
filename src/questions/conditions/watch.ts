/** Finds the conditions of a measurement: it notes the lab's state before, and sees afterwards what the traffic used. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { xfrmStateDump } from "../../engine/ctl/xfrm.ts";
import type { Lab } from "../../lab/lab.ts";
import { followsProfile, PROFILES } from "../../lab/registry.ts";
import { type Link, linksAt, linksOf } from "./links.ts";
import type { Conditions } from "./types.ts";

type Tasks = NonNullable<Conditions["tasks"]>;

function tasksByService({ orchestrators }: Lab): Map<string, Tasks> {
  const idle = orchestrators.collect((one) => one.idleWorkloads?.());
  return new Map(
    orchestrators
      .collect((one) => one.services())
      .map(({ name, tasks }) => {
        const running = tasks.filter(({ state }) => state === "running").length;
        // A Service lists only the pods that have an address. Every manager of a swarm reports the same idle tasks.
        const waiting = new Set(idle.flatMap(({ services, what }) => (services.includes(name) ? what : [])));
        return [name, { running, wanted: Math.max(tasks.length, running + waiting.size) }];
      }),
  );
}

const statesOf = ({ kernels }: Lab) =>
  [...kernels.values()]
    .flatMap(({ namespaces }) => namespaces)
    .flatMap((ns) => xfrmStateDump(ns).map((state) => ({ ns, state })));

/** Returns the services of the task or pod in a namespace. */
export const servicesAt = ({ orchestrators }: Lab, ns: NetNs): string[] =>
  orchestrators.collect((one) => one.servicesAt?.(ns));

export class ConditionsWatch {
  private readonly lab: Lab;
  private readonly links: readonly Link[];
  private readonly tasks: ReadonlyMap<string, Tasks>;
  /** The packets that each interface had sent, and that each IPsec state had seen. */
  private readonly packets = new Map<object, number>();

  constructor(lab: Lab) {
    this.lab = lab;
    this.links = linksOf(lab);
    this.tasks = tasksByService(lab);
    for (const dev of lab.devices()) this.packets.set(dev, dev.txPackets);
    for (const { state } of statesOf(lab)) this.packets.set(state, state.current.packets);
  }

  /** Returns the interfaces that have sent packets since the start, including those of the lab's own traffic. */
  activeDevices(): NetDevice[] {
    return this.lab.devices().filter((dev) => dev.txPackets > (this.packets.get(dev) ?? 0));
  }

  /** `path` has the interfaces of the traffic, and `servers` has the services of each server that answered. */
  conditions(path: readonly NetDevice[], servers: readonly (readonly string[])[]): Conditions {
    const { name, programs } = this.lab.spec.profile ?? PROFILES[0];
    // Several Services can select one pod, which must count once.
    const services = [...new Set(servers.flatMap((own) => own.find((one) => this.tasks.has(one)) ?? []))];
    const total = (key: keyof Tasks): number =>
      services.reduce((sum, service) => sum + this.tasks.get(service)![key], 0);
    const kernels = new Set(path.map(({ ns }) => ns.kernel));
    const states = statesOf(this.lab).filter(
      ({ ns, state }) => kernels.has(ns.kernel) && state.current.packets > (this.packets.get(state) ?? 0),
    );
    const encryptionNs = states.find(({ state }) => !state.isTunnel)?.ns.kernel.kthreads.frameNs ?? null;
    const engines = this.lab.orchestrators.collect((one) => one.otherEngines);
    return {
      profile: name,
      runsDocker: this.lab.spec.machines.some(({ orchestrator }) => followsProfile(orchestrator)),
      ...(engines.length > 0 && { engines }),
      linux: programs.kernel.split(".", 2).join("."),
      links: linksAt(this.links, new Set(path)),
      services: services.sort(),
      tasks: services.length === 0 ? null : { running: total("running"), wanted: total("wanted") },
      assumed: encryptionNs !== null && this.lab.spec.encryptionNs === undefined ? ["encryption-cost"] : [],
      encryptionNs,
      assumedFree: [
        ...(path.some(({ ops }) => ops.kind === "wireguard") ? ["WireGuard"] : []),
        ...(states.some(({ state }) => state.isTunnel) ? ["ESP in tunnel mode"] : []),
      ],
    };
  }
}
