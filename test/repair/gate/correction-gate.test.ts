/** The harm that the correction of a line does to other connections, from plain data. */
import { expect, test } from "vitest";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import type { ReachChange, ReachOutcome, ReachVerdict } from "../../../src/inspect/reach/types.ts";
import { blockedPath, correctionHarm } from "../../../src/repair/gate/correction-gate.ts";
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
const [HIDDEN, MUTE] = [end("open", "a", { masqueraded: true }), end("unanswered", "a", { port: 80 })];
const [SURE, GUESS] = [correcting({}), correcting({ doubt: "it may be right" })];
const RIVALLED = correcting({ doubt: "it may be right", rivals: [faultNamed("b")] });
const NONE = { client: "app", changes: [], asked: [], forOthers: [] };
const TAKES = "it takes 8/tcp of D from S away from a:80";
const HIDES = "it hides the client's address for 8/tcp of D from S";
const ADMITS = "it also admits 8/tcp of D from S, although another line could be the mistake";

test.each<[string, Move, "changes" | "asked" | "forOthers", ReachOutcome[], ReachOutcome[], string?]>([
  ["another server", SURE, "changes", [DROP, A], [B], TAKES],
  ["another port", SURE, "changes", [A], [{ ...A, port: 81 }], TAKES],
  ["another server without a correction", moveOf([]), "changes", [A], [B]],
  ["one of two servers", SURE, "changes", [A, B], [B]],
  ["no server", SURE, "changes", [A], [DROP]],
  ["a restarted container", SURE, "changes", [end("open", "a/ctr-12")], [end("open", "a/ctr-34")]],
  ["a pod elsewhere", SURE, "changes", [end("open", "a/pod-12")], [end("open", "b/pod-12")], TAKES],
  ["a server that never replied", SURE, "changes", [MUTE], [B]],
  ["the request's own server", SURE, "asked", [MUTE], [B], TAKES],
  ["the request's first server", SURE, "asked", [DROP], [B]],
  ["guessed source NAT", GUESS, "changes", [A, DROP], [HIDDEN], HIDES],
  ["certain source NAT", SURE, "changes", [A], [HIDDEN]],
  ["earlier source NAT", GUESS, "changes", [HIDDEN], [HIDDEN]],
  ["source NAT of a new connection", GUESS, "changes", [DROP], [HIDDEN]],
  ["source NAT on one path", GUESS, "changes", [A], [HIDDEN, A]],
  ["a guess with rivals that admits others", RIVALLED, "forOthers", [DROP], [A], ADMITS],
  ["the only guess that admits others", GUESS, "forOthers", [DROP], [A]],
  ["others that were not always blocked", RIVALLED, "forOthers", [DROP, LOST], [A]],
])("the harm of %s", (_, move, key, before, after, harm) => {
  const changes = { ...NONE, [key]: [change(before, after)] };
  expect(correctionHarm([moveOf([]), move], changes)).toBe(harm);
  expect(correctionHarm([move], { ...changes, client: null })).toBeUndefined();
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
