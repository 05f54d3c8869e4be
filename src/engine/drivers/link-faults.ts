/**
 * The cut links and partitions of a lab's segments. They are stored by machine name, so they persist across
 * reboots.
 */
import type { Segment } from "./segment.ts";

export class LinkFaults {
  private readonly segments: ReadonlyMap<string, Segment>;
  /** The machines whose link is cut, by segment. */
  private readonly cutLinks = new Map<string, Set<string>>();
  /** The partition group of each machine, by segment. */
  private readonly groups = new Map<string, Map<string, number>>();

  constructor(segments: ReadonlyMap<string, Segment>) {
    this.segments = segments;
  }

  /** Reports whether any link of a machine is cut. */
  isCut(machine: string): boolean {
    return [...this.cutLinks.values()].some((machines) => machines.has(machine));
  }

  /** Cuts a machine's link to a segment. */
  cut(segment: string, machine: string): void {
    this.cutLinks.getOrInsert(segment, new Set()).add(machine);
    this.apply();
  }

  /**
   * Restores a machine's link and removes it from its group. The partition ends if fewer than two groups
   * remain.
   */
  heal(segment: string, machine: string): void {
    this.cutLinks.get(segment)?.delete(machine);
    const groups = this.groups.get(segment);
    groups?.delete(machine);
    if (new Set(groups?.values()).size < 2) groups?.clear();
    this.apply();
  }

  /**
   * Partitions all segments. Machines in different groups cannot reach each other; unlisted machines form one
   * more group.
   */
  partition(groups: readonly (readonly string[])[]): void {
    for (const name of this.segments.keys())
      this.groups.set(name, new Map(groups.flatMap((group, i) => group.map((machine) => [machine, i + 1]))));
    this.apply();
  }

  /** Applies the faults to the NICs that currently exist. */
  apply(): void {
    for (const [name, segment] of this.segments)
      for (const port of segment.ports) {
        const machine = port.dev.ns.kernel.name;
        port.group = this.groups.get(name)?.get(machine) ?? 0;
        if (this.cutLinks.get(name)?.has(machine)) segment.cut(port);
        else segment.heal(port);
      }
  }
}
