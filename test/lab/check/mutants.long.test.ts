/** Requests judge `check` on clusters with random mutations of their kernel state. */

import { expect, test } from "vitest";
import { judgeHealthy, judgeMutant } from "./mutants/judge.ts";

// These seeds break requests, and cover each kind of state in both orchestrators.
test.each([
  7, 8, 11, 14, 19, 38, 71, 92, 200,
])("check names the machine of mutant %i, and cures it", (seed) => {
  const right = { grade: "right" };
  expect(judgeMutant(seed)).toMatchObject({ isBroken: true, lab: right, dumps: right, isCured: true });
});

test.each([1, 4])("the unchanged cluster %i passes", (seed) => {
  expect(judgeHealthy(seed, 5)).toMatchObject({ lab: { grade: "passes" }, dumps: { grade: "passes" } });
});

test.each([8, 14])("check names the machine of mutant %i, whose last node is behind NAT", (seed) => {
  const right = { grade: "right" };
  expect(judgeMutant(seed, "nat")).toMatchObject({ isBroken: true, lab: right, dumps: right, isCured: true });
});
