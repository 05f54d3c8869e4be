/** Records the loops and waits that each shell is in, so that a lab can tell a script that waits from one that never ends. */

import type { Passage } from "../../../engine/core/provenance.ts";
import type { Coroutine, Process } from "../../../host/process.ts";
import type { LoopProgress } from "./loop-progress.ts";

/** An `idle` loop never ends, and only sleeps and prints. An `endless` one does other work. A `conditional` one may end. */
export type LoopKind = "idle" | "endless" | "conditional";

export interface RunningLoop {
  readonly kind: "loop";
  readonly passage: Passage | null;
  readonly isInJob: boolean;
  readonly progress: LoopProgress;
  /** Reads the loop's syntax, which is too slow to do for every loop. */
  classify(): LoopKind;
}

export type Activity =
  | RunningLoop
  | { readonly kind: "pipeline"; readonly passage: Passage | null; readonly writers: readonly Process[] }
  | { readonly kind: "wait"; readonly passage: Passage | null }
  | { readonly kind: "sleep"; readonly passage: Passage | null; readonly durationNs: number };

const stacks = new WeakMap<Process, Activity[]>();

/** Returns what a process is in, the outermost first. */
export const activitiesOf = (process: Process): readonly Activity[] => stacks.get(process) ?? [];

export function* during<T>(process: Process, activity: Activity, work: Coroutine<T>): Coroutine<T> {
  const stack = stacks.get(process) ?? stacks.set(process, []).get(process)!;
  stack.push(activity);
  try {
    return yield* work;
  } finally {
    stack.pop();
  }
}

/** The iterations without progress after which a script's foreground loop is stopped. Even an `endless` one can end through `set -e`. */
export const MAX_SCRIPT_ITERATIONS = { endless: 2000, conditional: 20_000 } as const;

/** Returns the one of those limits that a loop has exceeded, or null. */
export function exceededIterations(loop: RunningLoop): number | null {
  const { futileIterations } = loop.progress;
  if (futileIterations <= MAX_SCRIPT_ITERATIONS.endless) return null;
  const kind = loop.classify();
  return kind !== "idle" && futileIterations > MAX_SCRIPT_ITERATIONS[kind]
    ? MAX_SCRIPT_ITERATIONS[kind]
    : null;
}
