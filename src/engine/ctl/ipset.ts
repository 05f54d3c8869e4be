/** Creates and edits IP sets for the `ipset` command and the importer. Rejected requests throw IpsetError. */
import type { NetNs } from "../core/net-ns.ts";
import { noteMade } from "../core/provenance.ts";
import type { ElementOptions, SetElement } from "../netfilter/ipset/element.ts";
import { IpSet, SET_NO, type SetLookupResult } from "../netfilter/ipset/ip-set.ts";
import { ipSetsOf, ListSet, type SetName } from "../netfilter/ipset/ip-sets.ts";
import { IpsetError, type SetOptions, type SetType } from "../netfilter/ipset/set-type.ts";
import { xtOf } from "../netfilter/x-tables.ts";

export const DEFAULT_SET_OPTIONS: SetOptions = {
  family: "inet",
  timeout: null,
  counters: false,
  comment: false,
  skbinfo: false,
  forceadd: false,
  hashSize: 1024,
  maxElements: 65536,
  netmask: 32,
  markMask: -1,
  range: [0, 0],
  size: 8,
  bucketSize: 12,
  initval: 0,
};

/** Returns the number of rules and list sets that refer to a set. */
export function ipsetReferences(ns: NetNs, name: SetName): number {
  let count = ipSetsOf(ns).listsWith(name);
  for (const table of xtOf(ns).tables)
    for (const chain of table.chains)
      for (const { spec } of chain.rules) {
        for (const match of spec.matches) if (match.name === "set" && match.set === name.name) count++;
        if (spec.target?.name !== "SET") continue;
        for (const use of [spec.target.add, spec.target.del]) if (use?.set === name.name) count++;
      }
  return count;
}

/** Returns all sets in the order of `ipset list` and `ipset save`, which put list sets last. */
export function ipsetAll(ns: NetNs): readonly SetName[] {
  const all = ipSetsOf(ns).all();
  return [
    ...all.filter(({ set }) => !(set instanceof ListSet)),
    ...all.filter(({ set }) => set instanceof ListSet),
  ];
}

export function ipsetGet(ns: NetNs, name: string): SetName {
  return ipSetsOf(ns).get(name);
}

/** Creates a set. With `exist`, an identical set of the same name is not an error. */
export function ipsetCreate(
  ns: NetNs,
  name: string,
  type: SetType,
  options: SetOptions,
  exist: boolean,
): void {
  const existing = ipSetsOf(ns).find(name)?.set;
  const same =
    existing?.type === type &&
    JSON.stringify({ ...existing.options, initval: 0 }) === JSON.stringify({ ...options, initval: 0 });
  if (exist && same) return;
  ipSetsOf(ns).create(name, type, options);
}

export function ipsetDestroy(ns: NetNs, name: string | null): void {
  const targets = name === null ? [...ipSetsOf(ns).all()] : [ipsetGet(ns, name)];
  if (targets.some((each) => ipsetReferences(ns, each) > 0)) throw new IpsetError("busy");
  for (const each of targets) ipSetsOf(ns).destroy(each);
  ns.onRulesChanged?.();
}

export function ipsetFlush(ns: NetNs, name: string | null): void {
  for (const { set } of name === null ? ipSetsOf(ns).all() : [ipsetGet(ns, name)]) {
    if (set instanceof IpSet) set.flush();
    else set.members.length = 0;
  }
  ns.onRulesChanged?.();
  ns.kernel.invalidateFlows();
}

export function ipsetRename(ns: NetNs, from: string, to: string): void {
  const set = ipsetGet(ns, from);
  if (ipsetReferences(ns, set) > 0) throw new IpsetError("referenced");
  if (ipSetsOf(ns).find(to) !== undefined) throw new IpsetError("second name");
  set.name = to;
  ns.onRulesChanged?.();
}

/** Swaps the contents of two sets. Rules keep referring to the same names. */
export function ipsetSwap(ns: NetNs, from: string, to: string): void {
  const first = ipsetGet(ns, from);
  const second = ipSetsOf(ns).find(to);
  if (second === undefined) throw new IpsetError("second name");
  if (first.set.type !== second.set.type || first.set.options.family !== second.set.options.family)
    throw new IpsetError("type mismatch");
  const { set } = first;
  first.set = second.set;
  second.set = set;
  ns.onRulesChanged?.();
  ns.kernel.invalidateFlows();
}

export function ipsetAdd(
  ns: NetNs,
  name: string,
  element: SetElement,
  options: ElementOptions,
  exist: boolean,
): void {
  noteMade(ns, `set ${name}`);
  const { set } = ipsetGet(ns, name);
  if (set instanceof IpSet) set.add(element, options, exist);
  ns.onRulesChanged?.();
}

export function ipsetDel(ns: NetNs, name: string, element: SetElement): void {
  const { set } = ipsetGet(ns, name);
  if (set instanceof IpSet) set.del(element);
  ns.onRulesChanged?.();
}

export function ipsetTest(ns: NetNs, name: string, element: SetElement): SetLookupResult {
  const { set } = ipsetGet(ns, name);
  return set instanceof IpSet ? set.test(element) : SET_NO;
}

/** The position of a new member in a list set. */
export interface MemberPosition {
  readonly how: "before" | "after";
  readonly reference: string;
}

/** Looks up a list set and a member. Throws "no member" if the member set does not exist. */
function listAndMember(ns: NetNs, name: string, member: string): [ListSet, SetName] {
  const list = ipsetGet(ns, name).set as ListSet;
  const found = ipSetsOf(ns).find(member);
  if (found === undefined) throw new IpsetError("no member");
  if (found.set instanceof ListSet) throw new IpsetError("loop");
  return [list, found];
}

export function ipsetAddMember(
  ns: NetNs,
  name: string,
  member: string,
  place: MemberPosition | null,
  exist: boolean,
): void {
  const [list, set] = listAndMember(ns, name, member);
  if (list.members.includes(set)) {
    if (exist) return;
    throw new IpsetError("exists");
  }
  let at = list.members.length;
  if (place !== null) {
    const reference = list.members.findIndex((each) => each.name === place.reference);
    if (reference < 0) throw new IpsetError("no reference");
    at = place.how === "before" ? reference : reference + 1;
  }
  list.members.splice(at, 0, set);
  ns.kernel.invalidateFlows();
}

export function ipsetDelMember(ns: NetNs, name: string, member: string): void {
  const [list, set] = listAndMember(ns, name, member);
  const at = list.members.indexOf(set);
  if (at < 0) throw new IpsetError("missing");
  list.members.splice(at, 1);
  ns.kernel.invalidateFlows();
}

export function ipsetHasMember(ns: NetNs, name: string, member: string): boolean {
  const [list, set] = listAndMember(ns, name, member);
  return list.members.includes(set);
}
