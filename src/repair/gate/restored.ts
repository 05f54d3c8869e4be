/** Separates what a fix opens from the connections that it only restores after an event. */

import { parsePorts } from "../../inspect/reach/query.ts";
import type { ReachChange } from "../../inspect/reach/types.ts";
import { reachesSocket } from "../../inspect/reach/wording.ts";
import {
  addressTexts,
  type Box,
  DESTINATION,
  intersect,
  PORT,
  portTexts,
  remainder,
  SOURCE,
} from "../../lab/rules/ranges.ts";
import { note } from "../trial/goal.ts";
import { destinationsOf, gainNotes, sourcesOf } from "./absent-access.ts";
import type { Exposure } from "./exposure.ts";

const RESTORED = note("remark", "It also restores other connections that worked before the event.");

/** A fix is not described by source ports. */
const ANY = parsePorts("1-65535", "");

const boxOf = (change: ReachChange): Box => [
  sourcesOf(change),
  destinationsOf(change),
  ANY,
  parsePorts(change.ports.join(), ""),
];

/** A failover or a new task changes the server, but not its port. */
const portsOf = ({ after }: ReachChange) => after.filter(reachesSocket).map(({ port }) => port);

/** Returns the parts of a change that `old` does not have. */
function without<T extends ReachChange>(change: T, old: ReachChange): T[] {
  const [box, other] = [change, old].map(boxOf);
  const shared = box.map((set, i) => intersect(set, other[i]));
  const isSame =
    change.protocol === old.protocol && portsOf(change).every((one) => portsOf(old).includes(one));
  if (!isSame || shared.some(({ length }) => length === 0)) return [change];
  return remainder(box, shared).map((rest) => ({
    ...change,
    sources: addressTexts(rest[SOURCE]),
    destinations: addressTexts(rest[DESTINATION]),
    ports: portTexts(rest[PORT]),
  }));
}

const withoutAll = <T extends ReachChange>(
  changes: readonly T[],
  old: readonly ReachChange[],
): readonly T[] => old.reduce((rest, one) => rest.flatMap((change) => without(change, one)), changes);

/** `former` measures the lab before the event as if that were the fix. What it does not find stays in the result. */
export function withoutRestored(
  exposure: Exposure,
  former: () => Exposure,
): Pick<Exposure, "opens" | "notes"> {
  const all = [...exposure.opens, ...exposure.absent.gains];
  if (all.length === 0) return exposure;
  const old = former();
  const opens = withoutAll(exposure.opens, old.opens);
  const gains = withoutAll(exposure.absent.gains, old.absent.gains);
  if (all.every((one) => [...opens, ...gains].includes(one))) return exposure;
  return {
    opens,
    notes: [RESTORED, ...gainNotes(gains), ...exposure.notes.filter((one) => one.kind !== "gain")],
  };
}
