/** Lists the decisions that the packets of a failed request met, for experiments. No detector needs to know them. */

import { parseIp } from "../../../engine/wire/ip-address.ts";
import { isResolution } from "../../../lab/diagnosis/connections.ts";
import { type Fault, forRealHosts } from "../../../lab/diagnosis/failure.ts";
import { namespaceOf } from "../../../lab/diagnosis/underlay.ts";
import type { Lab } from "../../../lab/lab.ts";
import { ADDRESS_FINDERS } from "./addresses.ts";
import { IPVS_FINDERS } from "./ipvs.ts";
import { ROUTE_FINDERS } from "./routes.ts";
import { ruleSuspects } from "./rules.ts";
import { SETTING_FINDERS } from "./settings.ts";
import type { Suspect } from "./visit.ts";

const FINDERS = [ADDRESS_FINDERS, ROUTE_FINDERS, IPVS_FINDERS, ruleSuspects, SETTING_FINDERS].flat();

/** Returns the suspects in the order in which the packets met them. The lab must still be as it was at the failure. */
export function suspectsOf(lab: Lab, faults: readonly Fault[]): Suspect[] {
  if (faults[0]?.state !== undefined) return [];
  // No experiment may get around what an orchestrator forbids.
  if (faults.some((one) => one.undecided || (one.isFromCluster && one.drop))) return [];
  const all = faults.flatMap(({ trails = [], isFromCluster }) =>
    trails.flatMap((trail) =>
      [trail.request, trail.reply].flatMap((journey) =>
        (journey?.hops ?? []).flatMap((hop) => {
          const ns = namespaceOf(lab, hop.machine, hop.netns);
          if (ns === undefined) return [];
          const address = parseIp(hop.after.dst)!;
          const visit = { lab, trail, hop, ns, address, isReply: journey === trail.reply };
          return (isResolution(trail.connection.protocol) ? SETTING_FINDERS : FINDERS)
            .flatMap((find) => find(visit).map((found) => forRealHosts(lab, found)))
            .map((found) => ({ ...found, trails, isUnusual: found.isUnusual && !isFromCluster }));
        }),
      ),
    ),
  );
  const keys = all.map(({ remedies }) => JSON.stringify(remedies));
  return all.filter(({ remedies }, i) => remedies.length > 0 && keys.indexOf(keys[i]) === i);
}
