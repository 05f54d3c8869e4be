import { expect, test } from "vitest";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { outlookParagraphs } from "../../src/questions/load/outlook-text.ts";

const run = (failure: string, ...obstacles: string[]) =>
  ({ setUp: "mode=a", failure, obstacles, exhaustions: [] }) as unknown as LoadRun;
const stale = (node: string): string => `the rules of ${node} are out of date`;

test("obstacles that differ only in a name share a paragraph", () => {
  const runs = [
    run("crash east", stale("east")),
    run("cut lan east", stale("east")),
    run("crash west", stale("west"), "the update of web is paused after failures"),
  ];
  expect(outlookParagraphs(runs).map((text) => text.split("\n"))).toEqual([
    [
      "No recovery: the rules of east are out of date.",
      "  Runs: mode=a, crash east, cut lan east",
      "  Similar for west: mode=a, crash west",
    ],
    ["No recovery: the update of web is paused after failures.", "  Runs: mode=a, crash west"],
  ]);
});

test("a single run keeps every sentence", () => {
  expect(outlookParagraphs([run("crash core", stale("east"), stale("west"))])).toHaveLength(2);
});
