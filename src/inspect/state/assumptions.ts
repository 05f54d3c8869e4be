/** Names the assumed values that decide whether gateways run out of ports. */
import { assumedText } from "../../engine/nat-gateway/assumed.ts";
import { PORT_KEYS } from "../../engine/nat-gateway/ports.ts";
import type { Lab } from "../../lab/lab.ts";
import { gatewayOn } from "../../lab/network/underlay.ts";

/** Returns a note for each gateway that has held a port since `sinceNs`, and whose limits are partly assumed. */
export function assumedPortNotes(lab: Lab, sinceNs: number): string[] {
  return lab.spec.machines.flatMap(({ name }) => {
    const table = gatewayOn(lab, name)?.table;
    if (!table?.all().some((one) => one.freeNs > sinceNs && table.hasSharedPort(one))) return [];
    const assumed = assumedText(table.settings, PORT_KEYS);
    return assumed === null ? [] : `${name}: the result rests on ${assumed}`;
  });
}
