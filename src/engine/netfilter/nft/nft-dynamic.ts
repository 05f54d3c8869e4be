/** Looks up and updates dynamic sets from the packet path (nft_dynset.c, nft_lookup.c). */

import { rec } from "../../core/flow-cache/recorder.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import type { Skb } from "../../core/skb.ts";
import { isAlive, NftElementState, type NftPacketKey, type NftStatefulExpr } from "./nft-dynamic-set.ts";
import { ip6Integer } from "./nft-interval.ts";
import { loadKey } from "./nft-key.ts";
import { LOAD_BREAK } from "./nft-load-ct.ts";
import { isText, type Selector } from "./nft-selector.ts";
import type { NftElement, NftKeyPart, NftNameIds, NftSet } from "./nft-set.ts";
import type { NftTest } from "./nft-test.ts";

export interface NftSetUpdate {
  readonly op: "add" | "update" | "delete";
  /** Timeout in ns, or 0 for the set's default. */
  readonly timeout: number;
  readonly states: readonly NftStatefulExpr[];
}

/** Returns the packet's key, or null if it lacks a field. */
function keyOf(
  keys: readonly Selector[],
  names: NftNameIds,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): NftPacketKey | null {
  const values = keys.map((key) => loadKey(key, names, skb, inDev, outDev));
  if (values.includes(LOAD_BREAK)) return null;
  return values.map((value, i) => (keys[i].type === "ipv6_addr" ? ip6Integer(value) : value));
}

/** Evaluates an element's stateful expressions (nft_set_elem_update_expr). */
function evalElementState(
  { life }: NftElement,
  skb: Skb,
  ns: NetNs,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): boolean {
  return life === undefined || life.tests.every((test) => test.matches(skb, ns, inDev, outDev));
}

/** Looks up the packet's element in a dynamic set. Subclasses decide what to do with the result. */
abstract class NftDynamicSetTest implements NftTest {
  protected readonly set: NftSet;
  protected readonly keys: readonly Selector[];
  protected readonly names: NftNameIds;

  constructor(set: NftSet, keys: readonly Selector[], names: NftNameIds) {
    this.set = set;
    this.keys = keys;
    this.names = names;
  }

  matches(skb: Skb, ns: NetNs, inDev: NetDevice | null, outDev: NetDevice | null): boolean {
    if (rec !== null) rec.abort("a dynamic set");
    const key = keyOf(this.keys, this.names, skb, inDev, outDev);
    if (key === null) return false;
    const found = this.set.dynamicIndex.find(this.set.elements, this.names, key, ns.kernel.sim.now);
    return this.evaluateElement(found, key, skb, ns, inDev, outDev);
  }

  protected abstract evaluateElement(
    found: NftElement | null,
    key: NftPacketKey,
    skb: Skb,
    ns: NetNs,
    inDev: NetDevice | null,
    outDev: NetDevice | null,
  ): boolean;
}

export class NftDynamicLookup extends NftDynamicSetTest {
  private readonly negate: boolean;

  constructor(set: NftSet, keys: readonly Selector[], names: NftNameIds, negate: boolean) {
    super(set, keys, names);
    this.negate = negate;
  }

  protected evaluateElement(
    found: NftElement | null,
    _: NftPacketKey,
    skb: Skb,
    ns: NetNs,
    inDev: NetDevice | null,
    outDev: NetDevice | null,
  ): boolean {
    if (found === null) return this.negate;
    return !this.negate && evalElementState(found, skb, ns, inDev, outDev);
  }
}

export class NftDynamic extends NftDynamicSetTest {
  private readonly change: NftSetUpdate;

  constructor(set: NftSet, keys: readonly Selector[], names: NftNameIds, change: NftSetUpdate) {
    super(set, keys, names);
    this.change = change;
  }

  /** Adds, updates or deletes the element (nft_dynset_eval). */
  protected evaluateElement(
    found: NftElement | null,
    key: NftPacketKey,
    skb: Skb,
    ns: NetNs,
    inDev: NetDevice | null,
    outDev: NetDevice | null,
  ): boolean {
    const set = this.set;
    const change = this.change;
    const { now } = ns.kernel.sim;
    if (change.op === "delete") {
      if (found !== null) set.elements = set.elements.filter((one) => one !== found);
      return true;
    }
    const timeout = change.timeout || (set.spec.life?.timeout ?? 0);
    if (found !== null && change.op === "update" && found.life?.expires && timeout > 0)
      found.life.expires = now + timeout;
    const element = found ?? this.add(key, timeout, ns);
    return element !== null && evalElementState(element, skb, ns, inDev, outDev);
  }

  /** Adds an element. Returns null if the set is full. */
  private add(key: NftPacketKey, timeout: number, { kernel }: NetNs): NftElement | null {
    const { now } = kernel.sim;
    const set = this.set;
    const change = this.change;
    const keys = this.keys;
    const alive = set.elements.some((one) => !isAlive(one, now))
      ? set.elements.filter((one) => isAlive(one, now))
      : set.elements;
    if (set.limit > 0 && alive.length >= set.limit) return null;
    const states = change.states.length > 0 ? change.states : (set.spec.life?.states ?? []);
    const isDefault = kernel.nftUpdatesTimeouts && timeout === set.spec.life?.timeout;
    const element: NftElement = {
      key: key.map((value, i) =>
        isText(keys[i].type) ? this.names.textOf(Number(value)) : ([value, value] as NftKeyPart),
      ),
      data: null,
      comment: "",
      life: new NftElementState(isDefault ? 0 : timeout, timeout > 0 ? now + timeout : 0, states),
    };
    set.elements = [...alive, element];
    set.dynamicIndex.added(set.elements, key);
    return element;
  }
}
