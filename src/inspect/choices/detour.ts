/** Recognizes a fix that leaves a wrong choice in place, and makes its receiver pass the request on. */

import type { Hop } from "../../engine/trace/journey.ts";
import type { Lab } from "../../lab/lab.ts";
import { contains, isRouter, segmentOf, underlayOf } from "../../lab/network/underlay.ts";
import { devicesOf, peerFor } from "../causes/wireguard.ts";
import { hasDecision } from "../failure/nat-rules.ts";
import { isIn } from "../failure/object.ts";
import type { Trail } from "../failure/trail.ts";
import type { Step } from "../fix/remedy.ts";
import { usesWireguard } from "./choice.ts";

/** Reports whether two machines are neighbours, in the tunnel or on the link that `relay` uses. */
function areNeighbours(lab: Lab, from: Hop, relay: Hop, to: Hop): boolean {
  if (usesWireguard(relay)) {
    const [own, other] = [from, to].map((hop) => devicesOf(lab).filter(({ dev }) => isIn(hop, dev.ns)));
    return own.some((wg) => other.some((remote) => peerFor(wg, remote) !== undefined));
  }
  const [own, other] = [from, to].map((hop) =>
    underlayOf(lab, hop.after.daddr).filter(({ dev }) => isIn(hop, dev.ns)),
  );
  return own.some((a) =>
    other.some((b) => contains(a, b.addr) && segmentOf(lab, a.dev) === segmentOf(lab, b.dev)),
  );
}

/** Says that `steps` add an uninvolved machine to the `working` connections, or returns undefined. `lab` is without them. */
export function detourDoubt(lab: Lab, steps: readonly Step[], working: readonly Trail[]): string | undefined {
  const translates = (hop: Hop): boolean => hasDecision(hop, "nat") || hasDecision(hop, "ipvs");
  for (const { hops } of working.flatMap(({ request, reply }) => (reply ? [request, reply] : [request])))
    for (const relay of hops.filter((hop) => hop.netns === "host" && !translates(hop))) {
      const path = hops.filter(usesWireguard(relay) ? usesWireguard : (hop) => hasDecision(hop, "route"));
      const [from, to] = [path[path.indexOf(relay) - 1], path[path.indexOf(relay) + 1]];
      if (!from || !to || !lab.machines.has(relay.machine) || isRouter(lab, relay.machine)) continue;
      const isAdded = steps.some(
        ({ machine, kind }) => machine === relay.machine || (machine === from.machine && kind === "route"),
      );
      if (isAdded && areNeighbours(lab, from, relay, to))
        return `the fix sends the packets through ${relay.machine}, which ${from.machine} does not need to reach ${to.machine}`;
    }
  return undefined;
}
