/** The form of a plan that people read and type: its changes with their numbers, and their commands without guards. */

import type { Change } from "../../check/deployment/deployment.ts";
import { entered, isKind, onlyWaits, type PlanStep } from "../../inspect/fix/remedy.ts";
import type { PlanCommand, PlanItem } from "./types.ts";

export const plainLine = (one: PlanStep): string | null =>
  one.plain === null || one.isFinal ? null : entered(one, one.plain ?? one.line);

/** A test is listed only if its note asks the reader to act on its output. */
function isListed(change: Change): boolean {
  const { steps, note } = change;
  if (onlyWaits(change) || steps.some((one) => !isKind(one, "wait", "condition"))) return true;
  return note !== undefined && steps.some((one) => plainLine(one) !== null);
}

/** Returns the number of each change in the answer, the report and the script; undefined for tests and records. */
export function numbersOf(changes: readonly Change[]): (number | undefined)[] {
  let count = 0;
  return changes.map((change) => (isListed(change) ? ++count : undefined));
}

const typed = ({ plain, ...rest }: PlanCommand): PlanCommand[] =>
  plain === undefined ? [] : [{ ...rest, command: plain }];

/** Returns the numbered items with their plain commands. */
export const plainItems = (items: readonly PlanItem[]): PlanItem[] =>
  items
    .filter(({ number }) => number !== undefined)
    .map((item) => ({ ...item, commands: item.commands.flatMap(typed) }));

/** Reports whether the plain commands omit something that the trial has run. */
export const omitsGuards = (items: readonly PlanItem[]): boolean =>
  items.some(({ commands }) => commands.some(({ command, plain }) => plain !== command));

export const needsScript = (items: readonly PlanItem[]): boolean => items.some((one) => one.needsScript);

export const FOR_READING = "These commands are for reading, because they lack the guards and waits.";
