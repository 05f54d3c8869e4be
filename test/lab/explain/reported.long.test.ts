/** Explains every known problem and every reported lab. `npm run hit-rate -- --update` records changed results. */
import { expect, test } from "vitest";
import { judgeReported, RECORDED, REPORTED } from "./hit-rate.ts";
import { explainProblem, PROBLEMS } from "./problems.ts";

test.each(Object.keys(PROBLEMS))("explains the known problem %s", (name) => {
  expect(explainProblem(name)).toBe(PROBLEMS[name][2]);
});

test.each(Object.keys(REPORTED))("explains a reported lab: %s", (name) => {
  const fix = RECORDED[name].endsWith("no fix") ? "none" : "works";
  expect(judgeReported(name)).toMatchObject({ isRight: true, fix, result: RECORDED[name] });
});
