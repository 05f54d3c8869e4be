/** `reach`: what happens to every new TCP or UDP connection from one place. README.md describes the method. */

import { NO_TRAFFIC } from "../../lab/claims.ts";
import type { Lab } from "../../lab/lab.ts";
import { SOURCE_PORT } from "../../lab/rules/ranges.ts";
import { judge } from "../../lab/verdict.ts";
import { assertionsOf } from "./assertions.ts";
import { holesIn, mayBeServed, withoutStrays } from "./defaults.ts";
import { mayBeOpen } from "./doubts.ts";
import { coverageOf } from "./hosts/coverage.ts";
import { ipv6Rows } from "./hosts/ipv6.ts";
import { restrictedPorts } from "./hosts/named-sources.ts";
import { withOtherAddresses } from "./hosts/other-addresses.ts";
import { ruleGaps } from "./hosts/rule-gaps.ts";
import { search } from "./hosts/search.ts";
import { markListeners, withoutDetails } from "./listeners.ts";
import { assumedServerNotes, ftpDataNotes, notesOf, proxyNotes, unfilteredIpv6Notes } from "./notes.ts";
import { mergeRows, rangeKeys, within } from "./rows.ts";
import { scopeOf } from "./scope.ts";
import type { ReachOptions, ReachResult, WithHoles } from "./types.ts";
import { reachesSocket } from "./wording.ts";

/**
 * Examines a running lab, and leaves it as it was. With `isFinal`, a task that has not started never will, so `open`
 * fails for its port. Throws UsageError for a bad option.
 */
export function reach(lab: Lab, options: ReachOptions & WithHoles, isFinal = false): ReachResult {
  const scope = withOtherAddresses(scopeOf(options, [lab]), options, [lab]);
  const check = assertionsOf(lab, scope, options, isFinal);
  const exploration = search(lab, scope, options);
  const served = withoutStrays(scope, exploration.classes, mayBeServed);
  const classes = within(served, SOURCE_PORT, scope.sourcePorts);
  const rows = mergeRows(markListeners(lab, classes));
  const listed =
    options.all === true
      ? mergeRows(markListeners(lab, within(exploration.classes, SOURCE_PORT, scope.sourcePorts)))
      : rows;
  const open = rows.filter(({ facts }) => facts.outcomes.some(reachesSocket));
  // A stranger chooses its own source port.
  const holes =
    options.withHoles || options.onlyOpen !== undefined
      ? mergeRows(markListeners(lab, holesIn(scope, served, open))).filter((row) => mayBeOpen(row))
      : [];
  const { failed = [], doubts: found = [] } = check?.([...rows, ...holes]) ?? {};
  const named = restrictedPorts(lab, scope, options, rows);
  const gaps = ruleGaps(lab, scope, options);
  const { verdict, doubts } = judge(failed.length > 0, [...found, ...gaps.doubts, ...named.doubts]);
  // A listing asserts nothing, but its reader must still learn that the lab is not the intended one.
  const warnings = check === null ? lab.doubts("closed", NO_TRAFFIC).map(({ what }) => `${what}.`) : [];
  return {
    version: 1,
    from: options.from,
    ok: verdict === "true",
    verdict,
    doubts,
    notes: [
      ...unfilteredIpv6Notes(lab, scope, rows),
      ...notesOf(lab, options.from, { ...exploration, classes }),
      ...assumedServerNotes(lab, rows),
      ...proxyNotes([{ lab, rows }]),
      ...ftpDataNotes([lab], open),
      ...gaps.notes,
      ...named.notes,
      ...warnings,
    ],
    rows: [
      ...mergeRows([...listed, ...holes].map((row) => withoutDetails(row, scope.hosts !== null))).map(
        (row) => ({
          ...rangeKeys(row),
          ...row.facts,
        }),
      ),
      ...ipv6Rows(lab, scope, options),
    ],
    ...coverageOf(scope, options),
    ...(options.shadowed === true ? { shadowed: exploration.shadowed } : {}),
    ...(check === null ? {} : { assertions: { failed, undecided: doubts.map(({ what }) => what) } }),
  };
}
