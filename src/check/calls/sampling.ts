/** Keeps the calls of a large cluster linear in its size. Nodes with the same configuration share the work. */

import type { Lab } from "../../lab/lab.ts";
import { groupBy } from "../../util/group-by.ts";
import { isLarge } from "../duties/focus.ts";
import { configurationOf } from "../invariants/node-state.ts";
import type { Call } from "./calls.ts";

/** A node that others stand for calls this many services from each of its clients. */
const SAMPLED_SERVICES = 2;

/** Returns the nodes whose settings two others have too. */
export function representedNodes(lab: Lab): Set<string> {
  const alike = groupBy(lab.orchestrators.nodes(), ({ machine: { kernel, hostNs } }) => {
    const inner = kernel.namespaces.flatMap((ns) => (ns === hostNs ? [] : configurationOf(lab, ns)));
    return [...new Set([...configurationOf(lab, hostNs), ...inner.sort()])].join("\n");
  });
  return new Set(alike.flatMap((nodes) => nodes.slice(1, -1).map(({ name }) => name)));
}

/**
 * Of the nodes with equal settings, only the first and the last call every service and backend. The invariants still
 * compare each node's entries for each backend.
 */
export function thinned(lab: Lab, calls: Call[]): Call[] {
  if (!isLarge(lab)) return calls;
  const represented = representedNodes(lab);
  const isRoutine = ({ duty, from, to, purpose, servers }: Call): boolean =>
    represented.has(to) &&
    from.kernel.name === to &&
    duty === "services" &&
    purpose === undefined &&
    !servers.includes(from);
  const skipped = new Set(
    [...Map.groupBy(calls.filter(isRoutine), ({ from }) => from).values()].flatMap((own, turn) => {
      const stride = Math.ceil(own.length / SAMPLED_SERVICES);
      return own.filter((_, i) => (i + turn) % stride !== 0);
    }),
  );
  return calls
    .filter((call) => !skipped.has(call))
    .map((call) => (represented.has(call.to) ? { maxConnections: 1, ...call } : call));
}
