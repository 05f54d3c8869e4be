/** Tests that connections share a path only as far as the machine treats them alike. */
import { expect, test } from "vitest";
import { ChangeRun } from "./change-run.ts";
import { firstDifference } from "./compare.ts";
import { connectionRow, IRREGULAR, SHARED } from "./connection-rows.ts";

/** Compares a run with and without the cache, and returns the part of the router's lookups that shared paths served. */
function compare(setting: string): number {
  const row = connectionRow(setting);
  const cached = new ChangeRun(row, true);
  expect(firstDifference(new ChangeRun(row, false).play(), cached.play())).toBe("");
  const { shared, missed } = cached.host.kernel.flowCache;
  return shared.replayed / missed;
}

test.each(Object.entries(SHARED))("%s: connections share paths, with the same results", (_, setting) => {
  expect(compare(setting)).toBeGreaterThan(0.45);
});

test.each(Object.entries(IRREGULAR))("%s: the results are the same", (_, setting) => {
  expect(compare(setting)).toBeGreaterThan(0);
});

test("paths are shared on both sides of a WireGuard device", () => {
  expect(compare(SHARED["VXLAN in WireGuard"])).toBeGreaterThan(0.7);
});
