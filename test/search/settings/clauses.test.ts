/** The places of a clause's values in a listing. */

import { expect, test } from "vitest";
import { type Clause, clauseOf, option } from "../../../src/lab/rules/clause.ts";
import { settingOf } from "../../../src/search/settings/clauses.ts";
import { fieldsOf, rewritten } from "../../../src/search/settings/setting.ts";

const parsed = (text: string, clauses: Clause[]) => settingOf({ text } as never, clauses, "to 80");
const PORT = option("to", ["dport", 80]);

test.each<[string, Clause[], string[]]>([
  ["to 80", PORT, ["dport 3"]],
  ["to 180 801 80", PORT, ["dport 11"]],
  ['"to 80" to 80', PORT, ["dport 11"]],
  ["to 80 to 80", [...PORT, ...PORT], ["dport 3", "dport 9"]],
  ["80:80", option("", ["sport", 80], ["dport", 80]), ["sport,dport 0,3"]],
  ["from 80", PORT, ["other "]],
  ["80 to http", PORT, ["other "]],
  ["to 80:http", option("to", ["sport", 80], ["dport", 81]), ["other "]],
  ["to 80", [clauseOf("dport", "to")], ["other "]],
  ["x to 80 80", [...option("to", ["sport", 80]), ...option("", ["dport", "x"])], ["sport 5", "other "]],
  ["to 80", [clauseOf("dport", "to", () => ["80", "81"])], ["other "]],
  ["801 80", option("", ["dport", 80]), ["dport 4"]],
])("the roles and offsets in `%s`", (text, clauses, expected) => {
  expect(
    parsed(text, clauses).clauses.map(
      ({ roles, choices }) => `${roles} ${choices.flat().map(({ at }) => at)}`,
    ),
  ).toEqual(expected);
});

test.each([
  ["src", "10.0.0.0-10.0.0.255", "10.0.0.0/24", "10.1.0.0-10.1.0.3"],
  ["dst", "10.0.0.0-10.0.0.255", "10.0.0.0/24", "10.1.0.0-10.1.0.3"],
  ["dst", "10.0.0.1-10.0.0.9", "10.0.0.1-10.0.0.9", "10.1.0.0/30"],
  ["source", "10.0.0.0-10.0.0.255", "10.0.0.0-10.0.0.255", "10.1.0.0/30"],
] as const)(
  "the %s %s has the value %s, and a new prefix is written as %s",
  (role, range, value, written) => {
    const text = `to ${range} accept`;
    const [field] = fieldsOf(parsed(text, option("to", [role, range])), role);
    expect([field.value, rewritten(text, [[field, "10.1.0.0/30"]])]).toEqual([value, `to ${written} accept`]);
  },
);
