/** Compares transfers between two sites with the recorded runs of Linux 6.12. */
import { expect, test } from "vitest";
import { compare, readRecording } from "./compare.ts";
import { SCENARIOS } from "./scenarios.ts";

const KNOWN_DIFFERENCES: Record<string, string[]> = {
  // Linux's own rate varies by more than the tolerance here.
  "5% overtake": ["kbits1"],
  // The burst of the tbf that stood for the link lasts 32 ms, and raises BBR's estimate of the rate.
  "BBR, slow link": ["pingMs"],
};

const { runs } = readRecording();

test.each(Object.entries(SCENARIOS))("%s", (name, scenario) => {
  const isRandom = scenario.link[3] !== undefined || scenario.setup?.r !== undefined;
  const differing = compare(scenario, runs[name], isRandom ? 3 : 1).filter(({ differs }) => differs);
  expect(differing).toMatchObject((KNOWN_DIFFERENCES[name] ?? []).map((figure) => ({ figure })));
});
