/** A plan may offer only the kinds of step that have worked on real Docker, unless it says that they have not. */

import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { checkSource } from "../../questions/plan/judge.ts";
import { generateLab } from "../../questions/plan/labs.ts";
import { passes } from "../../rig/plan/transcript.ts";
import { sampled, withFurther } from "../../support/sample.ts";
import { kindsOf } from "./step-kinds.ts";
import { RECORDINGS } from "./transcripts.ts";

const SUCCESSES = RECORDINGS.filter(({ transcript: { phases } }) => passes(phases.at(-1)!));
const SCRIPTED = SUCCESSES.flatMap(({ transcript }) => [
  ...(transcript.scripted?.script ?? "").matchAll(/<<'END'\n(.*?)\nEND\n| "(docker [^"]*)"/gs),
]).flatMap(([, lines, argument]) => kindsOf({ machine: "", command: lines ?? argument }));
const PROVEN = new Set(
  SUCCESSES.flatMap(({ transcript }) => transcript.phases)
    .filter(({ name }) => name !== "before")
    .flatMap(({ commands }) => commands.filter(({ machine }) => machine !== "operator").flatMap(kindsOf))
    .concat(SCRIPTED),
);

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

test.each(sampled(LABS, 4, 2))("each step of the plan for $name has run, or is marked as unproven", ({
  source,
}) => {
  const { status, steps } = checkSource(source).plan!;
  expect(status).toBe("verified");
  const kinds = steps.flatMap(({ commands, unproven }) =>
    unproven === undefined ? commands.flatMap(kindsOf) : [],
  );
  expect(
    [...new Set(kinds)].filter((kind) => !PROVEN.has(kind)),
    "record these with `lab plan`, or set Change.unproven",
  ).toEqual([]);
});
