/** What `explain` makes of the result of its search. The search is a stub, so no fix is tried. */
import { afterEach, expect, test, vi } from "vitest";
import { CauseSearch } from "../../../src/check/search/search.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { RequestGoal } from "../../../src/questions/explain/goal.ts";
import { Patcher } from "../../../src/questions/explain/patcher.ts";
import type { Examination, Move, Outcome } from "../../../src/questions/repair/goal.ts";
import { SEARCH_LIMIT_TEXT, Search } from "../../../src/questions/repair/search.ts";
import { load } from "../../check/labs.ts";
import { move, rule, trial } from "./moves.ts";

const PAIR =
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }";
const BANNED = load(PAIR, "b$ iptables -A INPUT -s 10.1.0.1 -j REJECT");
const REQUEST = { machine: "a", command: "nc -z -w1 10.1.0.2 80" };
const PROOF = [move(rule("proof"), "proven")];
const CORRECTED = move(rule("x", { correction: { reason: "", present: "1", working: "2" } }), "correction");

afterEach(() => void vi.restoreAllMocks());

/** `stopped` is the search that has reached its limit: that in fresh runs, or that on snapshots. */
function explained(outcome: Outcome | null, stopped?: "runs" | "snapshots") {
  vi.spyOn(Search.prototype, "repair").mockImplementation(function (this: Search<Examination>) {
    const found = { ownTrails: () => [] };
    if (outcome !== null)
      this.outcomes.add({ ...outcome, completed: outcome.moves, applied: new Map(), found } as never);
    this.isAtLimit = stopped === "runs";
  });
  vi.spyOn(RequestGoal.prototype, "proven").mockImplementation(function (this: RequestGoal, moves, isEarly) {
    this.isAtLimit = stopped === "snapshots";
    return moves.length > 0 || isEarly ? [] : [PROOF];
  });
  vi.spyOn(Patcher.prototype, "editFor").mockReturnValue(undefined);
  const tryOut = vi.spyOn(Search.prototype, "tryOut").mockReturnValue(null);
  const notes: string[] = [];
  const answer = explainRequest(BANNED, REQUEST, undefined, (note) => notes.push(note));
  return { ...answer, notes, tried: tryOut.mock.calls.map(([moves]) => moves) };
}

test.each([
  [undefined, []],
  ["runs", [`${SEARCH_LIMIT_TEXT}.`]],
  ["snapshots", [`${SEARCH_LIMIT_TEXT}.`]],
] as const)("without a fix, a proof gets the last try, and a limit (%s) a note", (stopped, notes) => {
  const answer = explained(null, stopped);
  expect(answer).toMatchObject({ ok: false, fix: null, dependencies: null, notes, tried: [PROOF] });
  expect([answer.rivals, answer.warnings]).toEqual([undefined, undefined]);
});

test("a correction ends the search, and leaves a ban among the causes", () => {
  expect(explained(trial(CORRECTED), "runs")).toMatchObject({
    notes: [],
    tried: [],
    causes: [{ message: "x" }, { machine: "b", certainty: "suspected" }],
    fix: { notes: [], disruptions: [] },
  });
});

test("a design has steps, each disruption once, and a note for a failed repetition", () => {
  const changes = ["stops a", "stops b"].map((disruption) => ({ title: "Do", steps: [], disruption }));
  const design: Move = { ...move(rule("y"), "design"), changes };
  const { fix, causes } = explained({
    ...trial(design, { ...CORRECTED, changes: [] }),
    faults: [rule("It is lost")],
    notes: ["Measured."],
    disruptions: ["ends a session", "stops a"],
  });
  expect(causes.map(({ message }) => message)).toEqual(["y", "x"]);
  expect(fix).toMatchObject({
    steps: [{ title: "Do" }, { title: "Do" }],
    disruptions: ["ends a session", "stops a", "stops b"],
    notes: ["Measured.", "A repetition of the command failed. It is lost."],
    persistence: [],
  });
});

test.each<[string, (goal: RequestGoal) => unknown]>([
  ["proofs", (goal) => goal.proven([], false)],
  ["corrections", (goal) => goal.corrections([], () => false).next()],
])("a goal remembers that its search for %s has stopped", (_, search) => {
  vi.spyOn(CauseSearch.prototype, "isAtLimit", "get").mockReturnValue(true);
  const rules = "b$ iptables -A INPUT -p tcp --dport 81 -j ACCEPT; iptables -P INPUT DROP";
  const goal = new RequestGoal(load(PAIR, "b$ nc -lk 80 &", rules), REQUEST);
  search(goal);
  expect(goal.isAtLimit).toBe(true);
});

test.each([
  [
    "b$ iptables -A INPUT -p tcp ! --syn -j DROP; nc -lk 80 &",
    REQUEST.command,
    [
      "further connections to 10.1.0.2:80 with more data fail; ask `meshwire check` with --from and --to for the cause",
    ],
  ],
  [
    "b$ nc -lu 7 >/dev/null & nc -lu 8 >/dev/null &",
    "for port in 7 8; do echo x | nc -u -w1 10.1.0.2 $port; done",
    ["the datagram for 10.1.0.2:7 arrived at b, but its sender received no reply"],
  ],
  ["b$ socat UDP-RECVFROM:7,fork PIPE &", "echo x | nc -u -w1 10.1.0.2 7", undefined],
])("after `%s`, `%s` passes with the warnings %j", (line, command, expected) => {
  const { verdict, warnings } = explainRequest(load(PAIR, line), { machine: "a", command });
  expect([verdict, warnings]).toEqual(["true", expected]);
});
