/** The machines that a lab file marks as guesses. A request that passes one is undecided, and so is an unobserved loss in it. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Notes } from "../../engine/core/notes.ts";
import type { Headers, Journey } from "../../engine/trace/journey.ts";
import type { Doubt } from "../verdict.ts";

/** An entry of the lab key `undecided` that names a machine. */
export interface Guess {
  readonly machine: string;
  readonly doubt: Doubt;
  /** The losses that are known to be real: ports such as `4789/udp`, `icmp`, or cause codes such as `mtu`. */
  readonly observed: readonly string[];
}

/** Records the guesses about the machine of `ns`, for the packets that it receives. */
export function noteGuesses(notes: Notes, ns: NetNs, guesses: readonly Guess[] = []): void {
  for (const { machine, doubt } of guesses)
    if (machine === ns.kernel.name)
      notes.omitIfMet({ what: doubt.what, effect: "filters", machine, step: doubt }).meetIn(ns);
}

/** Returns the names under which `observed` can list the loss of a packet. `outer` are its outermost headers. */
export function lossNames({ packet, hops }: Journey, { dport, sport }: Headers): string[] {
  const isTunnelled = hops.at(-1)!.tunnel !== undefined;
  if (!dport) return [isTunnelled ? "tunnel" : packet.protocol];
  return [dport, sport].map((port) => `${port}/${isTunnelled ? "udp" : packet.protocol}`);
}

export const isObserved = ({ observed }: Guess, code: string, journey: Journey, outer: Headers): boolean =>
  [code, ...lossNames(journey, outer)].some((name) => observed.includes(name));
