/** Replays the scenarios against the transcripts of a real kernel. README.md says how to record a changed one. */
import { describe, expect, test } from "vitest";
import { MeshSide } from "../mesh-side.ts";
import { play } from "./scenario.ts";
import { SCENARIOS } from "./scenarios/index.ts";
import { readRecording } from "./store.ts";

describe.each(Object.keys(SCENARIOS))("%s", (part) => {
  const { kernel, results } = readRecording<string[]>(part);

  test.each(SCENARIOS[part])(`as in Linux ${kernel}: $name`, (scenario) => {
    expect(play(scenario, (network) => new MeshSide(network, 1))).toEqual(results[scenario.name]);
  });
});
