/** Validates the key `rtt` of a segment. */

import type { Distance } from "../../engine/drivers/distances.ts";
import { SEGMENT_DEFAULTS } from "../../engine/drivers/segment.ts";
import { suggestion } from "../../util/suggestion.ts";
import type { MachineSpec, SegmentSpec } from "../lab.ts";
import { parseDuration } from "../live/units.ts";
import type { YamlPlace } from "../orchestrator.ts";

/** Each key of `rtt` is two groups of machines, as for `partition`. Throws ScenarioError. */
export function distancesOf(
  rtt: Readonly<Record<string, string>>,
  { name, options: { latencyNs = SEGMENT_DEFAULTS.latencyNs } }: SegmentSpec,
  machines: readonly MachineSpec[],
  place: YamlPlace,
): Distance[] {
  if (latencyNs === 0) throw place.keyError("`rtt` needs a `latency` above 0, for the other pairs");
  const members = machines.flatMap((one) =>
    one.nics.some(({ segment }) => segment === name) ? one.name : [],
  );
  const pairs = new Set<string>();
  return Object.entries(rtt).map(([key, value]) => {
    const { error, keyError } = place.at(key);
    const groups = key.split("|").map((group) => group.split(",").map((one) => one.trim()));
    if (groups.length !== 2 || groups.flat().includes(""))
      throw keyError(`invalid pair \`${key}\`: expected two groups of machines, such as \`gw1 | n1,n2\``);
    const stranger = groups.flat().find((one) => !members.includes(one));
    if (stranger !== undefined)
      throw keyError(
        `no machine \`${stranger}\` is on the segment \`${name}\`${suggestion(stranger, members)}`,
      );
    const [from, to] = groups;
    for (const pair of new Set(from.flatMap((a) => to.map((b) => [a, b].sort().join(" | "))))) {
      if (pairs.has(pair)) throw keyError(`\`${pair}\` already has a round trip: remove one`);
      pairs.add(pair);
    }
    const rttNs = parseDuration(value);
    if (rttNs === null) throw error(`invalid round trip \`${value}\`: expected a duration such as \`90ms\``);
    return { from, to, extraNs: Math.round(rttNs / 2) - latencyNs };
  });
}
