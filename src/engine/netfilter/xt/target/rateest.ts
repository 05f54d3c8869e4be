/**
 * The RATEEST target (libxt_RATEEST.c, net/netfilter/xt_RATEEST.c) feeds a named rate estimator for `-m
 * rateest`.
 */

import { parameterProblem } from "../../../libxtables/options.ts";
import { truncateBytes } from "../../../libxtables/values.ts";
import { rejectRule } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";
import { estimatorKey, findEstimator, RateEstimator } from "../rate-estimator.ts";
import { sharedOf } from "../shared-state.ts";

export interface RateestTarget {
  readonly name: "RATEEST";
  readonly estimator: string;
  /** See {@link RateEstimator}. */
  readonly intervalLog: number;
  readonly ewmaLog: number;
}

const MAX_NAME = 15;
const SECOND_US = 1_000_000;
const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(s|secs?)$/i, SECOND_US],
  [/^(ms|msecs?)$/i, 1000],
  [/^(us|usecs?|)$/i, 1],
];

/** Parses a time such as `250ms`, `1.5s` or `500000` into microseconds. */
function time(text: string, what: string): number {
  const [, number, unit = ""] =
    /^\s*([+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:e[+-]?[0-9]+)?)(.*)$/i.exec(text) ?? [];
  const scale = UNITS.find(([word]) => word.test(unit))?.[1];
  if (number === undefined || scale === undefined)
    return parameterProblem(`RATEEST: bad ${what} value "${text}"`);
  return Math.floor(Number(number) * scale) >>> 0;
}

function timeText(us: number): string {
  if (us >= SECOND_US) return `${(us / SECOND_US).toFixed(1)}s`;
  return us >= 1000 ? `${(us / 1000).toFixed(1)}ms` : `${us}us`;
}

/** Returns the exponent of the shortest interval that is at least `us`. */
function intervalLogOf(us: number): number {
  let log = 0;
  while (log <= 5 && us > 2 ** log * (SECOND_US / 4)) log++;
  return log > 5 ? parameterProblem("RATEEST: interval value is too large") : log;
}

/** Returns the EWMA weight for an averaging time, as tc's estimator setup does. */
function ewmaLogOf(intervalUs: number, averageUs: number): number {
  let log = 1;
  while (log < 32 && intervalUs / -Math.log(1 - 1 / 2 ** log) <= averageUs) log++;
  log--;
  return log === 0 || log >= 31 ? parameterProblem("RATEEST: ewmalog value is out of range") : log;
}

function formatOptions({ estimator, intervalLog, ewmaLog }: RateestTarget, prefix: string): string {
  const interval = (SECOND_US / 4) * 2 ** intervalLog;
  const average = timeText((interval * 2 ** ewmaLog) >>> 0);
  return ` ${prefix}name ${estimator} ${prefix}interval ${timeText(interval)} ${prefix}ewmalog ${average}`;
}

/** The options as they were given. */
export interface Draft {
  readonly estimator: string;
  readonly intervalUs: number;
  readonly averageUs: number;
}

export const RATEEST: XtTarget<RateestTarget, Draft> = {
  name: "RATEEST",
  family: "both",
  options: ["name", "interval", "ewmalog"].map((name) => ({
    name: `rateest-${name}`,
    arg: true,
    mandatory: true,
  })),
  init: () => ({ estimator: "", intervalUs: 0, averageUs: 0 }),
  parse: ({ name, value }) => {
    if (name === "rateest-name") return { estimator: truncateBytes(value, MAX_NAME) };
    if (name === "rateest-interval") return { intervalUs: time(value, "interval") };
    return { averageUs: time(value, "ewmalog") };
  },
  finish: ({ estimator, intervalUs, averageUs }) => {
    const intervalLog = intervalLogOf(intervalUs);
    return { name: "RATEEST", estimator, intervalLog, ewmaLog: ewmaLogOf(intervalUs, averageUs) };
  },
  onlyLogs: true,
  save: (spec) => formatOptions(spec, "--rateest-"),
  print: (spec) => formatOptions(spec, ""),
  sharedKeys: ({ estimator }) => estimatorKey(estimator),
  // Create the estimator during validation, because later rules in the same table may refer to it.
  check: ({ estimator, intervalLog, ewmaLog }, { ns }) => {
    const make = (): RateEstimator => new RateEstimator(intervalLog, ewmaLog, ns.kernel.sim.now);
    const known = sharedOf(ns).getOrCreate(estimatorKey(estimator), make);
    if (known.intervalLog !== intervalLog || known.ewmaLog !== ewmaLog) rejectRule("RATEEST");
  },
  run: ({ estimator }) => {
    return (skb, ns) => {
      findEstimator(ns, estimator)!.count(skb, ns.kernel.sim.now);
      return XT_CONTINUE;
    };
  },
};
