/** Proves the causes of a path's faults by experiment. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { type Fault, isSameCause } from "../../inspect/failure/failure.ts";
import type { Lab } from "../../lab/lab.ts";
import { banOf, withClosestRule } from "../../search/corrections/index.ts";
import type { RequestCauses, Wanted } from "../../search/request.ts";
import type { Target } from "../ends.ts";

export const wantedOf = (from: NetNs, targets: readonly Target[]): Wanted[] =>
  targets.map(({ addr, port, protocol }) => ({ from, address: addr, port, protocol }));

/** Returns the proven causes if they explain all, and otherwise what the packets suggest. `seen` is from single connections. */
export function rootFaults(
  lab: Lab,
  { losses, paths, proven, isComplete }: RequestCauses,
  seen: readonly Fault[],
): readonly Fault[] {
  if (isComplete && proven.length > 0) {
    // A correction must not hide that a rule has singled the request out.
    const [ban] = seen.filter((one) => banOf(lab, one));
    return proven.map(({ cause }) => {
      const { correction, message } = cause;
      if (ban === undefined || correction === undefined || isSameCause(ban, cause)) return cause;
      return {
        ...cause,
        message: `${message}. ${ban.message}`,
        correction: { ...correction, reason: `${correction.reason}. ${ban.message}` },
      };
    });
  }
  if (paths === "") return seen;
  return losses.map(({ suspicion }) => ({
    ...suspicion,
    message: `${suspicion.message}. Connections fail on ${paths}`,
  }));
}

/** An experiment proves only that a firewall's default drops the packets. As in `explain`, the mistake may be in another rule. */
export function withDefaultDoubted(lab: Lab, found: Fault): Fault {
  const { doubt } = withClosestRule(lab, { ...found, doubt: undefined });
  return doubt === undefined ? found : { ...found, message: `${found.message}; ${doubt}`, proof: undefined };
}
