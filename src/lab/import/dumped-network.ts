/** Tells apart what a lab knows from dumps and what the import invented. Addresses are int32 values. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { addresses6Of, addressesOf } from "../../engine/ctl/address.ts";
import type { EmulatedNetwork } from "../../engine/network.ts";
import { ipFamily, ipInPrefix, isIp6 } from "../../engine/wire/ip-address.ts";
import type { DumpNetns } from "./dump.ts";
import { type Entrance, entrancesOf } from "./entrances.ts";
import { routableAddresses } from "./families.ts";
import type { Guess } from "./guesses.ts";
import type { ImportSpec } from "./import-machine.ts";
import type { StandInRouter } from "./stand-in-router.ts";

/** The parts of a lab that this layer reads. */
export interface ImportedLab extends EmulatedNetwork {
  readonly spec: {
    readonly machines: readonly {
      readonly name: string;
      readonly imported?: ImportSpec;
      readonly isInvented?: boolean;
      readonly standIn?: StandInRouter;
    }[];
    readonly guesses?: readonly Guess[];
  };
  readonly orchestrators: { virtualAddresses(): readonly number[] };
}

export const isOnLink = (dev: NetDevice, address: number): boolean =>
  routableAddresses(dev, ipFamily(address)).some(({ local, prefixLen }) =>
    ipInPrefix(address, local, prefixLen),
  );

export class DumpedNetwork {
  /** The devices that lead out of the imported machines. */
  readonly entrances: readonly Entrance[];
  private readonly lab: ImportedLab;
  /** The devices of all machines that were not invented. */
  private readonly devices: readonly NetDevice[];

  constructor(lab: ImportedLab) {
    this.lab = lab;
    this.devices = lab.devices().filter(({ ns }) => !this.isInvented(ns.kernel.name));
    this.entrances = [...lab.kernels.values()].filter(({ name }) => this.importOf(name)).flatMap(entrancesOf);
  }

  isInvented(machine: string): boolean {
    return this.lab.spec.machines.some(({ name, isInvented }) => name === machine && isInvented);
  }

  importOf(machine: string): ImportSpec | undefined {
    return this.lab.spec.machines.find(({ name }) => name === machine)?.imported;
  }

  dumpAt({ machine, netns }: { readonly machine: string; readonly netns: string }): DumpNetns | undefined {
    const imported = this.importOf(machine);
    return imported?.dump.namespaces[imported.namespaces.findIndex(({ name }) => name === netns)];
  }

  ownersOf(address: number): NetDevice[] {
    return this.devices.filter((dev) =>
      (isIp6(address) ? addresses6Of(dev) : addressesOf(dev)).some(({ local }) => local === address),
    );
  }

  /** Reports whether an interface or a service has an address. */
  has(address: number): boolean {
    return (
      this.ownersOf(address).length > 0 ||
      this.lab.orchestrators.virtualAddresses().some((one) => (one | 0) === address)
    );
  }

  entranceOf(dev: NetDevice | undefined): Entrance | undefined {
    return this.entrances.find((one) => one.dev === dev || one.inlets.some(({ port }) => port === dev));
  }

  /** Returns the bridges that serve only a host's own containers. */
  internalBridges(): NetDevice[] {
    return this.devices.filter(
      (dev) => dev.ns.id === 0 && dev.ops.kind === "bridge" && !this.entranceOf(dev),
    );
  }

  isInternal(address: number): boolean {
    return this.internalBridges().some((dev) => isOnLink(dev, address));
  }

  /** Reports whether the lab has put two entrances on one segment. */
  areLinked(...pair: [NetDevice, NetDevice]): boolean {
    const inlets = pair.map((dev) => this.entranceOf(dev)?.inlets.map(({ port }) => port) ?? [dev]);
    return [...this.lab.segments.values()].some(({ ports }) =>
      inlets.every((nics) => ports.some(({ dev }) => nics.includes(dev))),
    );
  }
}
