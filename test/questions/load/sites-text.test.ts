/** The brief answer of `--sites`. */
import { expect, test } from "vitest";
import { mergedNotes } from "../../../src/questions/load/merged-notes.ts";
import { outlookParagraphs } from "../../../src/questions/load/outlook-text.ts";
import { siteConclusions } from "../../../src/questions/load/site-text.ts";
import { cause, event, outage, runOf } from "./runs.ts";

const unplaced = (count: number): string => `a task of db cannot be scheduled (${count} nodes not available)`;
const GOSSIP = event("node-down", { atMs: 19_000, source: "gossip", subject: "a1" });

test.each([
  [[], {}, "no outage"],
  [[], { clusterFaults: ["the swarm has no quorum"] }, "no outage; at the end, the swarm has no quorum"],
  [[outage(10, 20)], { lostServices: ["redis"] }, "outage of 10.0 s; redis ran only there"],
  [[outage(10, 20)], { events: [GOSSIP] }, "outage of 10.0 s; it ends when gossip marks a1 down"],
  [
    [outage(10, 40, { causes: [cause("link-down", "a1 is off")] })],
    { events: [GOSSIP] },
    "outage of 30.0 s; a1 is off",
  ],
  [
    [outage(10, 60)],
    { obstacles: [unplaced(2)] },
    "no recovery within 50.0 s; a task of db cannot be scheduled",
  ],
  [[], { withoutData: ["db"] }, "no outage; the data of db stayed there"],
])("the line of a site, case %#", (outages, fields, text) => {
  const runs = [
    runOf(outages, { failure: "lose a", lostServices: [], ...fields }),
    runOf(outages, { failure: "crash a1" }),
  ];
  expect(siteConclusions(runs)).toEqual([`lose a: ${text}.`]);
});

test("a fault of the cluster appears once, whatever its details", () => {
  const runs = [
    runOf([], { failure: "cut lan n1", clusterFaults: [unplaced(2)] }),
    runOf([], { failure: "crash n2", obstacles: [unplaced(3)] }),
  ];
  expect(outlookParagraphs(runs)).toEqual([
    `No recovery: ${unplaced(3)}.\n  Runs: crash n2\n  The same, but not as the cause: cut lan n1`,
  ]);
});

test("notes with the same advice state it once", () => {
  const advice = "a kept connection stays with one task";
  const notes = [..."abcde"].map((name) => `${name} got no call; ${advice}`);
  expect(mergedNotes([...notes, "another note"])).toEqual([
    `a got no call; b got no call; c got no call; and 2 more, which -v prints; ${advice}`,
    "another note",
  ]);
});
