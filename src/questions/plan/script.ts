/** Turns a verified plan into the parts of its script, and tries what the script adds to it. script-text.ts writes them. */

import type { Change, Discard, Flow } from "../../check/deployment/deployment.ts";
import { isKind, RULE_KINDS, type Step } from "../../inspect/fix/remedy.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Assessed } from "../../repair/plan/assess.ts";
import { retests } from "../../repair/plan/retests.ts";
import { UNTESTED_OVERLAY } from "../../repair/search.ts";
import { withGuards } from "../../repair/shell/guarded.ts";
import { portTests } from "../../repair/shell/port-test.ts";
import { isDumped, Trial } from "../../repair/trial/trial.ts";
import { failUsage } from "../ends.ts";

/** The point at which the script waits for what the operator changes by hand. */
export interface Handover {
  readonly tests: readonly Flow[];
  /** The titles of the changes that no test covers in full. */
  readonly untested: readonly string[];
}

export interface ScriptItem extends Change {
  /** It follows this item, and covers the manual steps since the previous one. */
  readonly handover?: Handover;
}

export interface Script {
  /** The machines that it calls. The plan is under way while the first one has a record. */
  readonly machines: readonly string[];
  /** The ID of its records. */
  readonly plan: string;
  readonly items: readonly ScriptItem[];
  readonly disruptions: readonly string[];
  readonly discards?: readonly Discard[] | undefined;
  readonly notes: readonly string[];
}

export const isManual = (one: Step): boolean => isKind(one, "gateway", "hardware");

/** A packet may need several gateways and firewalls, so its test follows the last such change. */
const opensPaths = ({ steps }: Change): boolean =>
  steps.every((one) => isKind(one, "gateway", "route", "sysctl", "interface", ...RULE_KINDS));

/** Runs the changes in a trial, without any pause, and adds the handovers. Throws UsageError if one fails. */
function triedItems(
  trial: Trial,
  changes: readonly Change[],
  machines: readonly string[],
  hasDumps: boolean,
): ScriptItem[] {
  let manual: Change[] = [];
  return changes.flatMap((change, i): ScriptItem | [] => {
    const isFinal = change.steps.some((one) => one.isFinal);
    // Dumps have no daemons that would refill their tables.
    const error = isFinal && hasDumps ? null : trial.apply(change.steps);
    if (error !== null && isFinal) return [];
    if (error !== null)
      failUsage(
        `check: the script failed in its own trial, so type the commands of --json instead: ${error}`,
      );
    if (change.steps.some(isManual)) manual.push(change);
    if (manual.length === 0 || (i + 1 < changes.length && opensPaths(changes[i + 1]))) return change;
    const { tests, untested } = portTests(
      trial,
      manual.flatMap(({ admits = [] }) => admits),
      machines,
    );
    const open = manual.filter(({ admits }) => admits?.some((flow) => untested.includes(flow)) ?? true);
    manual = [];
    return { ...change, handover: { tests, untested: open.map(({ title }) => title) } };
  });
}

/** `lab` is the one before the plan, which must be verified. Throws UsageError if the plan cannot be a script. */
export function scriptOf(
  loaded: LoadedLabFile,
  lab: Lab,
  {
    changes = [],
    mesh,
    plan,
    findings,
    duties,
  }: Pick<Assessed, "changes" | "mesh" | "plan" | "findings" | "duties">,
): Script {
  if (
    changes.some(({ steps }) =>
      steps.some(({ standIn, kind }) => standIn !== undefined && kind !== "firewalld"),
    )
  )
    failUsage(
      "check: this plan needs a key that only you have, so it cannot be a script; type the commands of --json",
    );
  const nodes = mesh.nodes.map(({ name }) => name);
  const hasDumps = nodes.some((name) => isDumped(lab, name));
  const hasGuards = changes.some(({ opensJournal }) => opensJournal);
  const trial = new Trial(loaded);
  const [whole] = hasGuards
    ? [changes]
    : withGuards(lab, nodes, null, [changes], trial.deployment()?.protection?.(changes));
  // A script stops at a failure, so it needs none of the tests that precede the deletion of a typed plan's records.
  const all = whole.filter(({ endsJournal }) => !endsJournal);
  const [comparison, opening] = all;
  const machines = comparison.steps.map(({ machine }) => machine);
  const items = triedItems(trial, all, machines, hasDumps);
  const last = retests(trial, { findings, duties }, nodes);
  return {
    machines,
    plan: opening.opensJournal!,
    items: [...items, ...last.changes],
    disruptions: plan.disruptions,
    discards: plan.discards,
    notes: [...plan.notes, ...(items.length < all.length ? [UNTESTED_OVERLAY] : []), ...last.notes],
  };
}
