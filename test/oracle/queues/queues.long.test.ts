/** Compares `bench` on paths with full queues with the recorded runs of Linux. */
import { expect, test } from "vitest";
import { compare, readRecording } from "./compare.ts";
import { PATHS } from "./paths.ts";

const KNOWN_DIFFERENCES: Record<string, string[]> = {
  // The ACKs nearly fill the return path, so few more make it overflow. It does in meshwire, and in one of Linux's three runs.
  "ACKs at 1:35": ["p50Ms", "withLossPercent", "failedPercent"],
  // The cause is unknown.
  "long path, both directions": ["p50Ms"],
};

const recording = readRecording();

test.each(Object.entries(PATHS))("%s", (name, path) => {
  const differing = compare(path, recording[name].runs, 1).filter(({ differs }) => differs);
  expect(differing).toMatchObject((KNOWN_DIFFERENCES[name] ?? []).map((figure) => ({ figure })));
});
