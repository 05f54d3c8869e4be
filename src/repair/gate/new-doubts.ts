/** Finds a fix after which the lab is undecided, although the request has passed. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { isKind } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import { contestsIn, holdersText } from "../../lab/network/arp-races.ts";
import { interfacesWith } from "../../lab/network/underlay.ts";
import { stepsOf } from "../trial/goal.ts";
import type { Candidate } from "./gate.ts";

/** A race that the fix leaves as it is, or only brings the request to, is another fault. So is one that the lab had before an event. */
export function startedRace(
  { before, after, moves }: Candidate,
  earlier: Lab | undefined,
): string | undefined {
  const changed = stepsOf(moves).flatMap((one) => (isKind(one, "interface", "sysctl") ? one.machine : []));
  if (changed.length === 0) return undefined;
  const former = earlier === undefined ? [] : contestsIn(earlier).map(([{ addr }]) => addr);
  const races = contestsIn(before);
  const holders = contestsIn(after).find((all) => {
    const [{ addr }] = all;
    const [old, now] = [before, after].map((lab) => interfacesWith(lab, addr).map(({ machine }) => machine));
    const race = races.find(([one]) => one.addr === addr);
    if (race !== undefined) return holdersText(race) !== holdersText(all);
    return !former.includes(addr) && changed.some((name) => now.includes(name) && !old.includes(name));
  });
  return holders && `it leaves an ARP race between ${holdersText(holders)} for ${formatIp(holders[0].addr)}`;
}
