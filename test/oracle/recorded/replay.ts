/** Replays the scenarios against the transcripts of a real kernel. README.md says how to record a changed one. */
import { describe, expect, test } from "vitest";
import { MeshSide } from "../mesh-side.ts";
import { play } from "./scenario.ts";
import { SCENARIOS } from "./scenarios/index.ts";
import { readRecording } from "./store.ts";

/** The short tests take one scenario in this many, and the long tests take the others. */
const SHORT_STEP = 5;

export function testScenarios(kind: "short" | "long"): void {
  describe.each(Object.keys(SCENARIOS))("%s", (part) => {
    const { kernel, results } = readRecording<string[]>(part);
    const own = SCENARIOS[part].filter((_, i) => (i % SHORT_STEP === 0) === (kind === "short"));

    test.each(own)(`as in Linux ${kernel}: $name`, (scenario) => {
      expect(play(scenario, (network) => new MeshSide(network, 1))).toEqual(results[scenario.name]);
    });
  });
}
