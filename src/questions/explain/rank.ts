/** Chooses the answer among the trials of a search: the fix, the causes, and how sure they are. It runs nothing. */

import { causeOf } from "../../inspect/command/faults.ts";
import { type Fault, isKnown, isSameCause, withRejectedCorrection } from "../../inspect/failure/failure.ts";
import { changes, isKind, onlyWaits, RULE_KINDS } from "../../inspect/fix/remedy.ts";
import type { Cause, CauseCode } from "../../inspect/types.ts";
import { bestOf } from "../../repair/search.ts";
import { isExperiment, type Move, type Outcome } from "../../repair/trial/goal.ts";

export const ROUTING: readonly CauseCode[] = ["no-route", "no-neighbour", "link-down", "subnet-overlap"];

/** Reports whether a fault only names where a packet ended. Whatever sent it there can be the real one. */
export const isEndOfPath = ({ code }: Fault): boolean =>
  /^(firewall|no-(route|neighbour|listener)|forwarding-off|rp-filter|hairpin|nat-no-mapping|unknown)$/.test(
    code,
  );

/** Two routing faults of one machine are no rivals: an address, a route and a policy rule all make its routing decision. */
export const isSameDecision = (a: Fault, b: Fault): boolean =>
  isSameCause(a, b) || (a.machine === b.machine && ROUTING.includes(a.code) && ROUTING.includes(b.code));

/** Reports whether a fault is that of an earlier move again, or may be its doing, such as a container that it detached. */
function followsFrom(fault: Fault, { fault: earlier, remedy }: Move): boolean {
  const isOfWorkload = fault.remedies.every((one) => changes(one, "workload", "daemon"));
  if (fault.needsProbes || (remedy.disruption && fault.code !== earlier.code && isOfWorkload)) return true;
  // The unchanged lab may not have the route that such a fault describes.
  const isRerouted = remedy.steps.some(
    (one) => one.machine === fault.machine && isKind(one, "route", "interface"),
  );
  return isSameCause(fault, earlier) || (fault.object.kind === "route" && isRerouted);
}

const rivalCause = (rival: Fault): Cause => ({
  ...causeOf(rival),
  evidence: ["this correction also cures the request, but what it opens and closes was not measured"],
});

/** Returns the other corrections that cure the request, but have failed the gate. */
function candidatesOf(outcomes: readonly Outcome[], best: Outcome): Record<"likelier" | "others", Outcome[]> {
  const failed = outcomes.filter(
    ({ verified, harm, moves }) =>
      verified &&
      harm &&
      moves.length === 1 &&
      moves[0].basis === "correction" &&
      !best.moves.some(({ fault }) => fault.correction && isSameCause(fault, moves[0].fault)),
  );
  const all = failed.filter(
    (one) => failed.find(({ moves }) => isSameCause(moves[0].fault, one.moves[0].fault)) === one,
  );
  // A line that serves no machine of the lab is a likelier mistake than whatever a harmless fix gets around.
  const isCertain = best.moves.some(
    ({ fault }) => fault.correction !== undefined && fault.doubt === undefined,
  );
  const likelier = all.filter(
    (one) =>
      !isCertain &&
      one.moves[0].remedy.effect === "corrects" &&
      outcomes.indexOf(one) < outcomes.indexOf(best),
  );
  return { likelier, others: all.filter((one) => !likelier.includes(one)) };
}

/** Describes the trials that cure the request without any of the `moves`. */
function rivalsOf(outcomes: readonly Outcome[], moves: readonly Move[]): string[] {
  const isOther = ({ fault }: Move) => !moves.some((move) => isSameDecision(move.fault, fault));
  return outcomes
    .filter((other) => other.verified && other.moves.every(isOther))
    .filter(({ harm, moves: [{ basis }] }) => !harm || basis !== "correction")
    .map(({ moves: [{ fault }] }) => `${fault.code} on ${fault.machine}: ${fault.message}`)
    .map((text) => `the command also works after a change against another cause, ${text}`);
}

const candidateCause = ({ moves, harm }: Outcome, locate: (fault: Fault) => Fault): Cause => ({
  ...causeOf(withRejectedCorrection(locate(moves[0].fault))),
  evidence: [`this correction is not offered, because ${harm}`],
});

// A cause is confirmed if its trial is a proof, it is the only explanation, and its object cannot be right as it is.

/** The request worked, and the gate accepted the change. A detector's remedy for a provider is rejected only for its owner. */
const isProof = ({ verified, harm, moves, isUnmeasured }: Outcome): boolean =>
  verified &&
  !isUnmeasured &&
  (!harm || moves.every(({ basis, remedy }) => basis === "detector" && remedy.thirdParty !== undefined));

/** No other change cures the request, and no unseen fault lies behind this one. The `later` moves may only repair what an experiment broke. */
function isOnlyExplanation(fault: Fault, [move, ...later]: readonly Move[], hasRival: boolean): boolean {
  if (hasRival || fault.rivals || fault.needsProbes) return false;
  return (
    move.basis === "proven" ||
    !isExperiment(move) ||
    later.every((next) => next.fault.code === move.fault.code)
  );
}

/** The object may have a purpose. A provider is right to drop packets with a source of another network. */
const mayBeRight = ({ code, doubt }: Fault, { remedy }: Move): boolean =>
  Boolean(doubt) || (code === "rp-filter" && remedy.thirdParty !== undefined);

/** Joins a root with the `first` fault that the packets met. */
function behind(root: Fault, first: Fault): Fault {
  if (!isEndOfPath(first) && first.code !== root.code)
    return { ...first, doubt: `the fix may only avoid this cause. ${root.message}` };
  const message = isKnown(first) ? `${root.message}. The result: ${first.message}` : root.message;
  const doubt = root.doubt ?? (isSameDecision(first, root) ? first.doubt : undefined);
  return { ...root, message, evidence: first.evidence, doubt };
}

/** Returns the causes of a request that met the faults `first`, and the trial to offer as its fix. The `bans` among them always appear. */
export function conclude<Tried extends Outcome>(
  first: readonly Fault[],
  outcomes: readonly Tried[],
  locate: (fault: Fault) => Fault = (fault) => fault,
  bans: readonly Fault[] = [],
): { causes: Cause[]; fix: Tried | null; rivals?: string[] } {
  const best = bestOf(outcomes);
  // Waiting tests no cause, and what `check` adds did not stop the request.
  const moves = best?.moves.filter(({ basis, remedy }) => basis !== "check" && !onlyWaits(remedy)) ?? [];
  const isOwn = (fault: Fault, i: number) => !moves.slice(0, i).some((move) => followsFrom(fault, move));
  const remaining = best === undefined || best.verified ? [] : best.faults;
  const left = remaining.filter((one) => isKnown(one) && !one.needsProbes && isOwn(one, moves.length));
  if (best === undefined || moves.length === 0)
    return {
      causes: (left.length > 0 ? left : first).map(locate).map(causeOf),
      fix: best?.verified && !best.harm ? best : null,
    };
  const rivals = rivalsOf(outcomes, moves);
  const isOpenedInVain = ({ code }: Fault): boolean =>
    code === "no-listener" && changes(moves.at(-1)!.remedy, ...RULE_KINDS);
  const { likelier, others } = candidatesOf(outcomes, best);
  // Of two equally likely lines, the gate only shows which is safer to change.
  const isDisputed = others.some(({ moves: [{ fault }] }) =>
    fault.rivals?.some((rival) => moves.some((move) => isSameCause(move.fault, rival))),
  );
  const hasRival = rivals.length > 0 || likelier.length > 0 || isDisputed;
  const tested = moves.flatMap((move, i): Cause[] => {
    const fault = locate(move.basis === "root" ? behind(move.fault, first[0]) : move.fault);
    const isSure =
      isProof(best) && isOnlyExplanation(fault, moves.slice(i), hasRival) && !mayBeRight(fault, move);
    const remarks = [
      // The notes of the fix have the doubt of a correction.
      !fault.correction && fault.doubt,
      move.remedy.effect === "admits" &&
        "an ACCEPT in front of the drop proves only where the packet was dropped, not that the rule is wrong",
      ...(i === 0 ? new Set(rivals) : []),
      i === 0 && best.harm && `a change against this cause is not offered, because ${best.harm}`,
    ];
    const evidence = [...fault.evidence, ...remarks.flatMap((remark) => remark || [])];
    return move.basis === "design" || move.basis === "correction" || isOwn(fault, i)
      ? [
          {
            ...causeOf(best.harm ? withRejectedCorrection(fault) : fault),
            evidence,
            certainty: isSure ? "confirmed" : "suspected",
          },
          ...(fault.rivals ?? []).map(locate).map(rivalCause),
        ]
      : [];
  });
  return {
    causes: [
      ...likelier.map((one) => candidateCause(one, locate)),
      ...tested,
      ...left.map(causeOf),
      ...others.map((one) => candidateCause(one, locate)),
      ...bans
        .filter((ban) => ![...moves.map(({ fault }) => fault), ...left].some((one) => isSameCause(one, ban)))
        .map(locate)
        .map(causeOf),
    ],
    // To admit a request that nothing serves would only leave a port open.
    fix: best.harm || remaining.some(isOpenedInVain) ? null : best,
    rivals: [...new Set(rivals)],
  };
}
