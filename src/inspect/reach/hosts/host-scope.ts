/** The defaults of a query from `outside`: everything that a client of dumped hosts can choose. */

import { OUTSIDE } from "../../../lab/import/outside.ts";
import { parsePublicAddress } from "../../../lab/import/surroundings.ts";
import type { Lab } from "../../../lab/lab.ts";
import {
  type Box,
  byFamily,
  DESTINATION,
  familyOf,
  has,
  intersect,
  overlaps,
  type Ranges,
  remainder,
  setOf,
  single,
  subtract,
  union,
} from "../../../lab/rules/ranges.ts";
import { suggestion } from "../../../util/suggestion.ts";
import { fail, type Scope, wordsOf } from "../query.ts";
import type { ReachQuery } from "../types.ts";
import { onlyImpliesIpv6 } from "./rule-host.ts";
import { type Approach, Surface } from "./surface.ts";

/** Linux's default range of source ports. */
export const EPHEMERAL: Ranges = [32768, 60999];

export interface HostScope {
  readonly surfaces: ReadonlyMap<Lab, Surface>;
  /** The packets of the query. The boxes do not overlap. */
  readonly boxes: readonly Box[];
  /** The packets for which `--open` must hold: those of an ordinary client, unless the query names others. */
  readonly ordinary: readonly Box[];
  /** The addresses of `--to` that belong to machines without a dump. */
  readonly beyond: Ranges;
  /** The host's address for each public address of 1:1 NAT. Both are unsigned. */
  readonly privateOf: ReadonlyMap<number, number>;
}

/** The parsed options of a query. Null stands for the default. */
type Given = Pick<Scope, "families" | "sources" | "sourcePorts" | "ports"> & { readonly to: Ranges | null };

const listOf = (text: string | undefined): string[] => (text === undefined ? [] : wordsOf(text));

export const isFromOutside = ({ from }: ReachQuery, labs: readonly Lab[]): boolean =>
  from === OUTSIDE && labs.every(({ clients }) => clients !== null);

/** Returns the packets that two boxes share, as a list of at most one box. */
export const shared = (a: Box, b: Box): Box[] =>
  a.every((set, i) => overlaps(set, b[i])) ? [a.map((set, i) => intersect(set, b[i]))] : [];

/** Returns the packets of `box` that all `others` lack. */
export const without = (box: Box, others: readonly Box[]): Box[] =>
  others.reduce(
    (rest, other) =>
      rest.flatMap((one) => shared(one, other).map((part) => remainder(one, part))[0] ?? [one]),
    [box],
  );

export function disjoint(boxes: readonly Box[]): Box[] {
  const found: Box[] = [];
  for (const box of boxes.flatMap(byFamily)) found.push(...without(box, found));
  return found;
}

function parsePublic(word: string, surfaces: readonly Surface[]): [number, number] {
  const exposed = surfaces.flatMap((surface) => surface.exposed).filter(({ family }) => family === 4);
  const uplinks = union(
    exposed.flatMap((one) =>
      (one.uplinks.length > 0 ? one.uplinks : one.entrances).map(({ addresses }) => addresses),
    ),
  );
  return parsePublicAddress(word, uplinks.map(Number), (inner) =>
    exposed.some(({ addresses }) => has(addresses, inner)),
  );
}

/** Throws UsageError. The defaults are those of all `labs`, so that two labs are compared on the same packets. */
export function hostScopeOf(
  query: ReachQuery,
  labs: readonly Lab[],
  { families, sources, to, sourcePorts, ports }: Given,
): HostScope {
  const requested = listOf(query.entrance);
  const all = labs.map((lab) => new Surface(lab, requested, sources, families));
  const devices = all
    .flatMap((surface) => surface.hosts())
    .flatMap((ns) => ns.devices().map(({ name }) => name))
    .filter((name) => name !== "lo");
  for (const name of requested)
    if (!devices.includes(name))
      fail(`--entrance: no host has a device \`${name}\` for clients${suggestion(name, devices)}`);
  const privateOf = new Map(
    listOf(families.includes(4) ? query.publicAddress : undefined).map((word) => parsePublic(word, all)),
  );
  const outer = setOf([...privateOf.keys()]);
  const remote = union(all.map((surface) => surface.remote));
  const translated: [Ranges, Ranges] = [
    remote,
    setOf(
      [...privateOf]
        .filter((pair) => to === null || pair.some((addr) => has(to, addr)))
        .map(([addr]) => addr),
    ),
  ];
  const pairs = all.flatMap((surface) => surface.pairs(to && subtract(to, outer)));
  const asserted = all.flatMap(({ exposed }) =>
    exposed.map(({ uplinks, entrances }) => {
      const named = entrances.filter(
        ({ dev, addresses }) => requested.includes(dev.name) && addresses.length > 0,
      );
      return {
        entrances: named.length > 0 ? named : entrances,
        first: named[0] ?? uplinks[0] ?? entrances[0],
      };
    }),
  );
  const direct = asserted
    .flatMap(({ entrances }) => entrances)
    .filter(({ dev }) => to !== null || dev.ns.id === 0)
    .map(({ clients, addresses }): [Ranges, Ranges] => [
      clients,
      to === null ? addresses : intersect(to, addresses),
    ]);
  const indirect = subtract(to ?? [], union([outer, ...direct.map(([, addresses]) => addresses)]));
  const firstClients = union(asserted.map(({ first }) => first.clients));
  const unnumbered = all
    .flatMap(({ exposed }) => exposed)
    .filter(({ entrances }) => to === null && entrances.every(({ addresses }) => addresses.length === 0))
    .map(({ entrances, addresses }) => [entrances[0].clients, addresses]);
  const boxesOf = (list: readonly (readonly Ranges[])[], from: Ranges): Box[] =>
    disjoint([...list, translated].map(([own, destinations]) => [sources ?? own, destinations, from, ports]));
  return {
    surfaces: new Map(labs.map((lab, i) => [lab, all[i]])),
    boxes: boxesOf(pairs, sourcePorts),
    ordinary: boxesOf(
      [...direct, [firstClients, indirect], ...unnumbered],
      query.sourcePorts === undefined ? EPHEMERAL : sourcePorts,
    ).filter((box) => familyOf(box) === 4 || !onlyImpliesIpv6(all[0].rules, families)),
    beyond: subtract(to ?? [], union(all.flatMap(({ exposed }) => exposed.map(({ routed }) => routed)))),
    privateOf,
  };
}

/** An approach whose packets the client may have sent to the public address `dialled`. */
export type Arrival = Approach & { readonly dialled?: Ranges };

export function arrivalsOf({ surfaces, boxes, privateOf }: HostScope, lab: Lab): Arrival[] {
  const surface = surfaces.get(lab)!;
  return boxes.flatMap((box) => [
    ...surface.approaches(box.with(DESTINATION, subtract(box[DESTINATION], setOf([...privateOf.keys()])))),
    ...[...privateOf]
      .filter(([outer]) => has(box[DESTINATION], outer))
      .flatMap(([outer, inner]) =>
        surface
          .approaches(box.with(DESTINATION, single(inner)))
          .map((approach) => ({ ...approach, dialled: single(outer) })),
      ),
  ]);
}
