/** The harm that the correction of a line does to other connections, from plain data. */
import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import type { ReachChange, ReachOutcome, ReachVerdict } from "../../../src/inspect/reach/types.ts";
import { blockedPath, disputedOpening, lostServer } from "../../../src/repair/gate/correction-gate.ts";
import type { Move } from "../../../src/repair/trial/goal.ts";
import { faultNamed, moveOf } from "../moves.ts";

const end = (verdict: ReachVerdict, at: string, more: Partial<ReachOutcome> = {}): ReachOutcome => ({
  verdict,
  at,
  port: verdict === "open" ? 80 : null,
  reason: null,
  rules: [],
  ...more,
});
const dropBy = (...specs: string[]): ReachOutcome =>
  end("dropped", "gw", {
    reason: "NETFILTER_DROP",
    rules: specs.map((spec) => ({ at: "gw", table: "filter", chain: "FORWARD", rule: 1, spec })),
  });
const change = (before: ReachOutcome[], after: ReachOutcome[], destination = "D"): ReachChange => ({
  protocol: "tcp",
  sources: ["S"],
  sourcePorts: [],
  destinations: [destination],
  ports: ["8"],
  change: "changed",
  before,
  after,
});
const correcting = (more: Partial<Fault>): Move =>
  moveOf([], {
    fault: { ...faultNamed("a"), correction: { reason: "", present: "old", working: "new" }, ...more },
  });

const [A, B, CLOSED, DROP, LOST] = [
  end("open", "a"),
  end("open", "b"),
  end("closed", "a"),
  dropBy(),
  end("dropped", "gw"),
];
const MUTE = end("unanswered", "a", { port: 80 });
const [SURE, GUESS] = [correcting({}), correcting({ doubt: "it may be right" })];
const RIVALLED = correcting({ doubt: "it may be right", rivals: [faultNamed("b")] });
const TAKES = "it takes 8/tcp of D from S away from a:80";
const ADMITS = "it also admits 8/tcp of D from S, although another line could be the mistake";

test.each<[string, Move, ReachOutcome[], ReachOutcome[], string?]>([
  ["another server", SURE, [DROP, MUTE], [B], TAKES],
  ["another port", SURE, [A], [{ ...A, port: 81 }], TAKES],
  ["another server without a correction", moveOf([]), [A], [B]],
  ["one of two servers", SURE, [A, B], [B]],
  ["no server", SURE, [A], [DROP]],
  ["a restarted container", SURE, [end("open", "a/ctr-12")], [end("open", "a/ctr-34")]],
  ["a pod elsewhere", SURE, [end("open", "a/pod-12")], [end("open", "b/pod-12")], TAKES],
  ["its first server", SURE, [DROP], [B]],
])("the request gets %s", (_, move, before, after, harm) => {
  expect(lostServer({ moves: [moveOf([]), move], asked: [change(before, after)] })).toBe(harm);
});

test.each<[string, Move, ReachOutcome[], string?]>([
  ["a guess with rivals that admits others", RIVALLED, [DROP], ADMITS],
  ["the only guess that admits others", GUESS, [DROP]],
  ["others that were not always blocked", RIVALLED, [DROP, LOST]],
])("the harm of %s", (_, move, before, harm) => {
  expect(disputedOpening({ moves: [moveOf([]), move], forOthers: [change(before, [A])] })).toBe(harm);
});

const BLOCKED = change([CLOSED], [DROP]);

test.each<[string, ReachChange[], boolean]>([
  ["a closed port", [BLOCKED], true],
  ["an open port", [change([A, LOST], [end("rejected", "gw")])], true],
  ["the internet", [change([end("leaves", "gw")], [DROP])], true],
  ["a path that never worked", [change([LOST], [DROP])], false],
  ["a path that also loses its route", [change([CLOSED], [DROP, LOST])], false],
  ["a drop by the corrected rule", [change([CLOSED], [dropBy("a", "b", "new")])], false],
  ["a drop behind the corrected rule", [change([CLOSED], [dropBy("new", "b")])], true],
  ["a new path to the same host", [BLOCKED, change([DROP], [A, B], "E")], false],
  ["a new path to the same address", [BLOCKED, change([DROP], [B])], false],
  ["a new path elsewhere", [BLOCKED, change([DROP], [B], "E")], true],
  ["an old path to the same host", [BLOCKED, change([CLOSED], [A])], true],
])("whether a path is blocked: %s", (_, changes, isBlocked) => {
  expect(blockedPath([moveOf([]), GUESS], changes)).toBe(isBlocked ? changes[0] : undefined);
});
