/**
 * The statistic match (libxt_statistic.c, net/netfilter/xt_statistic.c) selects packets at random or every
 * nth packet.
 */
import type { Prng } from "../../../../util/prng.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { numberOption } from "../../../libxtables/values.ts";
import { type MatchFn, matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface StatisticMatch {
  readonly name: "statistic";
  readonly mode: "random" | "nth";
  /** A fraction of {@link ONE}. */
  readonly probability: number;
  /** In nth mode, the period minus one, as the kernel stores it. */
  readonly every: number;
  readonly packet: number;
  readonly invert: boolean;
}

const ONE = 0x80000000;

function parseMode(text: string): "random" | "nth" {
  if (text !== "random" && text !== "nth") parameterProblem(`Bad mode "${text}"`);
  return text;
}

function parseProbability(text: string): number {
  const value = Number(text);
  if (text === "" || !(value >= 0 && value <= 1))
    parameterProblem('statistic: bad value for option "--probability", or out of range (0-1).\n');
  return Math.round(value * ONE);
}

/** Formats the probability with the 11 decimals that iptables prints. */
function probabilityText({ probability }: StatisticMatch): string {
  return (probability / ONE).toFixed(11);
}

function randomMatcher({ probability, invert }: StatisticMatch, prng: Prng): MatchFn {
  return Object.assign(() => matchIf((prng.i32() & 0x7fffffff) < probability !== invert), { prng });
}

/** Creates the nth matcher. Packet number --packet is the first to match. */
function nthMatcher({ every, packet, invert }: StatisticMatch): MatchFn {
  let count = every - packet;
  return () => {
    count = count === every ? 0 : count + 1;
    return matchIf((count === 0) !== invert);
  };
}

export const STATISTIC: XtMatch<StatisticMatch> = {
  name: "statistic",
  family: "both",
  options: [
    { name: "mode", arg: true, mandatory: true },
    { name: "probability", arg: true, invert: true, excludes: ["every", "packet"] },
    { name: "every", arg: true, invert: true, excludes: ["probability"], needs: "packet" },
    { name: "packet", arg: true, excludes: ["probability"], needs: "every" },
  ],
  init: () => ({ name: "statistic", mode: "random", probability: -1, every: -1, packet: -1, invert: false }),
  parse: (opt, spec) => {
    const invert = spec.invert || opt.invert;
    if (opt.name === "mode") return { mode: parseMode(opt.value) };
    if (opt.name === "probability") return { probability: parseProbability(opt.value), invert };
    if (opt.name === "every") return { every: numberOption("statistic", opt, 1, 0xffffffff) - 1, invert };
    return { packet: numberOption("statistic", opt, 0, 0xffffffff) };
  },
  finish: (spec, seen) => {
    const { mode, probability, every, packet } = spec;
    if (mode === "random" && probability < 0)
      parameterProblem("--probability must be specified when using random mode");
    if (mode === "nth" && every < 0 && packet < 0)
      parameterProblem("--every and --packet must be specified when using nth mode");
    // Period and probability are a union in the kernel's struct, so --packet is checked against the later one.
    const later = [...seen.keys()].findLast((name) => name === "probability" || name === "every");
    if (packet > (later === undefined ? 0 : spec[later]))
      parameterProblem("the --packet p must be 0 <= p <= n-1");
    return spec;
  },
  reads: () => "history",
  save: (spec) =>
    spec.mode === "random"
      ? ` --mode random${not(spec.invert)} --probability ${probabilityText(spec)}`
      : ` --mode nth${not(spec.invert)} --every ${spec.every + 1} --packet ${spec.packet}`,
  print: (spec) =>
    spec.mode === "random"
      ? ` statistic mode random${not(spec.invert)} probability ${probabilityText(spec)}`
      : ` statistic mode nth${not(spec.invert)} every ${spec.every + 1}${spec.packet === 0 ? "" : ` packet ${spec.packet}`}`,
  run: (spec, _, getPrng) => (spec.mode === "random" ? randomMatcher(spec, getPrng()) : nthMatcher(spec)),
};
