/** Real neighbours know each other. An ARP request of the repaired connection can overwrite their entries, but creates none. */

import { neighCreate, neighEventSend } from "../../engine/inet/neighbour.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { isKind, runsIn } from "../../inspect/fix/remedy.ts";
import { experimentWait } from "../../lab/experiment-wait.ts";
import type { Lab } from "../../lab/lab.ts";
import { actsAsHost } from "../../lab/network/named-hosts.ts";
import { addressesIn, contains, namespacesOf, routeTo } from "../../lab/network/underlay.ts";
import { inKernel } from "../../search/exchange/exchange.ts";
import { failedTrails, type Move, stepsOf } from "./goal.ts";

/** As many as the gate has senders. */
const MAX_NEIGHBOURS = 32;
/** Linux keeps a new entry for `locktime`, which is one second. */
const UNLOCKED_NS = 2 * SEC;

/** Lets the neighbours resolve each host whose interfaces or addresses the moves have changed. */
export function fillArpCaches(lab: Lab, moves: readonly Move[]): void {
  const changes = stepsOf(moves).filter((one) => isKind(one, "interface"));
  if (changes.length === 0) return;
  const called = failedTrails(moves).map(({ connection }) => connection.address);
  const all = namespacesOf(lab)
    .filter((ns) => actsAsHost(lab, ns))
    .flatMap(addressesIn)
    .filter(({ dev, addr }) => dev.isUp && !isIp6(addr) && !lab.orchestrators.isInternalDevice(dev));
  for (const { dev: own, addr } of all.filter(({ dev }) => changes.some((one) => runsIn(one, dev.ns)))) {
    // The host would learn the request's next hop from its question, and then send no ARP request of its own.
    const nextHops = called.map((one) => routeTo(own.ns, one)?.dst.gateway || one);
    const neighbours = all.filter(
      (one) => one.dev.ns !== own.ns && ![addr, ...nextHops].includes(one.addr) && contains(one, addr),
    );
    for (const { dev } of neighbours.slice(0, MAX_NEIGHBOURS))
      inKernel(dev.ns, () => {
        const entry = neighCreate(dev.ns, dev, addr);
        if (entry !== null) neighEventSend(entry, null);
      });
  }
  experimentWait(lab, UNLOCKED_NS, "the ARP caches");
}
