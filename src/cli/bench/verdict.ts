/** Gives the verdict of a benchmark, and the lines with which its text and its reports start. */

import { type Doubt, type Judgement, judge, skipped } from "../../lab/verdict.ts";
import { hasLimit, judgeLimits, type Limits, limitsHeldText } from "../../questions/bench/assertions.ts";
import { faultOf, overloadOf } from "../../questions/bench/figures.ts";
import type { VerdictLines } from "../../questions/bench/page/data.ts";
import type { Repeats } from "../../questions/bench/summary.ts";
import { scopedTexts, withScope } from "../../questions/set-ups.ts";
import { wrap } from "../../util/wrap.ts";
import type { Terminal } from "../io/terminal.ts";
import type { ExactResult } from "./exact.ts";
import type { SetUp } from "./set-up.ts";

/** Says whether the path of a set-up works. */
export interface PathResult extends Pick<ExactResult, "parameters" | "from" | "to" | "verdict" | "causes"> {
  readonly figures: object | null;
}

/** The comparison with a baseline. */
export interface Compared {
  readonly isWorse: boolean;
  /** Its outcome as a clause, if the set-ups could be compared. */
  readonly outcome?: string;
  /** The list of changes. */
  readonly text: string;
  readonly doubts: readonly Doubt[];
}

export interface BenchVerdict extends Judgement {
  /** The limits that were missed, as clauses. */
  readonly violations: readonly string[];
  readonly lines: VerdictLines;
}

const WORDS = { true: "works", false: "fails", undecided: "undecided" } as const;

/** Returns a clause if a path is broken. `fault` is what its figures show. */
export function brokenTexts({ figures, verdict, causes }: PathResult, fault: string | null = null): string[] {
  const partly = causes.length > 0 ? "some requests always fail" : null;
  const outcome = figures === null && causes.length > 0 ? "no request succeeds" : (fault ?? partly);
  return outcome === null
    ? []
    : [`the path is broken${verdict === "false" ? "" : " in the lab"}: ${outcome}`];
}

/** `reasons` are clauses. */
export function verdictLines(
  { verdict }: Judgement,
  results: readonly PathResult[],
  [{ flags }]: readonly SetUp[],
  reasons: readonly string[],
): VerdictLines {
  const ends = results.map(({ from, to }) => `${flags.from?.includes(",") ? flags.from : from} -> ${to}`);
  return {
    verdict,
    headline: `${WORDS[verdict]}: ${[...new Set(ends)].join(", ")}`,
    reasons: reasons.map((text) => `${text[0].toUpperCase()}${text.slice(1)}.`),
  };
}

export function printVerdict({ verdict, headline, reasons }: VerdictLines, terminal: Terminal): void {
  const paint = verdict === "false" ? terminal.red : (text: string): string => text;
  const lines = [paint(wrap(headline)), ...reasons.map((text) => wrap(`  ${text}`, "    "))];
  terminal.out(`${lines.join("\n")}\n`);
}

/** Judges each set-up whose path works by the limits. */
function limitFindings(
  summary: readonly Repeats[],
  limits: Limits,
): Pick<BenchVerdict, "violations" | "doubts"> {
  const judged = summary.map((setUp) => ({
    parameters: setUp.parameters,
    ...judgeLimits(setUp, setUp.runs.some((run) => faultOf(run) !== null) ? {} : limits),
  }));
  const doubts = judged.flatMap((one) => one.doubts);
  return {
    violations: scopedTexts(judged, (one) => one.violations).map(withScope),
    doubts: scopedTexts(judged, (one) => one.doubts.map(({ what }) => what)).map((scoped) => ({
      ...doubts.find(({ what }) => what === scoped.text)!,
      what: withScope(scoped),
    })),
  };
}

interface Measurements {
  readonly setUps: readonly SetUp[];
  readonly results: readonly ExactResult[];
  readonly summary: readonly Repeats[];
  /** A clause for each further seed with which the path is broken. */
  readonly brokenSeeds: readonly string[];
}

export function judgeBench(
  { setUps, results, summary, brokenSeeds }: Measurements,
  limits: Limits,
  compared: Compared | null,
): BenchVerdict {
  const faultIn = ({ figures }: ExactResult): string | null => figures && faultOf(figures);
  const broken = scopedTexts(results, (one) => brokenTexts(one, faultIn(one))).map(withScope);
  const overloads = scopedTexts(results, (one) =>
    one.figures === null || faultIn(one) !== null ? [] : overloadOf(one.figures.loaded),
  ).map(withScope);
  const { violations, doubts } = limitFindings(summary, limits);
  // Without an assertion, what is not modelled stays a note. A failed set-up means that another lab was measured.
  const asserts = hasLimit(limits) || compared?.outcome !== undefined;
  const isRefuted =
    compared?.isWorse ||
    violations.length + overloads.length > 0 ||
    results.some(({ verdict }) => verdict === "false");
  const judgement = judge(isRefuted, [
    ...results.flatMap((one) =>
      one.doubts.filter(
        ({ kind }) => asserts || one.causes.length > 0 || faultIn(one) !== null || kind === "failed",
      ),
    ),
    ...doubts,
    ...(hasLimit(limits) ? brokenSeeds : []).map((what) => skipped(what, "run that seed with --seed")),
    ...(compared?.doubts ?? []),
  ]);
  const hasPassed = judgement.verdict === "true";
  const hasFailedCommand = judgement.doubts.some(({ kind }) => kind === "failed");
  const reasons = [
    ...broken,
    ...overloads,
    ...violations,
    ...(hasPassed && hasLimit(limits) ? [limitsHeldText(limits, summary)] : []),
    ...(compared?.outcome === undefined ? [] : [compared.outcome]),
    ...(hasFailedCommand
      ? ["a command of the lab file failed, so the figures may be those of another lab"]
      : []),
  ];
  return { ...judgement, violations, lines: verdictLines(judgement, results, setUps, reasons) };
}
