/** Tests the order, messages and evidence of the causes that `explain` concludes from its trials. */
import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { conclude } from "../../../src/questions/explain/rank.ts";
import type { Move, Outcome } from "../../../src/repair/trial/goal.ts";
import { move, route, rule, trial } from "./moves.ts";

const X = rule("x");
const correction = { reason: "", present: "1", working: "2" };
const corrected = (name: string, fields: Partial<Fault> = {}) =>
  move(rule(name, { correction: { ...correction, reason: name, present: null }, ...fields }), "correction", {
    effect: "corrects",
  });
const harmful = (...moves: Move[]): Outcome => ({ ...trial(...moves), harm: "it harms" });
const partial = (one: Move, ...faults: Fault[]): Outcome => ({ ...trial(one), verified: false, faults });
const REFUSED = "y? this correction has a cost: it harms";
const RIVAL = "the command also works after a change against another cause, no-route on b: r";

/** A suspected cause has a question mark before its evidence. */
const causesOf = (first: Fault, outcomes: Outcome[], bans?: Fault[]): string[] =>
  conclude([first], outcomes, undefined, bans).causes.map(({ message, certainty, evidence }) =>
    [message + (certainty === "suspected" ? "?" : ""), ...evidence].join(" "),
  );

test.each<[string, Outcome[], string[]]>([
  [
    "an earlier harmful correction",
    [harmful(corrected("y")), harmful(corrected("y")), trial(move(X))],
    [REFUSED, "x?"],
  ],
  ["a later one", [trial(move(X)), harmful(corrected("y"))], ["x", REFUSED]],
  ["one of a line in use", [harmful(move(rule("y"), "correction")), trial(move(X))], ["x", REFUSED]],
  ["one before a certain correction", [harmful(corrected("y")), trial(corrected("x"))], ["x", REFUSED]],
  [
    "one before a doubtful correction",
    [harmful(corrected("y")), trial(corrected("x", { doubt: "d" }))],
    [REFUSED, "x?"],
  ],
  ["one of the same line", [harmful(corrected("x")), trial(corrected("x"))], ["x"]],
  ["one of two lines", [harmful(corrected("y"), corrected("z")), trial(move(X))], ["x"]],
  ["a rival", [trial(move(X), move(rule("y"))), harmful(move(route("r"), "rival"))], [`x? ${RIVAL}`, "y?"]],
  ["another route of one machine", [trial(move(route("s"))), trial(move(route("r"), "rival"))], ["s"]],
  [
    "a route of another machine",
    [trial(move(route("s", "c"))), trial(move(route("r"), "rival"))],
    [`s? ${RIVAL}`],
  ],
  [
    "an unmeasured rival",
    [trial(corrected("x", { rivals: [rule("y")] }))],
    ["x?", "y? the effects of this correction were not examined"],
  ],
  ["an exception", [trial(move(X, "detector", { effect: "admits" }))], ["x"]],
  [
    "a harmful fix",
    [harmful(move(X), move(rule("y")))],
    ["x a change against this cause has a cost: it harms", "y"],
  ],
  [
    "a provider's source check",
    [trial(move(rule("x", { code: "rp-filter" }), "detector", { thirdParty: "a" }))],
    ["x?"],
  ],
  ["the user's source check", [trial(move(rule("x", { code: "rp-filter" })))], ["x"]],
  ["a proven fault before another", [trial(move(X, "proven"), move(route("r")))], ["x", "r"]],
  ["an experiment before its like", [trial(move(X, "unusual"), move(rule("y")))], ["x", "y"]],
  [
    "routes after a changed route",
    [partial(move(route("r")), route("s"), route("t", "c"), rule("u", { code: "unknown" }))],
    ["r?", "t?"],
  ],
  [
    "routes of a design",
    [trial(move(route("r"), "design"), move(route("s"), "design"), move(route("t"), "correction"))],
    ["r", "s", "t"],
  ],
  [
    "an experiment before its like and another",
    [trial(move(X, "unusual"), move(rule("y")), move(route("r")))],
    ["x?", "y", "r"],
  ],
  [
    "a harmful experiment beside a provider's rule",
    [harmful(move(X, "detector", { thirdParty: "a" }), move(rule("y"), "suspect"))],
    ["x? a change against this cause has a cost: it harms", "y?"],
  ],
  [
    "an experiment at a provider",
    [harmful(move(X, "suspect", { thirdParty: "a" }))],
    ["x? a change against this cause has a cost: it harms"],
  ],
  [
    "a dispute about one of two moves",
    [trial(move(X), move(route("r"))), harmful(corrected("y", { rivals: [X] })), harmful(corrected("z"))],
    ["x?", "r?", REFUSED, REFUSED.replace("y", "z")],
  ],
  [
    "a harmful correction that cures nothing",
    [{ ...harmful(corrected("y")), verified: false }, trial(move(X))],
    ["x"],
  ],
  [
    "a harmful correction of the removed rule",
    [trial(move(rule("y"))), harmful(corrected("y"))],
    ["y", REFUSED],
  ],
  ["a trial that shares a move", [trial(move(X)), trial(move(route("r")), move(X))], ["x"]],
])("%s", (_, outcomes, causes) => {
  expect(causesOf(X, outcomes)).toEqual(causes);
});

test.each([
  [rule("x", { evidence: ["seen"], doubt: "d" }), "r. The result: x seen"],
  [{ ...route("s"), doubt: "d" }, "r. The result: s? d"],
  [rule("x", { code: "unknown" }), "r"],
  [rule("x", { code: "mtu" }), "x? the fix changes another object. r"],
])("a root joins the first fault (%#)", (first, cause) => {
  expect(causesOf(first, [trial(move(route("r"), "root"))])).toEqual([cause]);
});

test("a ban appears once", () => {
  expect(causesOf(X, [partial(move(X), rule("y"))], [X, rule("y"), rule("z")])).toEqual(["x?", "y?", "z?"]);
});

test("no rule is opened for a port that nothing serves", () => {
  const isOffered = (one: Fault) =>
    conclude([one], [partial(move(one), rule("l", { code: "no-listener" }))]).fix !== null;
  expect([X, route("r")].map(isOffered)).toEqual([false, true]);
});

test("a root replaces a fault of its own kind", () => {
  const [first, root] = ["x", "y"].map((name) => rule(name, { code: "mtu" }));
  expect(causesOf(first, [trial(move(root, "root"))])).toEqual(["y. The result: x"]);
});

test.each(["no-neighbour", "link-down", "subnet-overlap"] as const)(
  "%s is no rival of its machine's route",
  (code) => {
    expect(causesOf(X, [trial(move(route("s"))), trial(move({ ...route("r"), code }, "rival"))])).toEqual([
      "s",
    ]);
  },
);
