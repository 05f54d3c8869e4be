/** Input at a documented limit works, and input past it is refused. */
import { expect, test } from "vitest";
import { sampled } from "../../support/sample.ts";
import { LIMIT_CASES } from "./cases.ts";
import { limitProblem, TIME_CAP_MS } from "./run.ts";

/** These take from 5 seconds to minutes each, so only `npm run fuzz -- --limits` runs them. */
const SLOW =
  /^(?:iterations|replicas|machines|expanded|elements of awk|(?:nodes|objects|ports) of|(?:ip|nf)tables|IP set)|swarm's wait|of a load/;

const quick = LIMIT_CASES.filter(({ name }) => !SLOW.test(name));

test.for(sampled(quick, 6, 1))("$name", { timeout: 2 * TIME_CAP_MS }, (limitCase) => {
  expect(limitProblem(limitCase)).toBe("");
});
