/** Repeats exchanges for `--captures`. Each gets its own capture, because a testbed turns its clock back. */

import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { placeOf } from "../../lab/network/underlay.ts";
import { type Caption, sampled, takesSamples } from "../../lab/samples.ts";
import { type Exchange, type FailedConnection, runExchanges } from "./exchange.ts";
import { isInternet } from "./internet.ts";
import type { Testbed } from "./testbed.ts";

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
