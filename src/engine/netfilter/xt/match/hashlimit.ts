/**
 * The hashlimit match (libxt_hashlimit.c, net/netfilter/xt_hashlimit.c) limits rates per address, port or
 * both.
 */
import { SysError } from "../../../../util/errors.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { ipDaddr, ipProtocol, ipSaddr } from "../../../wire/inet.ts";
import { protoHasPorts } from "../../conntrack/tuple.ts";
import { checkProcName, rejectRule } from "../checks.ts";
import { MATCH_HOTDROP, type MatchFn, matchIf, type XtMatch } from "../extension.ts";
import { transportOffset } from "../packet.ts";
import { sharedOf } from "../shared-state.ts";
import {
  configText,
  finishHashlimit,
  HASH_DPT,
  HASH_SPT,
  type HashlimitConfig,
  type HashlimitDraft,
  initHashlimit,
  parseHashlimit,
} from "./hashlimit-config.ts";
import { byteCredits, HashlimitTable, packetCredits } from "./hashlimit-table.ts";

export interface HashlimitMatch {
  readonly name: "hashlimit";
  readonly config: HashlimitConfig;
  readonly table: string;
}

const UINT32_MAX = 0xffffffff;

/** Each family has its own tables. */
const keyOf = (table: string, addressBits: number): string => `hashlimit/${addressBits} ${table}`;

/** Returns the named table, or undefined if no rule uses it. */
export function hashlimitTable(ns: NetNs, table: string, addressBits = 32): HashlimitTable | undefined {
  return sharedOf(ns).find(keyOf(table, addressBits));
}

function matcher({ config, table }: HashlimitMatch, ns: NetNs): MatchFn {
  // The rule that created the table determines its settings for all rules.
  const buckets = hashlimitTable(ns, table, config.fullMask)!;
  const byPort = (buckets.mode & (HASH_SPT | HASH_DPT)) !== 0;
  const { wheel, sim } = ns.kernel;
  const test: MatchFn = (skb) => {
    const { view, data, tail } = skb;
    let ports = 0;
    if (byPort && protoHasPorts(ipProtocol(view, data))) {
      const off = transportOffset(skb);
      if (tail - off < 4) return MATCH_HOTDROP;
      ports = view.getInt32(off);
    }
    const within = buckets.within(
      ipSaddr(view, data),
      ipDaddr(view, data),
      ports >>> 16,
      ports & 0xffff,
      tail - data,
      wheel.jiffiesNow(sim),
    );
    return within === null ? MATCH_HOTDROP : matchIf(within !== config.above);
  };
  test.allowance = () => buckets.allowance(wheel.jiffiesNow(sim));
  return test;
}

/** Rejects rates that overflow the kernel's arithmetic. */
function checkRate({ rateMatch, bytes, avg, burst, interval }: HashlimitConfig): void {
  if (rateMatch) {
    if (avg === 0 || avg > UINT32_MAX) throw new SysError("ERANGE", "hashlimit");
    if (interval === 0) rejectRule("hashlimit");
  } else if (bytes) {
    if (byteCredits(avg) === 0) rejectRule("hashlimit");
  } else if (burst === 0 || packetCredits(avg, burst) < packetCredits(avg))
    throw new SysError("ERANGE", "hashlimit");
}

export const HASHLIMIT: XtMatch<HashlimitMatch, HashlimitDraft> = {
  name: "hashlimit",
  family: "both",
  options: [
    { name: "hashlimit-upto", arg: true, invert: true, excludes: ["hashlimit-above"] },
    { name: "hashlimit-above", arg: true, invert: true, excludes: ["hashlimit-upto"] },
    { name: "hashlimit", arg: true, invert: true, alias: "hashlimit-upto", excludes: ["hashlimit-above"] },
    { name: "hashlimit-srcmask", arg: true },
    { name: "hashlimit-dstmask", arg: true },
    { name: "hashlimit-burst", arg: true },
    { name: "hashlimit-htable-size", arg: true },
    { name: "hashlimit-htable-max", arg: true },
    { name: "hashlimit-htable-gcinterval", arg: true },
    { name: "hashlimit-htable-expire", arg: true },
    { name: "hashlimit-mode", arg: true },
    { name: "hashlimit-name", arg: true, mandatory: true, minLength: 1 },
    { name: "hashlimit-rate-match", arg: false },
    { name: "hashlimit-rate-interval", arg: true },
  ],
  init: initHashlimit,
  parse: parseHashlimit,
  finish: (draft, seen) => ({ name: "hashlimit", config: finishHashlimit(draft, seen), table: draft.table }),
  reads: () => "history",
  whenQuiet: ({ config }) => !config.above,
  save: ({ config, table }) =>
    ` --hashlimit-${config.above ? "above" : "upto"}${configText(config, "--hashlimit-", table)}`,
  print: ({ config }) => ` limit: ${config.above ? "above" : "up to"}${configText(config, "", null)}`,
  check: ({ config, table }) => {
    checkProcName(table);
    if (config.gcInterval === 0 || config.expire === 0) rejectRule("hashlimit");
    checkRate(config);
  },
  sharedKeys: ({ config, table }) => keyOf(table, config.fullMask),
  start: ({ config, table }, ns) => {
    const { wheel, sim } = ns.kernel;
    sharedOf(ns).getOrCreate(
      keyOf(table, config.fullMask),
      () => new HashlimitTable(config, wheel.jiffiesNow(sim)),
    );
  },
  run: matcher,
};
