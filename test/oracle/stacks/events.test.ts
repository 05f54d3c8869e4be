/** The scripts of `endings/`, and generated stacks with events, with their output in Linux 6.12.122. */
import { expect, test } from "vitest";
import { readRecording, runEmulated } from "./sides.ts";

const STACKS = ["endings", "events"].flatMap((name) =>
  readRecording(new URL(`${name}.json.br`, import.meta.url)),
);

test.each(STACKS)("$name", (stack) => {
  expect(runEmulated(stack, true)).toBe(stack.output);
});
