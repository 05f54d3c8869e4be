/** Searches for the plan of a cluster, and says why if there is none. */

import { type Fault, withRejectedCorrection } from "../../inspect/failure/failure.ts";
import type { LoadedLabFile } from "../../lab/file/load.ts";
import type { Lab } from "../../lab/lab.ts";
import { distinct } from "../../util/group-by.ts";
import { plural } from "../../util/plural.ts";
import { type Design, Designer, type Problem, sharedAddressObstacles } from "../design/designs.ts";
import { isOtherPort, replacesNetwork } from "../design/layouts.ts";
import { isProviderDrop } from "../design/needs.ts";
import type { Repair } from "../design/repairs.ts";
import { VPN_PORTS } from "../design/wireguard.ts";
import { Gate } from "../gate/gate.ts";
import { rejectionsOf } from "../rejections.ts";
import { bestOf, Search, type Tried } from "../search.ts";
import { hasDesign, type Move, note, stepsOf } from "../trial/goal.ts";
import { checkedCommands } from "../trial/trial.ts";
import { withUndumped } from "../undumped.ts";
import { ClusterGoal, type ClusterState, needsDesign } from "./goal.ts";
import { designMoves } from "./items.ts";
import { type Trimmed, trimmed } from "./optional.ts";
import type { Survey } from "./survey.ts";
import type { Plan } from "./types.ts";

export interface Verified extends Trimmed, Pick<Plan, "rejected"> {
  readonly status: "verified";
  /** It moves the cluster into WireGuard. */
  readonly addsTunnel: boolean;
}

export interface Unsolved extends Pick<Plan, "rejected"> {
  readonly status: "impossible" | "not-found";
  /** Why the present addresses cannot work, if that is known. */
  readonly reason: Omit<Repair, "changes"> | null;
  /** Why the trials failed, or what to obtain, in sentences. Absent if nothing was left to try. */
  readonly advice?: string | undefined;
  /** The faults whose remedies work, but do harm. */
  readonly harmful?: readonly Fault[];
  /** There is no lab file from which a trial could start. */
  readonly isUntried?: true;
  /** Harmless remedies that have removed some of the faults. */
  readonly partial?: Tried<ClusterState> | undefined;
}

type ClusterSearch = Search<ClusterState>;

/** Returns why a trial gave no plan, as a clause. */
const failureOf = (trial: NonNullable<ClusterSearch["latest"]>): string | undefined =>
  typeof trial === "string" ? trial : (trial.harm ?? trial.faults.at(0)?.message);

interface TriedDesign {
  readonly design: Design;
  /** Why the search rejected it. */
  failure?: string | undefined;
}

/** The design has replaced these corrections with rules of its own, so their lines remain the causes. */
const withRejected = (moves: readonly Move[], rejected: readonly Move[]): Move[] =>
  moves.map((move) => {
    const own = rejected.find(
      ({ fault }) => fault.machine === move.fault.machine && fault.code === move.fault.code,
    );
    return own === undefined ? move : { ...move, fault: withRejectedCorrection(own.fault) };
  });

/** Yields the designs for as long as another one could help. It adds each to `tried`. */
export function* designsOf(
  designer: Designer,
  problem: Problem,
  search: ClusterSearch,
  tried: TriedDesign[],
): Generator<Move[]> {
  for (const design of designer.designs()) {
    const entry: TriedDesign = { design };
    tried.push(entry);
    yield [
      ...designer.corrections,
      ...withRejected(designMoves(design), designer.corrections.length > 0 ? [] : problem.corrections),
    ];
    const { latest, tries, goal } = search;
    entry.failure = latest === null ? undefined : failureOf(latest);
    // The corrections that the gate rejects would take every design with them.
    if (
      tried.length === 1 &&
      designer.corrections.length > 0 &&
      entry.failure !== undefined &&
      [...search.outcomes].some(({ harm }) => harm)
    ) {
      designer.dropCorrections();
      return yield* designsOf(designer, problem, search, tried);
    }
    const isElsewhere = typeof latest === "object" && latest?.verified === false && !latest.found.isInMesh;
    if ((isElsewhere && !isOtherPort(problem.deployment, design.layout)) || tries >= goal.maxTries) return;
  }
}

/** Says why no design came as far as a trial. */
function withoutDesign(designer: Designer, reason: Unsolved["reason"], harm: string | undefined): Unsolved {
  const { present, last, lacksHub } = designer;
  if (!lacksHub || reason === null)
    return {
      status: "not-found",
      reason,
      advice: harm
        ? `A change works, but ${harm}.`
        : `None of the changes that were tried removes this: ${(present[0] ?? last[0])?.message}.`,
    };
  const provider = last.find(({ kind, flow }) => kind === "provider" && flow?.use === "WireGuard");
  const advice =
    provider === undefined
      ? "No site accepts connections from the others. Obtain a public address for one node, or a small public server that can be a WireGuard hub. Add it to the lab, and check again."
      : `${provider.message}${isProviderDrop(provider) ? `, and the ports ${VPN_PORTS.slice(1).join(", ")} fail too` : ""}, so no tunnel can connect the sites either. Ask the provider to pass the cluster's ports, or one UDP port for WireGuard.`;
  return { status: "impossible", reason, advice };
}

const failedAdvice = (failure: string): string => `The best plan failed in a fresh run: ${failure}.`;

/** Says why the designs gave no plan. */
export function withoutWorkingDesign(
  designer: Designer,
  tried: readonly TriedDesign[],
  harm?: string,
): Unsolved {
  const reason = designer.present.some(({ kind }) => kind !== "other") ? designer.addressReason() : null;
  const [failure] = tried.flatMap((one) => one.failure ?? []);
  const advice = [failure && failedAdvice(failure), designer.unsafe].filter(Boolean).join(" ");
  return advice === "" ? withoutDesign(designer, reason, harm) : { status: "not-found", reason, advice };
}

/** Says why the remedies alone gave no plan. */
export function withoutRemedy(search: ClusterSearch, { deployment }: Survey): Unsolved {
  const [reason = null] = sharedAddressObstacles(deployment?.members ?? []);
  const best = bestOf(search.finish());
  if (best?.verified === false && best.harm === undefined)
    return {
      status: "not-found",
      reason,
      partial: withUndumped(search, best),
      advice: best.found.check.findings.length === 0 ? `After them, ${best.faults[0].message}.` : undefined,
    };
  const closest = best ?? search.latest;
  const isEmpty = typeof closest === "object" && (closest?.moves.length ?? 0) === 0;
  const failure = isEmpty ? undefined : failureOf(closest!);
  return { status: "not-found", reason, advice: failure && failedAdvice(failure) };
}

/** A search that has stopped at its limit has not shown that a plan is impossible. */
export function withLimit(
  unsolved: Unsolved,
  { isAtLimit, tries, goal, limitText }: ClusterSearch,
): Unsolved {
  if (!isAtLimit && tries < goal.maxTries) return unsolved;
  return {
    ...unsolved,
    status: "not-found",
    advice: `${unsolved.advice ?? ""} ${limitText}.`.trim(),
  };
}

const OTHER_PORT = note(
  "passed-over",
  "If the provider passes another UDP port, a new swarm with that `--data-path-port` needs no tunnel.",
);

/** Adds why the search has passed over a smaller repair than this one, if it has. */
function withPassedOver(
  fix: Tried<ClusterState>,
  { outcomes }: ClusterSearch,
  tried: readonly TriedDesign[],
): Tried<ClusterState> {
  const rejected = [...outcomes].find(
    ({ harm, moves }) => harm && stepsOf(moves).length <= stepsOf(fix.moves).length,
  );
  const failure = hasDesign(fix.moves) ? tried.at(0)?.failure : undefined;
  const reason = rejected
    ? `works too, but ${rejected.harm}`
    : failure && `failed in a fresh run: ${failure}`;
  const notes = [note("passed-over", `A smaller change ${reason}.`), ...fix.notes];
  return reason ? { ...fix, notes: distinct(notes, ({ text }) => text) } : fix;
}

/** `problem` is null if no design can be computed, as for dumps. The remedies of the faults are then all that is tried. */
export function searchPlan(
  loaded: LoadedLabFile,
  lab: Lab,
  survey: Survey,
  problem: Problem | null,
  progress: (text: string) => void,
): Verified | Unsolved {
  const goal = new ClusterGoal(lab, survey, problem?.deployment ?? null);
  const failing = { loaded, lab, checks: checkedCommands(loaded), deployment: () => survey.deployment };
  let count = 0;
  const onTry = (_: number, moves: readonly Move[]): void =>
    progress(`[plan] trial ${++count}: ${plural(stepsOf(moves).length, "command")} in a fresh run`);
  const search = new Search(new Gate(failing, goal), goal, onTry);
  const isDesigned = problem !== null && needsDesign(survey.check.findings);
  const designer = isDesigned ? new Designer(problem, (text) => progress(`[plan] ${text}`)) : null;
  const tried: TriedDesign[] = [];
  // A cluster with daemons may recover by itself, which a trial without any step shows.
  const waiting = problem === null ? [] : [[]];
  search.repair({
    designs: designer === null ? waiting : designsOf(designer, problem!, search, tried),
    isReplacement: () =>
      tried.slice(-1).some(({ design }) => replacesNetwork(problem!.deployment, design.layout)),
    last: (found, moves) => goal.further(found, moves),
  });
  const outcome = search.fix;
  const rejections = rejectionsOf(search.outcomes);
  if (outcome !== undefined) {
    const plan = trimmed(failing, survey, problem?.deployment ?? null, outcome, onTry);
    const { closings } = plan.outcome.moves.find((move) => move.closings) ?? {};
    const layout = tried.find(({ design }) => design.closings === closings)?.design.layout;
    const isSwitched =
      layout?.transport.protocol === "wireguard" && layout.transport !== problem?.deployment.transports[0];
    const fix = withPassedOver(plan.outcome, search, tried);
    const notes = layout?.newTunnel !== undefined && designer!.mayChangePort() ? [OTHER_PORT] : [];
    return {
      ...plan,
      ...rejections,
      status: "verified",
      outcome: withUndumped(search, { ...fix, notes: [...notes, ...fix.notes] }),
      addsTunnel: layout?.newTunnel !== undefined || isSwitched,
    };
  }
  const unsolved =
    designer === null
      ? withoutRemedy(search, survey)
      : withoutWorkingDesign(designer, tried, rejections.rejected?.[0].harm);
  const harmful = [...search.outcomes].flatMap(({ harm, moves }) =>
    harm ? moves.map(({ fault }) => fault) : [],
  );
  return withLimit({ ...unsolved, harmful, ...rejections }, search);
}
