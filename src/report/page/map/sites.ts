/**
 * Finds the sites of a network: a spanning tree from the WAN through each gateway to the segments behind it. Links that
 * close a cycle are not part of the tree.
 */
import type { NetworkMap } from "../../model.ts";
import { machineOf } from "./card.ts";

export interface MachineNode {
  readonly machine: number;
  /** Its NIC on the segment above it, or -1. */
  readonly device: number;
  readonly segments: SegmentNode[];
}

export interface SegmentNode {
  readonly segment: number;
  /** The NIC of the machine above it, or -1. */
  readonly device: number;
  readonly machines: MachineNode[];
}

export type SiteTree = MachineNode | SegmentNode;

interface Nic {
  readonly device: number;
  readonly machine: number;
  readonly segment: number;
}

export const nicsOf = (map: NetworkMap): Nic[] =>
  map.devices.flatMap(({ segment }, device) =>
    segment < 0 ? [] : [{ device, machine: machineOf(map, device), segment }],
  );

class Forest {
  readonly trees: SiteTree[] = [];
  private readonly map: NetworkMap;
  private readonly nics: readonly Nic[];
  private readonly machines = new Map<number, MachineNode>();
  private readonly segments = new Set<number>();

  constructor(map: NetworkMap) {
    this.map = map;
    this.nics = nicsOf(map);
    const scores = map.segments.map((_, segment) => this.wanScore(segment));
    for (const segment of [...scores.keys()].sort((a, b) => scores[b] - scores[a])) {
      if (this.segments.has(segment)) continue;
      const routers = this.routersOn(segment);
      // A single router between LANs has no WAN, so the router itself is the root.
      const isStar = routers.length === 1 && map.machines[routers[0]].gateway === null;
      this.trees.push(isStar ? this.addMachine(routers[0], -1) : this.addSegment(segment, -1));
      // A segment belongs behind its router, not behind a host that also has a NIC on it.
      this.grow((machine) => this.isRouter(machine));
      this.grow(() => true);
    }
    for (const machine of map.machines.keys())
      if (!this.machines.has(machine)) this.trees.push(this.addMachine(machine, -1));
  }

  private isRouter(machine: number): boolean {
    const { router, gateway } = this.map.machines[machine];
    const segments = this.nics.filter((nic) => nic.machine === machine).map(({ segment }) => segment);
    return (router || gateway !== null) && new Set(segments).size > 1;
  }

  private routersOn(segment: number): number[] {
    const machines = this.nics.filter((nic) => nic.segment === segment).map(({ machine }) => machine);
    return [...new Set(machines)].filter((machine) => this.isRouter(machine));
  }

  /** The WAN is behind no gateway, and has the most routers. */
  private wanScore(segment: number): number {
    const routers = this.routersOn(segment);
    const isInside = routers.some(
      (router) => (this.map.machines[router].gateway?.outside ?? segment) !== segment,
    );
    return routers.length - (isInside ? this.map.machines.length : 0);
  }

  private addMachine(machine: number, device: number): MachineNode {
    const node = { machine, device, segments: [] };
    this.machines.set(machine, node);
    return node;
  }

  private addSegment(segment: number, device: number): SegmentNode {
    this.segments.add(segment);
    const node: SegmentNode = { segment, device, machines: [] };
    for (const nic of this.nics)
      if (nic.segment === segment && !this.machines.has(nic.machine))
        node.machines.push(this.addMachine(nic.machine, nic.device));
    return node;
  }

  /** Adds the segments behind the chosen machines, breadth first: the iteration includes machines that it adds. */
  private grow(isChosen: (machine: number) => boolean): void {
    for (const node of this.machines.values())
      for (const { machine, segment, device } of isChosen(node.machine) ? this.nics : [])
        if (machine === node.machine && !this.segments.has(segment))
          node.segments.push(this.addSegment(segment, device));
  }
}

/** Returns a tree for each connected part of the network. */
export const siteTrees = (map: NetworkMap): SiteTree[] => new Forest(map).trees;
