/** Finds what a repair has deleted, moved or overwritten without saying so. */

import type { Deployment } from "../../check/deployment/deployment.ts";
import { isKind } from "../../inspect/fix/remedy.ts";
import { type Move, stepsOf } from "../trial/goal.ts";
import type { Trial } from "../trial/trial.ts";

type Contents = ReturnType<Deployment["contents"]>;

/** Returns the first key that is missing or different in `after`, and is not `allowed` to be. */
export const firstChange = (
  before: Contents,
  after: Contents | undefined,
  allowed: (key: string) => boolean,
): string | undefined => [...before].find(([key, text]) => after?.get(key) !== text && !allowed(key))?.[0];

/** Returns what moves are known to delete, as keys of {@link Deployment.contents}. */
export const namedLosses = (moves: readonly Move[]): string[] => [
  ...new Set(moves.flatMap(({ changes = [] }) => changes.flatMap(({ loses = [] }) => loses))),
];

export const isPlan = (moves: readonly Move[]): boolean =>
  moves.every(({ changes }) => changes !== undefined);

const touchesCluster = (moves: readonly Move[]): boolean =>
  stepsOf(moves).some((one) => isKind(one, "workload", "daemon"));

/** Names the volumes that a fix loses with their tasks, in sentences. A plan names them itself. */
export function lossNotes(before: () => Deployment | null, trial: Trial, moves: readonly Move[]): string[] {
  const deployment = !isPlan(moves) && touchesCluster(moves) ? before() : null;
  const keys = deployment?.fleeting?.() ?? [];
  if (keys.length === 0) return [];
  const [old, now] = [deployment!.contents(), trial.deployment()?.contents()];
  const lost = keys.filter((key) => old.get(key) !== now?.get(key));
  return lost.length === 0
    ? []
    : [`The fix loses ${lost.join(", ")}, because a new task gets a new volume. Save that data first.`];
}

/** Describes a loss as a clause. `before` returns the cluster without the repair. */
export function lossOf(
  before: () => Deployment | null,
  trial: Trial,
  moves: readonly Move[],
): string | undefined {
  const [hazard] = moves.flatMap(({ changes = [] }) => changes.flatMap((one) => one.hazard ?? []));
  if (hazard !== undefined) return hazard;
  const [file] = trial.replacedFiles;
  if (file !== undefined && isPlan(moves)) return `it overwrites ${file}`;
  if (!touchesCluster(moves)) return undefined;
  const deployment = before();
  if (deployment === null) return undefined;
  const named = isPlan(moves)
    ? namedLosses(moves)
    : [...namedLosses(moves), ...(deployment.fleeting?.() ?? [])];
  // To change its service or network is the purpose of a remedy.
  const edited = stepsOf(moves.filter(({ basis }) => basis !== "design"))
    .filter((one) => isKind(one, "workload"))
    .map(({ object }) => object);
  const isEdited = (name: string): boolean =>
    edited.some((one) => name === one || name.startsWith(`${one}.`));
  const isMeant = (key: string): boolean => named.includes(key) || isEdited(key.split(" ").at(-1)!);
  const lost = firstChange(deployment.contents(), trial.deployment()?.contents(), isMeant);
  return lost && `${lost} is not as it was`;
}
