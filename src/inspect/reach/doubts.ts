/** Turns what an exploration left open into the doubts of a verdict. */

import type { Lab } from "../../lab/lab.ts";
import { DESTINATION, overlaps, type Ranges, setOf } from "../../lab/rules/ranges.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { UNEXPLORED } from "./explore.ts";
import { type Cause, type Facts, GUESSED_PORTS, NO_TASK } from "./listeners.ts";
import { mergeServices, type Row } from "./rows.ts";
import { ownAddresses } from "./watch/routes.ts";
import { RATE_LIMITS, reachesSocket, serviceText } from "./wording.ts";

/** These causes lie behind the examined path, or choose among listed outcomes. */
export const NEUTRAL: readonly string[] = [
  GUESSED_PORTS,
  NO_TASK,
  "missing node",
  "missing namespace",
  "hash",
  "multipath",
];

function doubtNamed(name: string): Doubt {
  if (name === UNEXPLORED)
    return skipped("the search stopped at its limit", "narrow it with --to, --source or --ports");
  if (name === "starting")
    return skipped("a job has had no time to open its socket", "let the lab wait first");
  if (name === "missing node")
    return skipped("the request goes to a node without a dump", "add that node's dump");
  if (name.startsWith("missing "))
    return skipped("the dump is incomplete", "collect it again as root, with all tools installed");
  const [what, remedy] =
    name === "-m set"
      ? ["the members of an ipset are unknown", "use a dump that includes the set"]
      : ["the outcome depends on more than addresses and ports", "test the rules without that condition"];
  return { kind: "not-modelled", what, remedy: `${remedy}, or leave these ports out with --ports` };
}

/** Returns the reasons why a row's outcomes may be wrong. */
export const causesOf = ({ approximate, causes = [], matches = [] }: Facts): Cause[] => [
  ...causes,
  ...approximate
    .filter((name) => !RATE_LIMITS.includes(name) && !causes.some((cause) => cause.name === name))
    .map((name) => {
      const match = matches.find((one) => one.name === name);
      return { name, ...doubtNamed(name), ...(match && { located: `${match.what} is not modelled` }) };
    }),
];

/** Reports whether a row reaches a socket, or may do so for another cause than `ignored`. */
export const mayBeOpen = ({ facts }: Row<Facts>, ignored?: string): boolean =>
  facts.outcomes.some(reachesSocket) ||
  causesOf(facts).some(({ name }) => name !== ignored && !facts.harmless?.includes(name));

/** Returns a doubt for each cause, which names its ports. */
export function rowDoubts(rows: readonly Row<readonly Cause[]>[], prefix = ""): Doubt[] {
  return mergeServices(rows.flatMap((row) => row.facts.map((facts) => ({ ...row, facts })))).map((row) => {
    const { name, kind, what, located = what, remedy } = row.facts;
    return { kind, what: `${prefix}${serviceText(row)} is approximate (${name}): ${located}`, remedy };
  });
}

/** Returns a doubt for each port that a machine of the lab forwards to one outside it, such as one in `named`. */
export function forwardedAway(lab: Lab, rows: readonly Row<Facts>[], named: Ranges = []): Doubt[] {
  const found = rows.flatMap((row) =>
    row.facts.outcomes.flatMap(({ verdict, at, translated }) => {
      const machine = lab.machines.get(at);
      if (verdict !== "leaves" || machine === undefined || causesOf(row.facts).length > 0) return [];
      return translated === true ||
        overlaps(row.box[DESTINATION], named) ||
        overlaps(row.box[DESTINATION], setOf(ownAddresses(machine.hostNs)))
        ? [{ ...row, facts: at }]
        : [];
    }),
  );
  return mergeServices(found).map((row) =>
    skipped(
      `${row.facts} forwards ${serviceText(row)} to a machine that is not in the lab`,
      "add that machine, or list the port in --only-open of `reach`",
    ),
  );
}
