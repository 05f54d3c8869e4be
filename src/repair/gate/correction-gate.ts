/** The rules of the gate that only the correction of a line can break, because it changes what that line does for everybody. */

import type { ReachChange, ReachOutcome, ReachRanges } from "../../inspect/reach/types.ts";
import { reachesSocket } from "../../inspect/reach/wording.ts";
import type { Move } from "../trial/goal.ts";
import { hostOf } from "./absent-access.ts";
import type { Exposure } from "./exposure.ts";
import { isFiltered } from "./ssh-probes.ts";

export const rangeText = ({ sources, destinations, ports, protocol }: ReachRanges): string =>
  `${ports[0]}/${protocol} of ${destinations[0]} from ${sources[0]}`;

/** Reports whether a move corrects a line that may be right as it is. */
export const isGuess = ({ fault }: Move): boolean =>
  fault.correction !== undefined && fault.doubt !== undefined;

const serversOf = (outcomes: readonly ReachOutcome[]): string[] =>
  outcomes.filter(reachesSocket).map((one) => `${hostOf(one)}:${one.port}`);

function losesServer({ before, after }: ReachChange): boolean {
  const [old, now] = [before, after].map(serversOf);
  return old.length > 0 && now.length > 0 && !old.some((one) => now.includes(one));
}

const wasBlocked = ({ before }: ReachChange): boolean =>
  before.every(({ reason }) => reason === "NETFILTER_DROP");

const arrives = ({ verdict }: ReachOutcome): boolean => ["open", "closed", "leaves"].includes(verdict);

const endsOf = (outcomes: readonly ReachOutcome[]): string[] => outcomes.filter(arrives).map(({ at }) => at);

/** The correction of a port or protocol only moves a path: the sender gains another to the same address or host. */
function replaces({ before, after, destinations }: ReachChange, old: ReachChange): boolean {
  const gained = endsOf(after).filter((at) => !endsOf(before).includes(at));
  return gained.some(
    (at) => endsOf(old.before).includes(at) || destinations.join() === old.destinations.join(),
  );
}

/** Returns a path of one sender that a firewall blocks after the moves, although nothing listened at its end. */
export function blockedPath(
  moves: readonly Move[],
  changes: readonly ReachChange[],
): ReachChange | undefined {
  // A corrected DROP rule is there to block something.
  const isMeant = ({ rules }: ReachOutcome): boolean =>
    moves.some(({ fault }) => fault.correction && fault.correction.working === rules.at(-1)?.spec);
  return changes
    .filter(
      ({ before, after }) => before.some(arrives) && after.every((one) => isFiltered(one) && !isMeant(one)),
    )
    .find((old) => !changes.some((one) => replaces(one, old)));
}

/** Describes, as a clause, a request that a correction takes away from the server which got it, even if that could not reply. */
export function lostServer({ moves, asked }: Pick<Exposure, "moves" | "asked">): string | undefined {
  const diverted = moves.some(({ fault }) => fault.correction) ? asked.find(losesServer) : undefined;
  return diverted && `it takes ${rangeText(diverted)} away from ${serversOf(diverted.before)[0]}`;
}

/** Describes, as a clause, a connection that a guess with rivals opens for other clients. */
export function disputedOpening({
  moves,
  forOthers,
}: Pick<Exposure, "moves" | "forOthers">): string | undefined {
  const isDisputed = moves.some((move) => isGuess(move) && move.fault.rivals !== undefined);
  const admitted = isDisputed ? forOthers.find(wasBlocked) : undefined;
  return admitted && `it also admits ${rangeText(admitted)}, although another line could be the mistake`;
}
