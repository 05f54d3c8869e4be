/** The changes that have worked in a trial, but that the gate has rejected. */

import type { Rejection } from "../inspect/types.ts";
import { NotModelledError, UsageError } from "../util/errors.ts";
import { distinct } from "../util/group-by.ts";
import { listText, SHORT_LIST } from "../util/list-text.ts";
import { unlessThrown } from "../util/unless-thrown.ts";
import { ranked, type Tried } from "./search.ts";
import { titleOf } from "./titles.ts";
import type { Move } from "./trial/goal.ts";
import { differenceRows } from "./warnings.ts";

const MAX_REJECTIONS = 3;

function actionOf({
  fault: { correction },
  remedy: { action, effect, steps },
  basis,
}: Move): string | undefined {
  if (correction && basis === "correction")
    return correction.present === null
      ? `add \`${correction.working}\``
      : `correct \`${correction.present}\``;
  // No commands follow the name of a rejected change, and "correct the routes" does not say which.
  if (action === undefined && steps.length === 1 && steps[0].kind === "route")
    return `run \`${steps[0].line}\`${steps[0].netns === null ? "" : " in one of its namespaces"}`;
  return action ?? (effect === "admits" ? "accept the packets before they are dropped" : undefined);
}

/** Names moves, as in `the change "On gw, change the firewall rules"`. */
export function changeText(moves: readonly Move[]): string {
  const titles = moves.flatMap(
    (move) => move.changes?.map(({ title }) => title) ?? titleOf({ ...move.remedy, action: actionOf(move) }),
  );
  const quoted = distinct(titles.length === 0 ? ["Wait"] : titles).map((title) => `"${title}"`);
  return `the change${quoted.length > 1 ? "s" : ""} ${listText(quoted, SHORT_LIST)}`;
}

/** Returns the key `rejected` with the best of them, or nothing if there is none. */
export function rejectionsOf(outcomes: Iterable<Tried<unknown>>): { rejected?: Rejection[] } {
  const all = ranked(outcomes).flatMap(({ verified, moves, applied, rule, harm, difference }, i) => {
    if (!verified || !rule || !harm) return [];
    // The first outcome is a rejected one only if there is no fix.
    const measured = i === 0 && difference && unlessThrown([UsageError, NotModelledError], difference);
    const effects = measured ? differenceRows(measured) : [];
    const commands = [...applied.values()];
    return { change: changeText(moves), commands, rule, harm, ...(effects.length > 0 && { effects }) };
  });
  const rejected = distinct(all, ({ commands }) => JSON.stringify(commands)).slice(0, MAX_REJECTIONS);
  return rejected.length === 0 ? {} : { rejected };
}
