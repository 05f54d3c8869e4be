/**
 * Checks the places and objects that a test names against the network of a journey. A journey that was read from
 * JSON has none, and accepts any name.
 */
import { badArgument } from "../../util/arguments.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { NetNs } from "../core/net-ns.ts";
import { nftOf } from "../netfilter/nft/nft-table.ts";
import { HOOK_CHAIN_NAMES, TABLE_NAMES, xtOf } from "../netfilter/x-tables.ts";
import type { Fate, Journey } from "./journey.ts";
import { sourceOf } from "./journey-source.ts";

/** A namespace, by the names that journeys use. */
type JourneyPlace = Pick<Fate, "machine" | "netns">;

/** Reads the argument `name`, which is `MACHINE` or `MACHINE/NETNS`. Throws UsageError if there is no such place. */
export function placeIn(journey: Journey, place: string, name: string): JourneyPlace {
  const [machine, ...path] = place.split("/");
  return { machine, netns: namespaceIn(journey, machine, path.length === 0 ? "host" : path.join("/"), name) };
}

/**
 * Returns the name that journeys use for a namespace of a machine, or of any machine. Throws UsageError for the
 * argument `name` if there is no such machine or namespace.
 */
export function namespaceIn(
  journey: Journey,
  machine: string | undefined,
  netns: string,
  name: string,
): string {
  const places = sourceOf(journey);
  if (places === undefined) return netns;
  const kernels = [...places.kernels.values()].filter((kernel) => kernel.name === (machine ?? kernel.name));
  if (kernels.length === 0)
    throw badArgument(name, `no machine \`${machine}\`; available: ${[...places.kernels.keys()].join(", ")}`);
  const met = journey.hops.filter((hop) => hop.machine === (machine ?? hop.machine)).map((hop) => hop.netns);
  if (met.includes(netns)) return netns;
  const namespaces = [...kernels.map((kernel) => kernel.namespaces), ...places.earlier]
    .flat()
    .filter(({ kernel }) => kernel.name === (machine ?? kernel.name));
  const known = new Set([...namespaces.map((ns) => ns.name), ...met]);
  if (known.has(netns)) return netns;
  const [aliased] = kernels.flatMap((kernel) => kernel.findNs(netns) ?? []);
  if (aliased !== undefined) return aliased.name;
  throw badArgument(
    name,
    `${machine ?? "the network"} has no namespace \`${netns}\`; available: ${[...known].join(", ")}`,
  );
}

type ObjectKind = "interface" | "table" | "chain";

/** The built-in tables and chains of iptables count before their first use too. */
function objectNames(ns: NetNs, kind: ObjectKind): string[] {
  if (kind === "interface") return ns.devices().map(({ name }) => name);
  const tables = [...xtOf(ns).tables, ...nftOf(ns).tables];
  return kind === "table"
    ? [...TABLE_NAMES, ...tables.map(({ name }) => name)]
    : [...HOOK_CHAIN_NAMES, ...tables.flatMap(({ chains }) => chains.map(({ name }) => name))];
}

/** Throws UsageError for the argument `name` unless the network has such an object, or the packet has met one. */
export function checkObjectIn(journey: Journey, kind: ObjectKind, object: string, name: string): void {
  const { fate, hops } = journey;
  const places = sourceOf(journey);
  if (places === undefined || fate[kind] === object) return;
  const namespaces = [...places.kernels.values()].flatMap((kernel) => kernel.namespaces);
  const met = hops.flatMap(({ interfaces, decisions }) =>
    kind === "interface" ? interfaces : decisions.flatMap((one) => ("chain" in one ? one[kind] : [])),
  );
  const known = new Set([...namespaces.flatMap((ns) => objectNames(ns, kind)), ...met]);
  if (!known.has(object))
    throw badArgument(name, `the network has no ${kind} \`${object}\`${suggestion(object, [...known])}`);
}
