/**
 * Evaluates nf_tables base chains (nft_do_chain in net/netfilter/nf_tables_core.c) and registers them on
 * hooks (nft_chain_filter.c, nft_chain_nat.c).
 */

import type { PendingCounters } from "../../core/flow-cache/actions.ts";
import { rec } from "../../core/flow-cache/recorder.ts";
import type { SharedRecording } from "../../core/flow-cache/shared-recording.ts";
import { tracedHeaders, traceHeaderChanges } from "../../core/header-trace.ts";
import { type Hook, NF_ACCEPT, NF_DROP, type Verdict } from "../../core/hooks.ts";
import type { NetDevice } from "../../core/net-device.ts";
import type { NetNs } from "../../core/net-ns.ts";
import type { Skb } from "../../core/skb.ts";
import { ETH_P_IP, ETH_P_IPV6 } from "../../wire/ethernet.ts";
import type { IpFamily } from "../../wire/ip-address.ts";
import { IPS_ASSURED } from "../conntrack/conn.ts";
import { setConnmark } from "../conntrack/connmark.ts";
import { ctOf } from "../conntrack/conntrack.ts";
import { natOf } from "../nat/nat.ts";
import { rerouting } from "../reroute.ts";
import { type HookState, ruleWatch } from "../rule-watch.ts";
import { XT_CONTINUE } from "../xt/extension.ts";
import { runTarget } from "../xt/run.ts";
import {
  compileChain,
  compileLinkChain,
  type NftExpr,
  X_ACCEPT,
  X_BITS,
  X_COUNTER,
  X_DROP,
  X_IIFNAME,
  X_JUMP,
  X_LOOKUP,
  X_OBJECTS,
  X_OIFNAME,
  X_PAIR,
  X_RANGES,
  X_RETURN,
  X_SET_CT_MARK,
  X_SET_FIELD,
  X_SET_MARK,
  X_TARGET,
  X_TEST,
  X_VMAP,
} from "./nft-compile.ts";
import { registerDeviceChain } from "./nft-device-chain.ts";
import { TABLE_FAMILIES } from "./nft-family.ts";
import { loadedKey, loadKey } from "./nft-key.ts";
import { CT_LOADS, LOAD_BREAK, setCtZone } from "./nft-load-ct.ts";
import { nftPayloadSet } from "./nft-payload-set.ts";
import { isPort, loadValue, nftLoad, recordLoad } from "./nft-selector.ts";
import type { NftElement } from "./nft-set.ts";
import { NFT_INGRESS, type NftChain, type NftCounter, NftTables, nftOf } from "./nft-table.ts";
import { nftTrace } from "./nft-trace.ts";

/** Expression results other than X_* verdicts: continue with the next expression, or with the next rule. */
const NEXT = 0;
const BREAK = -1;

/** Returns the verdict of a rule, or of the policy for `number` 0, and traces it. */
function decide(
  ns: NetNs,
  skb: Skb,
  chain: NftChain,
  number: number,
  drops: boolean,
  element: NftElement | null,
): Verdict {
  if (skb.trace !== null && (drops || chain.rules.length > 0))
    nftTrace(skb.trace, ns, chain, number, drops ? "DROP" : "ACCEPT", element, drops);
  return drops ? NF_DROP : NF_ACCEPT;
}

const NO_ELEMENT = -100;

/** Runs the target of a rule, or the one that its map selects. Returns {@link NO_ELEMENT} if the map has none. */
function evalTarget(
  expr: NftExpr,
  chain: NftChain,
  number: number,
  ns: NetNs,
  skb: Skb,
  hook: Hook,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): Verdict | typeof XT_CONTINUE | typeof NO_ELEMENT {
  const element = expr.store === null ? null : lookup(expr, ns, skb, inDev, outDev);
  if (expr.store !== null && !element) return NO_ELEMENT;
  const target = (element?.data ? expr.mapped!(element.data) : expr).target!;
  const { trace } = skb;
  if (trace === null) return runTarget(target, ns, skb, hook, inDev, outDev);
  // These two are traced with their result. Any other rule must precede the records of its target.
  const isMark = target.name === "MARK";
  if (!isMark && target.name !== "REJECT") nftTrace(trace, ns, chain, number, target, null, false);
  const headers = tracedHeaders(skb, skb.data);
  const verdict = runTarget(target, ns, skb, hook, inDev, outDev);
  if (headers !== null && verdict === XT_CONTINUE) traceHeaderChanges(skb, skb.data, headers);
  if (isMark || (verdict === NF_DROP && trace.opaque === null))
    nftTrace(trace, ns, chain, number, isMark ? skb.mark : target, null, !isMark);
  return verdict;
}

function programOf(chain: NftChain, is6: boolean, isLink: boolean): readonly (readonly NftExpr[])[] {
  if (isLink) return chain.linkProgram ?? compileLinkChain(chain);
  return is6 ? (chain.program6 ?? compileChain(chain, 6)) : (chain.program ?? compileChain(chain));
}

/** Linux evaluates every rule from `first` to `last`, also those that the index skips. */
function traceRules(
  state: HookState,
  chain: NftChain,
  program: readonly (readonly NftExpr[])[],
  first: number,
  last: number,
): void {
  state.skb.trace!.rulesEvaluated += Math.min(last + 1, program.length) - first;
  ruleWatch.watcher?.nftables(state, chain, program, first, last);
}

/** Runs a packet through a base chain. `skb.data` must point at the IP header. */
function nftDoChain(
  ns: NetNs,
  skb: Skb,
  hook: Hook,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
  priv: unknown,
): Verdict {
  const base = priv as NftChain;
  const stack = nftOf(ns).jumpStack;
  const bottom = stack.top;
  const { trace } = skb;
  const is6 = skb.protocol === ETH_P_IPV6;
  const isLink = hook >= NFT_INGRESS && !is6 && skb.protocol !== ETH_P_IP;
  let chain = base;
  let r = 0;
  /** The next candidate rule from the chain's index, or -1 if it must be looked up. */
  let candidate = -1;
  for (;;) {
    const program = programOf(chain, is6, isLink);
    const index = is6 ? chain.index6 : chain.index;
    const first = r;
    // The index would confine a shared path to one port.
    if (index !== null && !isLink && !rec?.shared) {
      if (candidate < r) candidate = index.nextIndexed(r, skb, inDev, outDev);
      r = Math.min(candidate, index.nextUnindexed(r));
    }
    if (trace !== null) traceRules({ ns, skb, hook, inDev, outDev }, chain, program, first, r);
    if (r >= program.length) {
      if (stack.top === bottom) return decide(ns, skb, base, 0, base.drops, null);
      chain = stack.chains[--stack.top];
      r = stack.rules[stack.top];
      candidate = -1;
      continue;
    }
    const rule = program[r++];
    for (let i = 0; i < rule.length; i++) {
      const expr = rule[i];
      const { kind } = expr;
      if (kind > X_COUNTER) candidate = -1;
      if (kind === X_TARGET) {
        const verdict = evalTarget(expr, chain, r, ns, skb, hook, inDev, outDev);
        if (verdict === NO_ELEMENT) break;
        if (verdict === XT_CONTINUE) continue;
        stack.top = bottom;
        return verdict;
      }
      let result = kind;
      let jumpTarget = expr.chain;
      let element: NftElement | null = null;
      if (kind === X_VMAP) {
        element = lookup(expr, ns, skb, inDev, outDev) ?? null;
        if (!element?.data) break;
        ({ kind: result, chain: jumpTarget } = expr.mapped!(element.data));
      } else if (trace !== null && isAssignment(kind))
        result = setTraced(expr, chain, r, ns, skb, inDev, outDev);
      else if (kind < X_ACCEPT) result = nftEval(expr, ns, skb, inDev, outDev);
      if (result === NEXT) continue;
      if (result === BREAK) break;
      if (result === X_ACCEPT || result === X_DROP) {
        stack.top = bottom;
        return decide(ns, skb, chain, r, result === X_DROP, element);
      }
      if (trace !== null && result !== X_RETURN) nftTrace(trace, ns, chain, r, jumpTarget!, element, false);
      if (result === X_JUMP) {
        stack.chains[stack.top] = chain;
        stack.rules[stack.top++] = r;
      }
      r = result === X_RETURN ? program.length : 0;
      if (result !== X_RETURN) chain = jumpTarget!;
      break;
    }
  }
}

/** Evaluates an expression that is no verdict or target. Returns 0 to continue with the rule, or -1 to leave it. */
export function nftEval(
  expr: NftExpr,
  ns: NetNs,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): number {
  switch (expr.kind) {
    case X_IIFNAME:
      return expr.names!.matches(inDev) !== expr.negate ? NEXT : BREAK;
    case X_OIFNAME:
      return expr.names!.matches(outDev) !== expr.negate ? NEXT : BREAK;
    case X_COUNTER:
      count(expr.counter!, skb);
      return NEXT;
    case X_TEST:
      return expr.test!.matches(skb, ns, inDev, outDev) ? NEXT : BREAK;
    case X_SET_MARK:
    case X_SET_CT_MARK:
    case X_SET_FIELD:
      return setValue(expr, ns, skb, inDev, outDev);
    case X_LOOKUP: {
      const element = lookup(expr, ns, skb, inDev, outDev);
      // A packet without the field fails both the lookup and its negation.
      return element !== undefined && (element !== null) !== expr.negate ? NEXT : BREAK;
    }
    case X_OBJECTS:
      return countByMap(expr, ns, skb, inDev, outDev);
    default:
      return compare(expr, skb, inDev, outDev);
  }
}

/** Evaluates a comparison (nft_cmp.c, nft_range.c, nft_bitwise.c, nft_lookup.c). */
function compare(expr: NftExpr, skb: Skb, inDev: NetDevice | null, outDev: NetDevice | null): number {
  if (rec?.shared) recordComparison(rec.shared, expr, (inDev ?? outDev)!);
  const value = loadValue(expr.selector!, skb, inDev, outDev);
  if (value === LOAD_BREAK) return BREAK;
  let matches = false;
  if (expr.kind === X_BITS) matches = (value & expr.value) !== 0;
  else if (expr.kind === X_RANGES) matches = inRanges(expr.ranges, value);
  else if (expr.kind === X_PAIR) {
    const second = nftLoad(expr.second!, skb, inDev, outDev);
    if (second === LOAD_BREAK) return BREAK;
    matches = value === expr.value && second === expr.secondValue;
  }
  return matches !== expr.negate ? NEXT : BREAK;
}

/** A comparison often reads less than its whole field, so that more connections can share the path. */
function recordComparison(
  shared: SharedRecording,
  { kind, selector, ranges, value }: NftExpr,
  dev: NetDevice,
): void {
  const isKnownStatus = kind === X_BITS && selector!.type === "ct_status" && (value & IPS_ASSURED) === 0;
  if (kind === X_RANGES && isPort(selector!))
    for (let i = 0; i < ranges.length; i += 2)
      shared.comparesPort(selector!.off === 0, ranges[i], ranges[i + 1]);
  else if (!isKnownStatus) recordLoad(shared, selector!, dev);
}

function inRanges(ranges: Uint32Array, value: number): boolean {
  let from = 0;
  let to = (ranges.length >> 1) - 1;
  while (from <= to) {
    const middle = (from + to) >>> 1;
    if (value < ranges[middle * 2]) to = middle - 1;
    else if (value > ranges[middle * 2 + 1]) from = middle + 1;
    else return true;
  }
  return false;
}

/** Returns the matching element, null if there is none, or undefined if the packet lacks a field (nft_lookup_eval). */
export function lookup(
  { keys, store }: NftExpr,
  ns: NetNs,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): NftElement | null | undefined {
  if (!loadKey(keys, store!.names, skb, inDev, outDev)) return undefined;
  const slot = store!.find(loadedKey, ns.kernel.sim.now);
  const element = slot < 0 ? null : store!.at(slot);
  if (rec !== null && element?.life?.expires) rec.abort("a dynamic set");
  return element;
}

/** Updates the counter that a map selects for the packet (nft_objref_map_eval). */
function countByMap(
  expr: NftExpr,
  ns: NetNs,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): number {
  const element = lookup(expr, ns, skb, inDev, outDev);
  if (!element?.data) return BREAK;
  count(expr.mapped!(element.data).counter!, skb);
  return NEXT;
}

function count(counter: NftCounter, skb: Skb): void {
  const lenBytes = skb.tail - skb.data;
  counter.packets++;
  counter.bytes += lenBytes;
  if (rec !== null) rec.countShared(countCached, counter, lenBytes);
}

function countCached(counter: NftCounter, { packets, bytes }: PendingCounters): void {
  counter.packets += packets;
  counter.bytes += bytes;
}
countCached.isInTrace = true;

/** Sets a mark, zone or header field (nft_meta_set_eval, nft_ct_set_eval, nft_payload_set_eval). */
function setValue(
  expr: NftExpr,
  ns: NetNs,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): number {
  let { value } = expr;
  if (expr.store !== null) {
    const element = lookup(expr, ns, skb, inDev, outDev);
    if (!element) return BREAK;
    value = element.data?.kind === "values" ? element.data.values[0] : 0;
  } else if (expr.selector !== null) value = nftLoad(expr.selector, skb, inDev, outDev);
  if (value === LOAD_BREAK) return BREAK;
  if (expr.second?.load === CT_LOADS.zone) {
    setCtZone(ns, skb, expr.second.off, value);
    return NEXT;
  }
  if (rec !== null && expr.kind === X_SET_FIELD) rec.abort("a rule that sets a header field");
  if (expr.kind === X_SET_FIELD) return nftPayloadSet(expr.second!, skb, value) ? NEXT : BREAK;
  if (expr.kind === X_SET_MARK) {
    skb.mark = value | 0;
    return NEXT;
  }
  const ct = ctOf(skb);
  if (ct !== null) setConnmark(ns, ct, value | 0);
  return NEXT;
}

const isAssignment = (kind: number): boolean =>
  kind === X_SET_MARK || kind === X_SET_CT_MARK || kind === X_SET_FIELD;

/** Runs {@link setValue} for a traced packet, in the rule with the 1-based position `number`. */
function setTraced(
  expr: NftExpr,
  chain: NftChain,
  number: number,
  ns: NetNs,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): number {
  const isField = expr.kind === X_SET_FIELD;
  const headers = isField && expr.second!.load !== CT_LOADS.zone ? tracedHeaders(skb, skb.data) : null;
  const result = setValue(expr, ns, skb, inDev, outDev);
  if (result !== NEXT || (isField && headers === null)) return result;
  const action = isField ? "MANGLE" : expr.kind === X_SET_MARK ? skb.mark : "CONNMARK";
  nftTrace(skb.trace!, ns, chain, number, action, null, false);
  if (headers !== null) traceHeaderChanges(skb, skb.data, headers);
  return NEXT;
}

const routeChain = rerouting(nftDoChain);

/**
 * Registers a base chain and returns a function that unregisters it. The NAT core calls chains of type nat.
 */
function registerChain(ns: NetNs, chain: NftChain, dev: NetDevice | null): () => void {
  if (dev !== null) return registerDeviceChain(dev, chain, nftDoChain);
  const families = TABLE_FAMILIES[chain.table.family].filter((family) => family === 4 || ns.ipv6 !== null);
  const stops = families.map((family) => registerForFamily(ns, chain, family));
  return () => {
    for (const stop of stops) stop();
  };
}

function registerForFamily(ns: NetNs, chain: NftChain, family: IpFamily): () => void {
  const { type, hook, priority } = chain.base!;
  if (type === "nat") {
    natOf(ns).registerTable(hook, nftDoChain, chain, priority, family);
    return () => natOf(ns).unregisterTable(hook, chain, family);
  }
  const entry = {
    name: `nft_${chain.table.name}_${chain.name}`,
    reads: "rules" as const,
    shareable: true,
    hook,
    priority,
    fn: type === "route" ? routeChain : nftDoChain,
    priv: chain,
  };
  const hooks = family === 4 ? ns.hooks : ns.hooks6;
  hooks.register(entry);
  return () => hooks.unregister(entry);
}

/** The PernetInit for nf_tables. It must run after conntrack's and NAT's. */
export function nftInit(ns: NetNs): void {
  const tables = new NftTables(ns, registerChain);
  ns.nft = tables;
  ns.listeners.push(tables);
}
