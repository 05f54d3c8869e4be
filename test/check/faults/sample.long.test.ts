/** A fixed sample of the random faults. `main.ts SEED -v` shows each of them. */

import { expect, test } from "vitest";
import { withFurther } from "../../support/sample.ts";
import { check, grade } from "./judge.ts";
import { drawSpecimen } from "./specimen.ts";

test.each(
  withFurther<[number, string, number]>(
    [
      [8, "a rule that no request notices", 1],
      [9, "only noise", 1],
      [10, "a bridge port, in dumps", 6],
      [417_385, "a partition, with the stale tables that follow from it", 6],
      [905_030, "a router in front of nodes that talk in a tunnel", 6],
    ],
    [
      [11, "a real server", 6],
      [12, "a TTL of 1 after the handshake", 6],
      [36, "a policy rule and a block list", 6],
      [91, "a router's address, with its routes", 6],
    ],
  ),
)("check meets every criterion for seed %i: %s", (seed, _, criteria) => {
  const specimen = drawSpecimen(seed);
  const grades = grade(specimen, check(specimen));
  expect(Object.values(grades), JSON.stringify(grades)).toEqual(Array(criteria).fill(true));
});
