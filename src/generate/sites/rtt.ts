/** Parses the values of `meshwire new --rtt`, and writes them as the key `rtt` of the internet's segment. */

import { parseDuration } from "../../engine/sim/time-units.ts";
import { UsageError } from "../../util/errors.ts";
import { gatewayName, type Site } from "./layout.ts";

const CLIENT = "client";

export interface RoundTrip {
  /** The letters of two sites, or one and `client`. */
  readonly ends: readonly string[];
  /** A valid duration. */
  readonly time: string;
}

/** Each text is `END-END=DURATION`, or several with commas. Throws UsageError. */
export function parseRoundTrips(texts: readonly string[], sites: readonly Site[]): RoundTrip[] {
  const known = [...sites.map(({ letter }) => letter), CLIENT];
  const pairs = new Set<string>();
  return texts
    .flatMap((text) => text.split(","))
    .map((text) => {
      const fail = (problem: string) => new UsageError(`--rtt ${text}: ${problem}`, 2);
      const [, from, to, time] = /^(\w+)-(\w+)=(.*)$/.exec(text.replace(/\s/g, "")) ?? [];
      if (time === undefined) throw fail("expected two sites and their round trip, as in --rtt a-b=20ms");
      const ends = [from, to].map((end) => end.toLowerCase());
      const unknown = ends.find((end) => !known.includes(end));
      if (unknown !== undefined) throw fail(`unknown site \`${unknown}\`; choose from ${known.join(", ")}`);
      if (ends[0] === ends[1]) throw fail("name two different sites");
      if (parseDuration(time) === null) throw fail("expected a duration with its unit, such as 20ms");
      const pair = ends.toSorted().join("-");
      if (pairs.has(pair)) throw fail(`${pair} already has a round trip; remove one`);
      pairs.add(pair);
      return { ends, time };
    });
}

/** Returns the machines with which a site or the client is on the internet. */
export function machinesAt(end: string, sites: readonly Site[]): string {
  const site = sites.find(({ letter }) => letter === end);
  if (site === undefined) return CLIENT;
  return site.preset === null ? site.nodes.map(({ name }) => name).join(",") : gatewayName(site);
}
