/** `load --baseline`: compares each run with the same run of an earlier `meshwire load --json`. */

import { type Doubt, skipped } from "../../lab/verdict.ts";
import {
  type Baseline,
  type Change,
  changeOf,
  correctionDoubts,
  DEFAULT_TOLERANCE_PERCENT,
  excused,
  matchSetUps,
  mismatchDoubts,
  parseRuns,
  REMEDY,
} from "../../questions/bench/baseline.ts";
import { baselineText } from "../../questions/bench/baseline-text.ts";
import { type Figure, valueAt } from "../../questions/bench/figures.ts";
import { RANKS } from "../../questions/bench/request.ts";
import { type LoadRun, longestMs, runName, staysDown } from "../../questions/load/comparison.ts";
import { type Parameterized, variedNames } from "../../questions/set-ups.ts";
import { countInterval } from "../../util/count-interval.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import { shortList } from "../../util/list-text.ts";
import { readText } from "../io/files.ts";
import type { LoadFlags } from "./job.ts";

const FIGURES: readonly Figure[] = [
  { key: "failed", label: "Failed requests" },
  { key: "outageMs", label: "Longest outage", unit: "s", scale: 1000 },
  { key: "backMs", label: "Time until everything is back", unit: "s", scale: 1000 },
  ...RANKS.map((rank) => ({ key: `requestMs.p${rank}`, label: `Latency p${rank}`, unit: "ms" })),
].map((figure) => ({ ...figure, kind: "Network" }));

/** The JSON paths of the numbers that every release has written. */
const REQUIRED = [
  ...RANKS.map((rank) => `requestMs.p${rank}`),
  ...["failed", "outages.length", "backends.length", "timeline.0.sent", "timeline.0.endMs"],
];
/** The revision of TCP in 2.1, whose results have the key `wan`, but do not state it. */
const REVISION_OF_2_1 = 3;

/** The runs of one set-up at one rate. */
interface Stored extends Parameterized {
  readonly runs: readonly LoadRun[];
}

export type LoadBaseline = Baseline<Stored> & {
  readonly setUps: readonly string[];
  readonly variesParameters: boolean;
};

export interface Compared {
  readonly isWorse: boolean;
  /** Its outcome as a clause, if the runs could be compared. */
  readonly outcome?: string;
  /** The list of changes. */
  readonly text: string;
  /** The worse figures as sentences, for a report. */
  readonly changes?: readonly string[];
  readonly doubts: readonly Doubt[];
}

/** Earlier releases did not write the rate, which follows from the first interval. */
const upgraded = (run: LoadRun): LoadRun => ({
  ...run,
  rate: run.rate ?? (1000 * run.timeline[0].sent) / run.timeline[0].endMs,
  tcpRevision: run.tcpRevision ?? (run.wan === undefined ? 0 : REVISION_OF_2_1),
});

type SetUp = Pick<LoadRun, "parameters" | "rate" | "setUp">;

/** A rate that was derived from times is only this exact. */
const keyOf = ({ parameters, rate }: SetUp): Parameterized => ({
  parameters: { ...parameters, "--rate": Number(rate.toPrecision(4)) },
});

/** Throws UsageError for a bad file, and for a set-up without a result. */
export function readLoadBaseline(file: string, jobs: readonly SetUp[]): LoadBaseline {
  const runs = parseRuns<LoadRun>(readText(file), file, "load", (run) =>
    REQUIRED.find((key) => typeof valueAt(run, key) !== "number"),
  ).map(upgraded);
  const stored = groupBy(runs, (run) => JSON.stringify(keyOf(run))).map((own) => ({
    ...keyOf(own[0]),
    runs: own,
  }));
  const setUps = distinct(jobs, ({ setUp }) => setUp);
  return {
    ...matchSetUps(stored, file, setUps.map(keyOf), "--set and --rate"),
    setUps: setUps.map(({ setUp }) => setUp),
    variesParameters: variedNames(runs).length > 0,
  };
}

function figuresOf(run: LoadRun) {
  const { failed, lostAtRandom = 0, recovery, conditions } = run;
  const isLossy = conditions?.links?.some(({ loss }) => loss > 0);
  const byChance = countInterval(lostAtRandom).map((count) => failed - lostAtRandom + count);
  // With one seed, a lab without random links always gives the same figures.
  const isRandom = conditions?.links?.some(({ loss, jitterMs, reorder }) => loss + jitterMs + reorder > 0);
  return {
    ...run,
    outageMs: longestMs(run),
    backMs: recovery?.afterMs ?? undefined,
    requestMs: failed === run.sent ? undefined : run.requestMs,
    intervals: {
      ...(isRandom && run.intervals),
      ...(isLossy && { failed: [byChance[0], byChance[1]] as const }),
    },
  };
}

function changesOf(before: LoadRun, now: LoadRun, percent: number): Change[] {
  const [old, own] = [before, now].map(figuresOf);
  const changes = FIGURES.filter(({ key }) => [old, own].every((run) => valueAt(run, key) !== undefined))
    .flatMap((figure) => changeOf(figure, old, own, percent))
    .map((change) => excused(change, before, now));
  // These are faults, so the tolerance does not apply.
  if (staysDown(now) && !staysDown(before))
    changes.push({ isWorse: true, text: "Requests no longer recover" });
  // A task that is replaced adds a name, and no backend.
  const [had, has] = [before, now].map(({ backends, events }) => (events?.length ? null : backends.length));
  if (had !== null && has !== null && has < had)
    changes.push({ isWorse: true, text: `Backends that answer: ${had} -> ${has}` });
  return changes;
}

const loadText = (run: LoadRun): string =>
  `${keyOf(run).parameters["--rate"]}/s for ${run.timeline.at(-1)!.endMs / 1000}s`;

/** Returns a doubt if the earlier load was another. One that fails from the start ends early. */
function otherLoadDoubts(pairs: readonly (readonly [LoadRun, LoadRun])[], file: string): Doubt[] {
  if (pairs.some(([before, now]) => (before.queryHash ?? now.queryHash) !== now.queryHash))
    return [skipped(`${file} was measured with another query in its URL`, `use the same URL, or ${REMEDY}`)];
  const pair = pairs.find(([before, now]) => !now.failsFromStart && loadText(before) !== loadText(now));
  if (pair === undefined) return [];
  const what = `${file} was measured at ${loadText(pair[0])}, and this run at ${loadText(pair[1])}`;
  return [skipped(what, `use the same --rate and --duration, or ${REMEDY}`)];
}

function chanceDoubts(changes: readonly Change[], file: string): Doubt[] {
  const what = `a figure is worse than in ${file}, but too few requests show whether that is chance`;
  return changes.some(({ isChance, isHigher }) => isChance && isHigher)
    ? [skipped(what, "use a longer --duration for both runs")]
    : [];
}

export function compareLoad(baseline: LoadBaseline, all: readonly LoadRun[], flags: LoadFlags): Compared {
  const { tolerance = DEFAULT_TOLERANCE_PERCENT } = flags;
  const file = flags.baseline!;
  const earlier = ({ setUp, failure }: LoadRun): LoadRun | undefined =>
    baseline.runs[baseline.setUps.indexOf(setUp)].runs.find((one) => (one.failure ?? null) === failure);
  const runs = all.filter(earlier);
  const pairs = runs.map((run) => [earlier(run)!, run] as const);
  const unknown = all.filter((run) => !earlier(run)).map((run) => `\`${runName(run) || "no failure"}\``);
  const missing =
    unknown.length === 0 ? [] : [skipped(`${file} has no run with ${shortList(unknown)}`, REMEDY)];
  const mismatches = [
    ...mismatchDoubts({ ...baseline, runs: pairs.map(([before]) => before) }, runs, file),
    ...otherLoadDoubts(pairs, file),
  ];
  if (mismatches.length > 0 || runs.length === 0)
    return { isWorse: false, text: "", doubts: [...mismatches, ...missing] };
  const changes = pairs.map(([before, now]) => changesOf(before, now, tolerance));
  // With --set or --rate, the user has chosen what to compare.
  const isChosen = flags.set !== undefined || (flags.rate !== undefined && !baseline.variesParameters);
  return {
    isWorse: changes.flat().some(({ isWorse }) => isWorse),
    changes: runs.flatMap((run, i) =>
      changes[i].flatMap(({ isWorse, text }) =>
        isWorse ? `${[runName(run), text].filter(Boolean).join(": ")}.` : [],
      ),
    ),
    ...baselineText(runs.map(runName), changes, file, tolerance, "the load"),
    doubts: [
      ...correctionDoubts(changes.flat(), file),
      ...chanceDoubts(changes.flat(), file),
      ...missing,
      ...(isChosen ? [] : baseline.doubts),
    ],
  };
}
