/** Chooses the calls of a cluster that `--captures` shows. */

import { RANK } from "../../lab/samples.ts";
import type { ProvenCause } from "../../search/cause.ts";
import type { Loss } from "../../search/exchange/loss.ts";
import { sampleExchange } from "../../search/exchange/samples.ts";
import type { Testbed } from "../../search/exchange/testbed.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Call } from "../calls/calls.ts";

/** The most failed calls that get a capture. */
const MAX_FAILURES = 8;

/** Takes one call of each duty that has no failure, between two machines if there is one. */
export function sampleWorkingCalls(
  testbed: Testbed,
  calls: readonly Call[],
  unfinished?: ReadonlySet<Call["duty"]>,
): void {
  for (const group of groupBy(calls, ({ duty }) => duty)) {
    if (unfinished?.has(group[0].duty)) continue;
    const call =
      group.find(({ from, servers }) => servers.some(({ kernel }) => kernel !== from.kernel)) ?? group[0];
    sampleExchange(
      testbed,
      call.duty,
      call,
      call.duty === "control" ? RANK.routine : RANK.main,
      (failure) => failure === null,
    );
  }
}

/** Takes one call for each proven cause, and one for each place at which the other required calls end. */
export function sampleFailedCalls(
  testbed: Testbed,
  proven: readonly ProvenCause<Call>[],
  losses: readonly Loss<Call>[],
): void {
  const cured = new Set(proven.flatMap((one) => one.losses).map(({ exchange }) => exchange));
  const others = losses.filter(({ exchange }) => exchange.option === undefined && !cured.has(exchange));
  const groups = [
    ...proven.map((one) => one.losses),
    ...groupBy(others, ({ place, cause }) => `${place.machine} ${cause}`),
  ];
  const calls = groups.flatMap(([first]) => first?.exchange ?? []);
  for (const [i, call] of calls.slice(0, MAX_FAILURES).entries())
    sampleExchange(testbed, `failed-call-${i + 1}`, call, RANK.failure);
}
