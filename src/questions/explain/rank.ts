/** Chooses the answer among the trials of a search: the fix, the causes, and how sure they are. It runs nothing. */

import { causeOf } from "../../inspect/command/faults.ts";
import { type Fault, isKnown, isSameCause, withRejectedCorrection } from "../../inspect/failure/failure.ts";
import { changes, isKind, onlyWaits, RULE_KINDS } from "../../inspect/fix/remedy.ts";
import type { Cause, CauseCode } from "../../inspect/types.ts";
import { changeText } from "../../repair/rejections.ts";
import { bestOf } from "../../repair/search.ts";
import { isExperiment, type Move, type Outcome } from "../../repair/trial/goal.ts";
import { distinct } from "../../util/group-by.ts";
import type { Explanation } from "./types.ts";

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

/** Returns a cause that no trial confirms, with its own doubt, or else `doubt`. */
const suspected = (fault: Fault, doubt?: string): Cause => ({
  ...causeOf(fault),
  ...((fault.doubt ?? doubt) && { doubt: fault.doubt ?? doubt }),
  ...(fault.advice && { advice: fault.advice }),
});

const alternative = (cause: Cause): Cause => ({ ...cause, isAlternative: true });

const rivalCause = (rival: Fault): Cause => ({
  ...alternative(suspected(rival, "another correction works too")),
  evidence: ["the effects of this correction were not examined"],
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

/** Returns the faults of the trials that cure the request without any of the `moves`. */
function rivalsOf(outcomes: readonly Outcome[], moves: readonly Move[]): Fault[] {
  const isOther = ({ fault }: Move) => !moves.some((move) => isSameDecision(move.fault, fault));
  return outcomes
    .filter((other) => other.verified && other.moves.every(isOther))
    .filter(({ harm, moves: [{ basis }] }) => !harm || basis !== "correction")
    .map(({ moves: [{ fault }] }) => fault);
}

const rivalText = ({ code, machine, message }: Fault): string =>
  `the command also works after a change against another cause, ${code} on ${machine}: ${message}`;

const candidateCause = ({ moves, harm }: Outcome, locate: (fault: Fault) => Fault): Cause => ({
  ...alternative(causeOf(withRejectedCorrection(locate(moves[0].fault)))),
  doubt: `its correction has a cost: ${harm}`,
  evidence: [`this correction has a cost: ${harm}`],
});

// A cause is confirmed if its trial is a proof, it is the only explanation, and its object cannot be right as it is.

/**
 * The request worked. A veto says that the change is wrong, and not the cause. But a guess has no other evidence than its
 * change, and a line on which working traffic relies is no certain mistake.
 */
const isProof = ({ verified, harm, rule, moves, isUnmeasured }: Outcome): boolean =>
  verified &&
  !isUnmeasured &&
  (!harm ||
    moves.every(
      ({ basis, fault }) =>
        !isExperiment({ basis }) &&
        (!fault.correction || (fault.correction.present !== null && rule !== "working-traffic")),
    ));

const rivalPlace = ({ file, line, machine }: Fault): string =>
  file === undefined ? `a change on ${machine}` : `a change of ${file}:${line}`;

/**
 * Returns why a move does not confirm its fault, as a clause. `rival` also cures the request, and the `later` moves may
 * only repair what an experiment broke. A provider is right to drop packets with a source of another network.
 */
function doubtOf(
  fault: Fault,
  best: Outcome,
  [move, ...later]: readonly Move[],
  rival?: Fault,
): string | undefined {
  if (fault.doubt) return fault.doubt;
  if (rival !== undefined) return `${rivalPlace(rival)} works too`;
  if (!best.verified) return "the request still fails after a change against it";
  if (best.isUnmeasured) return "the effects of its fix were not examined";
  if (!isProof(best)) return "the only change that cures the request has a cost";
  if (fault.needsProbes) return "it can be the result of blocked control traffic";
  if (fault.code === "rp-filter" && move.remedy.thirdParty !== undefined)
    return "a provider is right to drop a source of another network";
  const isAlone =
    move.basis === "proven" ||
    !isExperiment(move) ||
    later.every((next) => next.fault.code === move.fault.code);
  return isAlone ? undefined : "the request also needs changes of another kind";
}

/** Joins a root with the `first` fault that the packets met. */
function behind(root: Fault, first: Fault): Fault {
  if (!isEndOfPath(first) && first.code !== root.code)
    return { ...first, doubt: `the fix changes another object. ${root.message}` };
  const message = isKnown(first) ? `${root.message}. The result: ${first.message}` : root.message;
  const doubt = root.doubt ?? (isSameDecision(first, root) ? first.doubt : undefined);
  return { ...root, message, evidence: first.evidence, doubt };
}

const ACCEPTED_IN_FRONT = "the trial put an ACCEPT in front of the drop, and left the rule itself as it is";

const pathLines = (faults: readonly Fault[]): string[] =>
  faults.flatMap(({ trails = [] }) => trails.flatMap(({ evidence = [] }) => evidence));

interface Conclusion<Tried> extends Pick<Explanation, "obstacle" | "rivals"> {
  readonly causes: Cause[];
  readonly fix: Tried | null;
  readonly repeated: readonly string[];
}

/** Returns why the best trial is no fix, as a clause. */
function obstacleOf({ harm, verified, faults, moves }: Outcome, last: Move | undefined): string | undefined {
  if (harm)
    return `${changeText(moves)} would ${verified ? "cure the request" : "remove this cause"}, but ${harm}`;
  const isOpenedInVain =
    !verified &&
    last &&
    changes(last.remedy, ...RULE_KINDS) &&
    faults.some(({ code }) => code === "no-listener");
  return isOpenedInVain
    ? "nothing listens behind the rule, so a change would only leave a port open"
    : undefined;
}

/** Returns the causes of a request that met the faults `first`, and the trial to offer as its fix. The `bans` among them always appear. */
export function conclude<Tried extends Outcome>(
  first: readonly Fault[],
  outcomes: readonly Tried[],
  locate: (fault: Fault) => Fault = (fault) => fault,
  bans: readonly Fault[] = [],
): Conclusion<Tried> {
  const best = bestOf(outcomes);
  // Waiting tests no cause, and what `check` adds did not stop the request.
  const moves = best?.moves.filter(({ basis, remedy }) => basis !== "check" && !onlyWaits(remedy)) ?? [];
  const isOwn = (fault: Fault, i: number) => !moves.slice(0, i).some((move) => followsFrom(fault, move));
  const remaining = best === undefined || best.verified ? [] : best.faults;
  const left = remaining.filter((one) => isKnown(one) && !one.needsProbes && isOwn(one, moves.length));
  const obstacle = best && obstacleOf(best, moves.at(-1));
  const faults = moves.map(({ fault }) => fault);
  const repeated = pathLines([...first, ...faults, ...left]);
  if (best === undefined || moves.length === 0)
    return {
      causes: (left.length > 0 ? left : first).map((one) => suspected(locate(one))),
      fix: best?.verified && !best.harm ? best : null,
      ...(obstacle && { obstacle }),
      repeated,
    };
  const rivals = rivalsOf(outcomes, moves);
  const { likelier, others } = candidatesOf(outcomes, best);
  // Of two equally likely lines, the gate only shows which is cheaper to change.
  const disputed = others.filter(({ moves: [{ fault }] }) =>
    fault.rivals?.some((rival) => faults.some((one) => isSameCause(one, rival))),
  );
  const competing = [...rivals, ...[...likelier, ...disputed].map((one) => one.moves[0].fault)];
  const rejection = best.harm && `a change against this cause has a cost: ${best.harm}`;
  const tested = moves.flatMap((move, i): Cause[] => {
    const fault = locate(move.basis === "root" ? behind(move.fault, first[0]) : move.fault);
    if (move.basis !== "design" && move.basis !== "correction" && !isOwn(fault, i)) return [];
    const [rival] = [...(fault.rivals ?? []), ...competing];
    const doubt = doubtOf(fault, best, moves.slice(i), rival && locate(rival));
    const remarks = [
      // The notes of the fix have the doubt of a correction.
      !fault.correction && fault.doubt,
      doubt && move.remedy.effect === "admits" && ACCEPTED_IN_FRONT,
      ...(i === 0 ? new Set(rivals.map(rivalText)) : []),
      i === 0 && rejection,
    ].flatMap((remark) => remark || []);
    repeated.push(...remarks);
    const cause: Cause = {
      ...suspected(best.harm ? withRejectedCorrection(fault) : fault, doubt),
      evidence: [...fault.evidence, ...remarks],
      certainty: doubt === undefined ? "confirmed" : "suspected",
    };
    return [
      best.harm && doubt ? alternative(cause) : cause,
      ...(fault.rivals ?? []).map(locate).map(rivalCause),
    ];
  });
  const candidates = [likelier, others].map((some) => some.map((one) => candidateCause(one, locate)));
  const causes = [
    ...candidates[0],
    ...tested,
    ...left.map((one) => (best.harm ? alternative(suspected(one)) : suspected(one))),
    ...candidates[1],
    ...bans
      .filter((ban) => ![...faults, ...left].some((one) => isSameCause(one, ban)))
      .map((ban) => suspected(locate(ban))),
  ];
  return {
    causes,
    fix: obstacle === undefined ? best : null,
    ...(obstacle && { obstacle }),
    rivals: distinct(rivals.map(rivalText)),
    repeated: distinct([...repeated, ...candidates.flat().flatMap(({ evidence }) => evidence)]),
  };
}
