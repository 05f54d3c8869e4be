/**
 * Matches the veth interfaces of a dump into pairs. Each end has its peer's ifindex and a namespace-local
 * netns ID. ifindexes repeat across namespaces, so each resolved pair is used to constrain the rest.
 */
import type { LinkJson } from "./link-json.ts";

export interface VethEnd {
  /** Index of the namespace in the dump. */
  readonly ns: number;
  readonly link: LinkJson;
}

export interface VethPairs {
  /** The resolved pairs, each listed once. */
  readonly pairs: readonly (readonly [VethEnd, VethEnd])[];
  /** Ends whose peer is not in the dump. */
  readonly unpaired: readonly VethEnd[];
  /** Ends whose peer cannot be determined uniquely. */
  readonly ambiguous: readonly VethEnd[];
}

/** Each namespace's mapping from netns IDs to namespace indexes. */
export class NetnsIds {
  private readonly known: Map<number, number>[];

  constructor(count: number) {
    this.known = Array.from({ length: count }, () => new Map());
  }

  /** Returns the namespace that has the ID `id` in `ns`, or undefined if it is unknown. */
  get(ns: number, id: number): number | undefined {
    return this.known[ns].get(id);
  }

  /** Reports whether `other` can have the ID `id` in `ns` without contradicting a known mapping. */
  allows(ns: number, id: number, other: number): boolean {
    const at = this.known[ns].get(id);
    if (at !== undefined) return at === other;
    return ![...this.known[ns].values()].includes(other);
  }

  set(ns: number, id: number, other: number): void {
    this.known[ns].set(id, other);
  }

  entries(ns: number): IterableIterator<[number, number]> {
    return this.known[ns].entries();
  }
}

function mayBePair(a: VethEnd, b: VethEnd, ids: NetnsIds): boolean {
  const x = a.link;
  const y = b.link;
  if (x.link_netnsid === undefined || y.link_netnsid === undefined)
    return a.ns === b.ns && x.link === y.ifname && y.link === x.ifname;
  return (
    a.ns !== b.ns &&
    x.link_index === y.ifindex &&
    y.link_index === x.ifindex &&
    ids.allows(a.ns, x.link_netnsid, b.ns) &&
    ids.allows(b.ns, y.link_netnsid, a.ns)
  );
}

/** Pairs the ends and records the implied netns IDs in `ids`. */
export function pairVeths(ends: readonly VethEnd[], ids: NetnsIds): VethPairs {
  const pairs: (readonly [VethEnd, VethEnd])[] = [];
  let open = [...ends];
  // Each resolved pair only removes candidates.
  const initial = new Map(
    ends.map((end) => [end, ends.filter((other) => other !== end && mayBePair(end, other, ids))]),
  );
  const paired = new Set<VethEnd>();
  const candidatesOf = (end: VethEnd) =>
    initial.get(end)!.filter((other) => !paired.has(other) && mayBePair(end, other, ids));
  for (let pair = nextPair(open, candidatesOf); pair !== null; pair = nextPair(open, candidatesOf)) {
    const [a, b] = pair;
    learn(ids, a, b);
    learn(ids, b, a);
    pairs.push(pair);
    paired.add(a).add(b);
    open = open.filter((one) => one !== a && one !== b);
  }
  return {
    pairs,
    unpaired: open.filter((end) => candidatesOf(end).length === 0),
    ambiguous: open.filter((end) => candidatesOf(end).length > 0),
  };
}

function learn(ids: NetnsIds, { ns, link }: VethEnd, other: VethEnd): void {
  if (link.link_netnsid !== undefined) ids.set(ns, link.link_netnsid, other.ns);
}

/** Returns two ends that match only each other, or else an end whose only candidate is uncontested. */
function nextPair(
  open: readonly VethEnd[],
  candidatesOf: (end: VethEnd) => VethEnd[],
): readonly [VethEnd, VethEnd] | null {
  const certain = open.flatMap((end) => {
    const candidates = candidatesOf(end);
    return candidates.length === 1 ? [[end, candidates[0]] as const] : [];
  });
  const mutual = certain.find(([end, other]) => certain.some(([a, b]) => a === other && b === end));
  if (mutual !== undefined && certain.filter(([, other]) => other === mutual[1]).length === 1) return mutual;
  return certain.find(([, other]) => certain.filter(([, b]) => b === other).length === 1) ?? null;
}
