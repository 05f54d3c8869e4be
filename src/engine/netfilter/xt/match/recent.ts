/**
 * The recent match (libxt_recent.c, net/netfilter/xt_recent.c) tracks recently seen addresses in lists that
 * rules share.
 */

import type { NetDevice } from "../../../core/net-device.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import type { Skb } from "../../../core/skb.ts";
import { host6Option } from "../../../libxtables/ip6-hosts.ts";
import { type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { hostOption, numberOption, truncateBytes } from "../../../libxtables/values.ts";
import { SEC } from "../../../sim/sim.ts";
import { HZ } from "../../../sim/timer-wheel.ts";
import { formatIp4 } from "../../../wire/address.ts";
import { ipDaddr, ipSaddr, ipTtl } from "../../../wire/inet.ts";
import { parseIp6 } from "../../../wire/ip-address.ts";
import type { Allowance } from "../../allowance.ts";
import { checkProcName, rejectRule, rejectRuleWithLog } from "../checks.ts";
import { type MatchFn, matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";
import { sharedOf } from "../shared-state.ts";
import { RecentList } from "./recent-list.ts";

export interface RecentMatch {
  readonly name: "recent";
  readonly op: "set" | "rcheck" | "update" | "remove";
  readonly invert: boolean;
  /** Maximum age in seconds, or 0 for no limit. */
  readonly seconds: number;
  readonly reap: boolean;
  readonly hitCount: number;
  /** Whether the packet's TTL must equal the recorded one. */
  readonly rttl: boolean;
  readonly list: string;
  readonly mask: number;
  /** The mask of an ip6tables rule as text, or "". */
  readonly mask6: string;
  readonly side: "source" | "dest";
}

const OPS: readonly string[] = ["set", "rcheck", "update", "remove"];
const OP_TEXTS = { set: "SET", rcheck: "CHECK", update: "UPDATE", remove: "REMOVE" } as const;
const MAX_NAME = 199;

const KEY = "recent ";
const keyOf = (list: string): string => KEY + list;

/** Returns the named list, or undefined if no rule uses it. */
export function recentList(ns: NetNs, list: string): RecentList | undefined {
  return sharedOf(ns).find(keyOf(list));
}

/** Returns the names of all lists. */
export function recentNames(ns: NetNs): string[] {
  return sharedOf(ns)
    .keys()
    .filter((key) => key.startsWith(KEY))
    .map((key) => key.slice(KEY.length));
}

function matches(
  spec: RecentMatch,
  list: RecentList,
  skb: Skb,
  ns: NetNs,
  outDev: NetDevice | null,
): boolean {
  const { view, data } = skb;
  const addr = list.masked(spec.side === "dest" ? ipDaddr(view, data) : ipSaddr(view, data));
  // Use the TTL from before forwarding decremented it.
  const ttl = ipTtl(view, data) + (outDev !== null && skb.sk === null ? 1 : 0);
  const now = ns.kernel.wheel.jiffiesNow(ns.kernel.sim);
  const entry = list.find(addr, spec.rttl ? ttl : 0);
  if (entry === null) {
    if (spec.op === "set") list.add(addr, ttl, now);
    return spec.op === "set";
  }
  if (spec.op === "remove") {
    list.remove(entry);
    return true;
  }
  const since = spec.seconds === 0 ? Number.NEGATIVE_INFINITY : now - spec.seconds * HZ;
  const found = spec.op === "set" || list.seen(entry, since, spec.hitCount);
  // --update refreshes the entry when the rule matches, which takes inversion into account.
  const updates = spec.op === "set" || (spec.op === "update" && found !== spec.invert);
  if (spec.reap) list.reap(since, updates ? entry : null);
  if (updates) {
    list.update(entry, now);
    entry.ttl = ttl;
  }
  return found;
}

function allowanceOf({ seconds, hitCount }: RecentMatch, list: RecentList, { kernel }: NetNs): Allowance {
  const windowSec = seconds || Infinity;
  const used = list.mostHits(kernel.wheel.jiffiesNow(kernel.sim) - windowSec * HZ);
  return { unit: "packets", size: hitCount, used, windowNs: windowSec * SEC };
}

function maskText({ mask, mask6 }: RecentMatch): string {
  return mask6 === "" ? formatIp4(mask) : mask6;
}

function parse(opt: ParsedOption, { invert }: RecentMatch): Partial<RecentMatch> {
  const { name, value } = opt;
  if (OPS.includes(name)) return { op: name as RecentMatch["op"], invert: invert || opt.invert };
  if (name === "seconds") return { seconds: numberOption("recent", opt, 1, 0xffffffff) };
  if (name === "hitcount") return { hitCount: numberOption("recent", opt, 0, 0xffffffff) };
  if (name === "name") return { list: truncateBytes(value, MAX_NAME) };
  if (name === "mask")
    return opt.family === "ip" ? { mask: hostOption(value) } : { mask6: host6Option(value) };
  if (name === "reap") return { reap: true };
  return name === "rttl" ? { rttl: true } : { side: name === "rdest" ? "dest" : "source" };
}

export const RECENT: XtMatch<RecentMatch> = {
  name: "recent",
  family: "both",
  options: [
    ...OPS.map((name) => ({
      name,
      arg: false,
      invert: true,
      excludes: OPS.filter((other) => other !== name),
    })),
    { name: "seconds", arg: true },
    { name: "reap", arg: false, needs: "seconds" },
    { name: "hitcount", arg: true },
    { name: "rttl", arg: false, excludes: ["set", "remove"] },
    { name: "name", arg: true },
    { name: "rsource", arg: false },
    { name: "rdest", arg: false },
    { name: "mask", arg: true },
  ],
  init: (family) => ({
    name: "recent",
    op: "set",
    invert: false,
    seconds: 0,
    reap: false,
    hitCount: 0,
    rttl: false,
    list: "DEFAULT",
    mask: -1,
    mask6: family === "ip" ? "" : Array(8).fill("ffff").join(":"),
    side: "source",
  }),
  parse,
  finish: (spec, seen) =>
    seen.has(spec.op)
      ? spec
      : parameterProblem("recent: you must specify one of `--set', `--rcheck' `--update' or `--remove'"),
  reads: () => "history",
  save: (spec) =>
    `${not(spec.invert)} --${spec.op}` +
    (spec.seconds === 0 ? "" : ` --seconds ${spec.seconds | 0}`) +
    (spec.reap ? " --reap" : "") +
    (spec.hitCount === 0 ? "" : ` --hitcount ${spec.hitCount | 0}`) +
    (spec.rttl ? " --rttl" : "") +
    ` --name ${spec.list} --mask ${maskText(spec)} --r${spec.side}`,
  print: (spec) =>
    `${not(spec.invert)} recent: ${OP_TEXTS[spec.op]}` +
    (spec.seconds === 0 ? "" : ` seconds: ${spec.seconds | 0}`) +
    (spec.reap ? " reap" : "") +
    (spec.hitCount === 0 ? "" : ` hit_count: ${spec.hitCount | 0}`) +
    (spec.rttl ? " TTL-Match" : "") +
    ` name: ${spec.list} side: ${spec.side} mask: ${maskText(spec)}`,
  check: ({ op, seconds, hitCount, list }, ctx) => {
    if ((op === "set" || op === "remove") && (seconds !== 0 || hitCount !== 0)) rejectRule("recent");
    const maxHits = ctx.ns.kernel.recentMaxHits;
    if (hitCount > maxHits)
      rejectRuleWithLog(
        ctx,
        "recent",
        `xt_recent: hitcount (${hitCount}) is larger than allowed maximum (${maxHits})`,
      );
    checkProcName(list);
  },
  sharedKeys: ({ list }) => keyOf(list),
  start: ({ list, mask, mask6, hitCount }, ns) => {
    sharedOf(ns)
      .getOrCreate(keyOf(list), () => new RecentList(mask, mask6 === "" ? null : parseIp6(mask6)))
      .reserve(hitCount);
  },
  run: (spec, ns) => {
    const list = recentList(ns, spec.list)!;
    const test: MatchFn = (skb, _, __, outDev) =>
      matchIf(matches(spec, list, skb, ns, outDev) !== spec.invert);
    if (spec.hitCount > 0) test.allowance = () => allowanceOf(spec, list, ns);
    return test;
  },
};
