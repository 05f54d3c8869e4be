/** Judges the figures of a set-up by `minGoodput` and `maxP99`. */

import { MS } from "../../engine/sim/sim.ts";
import { QUANTITIES } from "../../lab/live/segment-option.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { parsed } from "../../util/arguments.ts";
import { countInterval } from "../../util/count-interval.ts";
import { numberText } from "../../util/number-text.ts";
import { sum } from "../../util/sum.ts";
import { LOAD_OPTIONS } from "../load/plan.ts";
import type { OptionTable, Values } from "../options.ts";
import { DOWNLOAD, type Figure, figureAt, quantityText, UPLOAD } from "./figures.ts";
import type { UnderLoadOptions } from "./load-plan.ts";
import { P99_REQUESTS } from "./request.ts";
import { hasTooFewSamples, isAbout, MIN_SEEDS, plausibleRange, type Repeats, requestsOf } from "./summary.ts";
import { flowWord } from "./table.ts";

export const ASSERTION_OPTIONS = {
  minGoodput: {
    value: "rate",
    help: "fail if the goodput of one connection is lower, such as 80Mbit",
    check: parsed(QUANTITIES.bandwidth.example, QUANTITIES.bandwidth.parse),
    role: "assertion",
  },
  maxP99: {
    ...LOAD_OPTIONS.maxP99,
    help: "fail if over 1% of the requests take longer or fail, when idle or under load",
  },
} satisfies OptionTable;

export type Limits = Values<typeof ASSERTION_OPTIONS> & Pick<UnderLoadOptions, "direction">;

export const hasLimit = ({ minGoodput, maxP99 }: Limits): boolean => (minGoodput ?? maxP99) !== undefined;

/** A missed limit as a clause, or why it is undecided. */
type Finding = string | (Doubt & { readonly isChance?: true });

const [IDLE_P99, LOADED_P99] = ["network", "loaded"].map((key) => figureAt(`${key}.requestMs.p99`));
/** Another seed can halve or double a figure under load. */
const ROUGH_FACTOR = 2;
/** Four times as many requests halve the spread of the share that fails. */
const MORE_SEEDS = 4;
/** The wait for the first retransmission of a SYN. */
const TIMEOUT_MS = 1000;

/** Returns the lowest and the highest value that chance could give a figure, in the units of the JSON. */
function boundsOf(setUp: Repeats, figure: Figure): readonly [number, number] {
  const { min, max } = plausibleRange(setUp.runs, figure);
  if (!isAbout(setUp, figure)) return [min, max];
  // One lost packet more or less decides whether p99 includes a timeout.
  const hasLoss = setUp.runs.some(({ loaded }) => loaded!.requestsWithLoss > 0);
  const lowest = hasLoss ? setUp.figures["loaded.requestMs.p50"].min : min;
  return [lowest / ROUGH_FACTOR, max * ROUGH_FACTOR + (hasLoss ? TIMEOUT_MS : 0)];
}

/** `remedy` applies once the usual seeds have run. */
const chanceDoubt = (what: string, { runs }: Repeats, remedy: string): Finding => ({
  ...skipped(
    what,
    runs.length < MIN_SEEDS ? `run \`meshwire bench\` with --set seed=1..${MIN_SEEDS}` : remedy,
  ),
  isChance: true,
});

/** `limit` is in the units of the JSON. */
function compared(setUp: Repeats, figure: Figure, name: string, limit: number): Finding[] {
  const [low, high] = boundsOf(setUp, figure);
  const [worst, best] = figure.isMoreBetter ? [low, high] : [high, low];
  const misses = (value: number): boolean => (figure.isMoreBetter ? value < limit : value > limit);
  if (!misses(worst)) return [];
  const text = (value: number): string => quantityText(value / (figure.scale ?? 1), figure);
  if (misses(best))
    return [
      `${name} is ${isAbout(setUp, figure) ? "about " : ""}${text(setUp.figures[figure.key].median)}, and the limit is ${text(limit)}`,
    ];
  const range = `from ${numberText(low / (figure.scale ?? 1))} to ${text(high)}`;
  return [
    chanceDoubt(
      `chance can move ${name} ${range}, and the limit is ${text(limit)}`,
      setUp,
      "state a limit outside the spread of the figure",
    ),
  ];
}

function goodputFindings(setUp: Repeats, { minGoodput, direction = "up" }: Limits): Finding[] {
  if (minGoodput === undefined) return [];
  return { up: [UPLOAD], down: [DOWNLOAD], both: [UPLOAD, DOWNLOAD] }[direction].flatMap(
    (figure): Finding[] => {
      const name = `the goodput of one ${figure === UPLOAD ? flowWord([setUp]) : "download"}`;
      return figure.key in setUp.figures
        ? compared(setUp, figure, name, minGoodput)
        : [
            skipped(
              `${name} has no value, because no link limits it`,
              "measure across a segment with a `bandwidth`",
            ),
          ];
    },
  );
}

/** The percentiles omit the failed requests, which are slower than any limit. */
function failureFindings(setUp: Repeats, figure: Figure, name: string): Finding[] {
  const parts = requestsOf(setUp, figure);
  const [failed, sent] = [sum(parts, (one) => one.failedRequests), sum(parts, (one) => one.requests)];
  const [low, high] = countInterval(failed);
  if (failed === 0 || high <= sent / P99_REQUESTS) return [];
  const counted = `${failed} of ${sent} requests failed`;
  return low > sent / P99_REQUESTS
    ? [`${counted}, so ${name} exceeds any limit`]
    : [
        chanceDoubt(
          `${counted}, so by chance ${name} can exceed any limit`,
          setUp,
          `lower the loss, or count more requests with --set seed=1..${MORE_SEEDS * setUp.runs.length}`,
        ),
      ];
}

function p99Findings(setUp: Repeats, figure: Figure, name: string, limitMs: number): Finding[] {
  const ofFailures = failureFindings(setUp, figure, name);
  if (ofFailures.some((one) => typeof one === "string") || !(figure.key in setUp.figures)) return ofFailures;
  if (!hasTooFewSamples(setUp, figure)) {
    const ofTimes = compared(setUp, figure, name, limitMs);
    // While the failures are in doubt, no other limit would pass.
    return ofFailures.length === 0 || typeof ofTimes[0] === "string" ? ofTimes : ofFailures;
  }
  // No percentile is below the median.
  const ofMedian = compared(
    setUp,
    figureAt(figure.key.replace("p99", "p50")),
    name.replace("p99", "median"),
    limitMs,
  );
  return typeof ofMedian[0] === "string"
    ? ofMedian
    : [
        skipped(
          `${name} needs ${P99_REQUESTS} responses`,
          "send more requests, with a higher rate or a longer duration",
        ),
      ];
}

function latencyFindings(setUp: Repeats, { maxP99 }: Limits): Finding[] {
  if (maxP99 === undefined) return [];
  const idle = p99Findings(setUp, IDLE_P99, "the idle p99", maxP99 / MS);
  // A load makes no request faster.
  if (idle.some((one) => typeof one === "string")) return idle;
  if (setUp.runs.some(({ loadStalled }) => loadStalled))
    return [
      ...idle,
      skipped(
        "the streams stalled, so p99 under load is unknown",
        "find their fault with `meshwire check --to`",
      ),
    ];
  const hasLoad = setUp.runs.every(({ loaded }) => loaded !== null);
  return [...idle, ...(hasLoad ? p99Findings(setUp, LOADED_P99, "the loaded p99", maxP99 / MS) : [])];
}

export interface LimitResult {
  /** The limits that were missed, as clauses. */
  readonly violations: readonly string[];
  readonly doubts: readonly Doubt[];
  /** Nothing was missed, but further seeds could decide a limit. */
  readonly needsSeeds: boolean;
}

export function judgeLimits(setUp: Repeats, limits: Limits): LimitResult {
  const findings = [...goodputFindings(setUp, limits), ...latencyFindings(setUp, limits)];
  const violations = findings.filter((one) => typeof one === "string");
  const open = findings.filter((one) => typeof one !== "string");
  return {
    violations,
    doubts: open.map(({ isChance: _, ...doubt }) => doubt),
    needsSeeds: violations.length === 0 && open.some(({ isChance }) => isChance),
  };
}

/** Returns the limits as a clause, such as `the goodput of one connection is at least 80 Mbit/s`. */
export const limitsHeldText = ({ minGoodput, maxP99 }: Limits, setUps: readonly Repeats[]): string =>
  [
    minGoodput !== undefined &&
      `the goodput of one ${flowWord(setUps)} is at least ${quantityText(minGoodput / UPLOAD.scale!, UPLOAD)}`,
    maxP99 !== undefined && `the p99 is at most ${quantityText(maxP99 / MS, IDLE_P99)}`,
  ]
    .filter(Boolean)
    .join(", and ");
