/** The recordings of `events.test.ts`, without the flow cache. */
import { expect, test } from "vitest";
import { readRecording, runEmulated } from "./sides.ts";

for (const file of ["endings.json.br", "events.json.br"])
  test.each(readRecording(new URL(file, import.meta.url)))("$name", (stack) => {
    expect(runEmulated(stack, false)).toBe(stack.output);
  });
