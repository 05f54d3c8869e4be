/** Warns of a gateway with a smaller MTU than its nodes. A lab's NICs accept larger frames, as virtio_net does, but many real ones drop them. */

import type { Lab } from "../../lab/lab.ts";
import { isInvented, matchingRoute, underlayOf } from "../../lab/network/underlay.ts";

export function gatewayMtuWarnings(lab: Lab): string[] {
  const hosts = underlayOf(lab).filter(({ machine }) => !isInvented(lab, machine));
  const warnings = lab.orchestrators.nodes().flatMap(({ machine }) => {
    const { dev, gateway } = matchingRoute(machine.hostNs, 0) ?? {};
    const router = hosts.find(({ addr }) => addr === gateway);
    if (!dev || router === undefined || router.dev.mtu >= dev.mtu) return [];
    return `${router.dev.name} of the gateway ${router.machine} has MTU ${router.dev.mtu}, but its nodes have ${dev.mtu}, so large packets to and from the outside may be lost`;
  });
  return [...new Set(warnings)];
}
