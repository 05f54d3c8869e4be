/** When the omissions of an import leave the exposed ports of a host undecided. */
import { expect, test } from "vitest";
import { checkExposure, checkHosts, familyOf } from "../../../src/check/verdict/exposure.ts";
import type { Effect } from "../../../src/util/setting-table.ts";
import { dump, ETH0, start } from "../../inspect/reach/small-dumps.ts";

/** Returns a dumped host with a setting that is not modelled. */
function omitting(effect: Effect) {
  const { lab } = start(dump([ETH0]));
  lab.notes.omitIfMet({ what: "a filter", effect }).meetAlways();
  return lab;
}

test.each([
  ["80", "undecided", [{ what: "a filter is not modelled" }]],
  ["81", "true", []],
])("a skipped filter matters only for an open port: %s is %s", (ports, verdict, doubts) => {
  expect(checkExposure(omitting("filters"), { ports, protocol: "tcp" })).toMatchObject({
    verdict,
    doubts,
  });
});

test.each([
  ["any", false],
  ["filters", true],
] as const)("beside an omission with the effect `%s`, a finding is proven: %s", (effect, isProven) => {
  expect(checkHosts(omitting(effect), 4)).toMatchObject({ findings: [], isProven });
});

test("--family selects one IP family", () => {
  expect([familyOf({ family: "ipv4" }), familyOf({ family: "ipv6" }), familyOf({})]).toEqual([
    4,
    6,
    undefined,
  ]);
});
