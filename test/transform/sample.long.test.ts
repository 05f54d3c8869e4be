/** A seeded sample of the transformations. `main.ts` runs any number. */
import { expect, test } from "vitest";
import { draw } from "../questions/explain/mistakes/mutants.ts";
import { readSetUps } from "../questions/explain/mistakes/set-up.ts";
import { sampled } from "../support/sample.ts";
import { aboutMistake, differences, FOR_MISTAKES } from "./judge.ts";

/** Dumps have other clients than the lab. The finders do not join the conditions of a jump with the target in its chain. */
const KNOWN: Record<string, string> = { dumps: "effects", goto: "cause", chain: "certainty" };

const mutants = draw(readSetUps("set-ups"), 1);

test.each(sampled(FOR_MISTAKES, 3, 2))("a mistake keeps its answer after the transformation %s", (name) => {
  let difference: string | undefined;
  // A transformation skips a lab that has nothing for it to rewrite.
  while (difference === undefined)
    difference = differences(aboutMistake(mutants.next().value!, 1), [name])[name];
  expect(["same", KNOWN[name]]).toContain(difference);
});
