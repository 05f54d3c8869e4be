/** Input at a documented limit works, and input past it is refused. */
import { expect, test } from "vitest";
import { runInProcess } from "../../cli/in-process.ts";
import { LIMIT_CASES } from "./cases.ts";
import { limitProblem, runCapped, TIME_CAP_MS } from "./run.ts";

/** These take from 5 seconds to minutes each, so only `npm run fuzz -- --limits` runs them. */
const SLOW =
  /^(?:iterations|replicas|machines|expanded|elements of awk|(?:nodes|objects|ports) of|(?:ip|nf)tables|IP set)|swarm's wait|of a load/;

/** These fill the program's own stack, or a table that all labs of a process share. */
const NEED_PROCESS = ["nested commands", "IPv6 addresses with one checksum"];

const quick = LIMIT_CASES.filter(({ name }) => !SLOW.test(name));

test.for(quick)("$name", { timeout: 2 * TIME_CAP_MS }, async (limitCase) => {
  const runner = NEED_PROCESS.includes(limitCase.name) ? runCapped : runInProcess;
  expect(await limitProblem(limitCase, runner)).toBe("");
});
