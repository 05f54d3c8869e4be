/** How certain a fault is, and when two faults are one. */
import { expect, test } from "vitest";
import {
  caveatsOfCause,
  certaintyOf,
  distinctFaults,
  type Fault,
  failedSetUp,
  fault,
  placeOfCause,
} from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { startLab, withFields } from "../../check/labs.ts";
import { diagnosed, edge, ping } from "../cause-table.ts";

const BASE = fault("firewall", objectAt("a", "rule", 1), "A rule drops");
const correction = {} as NonNullable<Fault["correction"]>;

test.each<[Partial<Fault>, string, string[]]>([
  [{ proof: undefined }, "suspected", []],
  [{ doubt: "why" }, "confirmed", []],
  [{ drop: "80/tcp", doubt: "why" }, "suspected", []],
  [{ correction }, "confirmed", []],
  [{ correction, doubt: "why" }, "suspected", ["why"]],
  [{ correction, rivals: [BASE] }, "suspected", ["another correction works as well. A rule drops"]],
])("a fault with %j is %s", (fields, certainty, caveats) => {
  const found = { ...BASE, proof: "a trial", ...fields };
  expect([certaintyOf(found), caveatsOfCause(found)]).toEqual([certainty, caveats]);
});

test("a place has only the keys that say something", () => {
  const place = { netns: "web", file: "up.sh", line: 3, correction };
  expect([{}, BASE, place].map(placeOfCause)).toStrictEqual([{}, {}, place]);
});

test("faults differ by their object, code or drop", () => {
  const all: Fault[] = [
    BASE,
    { ...BASE, code: "mtu" },
    { ...BASE, drop: "ESP" },
    { ...BASE, object: objectAt("a", "rule", 2) },
  ];
  expect(distinctFaults([...all, { ...BASE, message: "Other words" }])).toEqual(all);
});

test("a failed command of the set-up explains the faults whose path it is on", () => {
  const live = startLab(edge(), "r$ iptables -P FORWARD DROP");
  const [found] = diagnosed(live, ping("203.0.113.20"));
  const explains = (unconfigured: string, one: Fault): boolean => {
    const doubts: Lab["doubts"] = () => [{ kind: "guessed", what: "", remedy: "", unconfigured }];
    return withFields(live.lab, { doubts }, () => failedSetUp(live.lab, one) !== null);
  };
  expect([found, BASE].map((one) => ["a", "b", "c", "r"].filter((name) => explains(name, one)))).toEqual([
    ["a", "b", "r"],
    ["a"],
  ]);
});
