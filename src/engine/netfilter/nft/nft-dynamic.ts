/** Looks up and updates dynamic sets from the packet path (nft_dynset.c, nft_lookup.c). */

import { rec } from "../../core/flow-cache/recorder.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import type { Skb } from "../../core/skb.ts";
import { NftElementState, type NftStatefulExpr } from "./nft-dynamic-set.ts";
import { ip6Integer } from "./nft-interval.ts";
import { loadedKey, loadKey } from "./nft-key.ts";
import { isText, type Selector } from "./nft-selector.ts";
import type { NftElement, NftKeyPart, NftSet } from "./nft-set.ts";
import type { NftTest } from "./nft-test.ts";

export interface NftSetUpdate {
  readonly op: "add" | "update" | "delete";
  /** Timeout in ns, or 0 for the set's default. */
  readonly timeout: number;
  readonly states: readonly NftStatefulExpr[];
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

/** Matches if a dynamic set has the packet's element, and its expressions match. */
export class NftDynamicLookup implements NftTest {
  private readonly set: NftSet;
  private readonly keys: readonly Selector[];
  private readonly negate: boolean;

  constructor(set: NftSet, keys: readonly Selector[], negate: boolean) {
    this.set = set;
    this.keys = keys;
    this.negate = negate;
  }

  matches(skb: Skb, ns: NetNs, inDev: NetDevice | null, outDev: NetDevice | null): boolean {
    if (rec !== null) rec.abort("a dynamic set");
    const { store } = this.set;
    if (!loadKey(this.keys, store.names, skb, inDev, outDev)) return false;
    const slot = store.find(loadedKey, ns.kernel.sim.now);
    if (slot < 0) return this.negate;
    return !this.negate && evalElementState(store.at(slot), skb, ns, inDev, outDev);
  }
}

/** Adds, updates or deletes the packet's element (nft_dynset_eval). */
export class NftDynamic implements NftTest {
  private readonly set: NftSet;
  private readonly keys: readonly Selector[];
  private readonly change: NftSetUpdate;

  constructor(set: NftSet, keys: readonly Selector[], change: NftSetUpdate) {
    this.set = set;
    this.keys = keys;
    this.change = change;
  }

  matches(skb: Skb, ns: NetNs, inDev: NetDevice | null, outDev: NetDevice | null): boolean {
    if (rec !== null) rec.abort("a dynamic set");
    const { set, change } = this;
    const { now } = ns.kernel.sim;
    if (!loadKey(this.keys, set.store.names, skb, inDev, outDev)) return false;
    const slot = set.store.find(loadedKey, now);
    if (change.op === "delete") {
      if (slot >= 0) set.store.put(slot, null);
      return true;
    }
    const found = slot < 0 ? null : set.store.at(slot);
    const timeout = change.timeout || (set.spec.life?.timeout ?? 0);
    if (found !== null && change.op === "update" && found.life?.expires && timeout > 0)
      found.life.expires = now + timeout;
    const element = found ?? this.add(timeout, ns);
    return element !== null && evalElementState(element, skb, ns, inDev, outDev);
  }

  /** Adds an element with the loaded key. Returns null if the set is full. */
  private add(timeout: number, { kernel }: NetNs): NftElement | null {
    const { now } = kernel.sim;
    const set = this.set;
    const change = this.change;
    const { store } = set;
    store.beginChange(now);
    if (set.limit > 0 && store.holds(set.limit)) return null;
    const states = change.states.length > 0 ? change.states : (set.spec.life?.states ?? []);
    const isDefault = kernel.nftUpdatesTimeouts && timeout === set.spec.life?.timeout;
    const element: NftElement = {
      key: this.keys.map(({ type }, i) => {
        const value = type === "ipv6_addr" ? ip6Integer(loadedKey[i]) : loadedKey[i];
        return isText(type) ? store.names.textOf(loadedKey[i]) : ([value, value] as NftKeyPart);
      }),
      data: null,
      comment: "",
      life: new NftElementState(isDefault ? 0 : timeout, timeout > 0 ? now + timeout : 0, states),
    };
    store.add(element);
    return element;
  }
}
