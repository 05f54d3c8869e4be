/** Repeats exchanges for `--captures`. Each gets its own capture, because a testbed turns its clock back. */

import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { placeOf } from "../../lab/network/underlay.ts";
import { type Caption, RANK, sampled, takesSamples } from "../../lab/samples.ts";
import { type Exchange, type FailedConnection, runExchanges } from "./exchange.ts";
import { isInternet } from "./internet.ts";
import type { Testbed } from "./testbed.ts";

/** The most failed exchanges that get a capture. */
const MAX_FAILURES = 8;

export function endsText({ from, address, port, protocol }: Exchange): string {
  const client = isInternet(from.kernel.name) ? "outside" : placeOf(from);
  return `${client} -> ${formatIpPort(address, port)}/${protocol}`;
}

/** Keeps the sample if its outcome `isWanted`. It does not count as a trial of a search. */
export function sampleExchange(
  testbed: Testbed,
  name: string,
  exchange: Exchange,
  rank: number,
  isWanted: (failure: FailedConnection | null) => boolean = (failure) => failure !== null,
): void {
  const { lab, trials } = testbed;
  if (!takesSamples(lab)) return;
  const captionOf = ([failure]: readonly (FailedConnection | null)[]): Caption | null =>
    !isWanted(failure)
      ? null
      : { text: `${endsText(exchange)}, which ${failure === null ? "works" : "fails"}`, rank };
  testbed.onBranches([exchange], [], (group) =>
    sampled(lab, name, () => runExchanges(lab, group), captionOf),
  );
  testbed.trials = trials;
}

export function sampleFailures(testbed: Testbed, exchanges: readonly Exchange[]): void {
  for (const [i, one] of exchanges.slice(0, MAX_FAILURES).entries())
    sampleExchange(testbed, `failed-call-${i + 1}`, one, RANK.failure);
}
