/** Finds the workers that are off the path of a load, from the frames that they send while it runs. */

import type { NetDevice, Tap } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import { LINKTYPE_ETHERNET, LINKTYPE_RAW } from "../../engine/pcap/link-type.ts";
import { addTap, removeTap } from "../../engine/pcap/tap.ts";
import { type Endpoints, endpointsAt, innermostIp, outermostIp } from "../../engine/trace/inner-packet.ts";
import {
  IPPROTO_ICMP,
  IPPROTO_ICMPV6,
  IPPROTO_IGMP,
  IPPROTO_TCP,
  IPPROTO_UDP,
} from "../../engine/wire/ipv4.ts";
import type { Machine } from "../../host/machine.ts";
import { routableAddresses } from "../../lab/import/families.ts";
import type { Lab } from "../../lab/lab.ts";
import { listenersOf } from "../../lab/listeners.ts";
import { servicesAt } from "../conditions/watch.ts";

/** Every node sends these, whether or not it serves requests. */
const ROUTINE_PROTOCOLS: readonly number[] = [IPPROTO_ICMP, IPPROTO_ICMPV6, IPPROTO_IGMP];

/** The name of a service, or the number of a host port. */
type Resource = string | number;

/**
 * Any traffic between machines counts, except that of the control plane. A backend's calls and lookups carry no mark of
 * their request, and a node that is wrongly taken to be on the path only costs time.
 */
export class PathWatch {
  private readonly lab: Lab;
  private readonly workers = new Map<string, readonly Resource[]>();
  private readonly onPath = new Set<string>();
  private readonly used = new Set<Resource>();
  private readonly taps = new Map<NetDevice, Tap>();

  constructor(lab: Lab, client: string) {
    this.lab = lab;
    this.onPath.add(client);
    for (const { name, machine, isManager } of lab.orchestrators.nodes()) {
      if (isManager === false) this.workers.set(name, this.resourcesOf(machine));
      // A standby for a floating address is silent.
      if (machine.processes.some(({ comm }) => comm === "keepalived")) this.onPath.add(name);
      this.watchHost(machine);
      for (const ns of machine.kernel.namespaces) this.watchTask(ns);
    }
  }

  stop(): void {
    for (const [dev, tap] of this.taps) removeTap(dev, tap);
    this.taps.clear();
  }

  /**
   * An idle task can be harmless if it fails in a group and harmful alone, because it then moves to another node. So a
   * worker is no bystander if it has more of the path's services or host ports than another worker has.
   */
  bystanders(): string[] {
    const all = [...this.workers.values()];
    const countIn = (own: readonly Resource[], wanted: Resource): number =>
      own.filter((one) => one === wanted).length;
    const usual = [...this.used].map((resource) => ({
      resource,
      count: Math.min(...all.map((own) => countIn(own, resource))),
    }));
    return [...this.workers]
      .filter(([name]) => !this.onPath.has(name))
      .filter(([, own]) => usual.every(({ resource, count }) => countIn(own, resource) === count))
      .map(([name]) => name);
  }

  /** Returns the names of the services whose tasks have sent anything. */
  services(): string[] {
    return [...this.used].filter((one) => typeof one === "string");
  }

  private resourcesOf(machine: Machine): Resource[] {
    const published = this.lab.orchestrators.containers(machine).flatMap((one) => one.published);
    const ports = new Set([
      ...published.map((text) => Number(/(\d+)->/.exec(text)?.[1])),
      ...listenersOf(this.lab, machine.hostNs).map(({ port }) => port),
    ]);
    return [...machine.kernel.namespaces.flatMap((ns) => servicesAt(this.lab, ns)), ...ports];
  }

  private watchHost({ name, hostNs }: Machine): void {
    const { orchestrators } = this.lab;
    const devices = hostNs.devices();
    const own = new Set(devices.flatMap((dev) => routableAddresses(dev, 4, 6).map(({ local }) => local)));
    // The kernel's own sockets are those of tunnels, whose cleartext appears on their devices.
    const tunnelPorts = listenersOf(this.lab, hostNs).flatMap(({ protocol, port, program }) =>
      protocol === "udp" && program === "" ? port : [],
    );
    const isControl = ({ proto, sport, dport }: Endpoints): boolean =>
      orchestrators.isControlPort(sport) ||
      orchestrators.isControlPort(dport) ||
      (proto === IPPROTO_UDP && tunnelPorts.includes(sport));
    for (const dev of devices.filter(({ ops }) => ops.kind !== "veth" && ops.kind !== "bridge"))
      this.watch(dev, (ends, isTunnelled) => {
        // A node that forwards the control traffic of others matters to them.
        if (!isTunnelled && own.has(ends.saddr) && isControl(ends)) return;
        this.onPath.add(name);
        if (!isTunnelled) this.used.add(ends.sport);
      });
  }

  private watchTask(ns: NetNs): void {
    const services = servicesAt(this.lab, ns);
    if (services.length === 0) return;
    for (const dev of ns.devices())
      this.watch(dev, (_ends, _isTunnelled, daemon) => {
        if (this.lab.orchestrators.isHealthCheck(daemon)) return;
        for (const name of services) this.used.add(name);
      });
  }

  /** Reports the innermost packet of each frame that a device sends. */
  private watch(
    dev: NetDevice,
    onSent: (ends: Endpoints, isTunnelled: boolean, daemon: string | null) => void,
  ): void {
    if (dev.name === "lo") return;
    const linkType = dev.hardHeaderLen === 0 ? LINKTYPE_RAW : LINKTYPE_ETHERNET;
    const tap: Tap = {
      frame(_dev, skb, frameOff, outgoing) {
        if (!outgoing) return;
        const view = viewOf(skb.bytes.subarray(frameOff, skb.tail));
        const ip = innermostIp(view, linkType);
        if (ip < 0) return;
        const ends = endpointsAt(view, ip);
        const isLaterFragment =
          ends.dport === 0 && (ends.proto === IPPROTO_TCP || ends.proto === IPPROTO_UDP);
        if (!isLaterFragment && !ROUTINE_PROTOCOLS.includes(ends.proto))
          onSent(ends, ip > outermostIp(linkType), skb.daemon);
      },
    };
    addTap(dev, tap);
    this.taps.set(dev, tap);
  }
}
