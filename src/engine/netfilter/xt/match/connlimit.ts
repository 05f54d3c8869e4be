/**
 * The connlimit match counts connections per address (libxt_connlimit.c; xt_connlimit.c and nf_conncount.c in
 * net/netfilter).
 */

import type { NetNs } from "../../../core/net-ns.ts";
import { maskLengthOption } from "../../../libxtables/ip6-hosts.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { ipDaddr, ipSaddr } from "../../../wire/inet.ts";
import { ipNetwork } from "../../../wire/ip-address.ts";
import type { Allowance } from "../../allowance.ts";
import { TCP_CONNTRACK_CLOSE, TCP_CONNTRACK_TIME_WAIT } from "../../conntrack/conn.ts";
import { conntrackOf, ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { Tuple } from "../../conntrack/tuple.ts";
import { MATCH_HOTDROP, type MatchFn, matchIf, type XtMatch } from "../extension.ts";

export interface ConnlimitMatch {
  readonly name: "connlimit";
  readonly limit: number;
  /** Whether to match at or below the limit instead of above it. */
  readonly upto: boolean;
  /** The prefix length by which addresses are grouped. */
  readonly bits: number;
  readonly side: "saddr" | "daddr";
}

/** The tuple and zone of a counted connection. */
class CountedTuple extends Tuple {
  readonly zone: number;

  constructor(tuple: Tuple, zone: number) {
    super();
    this.copy(tuple);
    this.zone = zone;
  }
}

/** The connections that one rule has seen, by address. */
export class ConnectionCounter {
  private readonly ns: NetNs;
  private readonly byAddress = new Map<number, CountedTuple[]>();

  constructor(ns: NetNs) {
    this.ns = ns;
  }

  /** Adds `tuple` if it is new, and returns the number of open connections for the address in the zone. */
  count(addr: number, tuple: Tuple, zone: number): number {
    const known = this.byAddress.get(addr) ?? [];
    let kept = 0;
    let count = 0;
    let has = false;
    for (const counted of known) {
      const same = counted.zone === zone && counted.equals(tuple);
      if (!same && !this.isOpen(counted)) continue;
      known[kept++] = counted;
      has ||= same;
      if (counted.zone === zone) count++;
    }
    known.length = kept;
    if (has) return count;
    known.push(new CountedTuple(tuple, zone));
    this.byAddress.set(addr, known);
    return count + 1;
  }

  allowance(size: number): Allowance {
    const counts = this.byAddress.values().map((known) => known.filter((one) => this.isOpen(one)).length);
    return { unit: "connections", size, used: counts.reduce((a, b) => Math.max(a, b), 0) };
  }

  private isOpen(counted: CountedTuple): boolean {
    const conn = conntrackOf(this.ns).find(counted, counted.zone, counted.zone);
    if (conn === null) return false;
    const state = conn.tcp?.state;
    return state !== TCP_CONNTRACK_TIME_WAIT && state !== TCP_CONNTRACK_CLOSE;
  }
}

function matcher({ limit, upto, bits, side }: ConnlimitMatch, ns: NetNs): MatchFn {
  const counter = new ConnectionCounter(ns);
  const tuple = new Tuple();
  const test: MatchFn = (skb) => {
    const { view, data, tail } = skb;
    const conn = ctOf(skb);
    if (conn !== null) tuple.set(conn.proto, conn.origSrc, conn.origDst, conn.origSport, conn.origDport);
    else if (!tuple.read(view, data, tail)) return MATCH_HOTDROP;
    const addr = ipNetwork(side === "daddr" ? ipDaddr(view, data) : ipSaddr(view, data), bits);
    return matchIf(counter.count(addr, tuple, conn === null ? 0 : conn.zone) > limit !== upto);
  };
  test.allowance = () => counter.allowance(limit);
  return test;
}

export const CONNLIMIT: XtMatch<ConnlimitMatch> = {
  name: "connlimit",
  family: "both",
  options: [
    { name: "connlimit-upto", arg: true, invert: true, excludes: ["connlimit-above"] },
    { name: "connlimit-above", arg: true, invert: true, excludes: ["connlimit-upto"] },
    { name: "connlimit-mask", arg: true },
    { name: "connlimit-saddr", arg: false, excludes: ["connlimit-daddr"] },
    { name: "connlimit-daddr", arg: false, excludes: ["connlimit-saddr"] },
  ],
  init: (family) => ({
    name: "connlimit",
    limit: 0,
    upto: false,
    bits: family === "ip" ? 32 : 128,
    side: "saddr",
  }),
  parse: (opt) => {
    const option = opt.name.slice("connlimit-".length);
    if (option === "mask") return { bits: maskLengthOption("connlimit", opt) };
    if (option === "saddr" || option === "daddr") return { side: option };
    return { limit: numberOption("connlimit", opt, 0, 0xffffffff), upto: (option === "upto") !== opt.invert };
  },
  finish: (spec, seen) =>
    seen.has("connlimit-upto") || seen.has("connlimit-above")
      ? spec
      : parameterProblem('You must specify "--connlimit-above" or "--connlimit-upto".'),
  reads: () => "history",
  whenQuiet: ({ limit, upto }) => limit < 1 !== upto,
  save: ({ limit, upto, bits, side }) =>
    ` --connlimit-${upto ? "upto" : "above"} ${limit} --connlimit-mask ${bits} --connlimit-${side}`,
  print: ({ limit, upto, bits, side }) =>
    ` #conn ${side === "daddr" ? "dst" : "src"}/${bits} ${upto ? "<=" : ">"} ${limit}`,
  holds: () => HOLDS_CONNTRACK,
  run: matcher,
};
