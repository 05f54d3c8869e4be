/** Measures what a repair of dumps opens to the machines that have no dump, such as a neighbour with a route through the host. */

import { formatIp, isIp6 } from "../engine/wire/ip-address.ts";
import { diffReach } from "../inspect/reach/diff.ts";
import { addOutside } from "../lab/file/dumps.ts";
import { OUTSIDE } from "../lab/import/outside.ts";
import { addressesIn } from "../lab/network/underlay.ts";
import { distinct } from "../util/group-by.ts";
import { onProgress } from "./gate/absent-access.ts";
import { settledTrial } from "./gate/baseline.ts";
import { isOpened } from "./gate/exposure.ts";
import type { Search, Tried } from "./search.ts";
import { type Examination, stepsOf } from "./trial/goal.ts";

/** Adds those connections to the `opens` of a repair. A request from `outside` was measured from there already. */
export function withUndumped<Found extends Examination>(
  search: Search<Found>,
  repair: Tried<Found>,
): Tried<Found> {
  const { loaded } = search.gate.failing;
  const { machines } = loaded.spec;
  if (!machines.some(({ imported }) => imported?.standIns) || search.goal.client === OUTSIDE) return repair;
  const wide = addOutside(loaded);
  const [before, after] = [settledTrial(wide), settledTrial(wide)];
  after.apply(stepsOf(repair.completed));
  const addresses = machines
    .filter(({ imported }) => imported !== undefined)
    .flatMap(({ name }) => before.lab.machine(name).kernel.namespaces.flatMap(addressesIn))
    .filter(({ addr }) => !isIp6(addr));
  if (addresses.length === 0) return repair;
  const to = [...new Set(addresses.map(({ addr }) => formatIp(addr)))].join();
  const { changes } = diffReach(before.lab, after.lab, { from: OUTSIDE, to, family: "ipv4", onProgress });
  const all = [...repair.opens, ...changes.filter(isOpened)];
  return { ...repair, opens: distinct(all, (change) => JSON.stringify(change)) };
}
