/**
 * Shrinks differing cases. Booting the real kernel is slow, so each round tests all candidates of one gap
 * size at once.
 */
import type { Case } from "./case.ts";
import { differenceIn, realResults } from "./run-case.ts";

/** Removes steps, rules and services from a case for as long as it still differs. */
export function shrink(testCase: Case): Case {
  let shrunk = testCase;
  for (let gap = Math.ceil(testCase.steps.length / 2); gap >= 1;) {
    const candidates = [...withoutSteps(shrunk, gap), ...(gap === 1 ? withoutRest(shrunk) : [])];
    const next = firstDiffering(candidates);
    if (next !== null) shrunk = next;
    else gap = gap === 1 ? 0 : Math.ceil(gap / 2);
    gap = Math.min(gap, shrunk.steps.length);
  }
  return shrunk;
}

function withoutSteps(testCase: Case, gap: number): Case[] {
  const out: Case[] = [];
  for (let end = testCase.steps.length; end > 0; end -= gap) {
    const from = Math.max(0, end - gap);
    out.push({ ...testCase, steps: [...testCase.steps.slice(0, from), ...testCase.steps.slice(end)] });
  }
  return out;
}

function withoutRest(testCase: Case): Case[] {
  const out: Case[] = testCase.services.map((_, i) => ({
    ...testCase,
    services: testCase.services.filter((_line, j) => j !== i),
  }));
  const rules = testCase.restore.split("\n");
  for (const [i, rule] of rules.entries())
    if (rule.startsWith("-A"))
      out.push({ ...testCase, restore: rules.filter((_line, j) => j !== i).join("\n") });
  return out;
}

function firstDiffering(candidates: readonly Case[]): Case | null {
  const real = realResults(candidates);
  for (const [i, candidate] of candidates.entries())
    if (i < real.length && differs(candidate, real[i])) return candidate;
  return null;
}

/** Reports whether a case differs. One that a side rejects does not count. */
function differs(testCase: Case, real: Parameters<typeof differenceIn>[1]): boolean {
  try {
    return differenceIn(testCase, real) !== null;
  } catch {
    return false;
  }
}
