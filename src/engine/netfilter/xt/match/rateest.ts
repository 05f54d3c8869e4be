/**
 * The rateest match (libxt_rateest.c, net/netfilter/xt_rateest.c) compares the rates that RATEEST rules
 * measure.
 */
import { SysError } from "../../../../util/errors.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { parseNumber } from "../../../libxtables/names.ts";
import { type ParsedOption, parameterProblem, type SeenOptions } from "../../../libxtables/options.ts";
import { truncateBytes } from "../../../libxtables/values.ts";
import { rejectRule } from "../checks.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";
import type { RateEstimator } from "../rate-estimator.ts";
import { estimatorKey, findEstimator } from "../rate-estimator.ts";

/**
 * One operand: a named estimator, or a constant rate. With `delta`, the operand is the rate minus the
 * estimate.
 */
interface Side {
  readonly estimator: string;
  /** Bytes and packets per second. */
  readonly bps: number;
  readonly pps: number;
}

export interface RateestMatch {
  readonly name: "rateest";
  readonly first: Side;
  readonly second: Side;
  readonly delta: boolean;
  readonly bytes: boolean;
  readonly packets: boolean;
  readonly mode: "lt" | "gt" | "eq" | null;
  readonly invert: boolean;
}

const MAX_NAME = 15;
/** Bits per unit. */
const SUFFIXES: ReadonlyMap<string, number> = new Map([
  ["bit", 1],
  ["bps", 8],
  ...["k", "m", "g", "t"].flatMap((letter, i): [string, number][] => [
    [`${letter}ibit`, 1024 ** (i + 1)],
    [`${letter}bit`, 1000 ** (i + 1)],
    [`${letter}ibps`, 8 * 1024 ** (i + 1)],
    [`${letter}bps`, 8 * 1000 ** (i + 1)],
  ]),
]);

/** Parses a rate such as `5kbit` into bytes per second. A bare number is in bits. */
function byteRate(text: string): number {
  const [, number, unit = ""] = /^\s*([+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+))(.*)$/.exec(text) ?? [];
  const bits = unit === "" ? 1 : SUFFIXES.get(unit.toLowerCase());
  if (number === undefined || bits === undefined)
    parameterProblem(`rateest: could not parse rate \`${text}'`);
  return Math.floor((Number(number) * bits) / 8) >>> 0;
}

function packetRate(text: string): number {
  const rate = parseNumber(text);
  if (rate === null || rate > 0xffffffff) parameterProblem(`rateest: could not parse pps \`${text}'`);
  return rate;
}

const NO_SIDE: Side = { estimator: "", bps: 0, pps: 0 };

function parse(opt: ParsedOption, spec: RateestMatch, seen: SeenOptions): Partial<RateestMatch> {
  const { name, value, invert } = opt;
  const option = name.slice("rateest-".length);
  if (option === "lt" || option === "gt" || option === "eq") {
    if (seen.has(name)) parameterProblem("rateest: can't specify lt/gt/eq twice");
    return { mode: option, invert: spec.invert || invert };
  }
  const text = name.replace(/[12]$/, "");
  if (invert) parameterProblem(`rateest: ${text} can't be inverted`);
  if (seen.has(name)) parameterProblem(`rateest: can't specify --${name} twice`);
  if (name === "rateest-delta") return { delta: true };
  const side = name.endsWith("1") ? "first" : "second";
  const withSide = (change: Partial<Side>) => ({ [side]: { ...spec[side], ...change } });
  if (text === "rateest") return withSide({ estimator: truncateBytes(value, MAX_NAME) });
  // The number is omitted when two estimators are compared.
  const word = opt.nextArg();
  return text === "rateest-bps"
    ? { bytes: true, ...withSide(word === null ? {} : { bps: byteRate(word) }) }
    : { packets: true, ...withSide(word === null ? {} : { pps: packetRate(word) }) };
}

function rateText(bytes: number): string {
  const bits = bytes * 8;
  if (bits >= 1e9) return ` ${(bits / 1e6).toFixed(0)}Mbit`;
  return bits >= 1e6 ? ` ${(bits / 1e3).toFixed(0)}Kbit` : ` ${bits}bit`;
}

const modeText = ({ mode, invert }: RateestMatch, prefix: string): string =>
  `${not(invert)} ${prefix}${mode}`;

/** Formats the byte or packet options for iptables-save. */
function savedRate(spec: RateestMatch, what: string, first: string, second: string): string {
  const mode = modeText(spec, "--rateest-");
  const value = spec.delta || spec.second.estimator === "" ? second : "";
  return spec.delta
    ? ` --rateest-${what}1${first}${mode} --rateest-${what}2${value}`
    : `${mode} --rateest-${what}${value}`;
}

function save(spec: RateestMatch): string {
  const { first, second, delta, bytes, packets } = spec;
  const rates =
    (bytes ? savedRate(spec, "bps", rateText(first.bps), rateText(second.bps)) : "") +
    (packets ? savedRate(spec, "pps", ` ${first.pps}`, ` ${second.pps}`) : "");
  const name = first.estimator;
  return (
    (delta ? " --rateest-delta" : "") +
    (second.estimator === ""
      ? ` --rateest ${name}${rates}`
      : ` --rateest1 ${name}${rates} --rateest2 ${second.estimator}`)
  );
}

function print(spec: RateestMatch, numeric: boolean): string {
  const { first, second, delta, bytes, packets } = spec;
  const rate = (bps: number): string => (numeric ? ` ${bps}` : rateText(bps));
  const mode = modeText(spec, "");
  const absolute = second.estimator === "";
  const one = (what: string, text: string, end: string): string =>
    ` ${what}${delta ? text : ""}${absolute ? end : ""}`;
  return (
    ` rateest match ${first.estimator}${delta ? " delta" : ""}` +
    (bytes ? one("bps", rate(first.bps), `${rate(second.bps)}${mode}`) : "") +
    (packets ? one("pps", ` ${first.pps}`, `${mode} ${second.pps}`) : "") +
    (absolute
      ? ""
      : `${mode} ${second.estimator}` +
        (bytes ? ` bps${delta ? rate(second.bps) : ""}` : "") +
        (packets ? ` pps${delta ? ` ${second.pps}` : ""}` : ""))
  );
}

/** Returns the value of one operand. */
function amount(measured: number, wanted: number, delta: boolean): number {
  return delta ? Math.max(0, wanted - measured) : measured;
}

function compare(mode: RateestMatch["mode"], a: number, b: number): boolean {
  if (mode === "lt") return a < b;
  return mode === "gt" ? a > b : a === b;
}

function matches(spec: RateestMatch, one: RateEstimator, other: RateEstimator | null, now: number): boolean {
  const { first, second, delta, mode } = spec;
  if (spec.bytes) {
    const a = amount(one.bytesPerSecond(now), first.bps, delta);
    const b = other === null ? second.bps : amount(other.bytesPerSecond(now), second.bps, delta);
    if (!compare(mode, a, b)) return false;
  }
  if (!spec.packets) return true;
  const a = amount(one.packetsPerSecond(now), first.pps, delta);
  const b = other === null ? second.pps : amount(other.packetsPerSecond(now), second.pps, delta);
  return compare(mode, a, b);
}

/** Returns the named estimator. Throws ENOENT if no RATEEST rule defines it. */
function requireEstimator(ns: NetNs, name: string): RateEstimator {
  const found = findEstimator(ns, name);
  if (found === undefined) throw new SysError("ENOENT", name);
  return found;
}

export const RATEEST_MATCH: XtMatch<RateestMatch> = {
  name: "rateest",
  family: "both",
  options: [
    { name: "rateest1", arg: true, invert: true, multi: true },
    { name: "rateest", arg: true, invert: true, multi: true, alias: "rateest1" },
    { name: "rateest2", arg: true, invert: true, multi: true },
    ...["bps1", "pps1", "bps2", "pps2", "delta", "lt", "gt", "eq"].map((name) => ({
      name: `rateest-${name}`,
      arg: false,
      invert: true,
      multi: true,
    })),
    { name: "rateest-bps", arg: false, invert: true, multi: true, alias: "rateest-bps2" },
    { name: "rateest-pps", arg: false, invert: true, multi: true, alias: "rateest-pps2" },
  ],
  init: () => ({
    name: "rateest",
    first: NO_SIDE,
    second: NO_SIDE,
    delta: false,
    bytes: false,
    packets: false,
    mode: null,
    invert: false,
  }),
  parse,
  reads: () => "history",
  save,
  print,
  sharedKeys: ({ first, second }) => [estimatorKey(first.estimator), estimatorKey(second.estimator)],
  check: (spec, { ns }) => {
    if ((!spec.bytes && !spec.packets) || spec.mode === null) rejectRule("rateest");
    requireEstimator(ns, spec.first.estimator);
    if (spec.second.estimator !== "") requireEstimator(ns, spec.second.estimator);
  },
  run: (spec, ns) => {
    const one = requireEstimator(ns, spec.first.estimator);
    const other = spec.second.estimator === "" ? null : requireEstimator(ns, spec.second.estimator);
    return () => matchIf(matches(spec, one, other, ns.kernel.sim.now) !== spec.invert);
  },
};
