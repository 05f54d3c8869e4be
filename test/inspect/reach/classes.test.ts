/** Tests how a class of packets shrinks, and how its uncertain outcomes are weighed. */

import { expect, test } from "vitest";
import { mayBeServed } from "../../../src/inspect/reach/defaults.ts";
import { causesOf, mayBeOpen } from "../../../src/inspect/reach/doubts.ts";
import { sampleOf } from "../../../src/inspect/reach/folds.ts";
import { PacketClass } from "../../../src/inspect/reach/packet-class.ts";
import { combined } from "../../../src/inspect/reach/prober.ts";
import type { Row } from "../../../src/inspect/reach/rows.ts";
import { mergeRows } from "../../../src/inspect/reach/rows.ts";
import type { ReachOutcome, ReachVerdict } from "../../../src/inspect/reach/types.ts";
import { branchesOf, weigh } from "../../../src/inspect/reach/variants.ts";
import type { Uncertainty } from "../../../src/inspect/reach/watch/watcher.ts";
import {
  type Box,
  DESTINATION,
  Partition,
  PORT,
  type Range,
  type Ranges,
  SOURCE,
  SOURCE_PORT,
} from "../../../src/lab/rules/ranges.ts";
import { INTERNET } from "../../../src/lab/uplink.ts";
import { box, doubtText, outcome, rule, tcpRow } from "./rows.ts";

const WIDE = [1, 999];
const ONE = [1, 1];

test.each<[Box, Ranges, number[]]>([
  [[WIDE, WIDE, WIDE, WIDE], [], [2, 1, 2, 1]],
  [
    [WIDE, WIDE, WIDE, WIDE],
    [2, 5],
    [2, 1, 6, 1],
  ],
  [[ONE, WIDE, ONE, WIDE], ONE, [1, 2, 1, 2]],
  [[ONE, ONE, ONE, ONE], [], [1, 1, 1, 1]],
])("the probe of %j, which avoids equal values and the used ports %j, is %j", (packets, used, point) => {
  expect(new PacketClass(packets, used).point).toEqual(point);
});

test.each([
  [[SOURCE, PORT, DESTINATION], PORT],
  [[SOURCE, DESTINATION], DESTINATION],
  [[SOURCE_PORT, SOURCE], SOURCE],
])("a term that fails in the fields %j narrows only field %i", (fields, narrowed) => {
  const all = [WIDE, WIDE, WIDE, WIDE];
  const packets = new PacketClass(all, []);
  const term = fields.map((field) => ({ field, set: [10, 999] }));
  expect(
    packets.split(
      term,
      packets.encode(
        term,
        fields.map((field) => packets.point[field]),
      ),
    ),
  ).toBe(false);
  expect([packets.failures, packets.finish()]).toEqual([1, all.with(narrowed, [1, 9])]);
});

test.each<[string, Range, Ranges, Ranges]>([
  ["a prefix", [32, 47], [1, 15], [0, 15]],
  ["its own prefix", [0, 15], [1, 15], [0, 15]],
  ["a prefix that a route divides", [64, 79], [1, 7], [0, 15]],
  ["the source's prefix", [2000, 2015], ONE, [0, 15]],
  ["an unaligned range", [33, 48], ONE, []],
  ["a range that is no prefix", [32, 46], ONE, []],
])("NETMAP into %s", (_, prefix, destinations, block) => {
  const packets = new PacketClass([[2001, 2009], WIDE, WIDE, WIDE], []);
  packets.confineImages(new Partition([[72, 79]]), DESTINATION);
  packets.shift(-1, prefix);
  packets.shift(DESTINATION, prefix);
  expect([packets.finish()[DESTINATION], packets.block]).toEqual([destinations, block]);
});

type Reads = Uncertainty["reads"];
test.each<[ReachVerdict, ReachVerdict, Reads, isListed: boolean, causes: string[], harmless: string[]]>([
  ["open", "open", "content", false, [], []],
  ["open", "dropped", "content", false, ["m"], []],
  ["open", "closed", "history", false, ["m"], ["m"]],
  ["open", "dropped", "client", false, [], []],
  ["open", "unanswered", "clock", false, ["m"], ["m"]],
  ["unanswered", "open", "client", true, ["m"], ["m"]],
  ["dropped", "open", "clock", true, ["m"], []],
  ["dropped", "open", "history", true, ["m", "earlier packets"], []],
  ["dropped", "closed", "content", true, ["m"], ["m"]],
  ["dropped", "leaves", "client", true, ["m"], ["m"]],
  ["dropped", "unknown", "clock", true, ["m"], ["m"]],
  ["dropped", "rejected", "clock", false, ["m"], ["m"]],
])("usually %s, but %s by a match that reads the %s", (usual, other, reads, isListed, causes, harmless) => {
  const variant = (verdict: ReachVerdict, ...names: string[]) => ({
    outcome: outcome(verdict),
    reversed: names.map((cause) => ({ cause, reads })),
    decisions: [],
  });
  expect(weigh([variant(other, "m", "needless"), variant(other, "m"), variant(usual)])).toEqual({
    outcomes: (isListed ? [usual, other] : [usual]).map((one) => outcome(one)),
    causes,
    harmless,
  });
});

test.each<[string, Reads, string[] | undefined]>([
  ["-m time", "clock", ["m"]],
  ["-m limit", "history", undefined],
  ["ether saddr @known", "client", undefined],
])("the text of `%s`, which reads the %s, defines %j", (text, reads, causes) => {
  const decisions = [{ rule: text, conditions: [{ cause: "m", reads }], matches: true }];
  expect(
    branchesOf([{ outcome: outcome("open"), reversed: [], decisions }], ["m", "earlier packets"])?.causes,
  ).toEqual(causes);
});

test("a cause is harmless for several entrances if it is so at each that has it", () => {
  const [open, closed] = [outcome("open"), outcome("closed")];
  const causes = causesOf({ outcomes: [], approximate: ["a"] });
  expect(
    combined([
      { outcomes: [open], approximate: ["c", "b"], harmless: ["b", "c"], bypassed: null, causes },
      {
        outcomes: [closed, open],
        approximate: ["a", "b"],
        branches: { key: "k", causes: ["a", "b"] },
        bypassed: rule(),
        discovery: [rule()],
      },
    ]),
  ).toEqual({
    outcomes: [open, closed],
    approximate: ["a", "b", "c"],
    harmless: ["c"],
    branches: { key: ",k", causes: ["a"] },
    causes,
    discovery: [rule()],
    bypassed: rule(),
    matches: [],
    isAmbiguous: true,
  });
});

test.each<[ReachOutcome, string[], served: boolean, open: boolean]>([
  [outcome("dropped"), ["limit", "harmless"], false, false],
  [outcome("dropped"), ["hash", "multipath", "missing node", "missing namespace", "no task"], false, true],
  [outcome("dropped"), ["recent", "time"], true, true],
  [outcome("unknown"), ["harmless"], true, false],
  [outcome("unknown"), ["ignored"], true, false],
  [outcome("open"), ["ignored"], false, true],
])("%j with the causes %j may be served: %s, and open: %s", (end, approximate, ...expected) => {
  const row = {
    ...tcpRow(box("10.0.0.1")),
    isServed: false,
    facts: { outcomes: [outcome("closed"), end], approximate, harmless: ["harmless"], bypassed: null },
  };
  expect([mayBeServed(row), mayBeOpen(row, "ignored")]).toEqual(expected);
});

test("each cause except a rate limit has a remedy", () => {
  const approximate = [
    "unexplored",
    "starting",
    "missing node",
    "missing ipvs",
    "-m set",
    "time",
    "hashlimit",
  ];
  const causes = causesOf({ outcomes: [], approximate });
  expect(causes.map(({ name }) => name)).toEqual(approximate.filter((name) => name !== "hashlimit"));
  expect(causes.map((one) => `(${one.name}) ${doubtText(one)}`)).toMatchSnapshot();
});

test("a class follows three images of its destination, and later routes divide them", () => {
  const found = [
    [32, 64, 96],
    [32, 64, 96, 128],
  ].map((firsts) => {
    const packets = new PacketClass([[2001, 2009], WIDE, WIDE, WIDE], []);
    for (const first of firsts) packets.shift(DESTINATION, [first, first + 15]);
    packets.confineImages(new Partition([[104, 111]]), DESTINATION);
    return packets.finish()[DESTINATION];
  });
  expect(found).toEqual([[1, 7], ONE]);
});

test("the sample of several folds has their longest period", () => {
  expect(
    sampleOf(
      [16, 99],
      [1, 7, 3].map((last) => ({ block: [0, last], parts: [] })),
    ),
  ).toEqual([16, 23]);
});

test("a match that leads to another socket adds an outcome", () => {
  const outcomes = [outcome("open"), outcome("open", { port: 81 }), outcome("open", { at: "app" })];
  const variants = outcomes.map((one, i) => ({
    outcome: one,
    decisions: [],
    reversed: i === 0 ? [] : [{ cause: "m", reads: "clock" as const }],
  }));
  expect(weigh(variants).outcomes).toEqual(outcomes);
});

test.each([
  [[INTERNET, `${INTERNET}/web`], false],
  [[INTERNET, "db"], true],
])("sockets at %j serve the lab: %s", (places, expected) => {
  const facts = { outcomes: places.map((at) => outcome("open", { at })), approximate: [], bypassed: null };
  expect(mayBeServed({ ...tcpRow(box("16.0.0.1")), isServed: true, facts })).toBe(expected);
});

test("each cause has its own details", () => {
  const causes = causesOf({ outcomes: [], approximate: ["a"] });
  const found = causesOf({
    outcomes: [],
    approximate: ["a", "b", "c"],
    causes,
    matches: [{ name: "c", what: "line 3" }],
  });
  expect(found.map(({ name, located }) => [name, located])).toEqual([
    ["a", undefined],
    ["b", undefined],
    ["c", "line 3 is not modelled"],
  ]);
});

test("rows merge until none can, and are sorted by family, protocol, destination, port and source", () => {
  const sorted: Row<number>[] = [
    box("10.0.0.1", "1", "16.0.0.1", "1"),
    box("10.0.0.1", "1", "16.0.0.1", "2"),
    box("10.0.0.1", "1", "16.0.0.2"),
    box("10.0.0.1", "2", "16.0.0.1"),
    box("10.0.0.2", "1"),
    box("10.0.0.1", "1"),
    box("::2", "1", "::3"),
  ].map((packets, i) => ({ protocol: i === 5 ? "udp" : "tcp", box: packets, facts: i }));
  const parts = [box("10.0.0.1", "1"), box("10.0.0.2", "1"), box("10.0.0.1-10.0.0.2", "2")];
  expect(mergeRows(sorted.toReversed())).toEqual(sorted);
  expect(mergeRows(parts.map((part) => tcpRow(part)))).toEqual([tcpRow(box("10.0.0.1-10.0.0.2", "1-2"))]);
});
