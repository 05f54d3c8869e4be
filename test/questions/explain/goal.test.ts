/** Tests the first run of a request, and the moves that its goal proposes. */
import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { repeat } from "../../../src/questions/explain/attempt.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { RequestGoal } from "../../../src/questions/explain/goal.ts";
import type { Move } from "../../../src/questions/repair/goal.ts";
import { load, ROUTED, withFields } from "../../check/labs.ts";
import { move, rule } from "./moves.ts";

const REQUEST = { machine: "app", command: "nc -z -w1 10.2.0.10 80" };
const goalOf = (...lines: string[]) =>
  new RequestGoal(load(ROUTED, "db$ whoami --port 80 &", ...lines), REQUEST);
const goal = goalOf("db$ iptables -A INPUT -j DROP");
const [drop] = goal.initial.faults;
const textOf = (trials: Move[][]): string[] =>
  trials.map((moves) =>
    moves.map(({ basis, fault, remedy }) => `${basis} ${remedy.effect ?? fault.message}`).join(", "),
  );

test("a removal precedes an exception, and a third party's remedy is only an experiment", () => {
  const [{ steps }] = drop.remedies;
  const remedies: Fault["remedies"] = [
    { steps, effect: "admits" },
    { steps, effect: "removes" },
    { steps, thirdParty: "a" },
  ];
  const found = {
    ...goal.initial,
    faults: [rule("x", { remedies: [] }), rule("y", { remedies }), rule("z")],
  };
  expect(textOf(goal.choices(found))).toEqual(["detector removes, detector admits"]);
  expect(textOf(goal.experiments(found))).toEqual(["detector y"]);
  expect(goal.choices({ ...found, faults: [] })).toEqual([[]]);
});

test("each suspect is proposed in its own round, unless a move has undone it", () => {
  const suspects = ["x", "y", "z"].map((name) => ({ ...rule(name), isUnusual: name === "x" }));
  const proposed = (basis: "unusual" | "suspect") =>
    textOf(goal.suspects({ ...goal.initial, suspects }, [move(rule("z"))], basis));
  expect([proposed("unusual"), proposed("suspect")]).toEqual([["unusual x"], ["suspect y"]]);
});

test("a proof of the detected cause comes last, alone, and never against an orchestrator", () => {
  expect(goal.proven([], false)).toMatchObject([
    [{ basis: "proven", fault: { code: "firewall", machine: "db" } }],
  ]);
  expect(goal.isAtLimit).toBe(false);
  expect(goal.proven([], true)).toEqual([]);
  expect(goal.proven([move(drop)], false)).toEqual([]);
  expect(withFields(drop, { isFromCluster: true }, () => goal.proven([], false))).toEqual([]);
});

test("a move against a block is marked as such", () => {
  const moves = [move(rule("x", { object: drop.object })), move(rule("y"))];
  expect(
    withFields(drop, { isBlock: true }, () => goal.complete(moves)).map(({ fault }) => fault.isBlock),
  ).toEqual([true, undefined]);
});

test("a repetition that fails names its run", () => {
  const { trial, initial } = goalOf(
    "db$ iptables -A INPUT -p tcp --syn -m quota --quota 130 -j ACCEPT; iptables -A INPUT -p tcp --syn -j DROP",
  );
  expect(initial.faults).toEqual([]);
  expect(repeat(trial, REQUEST, 2)?.faults[0].evidence[0]).toBe(
    "only some requests fail: the command worked until run 3",
  );
});

test("a datagram without a reply passes with a warning", () => {
  const loaded = load(ROUTED, "db$ nc -lu 7 >/dev/null &");
  expect(explainRequest(loaded, { machine: "app", command: "echo a | nc -u -w1 10.2.0.10 7" })).toMatchObject(
    {
      ok: true,
      facts: [],
      causes: [],
      fix: null,
      tries: 0,
      warnings: ["the datagram for 10.2.0.10:7 arrived at db, but its sender received no reply"],
    },
  );
});

test("a mistyped command is an error of one line", () => {
  expect(() => explainRequest(load(ROUTED), { machine: "app", command: "curl" })).toThrow(/^curl: .*$/);
});
