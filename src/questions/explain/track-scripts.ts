/** If keepalived has withdrawn an address because of its track scripts, their packets show the cause. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { type Fault, isKnown } from "../../inspect/failure/failure.ts";
import { distinctSteps, type Remedy, wait } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import { contendersFor, takeoverS, whyNotHeld } from "../../lab/network/floating.ts";
import { placeText } from "../../util/place-text.ts";
import type { Attempt } from "./attempt.ts";
import type { Request } from "./types.ts";

/** A failover needs the scripts of all contenders, so the remedies for one come only after those for all. */
function joined([first, ...others]: readonly Fault[]): Fault {
  const together = first.remedies.map(
    (own, i): Remedy => ({
      ...own,
      steps: distinctSteps(
        [own, ...others.flatMap(({ remedies }) => remedies[i] ?? [])].flatMap(({ steps }) => steps),
      ),
      remainder: own.remainder && "The fix admits the track scripts. Other clients may still fail.",
    }),
  );
  const trails = [first, ...others].flatMap((one) => one.trails ?? []);
  return others.length === 0 ? first : { ...first, trails, remedies: [...together, ...first.remedies] };
}

/** Replaces the fault of a withdrawn address with that of its scripts, which `observe` runs. */
export function withScriptFaults(lab: Lab, found: Attempt, observe: (script: Request) => Attempt): Attempt {
  const [symptom] = found.faults;
  const contenders = contendersFor(lab, symptom?.withdrawn ?? 0);
  const scripts = contenders.flatMap(({ machine, netns, state, instance }) => {
    const command = instance.scripts.find(({ isFault }) => isFault)?.config.command;
    if (state !== "FAULT" || command === undefined) return [];
    return observe({ machine, netns: netns === "host" ? undefined : netns, command });
  });
  if (scripts.length === 0) return found;
  const takeover = wait(Math.max(...contenders.map(takeoverS)));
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

/** Returns a clause for each contender that still cannot take over the address of a fault. */
export const unreadyContenders = (lab: Lab, { withdrawn = 0 }: Fault): string[] =>
  contendersFor(lab, withdrawn)
    .filter(({ state }) => state === "FAULT" || state === "STOPPED")
    .map(
      (one) =>
        `keepalived on ${placeText(one)} cannot take over ${formatIp(withdrawn)}, because ${whyNotHeld(lab, one)}`,
    );
