/**
 * The limit match (libxt_limit.c, net/netfilter/xt_limit.c): a token bucket of 32-bit credits that refills
 * every jiffy, up to the cost of one burst.
 */

import { SysError } from "../../../../util/errors.ts";
import type { TokenBucket } from "../../../core/flow-cache/actions.ts";
import { rec } from "../../../core/flow-cache/recorder.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { atoll, rateText, rateUnit } from "../../../libxtables/rate.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { HZ, JIFFY_NS } from "../../../sim/timer-wheel.ts";
import type { Allowance } from "../../allowance.ts";
import { type MatchFn, matchIf, type XtMatch } from "../extension.ts";

export interface LimitMatch {
  readonly name: "limit";
  /** Average interval in units of 1/{@link SCALE} s. */
  readonly avg: number;
  readonly burst: number;
}

/** XT_LIMIT_SCALE */
const SCALE = 10000;

const DEFAULT_BURST = 5;
const MAX_BURST = 10000;

function parseRate(text: string): number {
  const length = (rateUnit(text) ?? 0) * SCALE;
  // The count is an unsigned 32-bit number.
  const count = atoll(text) >>> 0;
  if (length === 0 || count === 0) parameterProblem(`bad rate "${text}"'`);
  // The interval cannot represent more than 10000 packets per second.
  if (count > length) parameterProblem(`Rate too fast "${text}"`);
  return Math.floor(length / count);
}

/** The largest power of two for which a day of jiffies fits 32 bits. */
const CREDITS_PER_JIFFY = 2 ** Math.floor(Math.log2(0xffffffff / (HZ * 60 * 60 * 24)));
const CREDITS_PER_SECOND = HZ * CREDITS_PER_JIFFY;

/** Converts a time in 1/{@link SCALE} s to credits. Long times are truncated to seconds to avoid overflow. */
function userToCredits(user: number): number {
  if (user > Math.floor(0xffffffff / CREDITS_PER_SECOND))
    return Math.imul(Math.floor(user / SCALE), CREDITS_PER_SECOND) >>> 0;
  return Math.floor((user * CREDITS_PER_SECOND) / SCALE);
}

/** Returns the cost of a full burst. */
function creditCap({ avg, burst }: LimitMatch): number {
  return userToCredits(Math.imul(avg, burst) >>> 0);
}

class CreditBucket implements TokenBucket {
  readonly countsBytes = false;
  private readonly cost: number;
  private readonly cap: number;
  private credit: number;
  private lastTick: number;

  constructor(spec: LimitMatch, nowNs: number) {
    this.cost = userToCredits(spec.avg);
    this.cap = creditCap(spec);
    this.credit = this.cap;
    this.lastTick = Math.floor(nowNs / JIFFY_NS);
  }

  conforms(nowNs: number): boolean {
    const tick = Math.floor(nowNs / JIFFY_NS);
    this.credit = Math.min(
      (this.credit + Math.imul(tick - this.lastTick, CREDITS_PER_JIFFY)) >>> 0,
      this.cap,
    );
    this.lastTick = tick;
    return this.credit >= this.cost;
  }

  allowance(nowNs: number): Allowance {
    const earned = (Math.floor(nowNs / JIFFY_NS) - this.lastTick) * CREDITS_PER_JIFFY;
    const spent = Math.max(0, this.cap - this.credit - earned);
    return { unit: "packets", size: this.cap / this.cost, used: spent / this.cost };
  }

  take(): void {
    this.credit -= this.cost;
  }
}

function limitMatch(spec: LimitMatch, { kernel: { sim } }: NetNs): MatchFn {
  const bucket = new CreditBucket(spec, sim.now);
  const test: MatchFn = (skb) => {
    const conforms = bucket.conforms(sim.now);
    if (conforms) bucket.take();
    if (rec !== null) rec.limited(bucket, skb.data, conforms);
    return matchIf(conforms);
  };
  test.allowance = (nowNs) => bucket.allowance(nowNs);
  return test;
}

export const LIMIT: XtMatch<LimitMatch> = {
  name: "limit",
  family: "both",
  options: [
    { name: "limit", arg: true },
    { name: "limit-burst", arg: true },
  ],
  init: () => ({ name: "limit", avg: parseRate("3/hour"), burst: DEFAULT_BURST }),
  parse: (opt) =>
    opt.name === "limit"
      ? { avg: parseRate(opt.value) }
      : { burst: numberOption("limit", opt, 0, MAX_BURST) },
  reads: () => "history",
  whenQuiet: () => true,
  save: ({ avg, burst }) =>
    ` --limit ${rateText(avg, SCALE)[0]}${burst === DEFAULT_BURST ? "" : ` --limit-burst ${burst}`}`,
  print: ({ avg, burst }) => ` limit: avg ${rateText(avg, SCALE)[0]} burst ${burst}`,
  check: (spec) => {
    // Reject a zero burst, and one whose cost overflows 32 bits.
    if (spec.burst === 0 || creditCap(spec) < userToCredits(spec.avg)) throw new SysError("ERANGE", "limit");
  },
  cacheable: true,
  run: limitMatch,
};
