/** The scripts of `stacks.test.ts` without the flow cache. */
import { expect, test } from "vitest";
import { readRecording, runEmulated } from "./sides.ts";

test.each(readRecording(new URL("recorded.json.br", import.meta.url)))("$name", (stack) => {
  expect(runEmulated(stack, false)).toBe(stack.output);
});
