/** Sixty generated scripts with their output in Linux 6.12.122. Several of them have exposed a fault. */
import { expect, test } from "vitest";
import { readRecording, runEmulated } from "./sides.ts";

test.each(readRecording(new URL("recorded.json.br", import.meta.url)))("$name", (stack) => {
  expect(runEmulated(stack, true)).toBe(stack.output);
  expect(runEmulated(stack, false)).toBe(stack.output);
});
