/** Finds the first choice that sent a packet where it could not be delivered. What happened there is a consequence. */

import { namespaceOf } from "../../lab/network/underlay.ts";
import type { Failure, Fault } from "../failure/failure.ts";
import type { ChoiceAt } from "./choice.ts";
import { pairedGateway } from "./gateway.ts";
import { addressHolder } from "./holder.ts";
import { neighbourEntry, vxlanNeighbourEntry } from "./neighbour.ts";
import { proxyServer, realServer } from "./server.ts";
import { returnPath } from "./translation.ts";
import { wireguardPeer } from "./wireguard.ts";

/** In the order in which one namespace makes them. */
const KINDS: readonly ChoiceAt[] = [
  proxyServer,
  realServer,
  wireguardPeer,
  pairedGateway,
  vxlanNeighbourEntry,
  neighbourEntry,
  addressHolder,
  returnPath,
];

export function firstWrongChoice(failure: Failure): Fault | null {
  const { hops } = failure.journey;
  for (const [i, hop] of hops.entries()) {
    const ns = namespaceOf(failure.lab, hop.machine, hop.netns);
    for (const kind of KINDS) {
      const choice = ns && kind(failure, hop, ns, hops.slice(i + 1));
      if (!choice || choice.delivers(choice.chosen) !== false) continue;
      const better = choice.others.find((one) => choice.delivers(one));
      const found = better === undefined ? null : choice.fault(better);
      if (found !== null) return found;
    }
  }
  return null;
}
