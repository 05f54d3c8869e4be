/** The fixes for a rule that drops, in a testbed whose outcomes a table dictates. */

import { expect, test } from "vitest";
import type { Exchange } from "../../../src/check/exchange/exchange.ts";
import { type CauseOptions, provenCauses } from "../../../src/check/search/cause.ts";
import { everyRule, removalOf } from "../../../src/check/search/rules.ts";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import type { Remedy, Step } from "../../../src/inspect/fix/remedy.ts";
import type { RuleView } from "../../../src/lab/rules/view.ts";
import { hostOf, startLab, stepsFrom } from "../labs.ts";

const { lab } = startLab(
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { db: { lan: 10.1.0.10 } }",
  ...["-p tcp", "! -s 10.7.0.0/24", "-m mark --mark 1"].map(
    (match) => `db$ iptables -A INPUT ${match} -j DROP`,
  ),
);
const [PLAIN, DEFAULT, BAN] = everyRule(hostOf(lab, "db"));
const REMOVAL = "iptables -D INPUT -p tcp -j DROP";
const OTHER = { object: objectAt("db", "route") };
const fix = (line: string, machine = "db"): Remedy => ({
  steps: stepsFrom("iptables", `${machine}$ ${line}`),
});
const offering = (names: string) => ({ remedies: [...names].map((name) => fix(name)) });

/** The exchange works after all the `needed` commands. `keys` are those of the packets' diagnosis. */
function causeOf(
  rule: RuleView,
  keys: Partial<Fault>,
  needed: string[],
  options: CauseOptions<Exchange> = {},
): Fault {
  const edit = removalOf(rule, "unusual");
  const suspicion = { ...edit.fault, message: "Seen", drop: "80/tcp", remedies: [], ...keys };
  const losses = [{ exchange: {}, rule, isAtStart: true, suspicion }];
  const failing = (_: unknown, steps: Step[]) =>
    needed.filter((one) => !steps.some(({ line }) => line === one));
  const testbed = { lab, branches: [[]], reset() {}, failing };
  return provenCauses(
    { edits: [edit], cures: [{ losses }], observe: () => losses, testbed } as never,
    options,
  )[0].cause;
}

const fixes = ({ remedies }: Fault) => remedies.map(({ steps }) => steps.map(({ line }) => line).join(""));

test.each<[string, RuleView, Partial<Fault>, string, string[]]>([
  ["an exception comes before the removal", PLAIN, offering("a"), "a", ["a", REMOVAL]],
  ["a default stays", DEFAULT, offering("a"), "a", ["a"]],
  ["a possible ban stays", BAN, offering("a"), "a", ["a"]],
  ["four exceptions can reveal each other", DEFAULT, offering("abcde"), "abcd", ["abcd"]],
  ["five cannot", DEFAULT, offering("abcde"), "abcde", []],
  ["a needless exception is omitted", DEFAULT, offering("abc"), "ac", ["ac"]],
  ["exceptions that do not help are no fix", PLAIN, offering("a"), "b", [REMOVAL]],
  ["a removal is no exception", DEFAULT, { remedies: [{ ...fix("a"), effect: "removes" }] }, "a", []],
  [
    "nor is a change of a stand-in",
    DEFAULT,
    { remedies: [fix("a", "the-internet-1"), fix("a")] },
    "a",
    ["a"],
  ],
  ["without a dropped packet, the rule is removed", PLAIN, { drop: undefined }, "a", [REMOVAL]],
  ["unless it is a default", DEFAULT, { drop: undefined }, "a", []],
  ["beside another diagnosis, the rule is removed", PLAIN, OTHER, "a", [REMOVAL]],
  ["unless it may be a ban", BAN, OTHER, "a", []],
])("%s", (_, rule, keys, needed, expected) => {
  expect(fixes(causeOf(rule, keys, [...needed]))).toEqual(expected);
});

test("the rule that has dropped the packet needs no description of its effect", () => {
  expect(causeOf(PLAIN, OTHER, []).message).toBe("db has rule 1 of filter INPUT: -A INPUT -p tcp -j DROP");
});

test("the exceptions of other instruments stay, and those for other objects do not count", () => {
  const own = { ...removalOf(DEFAULT, "unusual").fault, drop: "81/tcp", ...offering("k") };
  const known = [own, { ...own, ...OTHER, ...offering("x") }];
  expect(fixes(causeOf(DEFAULT, offering("a"), ["a"], { known }))).toEqual(["ka"]);
  expect(fixes(causeOf(DEFAULT, { ...OTHER, ...offering("a") }, ["a"], { known }))).toEqual([]);
});

test("an exception admits the traffic that its exchange stands for", () => {
  const line = "iptables -I INPUT 1 -i eth0 -j ACCEPT";
  expect(fixes(causeOf(PLAIN, {}, [line], { trafficOf: () => ({ input: "eth0" }) }))).toEqual([
    line,
    REMOVAL,
  ]);
});

test("an exception keeps its own remainder", () => {
  const remedies = [
    { ...fix("a"), remainder: "first" },
    { ...fix("b"), remainder: "second" },
  ];
  expect(causeOf(DEFAULT, { remedies }, ["b"]).remedies).toEqual([{ ...remedies[1], effect: "admits" }]);
});

test("an edit that the others have made needless is no cause", () => {
  const edits = [PLAIN, BAN].map((rule) => removalOf(rule, "unusual"));
  expect(provenCauses({ edits, cures: [], observe: () => [], testbed: { lab } } as never)).toEqual([]);
});
