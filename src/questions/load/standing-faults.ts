/** A lab file may itself stop machines, cut links and partition segments. The end of a failure must leave those as they were. */

import type { Lab } from "../../lab/lab.ts";
import { groupBy } from "../../util/group-by.ts";

export interface StandingFaults {
  /** The machines that are off or frozen. */
  readonly stopped: readonly string[];
  readonly cuts: readonly { readonly segment: string; readonly machine: string }[];
  /** The console commands that restore the partition, or none. They may heal cut links. */
  readonly partition: readonly string[];
}

export const NO_FAULTS: StandingFaults = { stopped: [], cuts: [], partition: [] };

export function standingFaultsOf({ machines, segments }: Lab): StandingFaults {
  const links = [...segments.values()].flatMap(({ name: segment, ports }) =>
    ports.map(({ dev, cut, group }) => ({ segment, machine: dev.ns.kernel.name, cut, group })),
  );
  const groupOf = (name: string): number =>
    links.find(({ machine, group }) => machine === name && group > 0)?.group ?? 0;
  const groups = groupBy([...machines.keys()], (name) => `${groupOf(name)}`);
  const whole = [...segments.keys()].filter((name) =>
    links.every(({ segment, group }) => segment !== name || group === 0),
  );
  return {
    stopped: [...machines.values()].flatMap(({ name, isOn, isFrozen }) => (isOn && !isFrozen ? [] : name)),
    cuts: links.filter(({ cut }) => cut),
    partition:
      groups.length < 2 ? [] : [`partition ${groups.join(" | ")}`, ...whole.map((name) => `heal ${name}`)],
  };
}

/** Returns the console commands that restore the faults of links after a `heal`. */
export const linkFaultCommands = ({ partition, cuts }: StandingFaults): string[] => [
  ...partition,
  ...cuts.map(({ segment, machine }) => `cut ${segment} ${machine}`),
];
