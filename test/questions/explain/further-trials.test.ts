/** Tests which trials follow a fix that works: those without a move, and those of its rivals. */
import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { onlyWaits, wait } from "../../../src/inspect/fix/remedy.ts";
import type { Attempt } from "../../../src/questions/explain/attempt.ts";
import type { RequestGoal } from "../../../src/questions/explain/goal.ts";
import type { Revert } from "../../../src/questions/explain/history/history.ts";
import { tryRivals } from "../../../src/questions/explain/rivals.ts";
import { simplify } from "../../../src/questions/explain/simplify.ts";
import type { Move } from "../../../src/questions/repair/goal.ts";
import type { Search } from "../../../src/questions/repair/search.ts";
import { ROUTED, startLab } from "../../check/labs.ts";
import { move, route, rule, trial } from "./moves.ts";

const { lab } = startLab(ROUTED);
const [X, Y, Z] = ["x", "y", "z"].map((name) => rule(name));
const WAITING = move(X, "detector", { steps: wait(1) });

/** Returns a search that only logs its trials. One works if its first fault is among `cures`. */
function searchAfter(moves: Move[], cures = "") {
  const fix = { ...trial(...moves), tookNs: 2.5e9 };
  const tried: Move[][] = [];
  const tryOut = (next: Move[]) => {
    tried.push(next);
    return cures.includes(next[0].fault.message)
      ? trial(...next)
      : { ...trial(...next), verified: false, faults: [X] };
  };
  return { tried, search: { fix, outcomes: new Set([fix]), tryOut } as unknown as Search<Attempt> };
}

test.each<[string, Move[], boolean, string[]]>([
  [
    "remedies",
    [move(X, "correction"), move(Y), move(Z), move(route("r"), "check")],
    false,
    ["x z", "y z", "wait 3s"],
  ],
  ["a remedy for a lasting fault", [move(X)], true, []],
  ["corrections", [move(X, "correction"), move(Y, "correction")], false, []],
  ["a wait", [WAITING], false, []],
  ["a design", [move(X, "design"), move(Y), move(Z)], false, ["x y", "x z"]],
])("the simpler forms of %s", (_, moves, outlasts, expected) => {
  const { search, tried } = searchAfter(moves);
  simplify(search, { outlasts: () => outlasts } as unknown as RequestGoal);
  const nameOf = ({ fault, remedy }: Move) => (onlyWaits(remedy) ? remedy.steps[0].line : fault.message);
  expect(tried.map((one) => one.map(nameOf).join(" "))).toEqual(expected);
});

test("a part of a design that the request does not need is no cause", () => {
  const { search } = searchAfter([move(X, "design"), move(Y, "design")], "x");
  simplify(search, {} as RequestGoal);
  expect([...search.outcomes].map(({ moves }) => moves.map(({ basis }) => basis))).toEqual([
    ["design", "check"],
  ]);
});

const revert = (fault: Fault, line: number, ...parts: Revert[]): Revert => ({
  ...fault,
  isUnusual: false,
  line,
  parts,
});
const GOAL = {
  trial: { lab },
  trails: [],
  history: {
    lastLineOn: () => 5,
    reverts: () => [revert(route("r"), 5, revert(route("p"), 5)), revert(route("s"), 4), revert(Z, 6)],
  },
  initial: {
    suspects: [X, Y, route("t", "c"), { ...rule("u"), isUnusual: true }, { ...rule("v"), isRoutine: true }],
  },
} as unknown as RequestGoal;

// An exclamation mark stands for a root, which would replace the cause.
test.each<[string, Move[], string, string]>([
  ["no fix", [], "", "r! s! z! p!"],
  ["no fix, and a revert that works", [], "s", "r! s! z!"],
  ["a rule", [move(X)], "", "r! s z y! t"],
  ["a rule, and many rivals that work", [move(X)], "rszy", "r! p! s z"],
  ["a route", [move(route("q"))], "", "r! s! z x y t"],
  ["an experiment", [move(X, "suspect")], "", "r s z y t"],
  ["a doubtful experiment", [move({ ...X, doubt: "d" }, "suspect")], "", "r! s z y! t"],
  ["a wait", [WAITING], "", ""],
  ["an MTU", [move({ ...X, code: "mtu" })], "", ""],
  ["a fault of the cluster", [move({ ...X, isFromCluster: true })], "", ""],
  ["an unusual decision", [move(X, "unusual")], "", ""],
  ["a proof", [move(X, "proven")], "", ""],
  ["a correction", [move(X, "correction")], "", ""],
  ["a design", [move(X, "design")], "", ""],
  ["a full table", [move({ ...X, state: {} as never })], "", ""],
  ["another drop by a suspected rule", [move({ ...X, drop: "replies" })], "", "r! s z x y! t"],
  [
    "a route that needs a rule too",
    [move(route("q"), "detector", { steps: [route("q"), X].flatMap(({ remedies }) => remedies[0].steps) })],
    "",
    "r s z x y t",
  ],
])("the rivals after %s", (_, moves, cures, expected) => {
  const { search, tried } = searchAfter(moves, cures);
  tryRivals(search, GOAL);
  expect(tried.map(([{ fault, basis }]) => fault.message + (basis === "rival" ? "" : "!")).join(" ")).toBe(
    expected,
  );
});

test("a part of a line that works alone replaces the whole, and a revert without commands gets no trial", () => {
  const outcomes = new Set<ReturnType<typeof trial>>();
  const tryOut = (moves: Move[]) => [...outcomes.add(trial(...moves))].at(-1);
  const reverts = () => [
    revert({ ...X, remedies: [] }, 6),
    revert(route("r"), 5, revert(Y, 5), revert(Z, 5)),
  ];
  tryRivals({ outcomes, tryOut } as never, { ...GOAL, history: { reverts } } as never);
  expect([...outcomes].map(({ moves }) => moves[0].fault.message)).toEqual(["y"]);
});
