/** Shrinks a differing case by removing frames, rules and listeners while a difference remains. */
import type { Case } from "./case.ts";

/** Returns the smallest case found for which `differs` is true. */
export function shrink(testCase: Case, differs: (candidate: Case) => boolean): Case {
  let shrunk = testCase;
  for (let before = -1; before !== size(shrunk);) {
    before = size(shrunk);
    shrunk = { ...shrunk, steps: shrinkList(shrunk.steps, (steps) => differs({ ...shrunk, steps })) };
    shrunk = { ...shrunk, rules: shrinkList(shrunk.rules, (rules) => differs({ ...shrunk, rules })) };
    shrunk = {
      ...shrunk,
      listeners: shrinkList(shrunk.listeners, (listeners) => differs({ ...shrunk, listeners })),
    };
  }
  return shrunk;
}

function size(testCase: Case): number {
  return testCase.steps.length + testCase.rules.length + testCase.listeners.length;
}

/** Removes ranges, from half of the list down to single entries. */
export function shrinkList<T>(list: readonly T[], keeps: (shorter: readonly T[]) => boolean): readonly T[] {
  let kept = list;
  for (let chunk = Math.ceil(list.length / 2); chunk >= 1; chunk = chunk === 1 ? 0 : Math.ceil(chunk / 2)) {
    for (let from = kept.length - chunk; from > -chunk; from -= chunk) {
      const start = Math.max(0, from);
      const shorter = [...kept.slice(0, start), ...kept.slice(from + chunk)];
      if (shorter.length < kept.length && keeps(shorter)) kept = shorter;
    }
  }
  return kept;
}
