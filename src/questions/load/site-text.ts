/** The lines with which `--sites` starts: how long the loss of each site lasts, and why. */

import { shortList } from "../../util/list-text.ts";
import { type LoadRun, longestOutageText, runName, staysDown } from "./comparison.ts";
import { briefText } from "./outlook-text.ts";
import { eventText, lengthMs, returnText, secondsText } from "./wording.ts";

/** A reaction this close to the end of an outage has ended it. */
const REACTION_MS = 3000;

/** Returns the clause about the cluster that the line of a site has, if it has one. */
export function siteObstacle({ lostServices, obstacles, clusterFaults = [] }: LoadRun): string | undefined {
  const clause = obstacles[0] ?? clusterFaults[0];
  return lostServices && clause && briefText(clause);
}

function outageReason({ outages, events, lostServices }: LoadRun): string | undefined {
  const [longest] = outages.toSorted((a, b) => lengthMs(b) - lengthMs(a));
  if (longest === undefined) return undefined;
  if (lostServices!.length > 0) return `${shortList(lostServices!)} ran only there`;
  const distance = ({ atMs }: { atMs: number }): number => Math.abs(atMs - longest.endMs);
  const [reaction] = events
    .filter(
      (event) => longest.recovered && !event.kind.startsWith("command") && distance(event) <= REACTION_MS,
    )
    .sort((a, b) => distance(a) - distance(b));
  return reaction ? `it ends when ${eventText(reaction)}` : longest.causes[0]?.message.split(". ")[0];
}

function siteLine(run: LoadRun): string {
  const { outages, withoutData, recovery } = run;
  const length = staysDown(run)
    ? `no recovery within ${secondsText(lengthMs(outages.at(-1)!))}`
    : outages.length === 0
      ? "no outage"
      : `outage of ${longestOutageText(run)}`;
  const obstacle = siteObstacle(run);
  const isExplained = run.obstacles.length > 0;
  const clauses = [
    `${length}${recovery ? ` (back: ${returnText(recovery)})` : ""}`,
    isExplained ? obstacle : outageReason(run),
    withoutData && `the data of ${shortList(withoutData)} stayed there`,
    !isExplained && obstacle && `at the end, ${obstacle}`,
  ];
  return `${runName(run)}: ${clauses.filter(Boolean).join("; ")}.`;
}

export const siteConclusions = (runs: readonly LoadRun[]): string[] =>
  runs
    .filter(({ lostServices, failure, failsFromStart }) => lostServices && failure && !failsFromStart)
    .map(siteLine);
