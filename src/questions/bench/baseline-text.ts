/** The text that compares the runs of `bench` or `load` with a baseline. */

import { plural } from "../../util/plural.ts";
import { wrap } from "../../util/wrap.ts";
import type { Change } from "./baseline.ts";

const verdictOf = ({ isWorse, isCorrected, isChance }: Change): string =>
  isWorse ? "worse" : isCorrected ? "worse?" : isChance ? "chance" : "better";

/** Returns the list of the changes of each set-up, and their outcome as a clause. */
export function baselineText(
  labels: readonly string[],
  changes: readonly (readonly Change[])[],
  file: string,
  percent: number,
  subject = "the path or the network",
): { text: string; outcome: string } {
  const lines = labels.flatMap((label, i) => [
    ...(label !== "" && changes[i].length > 0 ? [label] : []),
    ...changes[i].map((change) => wrap(`  ${verdictOf(change).padEnd(6)}  ${change.text}`, " ".repeat(10))),
  ]);
  const worse = changes.flat().filter(({ isWorse }) => isWorse).length;
  const count =
    worse === 0 ? `no figure of ${subject} is` : `${plural(worse, "figure")} ${worse === 1 ? "is" : "are"}`;
  const reasons = [
    ...(changes.flat().some(({ isChance }) => isChance) ? ["chance"] : []),
    ...(changes.flat().some(({ isCorrected }) => isCorrected) ? ["a correction of meshwire"] : []),
  ];
  const apart = reasons.length > 0 ? `, apart from what ${reasons.join(" or ")} can explain` : "";
  return {
    text: lines.length === 0 ? "" : `\n${wrap(`Changes since ${file}:`)}\n${lines.join("\n")}\n`,
    outcome: `${count} more than ${percent}% worse than in ${file}${apart}`,
  };
}
