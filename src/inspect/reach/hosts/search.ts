/** Starts the search for a query, at the entries that suit its hosts. */

import { ALL_ADDRESSES } from "../../../engine/wire/ip-number.ts";
import type { Entrance } from "../../../lab/import/entrances.ts";
import type { Lab } from "../../../lab/lab.ts";
import {
  type Box,
  type Ranges,
  rangesOf,
  SOURCE,
  spansOf,
  subtract,
  union,
} from "../../../lab/rules/ranges.ts";
import { senderOf } from "../../../lab/sender.ts";
import { inSnapshot } from "../../snapshot/in-snapshot.ts";
import { type Entry, Sender } from "../entry.ts";
import { type Exploration, explore, type Task } from "../explore.ts";
import { type Details, Prober } from "../prober.ts";
import { boxesOf, type Scope } from "../query.ts";
import type { ReachOptions } from "../types.ts";
import { Watcher } from "../watch/watcher.ts";
import { Dumps } from "./dumps.ts";
import { DumpEntry, RuleFileEntry } from "./entries.ts";
import { arrivalsOf } from "./host-scope.ts";
import { namedAddresses, skipSourceNat, sourceCellsOf } from "./shortcuts.ts";

function tasksOf(sender: Sender, scope: Scope, expectsServers: boolean, fallbackPorts: Ranges): Task[] {
  const surface = scope.hosts?.surfaces.get(sender.lab);
  const HostEntry = surface?.rules === undefined ? DumpEntry : RuleFileEntry;
  const entriesOf = ({ dev, inlets }: Entrance): Entry[] =>
    inlets.map((inlet) => new HostEntry(sender, surface!, dev, inlet, expectsServers));
  const starts =
    scope.hosts === null
      ? boxesOf({ ...scope, sourcePorts: union([scope.sourcePorts, scope.otherSourcePorts]) }, sender.ns).map(
          (box) => ({ box, entries: [sender], fallbackPorts }),
        )
      : arrivalsOf(scope.hosts, sender.lab).map(({ entrances, ...rest }) => ({
          ...rest,
          entries: entrances.flatMap(entriesOf),
        }));
  return scope.protocols.flatMap((protocol) => starts.map((start) => ({ protocol, ...start })));
}

/** A search whose rows are not shown, and so need not name the exact rule. */
export interface Survey {
  /** Changes the lab, inside a snapshot. */
  prepare?(): void;
  /** Returns the part of a task that the caller needs. Default: all of it. */
  narrow?(task: Task): Task;
  /** The addresses whose rules it must still name exactly. */
  readonly spared?: Ranges;
}

/** The sources that Linux never accepts, which a survey leaves out. */
const INVALID_SOURCES = rangesOf(spansOf("224.0.0.0/4", "255.255.255.255", "ff00::/8"));

function surveyed(tasks: readonly Task[], { narrow = (task) => task }: Survey): Task[] {
  return tasks
    .map((task) =>
      narrow({ ...task, box: task.box.with(SOURCE, subtract(task.box[SOURCE], INVALID_SOURCES)) }),
    )
    .filter(({ box, entries }) => entries.length > 0 && box.every(({ length }) => length > 0));
}

/** Returns the packets to examine first: those to the lab's own addresses, and then all that decide the status. */
function urgentBoxes({ owned, destinations, sourcePorts, ports, hosts }: Scope): Box[] {
  if (hosts !== null) return [];
  const sources = union(Object.values(ALL_ADDRESSES));
  return [owned ?? destinations, destinations].map((to) => [sources, to, sourcePorts, ports]);
}

const exactAddresses = ({ owned, destinations, hosts }: Scope): Ranges =>
  hosts === null
    ? (owned ?? destinations)
    : union([...hosts.surfaces.values()].flatMap(({ exposed }) => exposed.map(({ routed }) => routed)));

/** Leaves the lab as it was. */
export function search(
  lab: Lab,
  scope: Scope,
  options: Pick<ReachOptions, "from" | "open" | "onlyOpen" | "shadowed" | "onProgress"> &
    Details &
    Pick<Task, "fallbackPorts">,
  survey?: Survey,
): Exploration {
  const ns = senderOf(lab, options.from);
  const shadowed = options.shadowed === true && survey === undefined;
  const [exploration, ...taken] = inSnapshot(lab, () => {
    const sender = new Sender(lab, ns);
    // A rule is not shadowed if a packet from any source port reaches it.
    const fallbackPorts = shadowed ? [] : (options.fallbackPorts ?? scope.otherSourcePorts);
    const all = tasksOf(sender, scope, options.open !== undefined, fallbackPorts);
    const tasks = survey === undefined ? all : surveyed(all, survey);
    survey?.prepare?.();
    const surface = scope.hosts?.surfaces.get(lab);
    const [ruleHost] = surface?.rules === undefined ? [] : surface.hosts();
    if (ruleHost !== undefined && !shadowed) skipSourceNat(ruleHost);
    const spared = survey === undefined ? namedAddresses(lab, tasks) : (survey.spared ?? []);
    const watcher = new Watcher(shadowed, {
      spared: shadowed ? null : spared,
      sourceCells: ruleHost === undefined ? null : sourceCellsOf(ruleHost),
    });
    const prober = new Prober(lab, sender, surface?.dumps ?? new Dumps(lab), watcher, options);
    const found = explore(prober, tasks, options.onProgress, urgentBoxes(scope), exactAddresses(scope));
    return [found, ...[...lab.kernels.values()].flatMap(({ notes }) => [...notes.nextHops.marks])] as const;
  });
  if (options.open !== undefined && survey === undefined) {
    // The snapshot has notes of its own, but an open port depends on the next hops of its probes.
    const mark = lab.notes.mark();
    for (const [address, senders] of taken)
      for (const dev of senders.keys()) lab.notes.nextHops.add(address, dev, mark);
  }
  return exploration;
}
