/** A mark or a negation can make a dumped host serve addresses that none of its NAT rules names. Probes find those. */

import { ALL_ADDRESSES } from "../../../engine/wire/ip-number.ts";
import type { Lab } from "../../../lab/lab.ts";
import { type Box, DESTINATION, PORT, SOURCE, subtract, UNROUTED, union } from "../../../lab/rules/ranges.ts";
import type { ExploredClass } from "../explore.ts";
import type { Scope } from "../query.ts";
import type { ReachOptions } from "../types.ts";
import { essenceOf } from "../wording.ts";
import { disjoint, hostScopeOf, without } from "./host-scope.ts";
import { search } from "./search.ts";
import { PRIVATE, RESERVED } from "./surface.ts";

function servedIn(lab: Lab, scope: Scope, query: ReachOptions, boxes: readonly Box[]): ExploredClass[] {
  const { classes } = search(lab, { ...scope, hosts: { ...scope.hosts!, boxes } }, query, {});
  return classes.filter(({ isServed }) => isServed);
}

/** Returns the packets among `others` that a lab serves. A rule for all destinations already has its row at the host's own. */
function servedElsewhere(lab: Lab, scope: Scope, query: ReachOptions, others: readonly Box[]): Box[] {
  const found = servedIn(lab, scope, query, others);
  if (found.length === 0) return [];
  const ports = union(found.map(({ box }) => box[PORT]));
  const known = servedIn(
    lab,
    scope,
    query,
    scope.hosts!.boxes.map((box) => box.with(PORT, ports)),
  );
  return found.flatMap(({ protocol, box, facts }) => {
    const alike = known.filter(
      (one) => one.protocol === protocol && essenceOf(one.facts.outcomes) === essenceOf(facts.outcomes),
    );
    return without(
      box,
      alike.map((one) => one.box.with(DESTINATION, box[DESTINATION])),
    );
  });
}

/** Adds those addresses to the default destinations of a query from `outside`. */
export function withOtherAddresses(scope: Scope, query: ReachOptions, labs: readonly Lab[]): Scope {
  const { hosts } = scope;
  if (hosts === null || query.to !== undefined) return scope;
  const surfaces = [...hosts.surfaces.values()];
  // A rule file has no routes, so it cannot say where such a packet goes.
  if (surfaces.some(({ rules }) => rules !== undefined)) return scope;
  const to = subtract(
    union(scope.families.map((family) => ALL_ADDRESSES[family])),
    union([...RESERVED, UNROUTED, ...hosts.boxes.map((box) => box[DESTINATION])]),
  );
  const remote = union(surfaces.map((one) => one.remote));
  const others = hostScopeOf(query, labs, { ...scope, to }).boxes.flatMap((box) =>
    without(box, [box.with(SOURCE, remote).with(DESTINATION, PRIVATE)]),
  );
  const served = labs.flatMap((lab) => servedElsewhere(lab, scope, query, others));
  return { ...scope, hosts: { ...hosts, boxes: [...hosts.boxes, ...disjoint(served)] } };
}
