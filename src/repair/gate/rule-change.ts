/** Compares the rules of a namespace without and with a move. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { type FaultObject, isSameObject, ruleObject } from "../../inspect/failure/object.ts";
import { runsIn, type Step } from "../../inspect/fix/remedy.ts";
import { identityOf } from "../../inspect/state/missing-rules.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceAt, namespaceOf, namespacesOf } from "../../lab/network/underlay.ts";
import { everyRule, type RuleView } from "../../lab/rules/view.ts";

export interface RuleChange {
  readonly kind: "none" | "removal" | "reordering" | "rewrite" | "addition";
  readonly gone: readonly RuleView[];
  readonly added: readonly RuleView[];
  /** The added rules, and those that have overtaken another. */
  readonly placed: readonly RuleView[];
  /** The rules without the move, and with it. */
  readonly rules: readonly (readonly RuleView[])[];
}

/** One namespace without and with the fix. */
export interface Changed {
  readonly old: NetNs;
  readonly now: NetNs;
}

/** Returns the namespaces in which some steps run, as far as both labs have them. */
export const changedIn = (before: Lab, after: Lab, steps: readonly Step[]): Changed[] =>
  namespacesOf(before)
    .filter((ns) => steps.some((one) => runsIn(one, ns)))
    .flatMap((old) => {
      const now = namespaceOf(after, old.kernel.name, old.name);
      return now === undefined ? [] : { old, now };
    });

export function ruleOf(lab: Lab, object: FaultObject): RuleView | undefined {
  const ns = namespaceOf(lab, object.machine, object.netns);
  return ns && everyRule(ns).find((one) => isSameObject(ruleObject(one), object));
}

export function ruleChange(before: NetNs, after: NetNs): RuleChange {
  const rules = [before, after].map(everyRule);
  const [old, now] = rules.map((all) => all.map(identityOf));
  const [positions, kept] = [new Map(old.map((id, i) => [id, i])), new Set(now)];
  const gone = rules[0].filter((_, i) => !kept.has(old[i]));
  const added = rules[1].filter((_, i) => !positions.has(now[i]));
  const change = { gone, added, placed: added, rules };
  const isInPlace = added.every((one) => gone.some(({ chain }) => chain === one.chain));
  if (added.length > 0) return { ...change, kind: isInPlace ? "rewrite" : "addition" };
  if (gone.length > 0) return { ...change, kind: "removal" };
  if (old.join() === now.join()) return { ...change, kind: "none" };
  const placed = rules[1].filter((_, i) => now[i] !== old[i] && i < positions.get(now[i])!);
  return { ...change, kind: "reordering", placed };
}

/** Compares `MACHINE` or `MACHINE/NETNS` in two labs. Returns undefined if one of them lacks it. */
export function ruleChangeAt(before: Lab, after: Lab, place: string): RuleChange | undefined {
  const [old, now] = [before, after].map((lab) => namespaceAt(lab, place));
  return old && now && ruleChange(old, now);
}
