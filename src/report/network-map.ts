/** Builds the network map of a lab: segments, machines, namespaces, devices and services. */

import type { NetDevice } from "../engine/core/net-device.ts";
import type { NetNs } from "../engine/core/net-ns.ts";
import { inDevOf } from "../engine/ipv4/in-device.ts";
import { in6DevOf } from "../engine/ipv6/inet6-device.ts";
import type { RecordedInterface } from "../engine/pcap/recorder.ts";
import { MS } from "../engine/sim/sim.ts";
import { formatCidr, formatIp4, formatMac } from "../engine/wire/address.ts";
import { formatIp, formatIpPrefix, ip6IsLinkLocal } from "../engine/wire/ip-address.ts";
import type { Machine } from "../host/machine.ts";
import { type Lab, nicName, type SegmentSpec } from "../lab/lab.ts";
import { listingsOf } from "./listings.ts";
import { tunnelsOf } from "./map-tunnels.ts";
import {
  CONTAINER_PREFIX,
  type MapDevice,
  type MapGateway,
  type MapMachine,
  type MapNamespace,
  type MapSegment,
  type MapService,
  type MapTunnel,
  type NamespaceRole,
  type NetworkMap,
} from "./model.ts";

const NO_DEVICE: Omit<MapDevice, "namespace" | "name"> = {
  kind: "",
  addresses: [],
  mac: "",
  mtu: 0,
  isUp: false,
  segment: -1,
  isRemoved: false,
};

/** A snapshot of the network. Devices that appear in a capture but no longer exist are added on demand. */
export class MapBuilder {
  private readonly segments: MapSegment[];
  private readonly machines: MapMachine[] = [];
  private readonly namespaces: MapNamespace[] = [];
  private readonly devices: MapDevice[] = [];
  private readonly services: MapService[];
  private readonly tunnels: MapTunnel[];
  private readonly byLabel = new Map<string, number>();
  private readonly namespaceOfDevice = new Map<NetDevice, number>();
  private readonly lab: Lab;

  constructor(lab: Lab) {
    this.lab = lab;
    this.segments = [...lab.segments.keys()].map((name) => segmentOf(name, lab));
    const found: NetDevice[] = [];
    for (const machine of lab.machines.values()) this.addMachine(machine, found);
    const segmentNames = [...lab.segments.keys()];
    for (const dev of found) this.devices.push(this.deviceOf(dev, segmentNames));
    for (const [i, { isOn }] of this.machines.entries()) if (!isOn) this.addPoweredOffNics(i, segmentNames);
    this.tunnels = tunnelsOf(lab, found);
    this.services = lab.orchestrators.collect((orchestrator) => orchestrator.services());
  }

  map(): NetworkMap {
    const { segments, machines, namespaces, devices } = this;
    return { segments, machines, namespaces, devices, tunnels: this.tunnels, services: this.services };
  }

  /** Returns the index of a captured interface, adding it to the map if it has been removed. */
  device({ machine, netns, name }: Omit<RecordedInterface, "linkType">): number {
    return this.byLabel.getOrInsertComputed(`${machine}/${netns}/${name}`, () => {
      const namespace = this.namespaceOf(machine, netns);
      return this.devices.push({ ...NO_DEVICE, namespace, name, isRemoved: true }) - 1;
    });
  }

  private addMachine(machine: Machine, found: NetDevice[]): void {
    const { name, isOn } = machine;
    const index = this.machines.length;
    this.machines.push(machineOf(this.lab, machine));
    if (!isOn)
      this.namespaces.push({ machine: index, name: "host", role: "host", note: "powered off", listings: [] });
    for (const ns of isOn ? machine.kernel.namespaces : []) {
      const namespace = this.namespaces.length;
      this.namespaces.push({
        machine: index,
        name: ns.name,
        role: this.lab.orchestrators.roleOf(ns.name),
        note: noteOf(this.lab, machine, ns),
        listings: listingsOf(ns),
      });
      for (const dev of ns.devices()) {
        this.byLabel.set(`${name}/${ns.name}/${dev.name}`, found.length);
        this.namespaceOfDevice.set(dev, namespace);
        found.push(dev);
      }
    }
  }

  /** Adds the NICs of a machine that is powered off, so that the map still shows its links. */
  private addPoweredOffNics(machine: number, segments: readonly string[]): void {
    const { name } = this.machines[machine];
    const namespace = this.namespaceOf(name, "host");
    const { nics } = this.lab.spec.machines.find((other) => other.name === name)!;
    for (const [i, { segment, address, address6 }] of nics.entries()) {
      const dev = nicName(nics[i], i);
      const { prefixLen, subnet6 } = this.lab.spec.segments.find((other) => other.name === segment)!;
      const addresses = address === 0 ? [] : [formatCidr(address, prefixLen)];
      if (address6 !== undefined) addresses.push(`${formatIp(address6)}/${subnet6!.prefixLen}`);
      this.byLabel.set(`${name}/host/${dev}`, this.devices.length);
      this.devices.push({
        ...NO_DEVICE,
        namespace,
        name: dev,
        kind: "nic",
        addresses,
        segment: segments.indexOf(segment),
      });
    }
  }

  private deviceOf(dev: NetDevice, segments: readonly string[]): MapDevice {
    return {
      namespace: this.namespaceOfDevice.get(dev)!,
      name: dev.name,
      kind: dev.ops.kind,
      addresses: [...(inDevOf(dev)?.addresses ?? []), ...(in6DevOf(dev)?.addresses ?? [])]
        .filter(({ local }) => !ip6IsLinkLocal(local))
        .map(({ local, prefixLen }) => `${formatIp(local)}/${prefixLen}`),
      mac: dev.hardHeaderLen === 0 ? "" : formatMac(dev.addrHi, dev.addrLo),
      mtu: dev.mtu,
      isUp: dev.isUp && dev.carrier,
      ...(!dev.isUp && { isDisabled: true }),
      segment: segments.findIndex((name) => this.lab.segments.get(name)!.portOf(dev) !== undefined),
      isRemoved: false,
    };
  }

  /** Returns the index of a namespace, adding it to the map if it has been removed. */
  private namespaceOf(machineName: string, name: string): number {
    const machine = this.machines.findIndex((other) => other.name === machineName);
    const known = this.namespaces.findIndex((other) => other.machine === machine && other.name === name);
    if (known >= 0) return known;
    const role: NamespaceRole =
      name === "host" ? "host" : CONTAINER_PREFIX.test(name) ? "container" : "other";
    return this.namespaces.push({ machine, name, role, note: "removed", listings: [] }) - 1;
  }
}

function segmentOf(name: string, lab: Lab): MapSegment {
  // The links of `outside` have no spec.
  const spec = lab.spec.segments.find((one) => one.name === name);
  const { latencyNs, bitsPerSecond, mtu, loss, jitterNs } = lab.segments.get(name)!.options;
  const properties = [latencyNs < MS ? `${latencyNs / 1000} us` : `${latencyNs / MS} ms`];
  if (spec?.distances !== undefined) properties.push("other latencies for some pairs");
  if (bitsPerSecond > 0) properties.push(`${bitsPerSecond / 1e6} Mbit/s`);
  properties.push(`MTU ${mtu}`);
  if (jitterNs > 0) properties.push(`jitter ${jitterNs / 1000} us`);
  if (loss > 0) properties.push(`loss ${Number((loss * 100).toPrecision(3))} %`);
  return {
    name,
    subnet: spec === undefined ? "" : subnetText(spec),
    properties: properties.join(", "),
  };
}

function gatewayOf({ spec, gateways }: Lab, name: string): MapGateway | null {
  const settings = gateways.get(name)?.settings;
  const nat = spec.machines.find((machine) => machine.name === name)!.nat;
  if (settings === undefined || nat === undefined) return null;
  const hostOf = (address: number) =>
    [...settings.hosts.inside].find(([, inside]) => inside === address)?.[0] ?? formatIp4(address);
  return {
    preset: settings.preset,
    translates: settings.mapping !== "none" || settings.public.length > 0,
    outside: spec.segments.findIndex((segment) => segment.name === nat.outside),
    oneToOne: settings.public.map(
      ({ publicAddr, insideAddr }) => `${formatIp4(publicAddr)} = ${hostOf(insideAddr)}`,
    ),
  };
}

function machineOf(lab: Lab, machine: Machine): MapMachine {
  const { spec, orchestrators } = lab;
  const { name, isOn, hostNs } = machine;
  const key = spec.machines.find((other) => other.name === name)!.orchestrator;
  // An imported node has no key.
  const member = orchestrators.clusters().find(([, nodes]) => nodes.some((node) => node.name === name))?.[0];
  const orchestrator = (orchestrators.byKey(key) ?? member)?.kind.title ?? "";
  const router = orchestrator === "" && hostNs.sysctl.get("net.ipv4.ip_forward") === "1";
  const published = orchestrators
    .containers(machine)
    .flatMap((container) => container.published.map((port) => `${port} (${container.name})`));
  return { name, orchestrator, router, gateway: gatewayOf(lab, name), isOn, published };
}

function noteOf({ orchestrators }: Lab, machine: Machine, ns: NetNs): string {
  const container = orchestrators.containers(machine).find((other) => other.ns === ns);
  if (container !== undefined)
    return container.image === "" ? container.name : `container from image ${container.image}`;
  if (ns.name === "host") return "host network namespace";
  return (
    orchestrators.first(({ kind }) => kind.conventions.namespace?.(ns.name))?.note ?? "network namespace"
  );
}

function subnetText({ network, prefixLen, subnet6 }: SegmentSpec): string {
  const ip4 = formatCidr(network, prefixLen);
  if (subnet6 === undefined) return ip4;
  return `${network === 0 ? "" : `${ip4} `}${formatIpPrefix(subnet6.network, subnet6.prefixLen, 6)}`;
}
