/** The kinds of step that have worked on real Docker. */
import { expect } from "vitest";
import type { PlanItem } from "../../../src/repair/plan/types.ts";
import { passes } from "../../rig/plan/transcript.ts";
import { kindsOf } from "./step-kinds.ts";
import { RECORDINGS } from "./transcripts.ts";

export const SUCCESSES = RECORDINGS.filter(({ transcript: { phases } }) => passes(phases.at(-1)!));
const SCRIPTED = SUCCESSES.flatMap(({ transcript }) => [
  ...(transcript.scripted?.script ?? "").matchAll(/<<'END'\n(.*?)\nEND\n| "(docker [^"]*)"/gs),
]).flatMap(([, lines, argument]) => kindsOf({ machine: "", command: lines ?? argument }));
const PROVEN = new Set(
  SUCCESSES.flatMap(({ transcript }) => transcript.phases)
    .filter(({ name }) => name !== "before")
    .flatMap(({ commands }) => commands.filter(({ machine }) => machine !== "operator").flatMap(kindsOf))
    .concat(SCRIPTED),
);

export function expectProven(steps: readonly PlanItem[]): void {
  const kinds = steps.flatMap(({ commands, unproven }) =>
    unproven === undefined ? commands.flatMap(kindsOf) : [],
  );
  expect(
    [...new Set(kinds)].filter((kind) => !PROVEN.has(kind)),
    "record these with `lab plan`, or set Change.unproven",
  ).toEqual([]);
}
