/** If keepalived has withdrawn an address or removed real servers, its track scripts or health checks have failed. Their packets show the cause. */

import { type Fault, isKnown } from "../../inspect/failure/failure.ts";
import { distinctSteps, type Remedy, wait } from "../../inspect/fix/remedy.ts";
import type { Attempt } from "./attempt.ts";
import type { Request } from "./types.ts";

/** A failover needs the scripts of all contenders, so the remedies for one come only after those for all. */
export function joined([first, ...others]: readonly Fault[]): Fault {
  const together = first.remedies.map(
    (own, i): Remedy => ({
      ...own,
      steps: distinctSteps(
        [own, ...others.flatMap(({ remedies }) => remedies[i] ?? [])].flatMap(({ steps }) => steps),
      ),
      remainder: own.remainder && "The fix admits the checks of keepalived. Other clients may still fail.",
    }),
  );
  const trails = [first, ...others].flatMap((one) => one.trails ?? []);
  return others.length === 0 ? first : { ...first, trails, remedies: [...together, ...first.remedies] };
}

/** Replaces such a fault with that of its checks, which `observe` runs. */
export function withScriptFaults(found: Attempt, observe: (script: Request) => Attempt): Attempt {
  const [symptom] = found.faults;
  if (!symptom?.checks?.commands.length) return found;
  const scripts = symptom.checks.commands.map(({ netns, ...one }) =>
    observe({ ...one, netns: netns === "host" ? undefined : netns }),
  );
  const takeover = wait(symptom.checks.recoveryS);
  if (scripts.some(({ result }) => result.status === 0))
    return { ...found, faults: [{ ...symptom, remedies: [{ steps: takeover }] }] };
  const faults = scripts.flatMap((one) => one.faults.find(isKnown) ?? []);
  if (faults.length === 0) return found;
  const behind = <T extends Fault>(one: T): T => ({
    ...one,
    message: `${symptom.message}. ${one.message}`,
    withdrawn: symptom.withdrawn,
    remedies: one.remedies.map((remedy) => ({ ...remedy, steps: [...remedy.steps, ...takeover] })),
  });
  return { ...found, faults: [behind(joined(faults))], suspects: scripts[0].suspects.map(behind) };
}
