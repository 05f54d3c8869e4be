/** Merges classes of packets into the rows of a result. */

import { compareNumbers } from "../../engine/wire/ip-number.ts";
import {
  addressTexts,
  type Box,
  DESTINATION,
  familyOf,
  intersect,
  keyOf,
  overlaps,
  PORT,
  portTexts,
  type Ranges,
  SOURCE,
  SOURCE_PORT,
  union,
} from "../../lab/rules/ranges.ts";
import { groupBy } from "../../util/group-by.ts";
import type { ReachProtocol, ReachRanges } from "./types.ts";

/** A set of packets, and what is known about them. */
export interface Row<Facts> {
  readonly protocol: ReachProtocol;
  readonly box: Box;
  readonly facts: Facts;
}

/** Returns the part of each row in which a variable has one of some values. */
export const within = <T extends Row<unknown>>(rows: readonly T[], variable: number, set: Ranges): T[] =>
  rows
    .filter(({ box }) => overlaps(box[variable], set))
    .map((row) => ({ ...row, box: row.box.with(variable, intersect(row.box[variable], set)) }));

/** Merges the rows that have equal facts and differ in one variable, and sorts them. */
export function mergeRows<Facts>(rows: readonly Row<Facts>[]): Row<Facts>[] {
  const alike = groupBy(rows, (row) => row.protocol + JSON.stringify(row.facts));
  return alike.flatMap(mergeBoxes).sort(order);
}

function mergeBoxes<Facts>(rows: readonly Row<Facts>[]): readonly Row<Facts>[] {
  let merged = rows;
  for (let before = Number.POSITIVE_INFINITY; merged.length > 1 && merged.length < before;) {
    before = merged.length;
    for (const variable of [PORT, SOURCE_PORT, SOURCE, DESTINATION]) {
      const groups = groupBy(merged, ({ box }) => box.toSpliced(variable, 1).map(keyOf).join(" "));
      merged = groups.map((group) => {
        const [row] = group;
        if (group.length === 1) return group[0];
        const set = union(group.map((member) => member.box[variable]));
        return { ...row, box: row.box.with(variable, set) };
      });
    }
  }
  return merged;
}

const order = (a: Row<unknown>, b: Row<unknown>): number =>
  familyOf(a.box) - familyOf(b.box) ||
  Number(a.protocol > b.protocol) - Number(a.protocol < b.protocol) ||
  ([DESTINATION, PORT, SOURCE, SOURCE_PORT]
    .map((i) => compareNumbers(a.box[i][0], b.box[i][0]))
    .find(Boolean) ??
    0);

/** Merges rows for a message that names only their destinations and ports. */
export const mergeServices = <Facts>(rows: readonly Row<Facts>[]): Row<Facts>[] =>
  mergeRows(rows.map((row) => ({ ...row, box: row.box.with(SOURCE, []).with(SOURCE_PORT, []) })));

export const rangeKeys = ({ protocol, box }: Row<unknown>): ReachRanges => ({
  ...(familyOf(box) === 6 && { family: "ipv6" }),
  protocol,
  sources: addressTexts(box[SOURCE]),
  sourcePorts: portTexts(box[SOURCE_PORT]),
  destinations: addressTexts(box[DESTINATION]),
  ports: portTexts(box[PORT]),
});
