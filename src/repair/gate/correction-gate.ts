/** The rules of the gate that only the correction of a line can break, because it changes what that line does for everybody. */

import type { ReachChange, ReachOutcome, ReachRanges } from "../../inspect/reach/types.ts";
import { isOpen, reachesSocket } from "../../inspect/reach/wording.ts";
import type { Move } from "../trial/goal.ts";
import { hostOf } from "./absent-access.ts";
import { isFiltered } from "./ssh-probes.ts";

export const rangeText = ({ sources, destinations, ports, protocol }: ReachRanges): string =>
  `${ports[0]}/${protocol} of ${destinations[0]} from ${sources[0]}`;

/** Reports whether a move corrects a line that may be right as it is. */
export const isGuess = ({ fault }: Move): boolean =>
  fault.correction !== undefined && fault.doubt !== undefined;

interface Changes {
  /** The machine that ran the request; null for a cluster, whose checks know each server. */
  readonly client: string | null;
  readonly changes: readonly ReachChange[];
  /** Those of the request itself. */
  readonly asked: readonly ReachChange[];
  /** The connections that open for other clients. */
  readonly forOthers: readonly ReachChange[];
}

const serversOf = (outcomes: readonly ReachOutcome[]): string[] =>
  outcomes.filter(reachesSocket).map((one) => `${hostOf(one)}:${one.port}`);

function losesServer({ before, after }: ReachChange): boolean {
  const [old, now] = [before, after].map(serversOf);
  return old.length > 0 && now.length > 0 && !old.some((one) => now.includes(one));
}

const hidesClient = ({ before, after }: ReachChange): boolean =>
  before.some((one) => isOpen(one) && !one.masqueraded) &&
  after.every((one) => isOpen(one) && one.masqueraded);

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

/** Returns the first rule that the moves break, as a clause. */
export function correctionHarm(
  moves: readonly Move[],
  { client, changes, asked, forOthers }: Changes,
): string | undefined {
  if (client === null || moves.every(({ fault }) => fault.correction === undefined)) return undefined;
  const guesses = moves.filter(isGuess);
  const diverted = [...asked, ...changes.filter(({ before }) => before.some(isOpen))].find(losesServer);
  if (diverted) return `it takes ${rangeText(diverted)} away from ${serversOf(diverted.before)[0]}`;
  const hidden = guesses.length > 0 && changes.find(hidesClient);
  if (hidden) return `it hides the client's address for ${rangeText(hidden)}`;
  const admitted = guesses.some(({ fault }) => fault.rivals !== undefined) && forOthers.find(wasBlocked);
  return admitted
    ? `it also admits ${rangeText(admitted)}, although another line could be the mistake`
    : undefined;
}
