/** When the omissions of an import leave the exposed ports of a host undecided. */
import { expect, test } from "vitest";
import { checkExposure, checkHosts, familyOf } from "../../../src/check/verdict/exposure.ts";
import { skipped } from "../../../src/lab/verdict.ts";
import { dump, ETH0, start } from "../../inspect/reach/small-dumps.ts";
import { withFields } from "../labs.ts";

const { lab } = start(dump([ETH0]));
const DOUBT = skipped("a filter was not imported", "ask");
const doubting = <T>(doubted: string, work: () => T): T =>
  withFields(lab, { doubts: (claim) => (claim === doubted ? [DOUBT] : []) }, work);

test.each([
  ["80", "undecided", [DOUBT]],
  ["81", "true", []],
])("a skipped filter matters only for an open port: %s is %s", (ports, verdict, doubts) => {
  expect(doubting("delivered", () => checkExposure(lab, { ports, protocol: "tcp" }))).toMatchObject({
    verdict,
    doubts,
  });
});

test.each([
  ["failed", false],
  ["delivered", true],
])("with a doubt about %s requests, a finding is proven: %s", (claim, isProven) => {
  expect(doubting(claim, () => checkHosts(lab, 4))).toEqual({
    findings: [],
    doubts: [],
    warnings: [],
    isProven,
  });
});

test("--family selects one IP family", () => {
  expect([familyOf({ family: "ipv4" }), familyOf({ family: "ipv6" }), familyOf({})]).toEqual([
    4,
    6,
    undefined,
  ]);
});
