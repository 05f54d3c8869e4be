/** Tests the first run of a request, and the moves that its goal proposes. */
import { expect, test } from "vitest";
import { MIB } from "../../../src/engine/core/snmp.ts";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { NO_INTERNET6 } from "../../../src/lab/uplink.ts";
import { repeat, sampleRequest } from "../../../src/questions/explain/attempt.ts";
import { designsFor } from "../../../src/questions/explain/designs.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { RequestGoal } from "../../../src/questions/explain/goal.ts";
import type { Move } from "../../../src/repair/trial/goal.ts";
import {
  dumpsOf,
  hostOf,
  load,
  ROUTED,
  startLab,
  withFields,
  withNodes,
  withSection,
} from "../../support/labs.ts";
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
      succeeded: true,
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

test("only the client's own fault is a symptom", () => {
  const isSymptom = (machine: string, ...faults: Fault[]) =>
    goal.isSymptom({ command: { machine }, faults } as never);
  expect([isSymptom("app", rule("x"), drop), isSymptom("app", rule("x")), isSymptom("r1", drop)]).toEqual([
    true,
    false,
    false,
  ]);
});

test("the request itself is no check of its fix", () => {
  const others = [`r1$ ${REQUEST.command}`, "app$ ping -c1 db"];
  const { checks } = goalOf(
    ...[`app$ ${REQUEST.command}`, ...others].flatMap((line) => [line, "[0]"]),
  ).failing;
  expect(checks.map(({ machine, text }) => `${machine}$ ${text}`)).toEqual(others);
});

test("nothing is proven for a full table, or without a TCP or UDP connection", () => {
  const [{ connection }] = goal.trails;
  const proven = () => goal.proven([], false);
  expect([
    withFields(drop, { state: {} as never }, proven),
    withFields(goal, { trails: [] }, proven),
    withFields(connection, { protocol: "icmp" }, proven),
    withFields(connection, { at: { ...connection.at, netns: "gone" } }, proven),
  ]).toEqual([[], [], [], []]);
});

test("a correction for a ping is found in a fresh run, before any other move", () => {
  const pinging = new RequestGoal(load(ROUTED, "app$ ip route replace default via 10.1.0.11"), {
    machine: "app",
    command: "ping -c1 -W4 10.2.0.10",
  });
  const [first] = pinging.corrections([], () => false);
  expect(first).toMatchObject([
    {
      basis: "correction",
      fault: { evidence: [], correction: { working: expect.stringContaining("via 10.1.0.1 ") } },
    },
  ]);
  expect(first[0].remedy.steps.map(({ kind }) => kind)).not.toContain("wait");
  expect([...pinging.corrections([], () => true), ...pinging.corrections(first, () => false)]).toEqual([]);
  expect(pinging.isAtLimit).toBe(false);
});

test("a partial fix has its commands, and each try is announced", () => {
  const loaded = load(ROUTED, "r1$ sysctl -w net.ipv4.ip_forward=0");
  const [progress, notes]: [unknown[], string[]] = [[], []];
  const { fix, causes, tries } = explainRequest(loaded, REQUEST, {
    onProgress: (one) => progress.push(one),
    onNote: (note) => notes.push(note),
  });
  const commands = [{ machine: "r1", command: "sysctl -w net.ipv4.ip_forward=1" }];
  expect(fix).toEqual({
    commands,
    verified: false,
    warnings: [
      "it removes a cause, but the request still fails",
      expect.stringMatching(/^a restart of r1 undoes it/),
    ],
    disruptions: [],
    breaks: [],
    opens: [],
    notes: [],
    persistence: [
      "A restart of r1 undoes the kernel parameter. Make it permanent in a file in /etc/sysctl.d.",
    ],
  });
  expect(causes.map(({ code }) => code)).toEqual(["forwarding-off", "no-listener"]);
  expect([progress[0], progress.length, notes]).toEqual([{ tries: 1, maxTries: 72, commands }, tries, []]);
});

test("the internet over IPv6 is undecided for a script", () => {
  expect(
    explainRequest(loadLabFile("up.sh", "ip -6 addr add fd00::1/64 dev lo\n"), {
      machine: "host",
      command: "ping -6 -c1 example.com",
    }),
  ).toMatchObject({ verdict: "undecided", facts: [], causes: [], doubts: [NO_INTERNET6] });
});

test("a cluster within one site gets no design", () => {
  const own = new RequestGoal(
    load(withNodes(ROUTED, "db"), "db$ iptables -I INPUT -i eth0 -j DROP"),
    REQUEST,
  );
  // Without its file, any fresh run would throw.
  expect(withFields(own.failing, { loaded: null as never }, () => [...designsFor(own, () => {})])).toEqual(
    [],
  );
});

test("a watcher gets the lab before the request", () => {
  const opened = (lab: Lab): number => hostOf(lab, "app").mib[MIB.TcpActiveOpens];
  const seen: [Lab, number][] = [];
  sampleRequest(load(ROUTED, "db$ whoami --port 80 &"), REQUEST, (lab) => seen.push([lab, opened(lab)]));
  expect(seen.map(([lab, earlier]) => [earlier, opened(lab)])).toEqual([[0, 1]]);
});

test("a pass through a dump without its firewall rules is undecided", () => {
  const [dump] = dumpsOf(startLab(ROUTED), "db");
  const loaded = loadDumps([withSection(dump, "iptables", null)], null);
  expect(explainRequest(loaded, { machine: "db", command: "ping -c1 10.2.0.10" })).toMatchObject({
    ok: false,
    succeeded: true,
    verdict: "undecided",
    doubts: [{ what: expect.stringMatching(/^the dump of db lacks its .*iptables/) }],
  });
});
