/** Chooses the answer among the trials of a search: the fix, the causes, and how sure they are. It runs nothing. */

import { type Fault, isKnown, isSameFault } from "../../lab/diagnosis/failure.ts";
import { causeOf } from "../../lab/diagnosis/index.ts";
import { changes, onlyWaits, type Remedy } from "../../lab/diagnosis/remedy.ts";
import type { Cause, CauseCode } from "../../lab/diagnosis/types.ts";
import type { Fix } from "./types.ts";

/** A fault, and the remedy that is tried for it. */
export interface Move {
  readonly fault: Fault;
  readonly remedy: Remedy;
  /**
   * A `detector` named the fault, it is an `unusual` or an ordinary `suspect`, or `check` found it after the other moves.
   * A `root` would explain the failure better than those, and a `rival` would only compete with them.
   */
  readonly basis: "detector" | "unusual" | "suspect" | "check" | "root" | "rival";
}

/** The result of one trial. */
export interface Outcome extends Pick<Fix, "verified" | "breaks" | "opens" | "notes"> {
  readonly moves: readonly Move[];
  /** The faults of the request, or of its first repetition that failed. */
  readonly faults: readonly Fault[];
  /** Why the moves must not be offered, as a clause. */
  readonly harm?: string | undefined;
}

export const ROUTING: readonly CauseCode[] = ["no-route", "no-neighbour", "link-down", "subnet-overlap"];

/** Reports whether a fault only names where a packet ended. Whatever sent it there can be the real one. */
export const isEndOfPath = ({ code }: Fault): boolean =>
  /^(firewall|no-(route|neighbour|listener)|forwarding-off|rp-filter|hairpin|nat-no-mapping|unknown)$/.test(
    code,
  );

export const isExperiment = ({ basis }: Move): boolean => basis !== "detector" && basis !== "check";

const objectsOf = ({ remedies }: Fault) => remedies[0]?.steps.map((one) => one.kind + one.object).join();

/** Reports whether two faults are the same setting or the same table, seen in two ways. */
export const agree = (a: Fault, b: Fault): boolean =>
  a.machine === b.machine &&
  (objectsOf(a) === objectsOf(b) ||
    (ROUTING.includes(a.code) && ROUTING.includes(b.code)) ||
    (a.code === b.code && a.code !== "firewall"));

/** The first criterion that differs decides, and the higher value wins. Among equals, the earliest trial wins. */
const CRITERIA: readonly ((outcome: Outcome) => number | boolean)[] = [
  ({ verified }) => verified,
  ({ moves }) => moves[0].basis !== "rival",
  ({ harm }) => harm === undefined,
  ({ faults }) => faults.length === 0,
  ({ breaks }) => -breaks.length,
  ({ moves, harm }) => moves[0].basis === "root" && harm === undefined,
  ({ verified, moves }) => verified && moves.every(({ remedy }) => onlyWaits(remedy)),
  // The shortest fix, or the partial one that got furthest.
  ({ verified, moves }) => (verified ? -moves.length : moves.length),
];

export const bestOf = <T extends Outcome>(outcomes: Iterable<T>): T | undefined =>
  [...outcomes].sort((a, b) => CRITERIA.map((of) => Number(of(b)) - Number(of(a))).find(Boolean) ?? 0)[0];

/** Reports whether a fault is that of an earlier move again, or may be its doing, such as a container that it detached. */
function followsFrom(fault: Fault, { fault: earlier, remedy }: Move): boolean {
  const isOfWorkload = fault.remedies.every((one) => changes(one, "workload", "daemon"));
  if (fault.needsProbes || (remedy.disruption && fault.code !== earlier.code && isOfWorkload)) return true;
  if (fault.machine !== earlier.machine) return false;
  if (fault.drop !== undefined) return fault.drop.rule === earlier.drop?.rule;
  return isSameFault(fault, earlier) || (fault.code === "no-route" && changes(remedy, "route", "interface"));
}

/** Joins a root with the `first` fault that the packets met. */
function behind(root: Fault, first: Fault): Fault {
  if (!isEndOfPath(first) && first.code !== root.code)
    return { ...first, doubt: `the fix may only avoid this cause. ${root.message}` };
  const message = isKnown(first) ? `${root.message}. The result: ${first.message}` : root.message;
  const doubt = root.doubt ?? (agree(first, root) ? first.doubt : undefined);
  return { ...root, message, evidence: first.evidence, doubt };
}

/** Returns the causes of a request that met the faults `first`, and the trial to offer as its fix. */
export function conclude(
  first: readonly Fault[],
  outcomes: readonly Outcome[],
): { causes: Cause[]; fix: Outcome | null } {
  const best = bestOf(outcomes);
  // Waiting tests no cause, and what `check` adds did not stop the request.
  const moves = best?.moves.filter(({ basis, remedy }) => basis !== "check" && !onlyWaits(remedy)) ?? [];
  const isOwn = (fault: Fault, i: number) => !moves.slice(0, i).some((move) => followsFrom(fault, move));
  const remaining = best === undefined || best.verified ? [] : best.faults;
  const left = remaining.filter((one) => isKnown(one) && !one.needsProbes && isOwn(one, moves.length));
  if (best === undefined || moves.length === 0)
    return {
      causes: (left.length > 0 ? left : first).map(causeOf),
      fix: best?.verified && !best.harm ? best : null,
    };
  const isOther = ({ fault }: Move) => !moves.some((move) => agree(move.fault, fault));
  const rivals = outcomes
    .filter((other) => other.verified && other.moves.every(isOther))
    .map(({ moves: [{ fault }] }) => `${fault.code} on ${fault.machine}: ${fault.message}`)
    .map((text) => `the command also works after a change against another cause, ${text}`);
  const tested = moves.flatMap((move, i): Cause[] => {
    const fault = move.basis === "root" ? behind(move.fault, first[0]) : move.fault;
    // The moves after an experiment may only repair what it broke.
    const isAlone =
      !isExperiment(move) || moves.slice(i).every((next) => next.fault.code === move.fault.code);
    const isSure = best.verified && isAlone && rivals.length === 0 && !fault.needsProbes && !fault.doubt;
    const remarks = [
      fault.doubt,
      move.remedy.effect === "admits" &&
        "an ACCEPT in front of the drop proves only where the packet was dropped, not that the rule is wrong",
      ...(i === 0 ? new Set(rivals) : []),
      i === 0 && best.harm && `a change against this cause is not offered, because ${best.harm}`,
    ];
    const evidence = [...fault.evidence, ...remarks.flatMap((remark) => remark || [])];
    return isOwn(fault, i)
      ? [{ ...causeOf(fault), evidence, certainty: isSure ? "confirmed" : "suspected" }]
      : [];
  });
  return { causes: [...tested, ...left.map(causeOf)], fix: best.harm ? null : best };
}
