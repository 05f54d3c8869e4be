/** A plan may offer only the kinds of step that have worked on real Docker, unless it says that they have not. */

import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { checkSource } from "../../repair/plan/judge.ts";
import { generateLab } from "../../repair/plan/labs.ts";
import { LABS as SCRIPTED } from "../../repair/plan/scripts.ts";
import { withFurther } from "../../support/sample.ts";
import { expectProven, SUCCESSES } from "./proven.ts";
import { kindsOf } from "./step-kinds.ts";

const LABS = [
  ...SUCCESSES.filter(({ transcript }) => transcript.phases[1].commands.length > 0).map(({ labPath }) => ({
    name: basename(labPath),
    source: readFileSync(labPath, "utf8"),
  })),
  ...withFurther([16], [7]).map((seed) => ({
    name: `the generated lab ${seed}`,
    source: generateLab(seed).source,
  })),
];

test("the kinds of a command are those of its programs, also inside loops", () => {
  const command = `(n=0; until test "$(docker node ls --format '{{.ID}}; x' | grep -c a)" = 2; do [ $((n+=1)) -le 9 ] || exit 1; done) && docker swarm leave --force`;
  expect(kindsOf({ machine: "a1", command })).toEqual([
    "docker node ls",
    "docker swarm leave",
    "docker swarm leave --force",
  ]);
});

// `questions/plan/script.long.test.ts` has the plans of the others already.
const UNSCRIPTED = LABS.filter(({ name }) => !SCRIPTED.includes(basename(name, ".md")));

test.each(UNSCRIPTED)("each step of the plan for $name has run, or is marked as unproven", ({ source }) => {
  const { status, steps } = checkSource(source).plan!;
  expect(status).toBe("verified");
  expectProven(steps);
});
