/** Compares the runs of `--rate A,B`: it names the highest rate that works, and what limits the next. */

import { distinct, groupBy } from "../../util/group-by.ts";
import { rateText } from "../conditions/text.ts";
import { setUpText, variedNames } from "../set-ups.ts";
import { type LoadRun, ratesOf, worstFirst } from "./comparison.ts";
import { callName, callTimeText, failedText, madeCalls } from "./wording.ts";

/** A call that takes this many times as long as at the lower rate has waited for something. */
const SLOWER_CALL = 2;

/** Returns the runs of each set-up, without regard to their rate, with its name. */
export function curvesOf(runs: readonly LoadRun[], mergesSeeds: boolean): [name: string, runs: LoadRun[]][] {
  const names = variedNames(runs).filter((name) => !mergesSeeds || name !== "seed");
  return [...Map.groupBy(runs, ({ parameters }) => setUpText(parameters, names))];
}

/** A call's time includes the calls that it leads to, so the last that has slowed down is the reason. */
function slowedCallText(run: LoadRun, lower: LoadRun | undefined): string | undefined {
  const earlier = new Map((lower?.calls ?? []).map((call) => [callName(call), call]));
  const call = madeCalls(run).findLast(
    (one) => one.meanMs > SLOWER_CALL * (earlier.get(callName(one))?.meanMs || Infinity),
  );
  return (
    call &&
    `The call ${callName(call)} took ${callTimeText(call)}, and ${callTimeText(earlier.get(callName(call))!)} at ${lower!.rate}/s`
  );
}

function limitText(run: LoadRun, lower: LoadRun | undefined): string | undefined {
  const { fullLink: link, outages } = run;
  const [cause] = outages.toSorted((a, b) => b.failed - a.failed).flatMap(({ causes }) => causes);
  const isKnown = cause !== undefined && cause.code !== "unknown";
  if (link === undefined || isKnown) return cause?.message ?? slowedCallText(run, lower);
  return `The link at ${link.at.replace("/host/", "/")} carried ${link.percent}% of its ${rateText(link.bitsPerSecond)}`;
}

function missText(run: LoadRun, lower: LoadRun | undefined): string {
  const place = `At ${run.rate}/s${run.failure === null ? "" : `, with \`${run.failure}\``}`;
  if (run.verdict === "undecided") return `${place}, the result is undecided.`;
  const miss = run.violations[0] ?? run.recovery?.remains[0] ?? failedText(run);
  return `${[`${place}, ${miss}`, limitText(run, lower) ?? []].flat().join(". ")}.`;
}

function conclusionOf(runs: readonly LoadRun[], asserts: boolean): string {
  const isGood = ({ ok, failed }: LoadRun): boolean => ok && (asserts || failed === 0);
  const steps = groupBy(runs, ({ rate }) => `${rate}`).sort(([a], [b]) => a.rate - b.rate);
  const best = steps.findLastIndex((step) => step.every(isGood));
  const goal = asserts ? "met the assertions" : "had no failed request";
  const lower = steps[best]?.[0];
  const missed = worstFirst(steps[best + 1] ?? []).filter((run) => !isGood(run));
  const below = distinct(runs.flatMap((run) => (run.rate < lower?.rate && !isGood(run) ? run.rate : [])));
  const isOpen = runs.some(({ verdict }) => verdict === "undecided");
  const none = isOpen ? "has a decided pass" : asserts ? goal : "was free of failed requests";
  return [
    lower === undefined ? `No rate ${none}.` : `The highest rate that ${goal} is ${lower.rate}/s.`,
    missed.length === 0
      ? "No higher one was tried."
      : missText(missed.find(({ verdict }) => verdict === "false") ?? missed[0], lower),
    ...(below.length > 0
      ? [`The lower ${below.join("/s, ")}/s did not${isOpen ? ", or is undecided" : ""}.`]
      : []),
  ].join(" ");
}

/** Returns a paragraph for each set-up. A rate must work with each seed and each failure. */
export const rateConclusions = (runs: readonly LoadRun[], asserts: boolean): string[] =>
  ratesOf(runs).length < 2
    ? []
    : curvesOf(runs, true).map(([name, own]) => (name && `${name}: `) + conclusionOf(own, asserts));
