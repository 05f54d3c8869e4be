/** Explains why a command fails: what was observed, the causes and how sure they are, and a fix. */

import { dumpedStateOn } from "../../lab/check/dumped-state.ts";
import { RECOLLECT, skipped } from "../../lab/check/finding.ts";
import { isMistyped } from "../../lab/diagnosis/command-line.ts";
import { commandsOf } from "../../lab/diagnosis/remedy.ts";
import { factsOf, isBroadcast } from "../../lab/diagnosis/trail.ts";
import type { LoadedLabFile } from "../../lab/file/run.ts";
import { gapsOf, gapText } from "../../lab/import/gaps.ts";
import { type Doubt, judge } from "../../lab/verdict.ts";
import { UsageError } from "../../util/errors.ts";
import { Baseline } from "./baseline.ts";
import { persistenceOf } from "./persistence.ts";
import { isOneRule, plannedFix } from "./planned.ts";
import { conclude, type Outcome } from "./rank.ts";
import { tryRivals } from "./rivals.ts";
import { Search } from "./search.ts";
import type { ExplainProgress, Explanation, Fix, Request } from "./types.ts";

/** Returns a doubt for each dump without its firewall rules. */
const firewallGaps = ({ spec }: LoadedLabFile): Doubt[] =>
  spec.machines.flatMap(({ name, imported }) =>
    (imported === undefined ? [] : gapsOf(imported.dump))
      .filter(({ section }) => section === "iptables" || section === "nft")
      .map((gap) => skipped(`the dump of ${name} lacks its ${gapText(gap)}`, RECOLLECT)),
  );

function fixOf({ moves, verified, breaks, opens, notes, faults }: Outcome): Fix {
  const remedies = moves.map(({ remedy }) => remedy);
  const repeats = verified
    ? faults.map(({ message }) => `A repetition of the command failed. ${message}.`)
    : [];
  return {
    commands: remedies.flatMap(commandsOf),
    verified,
    disruptions: [...new Set(remedies.flatMap(({ disruption }) => disruption ?? []))],
    breaks,
    opens,
    notes: [...notes, ...repeats],
    persistence: persistenceOf(remedies),
  };
}

/**
 * Runs a lab file and then `request`, and explains the result. Throws ScenarioError for a bad lab file, UsageError for
 * a mistyped command, and NotModelledError.
 */
export function explainRequest(
  loaded: LoadedLabFile,
  request: Request,
  onProgress: (progress: ExplainProgress) => void = () => {},
  onNote: (note: string) => void = () => {},
  onPlanning: (text: string) => void = () => {},
): Explanation {
  const baseline = new Baseline(loaded, request);
  const { trial, attempt } = baseline;
  const { result, faults, doubts } = attempt;
  for (const note of trial.notes) onNote(note);
  const { status, text: output } = result;
  if (isMistyped(result)) throw new UsageError((result.misuse ?? output).trim().split("\n")[0], 2);
  const isObserved = faults.length > 0 && trial.lab.doubts("failed", trial.since).length === 0;
  const isRefuted = isObserved && faults[0].undecided === undefined;
  const hasDumps = loaded.spec.machines.some(({ imported }) => imported);
  const requests = hasDumps ? attempt.trails(attempt.command.machine).map((trail) => trail.request) : [];
  const state = dumpedStateOn(trial.lab, requests);
  // Beside a proven cause, a full table is a second problem.
  const warnings = [...(isRefuted ? state.doubts.map(({ what }) => what) : []), ...state.warnings];
  const judgement = judge(isRefuted, [
    ...state.doubts,
    ...doubts,
    ...trial.lab.doubts("delivered", trial.since),
    ...firewallGaps(loaded),
  ]);
  const trails = isObserved ? faults[0].trails?.filter((trail) => !isBroadcast(trail)) : [];
  const observed = {
    ok: faults.length === 0,
    ...judgement,
    facts: [...new Set(trails?.flatMap(factsOf))],
    ...(warnings.length > 0 && { warnings }),
  };
  if (!isRefuted) return { ...observed, causes: [], fix: null, status, output, tries: 0 };
  const withPlan = (tries: number): Explanation | null => {
    const planned = plannedFix(loaded, baseline, faults, onPlanning);
    return planned && { ...observed, ...planned, status, output, tries: tries + 1 };
  };
  const isNarrow = isOneRule(trial.lab, faults[0]);
  const early = isNarrow ? null : withPlan(0);
  if (early !== null) return early;
  const search = new Search(baseline, onProgress);
  search.extend([], attempt);
  search.simplify();
  tryRivals(search);
  const { causes, fix } = conclude(faults, search.finish());
  const found = { ...observed, causes, fix: fix && fixOf(fix), status, output, tries: search.tries };
  return (isNarrow && !found.fix?.verified && withPlan(search.tries)) || found;
}
