/** Starts the search for a query, at the entries that suit its hosts. */

import type { Entrance } from "../../import/entrances.ts";
import type { Lab } from "../../lab.ts";
import { type Entry, Sender } from "../entry.ts";
import { type Exploration, explore, type Task } from "../explore.ts";
import { Prober } from "../prober.ts";
import { boxesOf, type Scope, senderOf } from "../query.ts";
import { inSandbox } from "../sandbox.ts";
import type { ReachOptions } from "../types.ts";
import { Watcher } from "../watch/watcher.ts";
import { Dumps } from "./dumps.ts";
import { DumpEntry, RuleFileEntry } from "./entries.ts";
import { arrivalsOf } from "./host-scope.ts";
import { ruleHostOf } from "./rule-host.ts";

function tasksOf(lab: Lab, scope: Scope, sender: Sender, dumps: Dumps): Task[] {
  const rules = ruleHostOf(lab);
  const entriesOf = ({ dev, inlets }: Entrance): Entry[] =>
    inlets.map((inlet) =>
      rules === undefined
        ? new DumpEntry(sender, dumps, dev, inlet)
        : new RuleFileEntry(rules, sender, dumps, dev, inlet),
    );
  const starts =
    scope.hosts === null
      ? boxesOf(scope, sender.ns).map((box) => ({ box, entries: [sender] }))
      : arrivalsOf(scope.hosts, lab).map(({ entrances, ...rest }) => ({
          ...rest,
          entries: entrances.flatMap(entriesOf),
        }));
  return scope.protocols.flatMap((protocol) => starts.map((start) => ({ protocol, ...start })));
}

/** Leaves the lab as it was. */
export function search(
  lab: Lab,
  scope: Scope,
  { from, shadowed = false, onProgress }: Pick<ReachOptions, "from" | "shadowed" | "onProgress">,
): Exploration {
  const ns = senderOf(lab, from);
  return inSandbox(lab, () => {
    const sender = new Sender(lab, ns);
    const dumps = new Dumps(lab);
    const tasks = tasksOf(lab, scope, sender, dumps);
    return explore(new Prober(lab, sender, dumps, new Watcher(shadowed)), tasks, onProgress);
  });
}
