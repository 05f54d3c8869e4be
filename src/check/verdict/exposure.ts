/** `meshwire check` on dumped hosts that form no cluster: which ports they expose. */

import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { referredToReach, withoutOptionAdvice } from "../../inspect/reach/advice.ts";
import { reach } from "../../inspect/reach/reach.ts";
import type { ReachQuery, ReachResult } from "../../inspect/reach/types.ts";
import { isDoubtful, reachesSocket } from "../../inspect/reach/wording.ts";
import { NO_TRAFFIC } from "../../lab/claims.ts";
import { OUTSIDE } from "../../lab/import/outside.ts";
import type { Lab } from "../../lab/lab.ts";
import { judge } from "../../lab/verdict.ts";
import type { CheckLists, Finding } from "../duties/finding.ts";
import { checkHostRules } from "../invariants/host-rules.ts";
import { checkDumpedState } from "../observed/dumped-state.ts";
import { checksOf } from "../registry.ts";

export const familyOf = ({ family }: Pick<ReachQuery, "family">): IpFamily | undefined =>
  family && (family === "ipv6" ? 6 : 4);

/** Finds lost rules and full tables. Without `isProven`, the findings may follow from something that is not modelled. */
export function checkHosts(
  lab: Lab,
  family: IpFamily | undefined,
): CheckLists<"findings" | "doubts" | "warnings"> & { readonly isProven: boolean } {
  const hosts = lab.spec.machines.flatMap(({ name, imported }) => (imported ? lab.machine(name) : []));
  const rules = lab.orchestrators.all
    .map(checksOf)
    .flatMap(({ hostRules }) =>
      hostRules ? checkHostRules(lab, hosts, (name) => hostRules(lab, name), family) : [],
    );
  const state = checkDumpedState(lab);
  return {
    findings: [...rules, state].flatMap((result) => result.findings),
    doubts: rules.flatMap(({ doubts }) => doubts),
    warnings: state.warnings,
    isProven: state.findings.length > 0 || lab.doubts("failed", NO_TRAFFIC).length === 0,
  };
}

/**
 * Lists the exposed ports of a lab with `outside`. The verdict is undecided if the list may be wrong, and false if a
 * host has lost rules that its containers need, or has a full table.
 */
export function checkExposure(
  lab: Lab,
  query: Omit<ReachQuery, "from">,
): ReachResult & { readonly findings: readonly Finding[]; readonly warnings: readonly string[] } {
  const listing = reach(lab, { from: OUTSIDE, ...query });
  const listed = listing.rows
    .filter((row) => !isDoubtful(row))
    .filter(({ outcomes }) => outcomes.some((outcome) => reachesSocket(outcome) || outcome.translated))
    .flatMap(({ ports, protocol }) => ports.map((range) => `${range}/${protocol}`));
  const asserted = reach(lab, { from: OUTSIDE, ...query, onlyOpen: listed.join() || "none" });
  const { findings, warnings, isProven, ...hosts } = checkHosts(lab, familyOf(query));
  const { verdict, doubts } = judge(
    findings.length > 0 && isProven,
    // A filter that the import has skipped may close a listed port.
    [
      ...asserted.doubts.map(referredToReach),
      ...hosts.doubts,
      ...(listed.length > 0 ? lab.doubts("delivered", NO_TRAFFIC) : []),
    ],
  );
  return {
    ...listing,
    notes: withoutOptionAdvice(listing.notes),
    findings,
    warnings,
    ok: verdict === "true",
    verdict,
    doubts: doubts.map((doubt) => ({ ...doubt, what: doubt.what.replace("--only-open: ", "") })),
  };
}
