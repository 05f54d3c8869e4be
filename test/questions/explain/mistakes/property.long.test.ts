/** One diagnosis, and a fix of the right scope, for generated mistakes. */
import { expect, test } from "vitest";
import { sampled, sampleSize } from "../../../support/sample.ts";
import { draw } from "./mutants.ts";
import { violationsOf } from "./property.ts";
import { readSetUps } from "./set-up.ts";

const SEED = 5;

test.each(sampled(readSetUps("set-ups"), 4))(
  "the answers to mistakes in $name keep the property",
  (setUp) => {
    const mutants = draw([setUp], SEED);
    for (let left = sampleSize(2, 6); left > 0; left--) {
      const mutant = mutants.next().value!;
      expect(violationsOf(mutant), mutant.id).toEqual([]);
    }
  },
);
