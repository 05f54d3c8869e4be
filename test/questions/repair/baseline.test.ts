/** A trial, compared with the lab without a repair, also after restarts. */

import { describe, expect, test } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import type { Fault } from "../../../src/inspect/failure/failure.ts";
import { iptables, type Remedy, remedy, type Step, step, wait } from "../../../src/inspect/fix/remedy.ts";
import type { LoadedLabFile } from "../../../src/lab/file/load.ts";
import { Baseline, type Measured, settledTrial } from "../../../src/questions/repair/baseline.ts";
import type { Examination, Goal, Move } from "../../../src/questions/repair/goal.ts";
import { restartCluster } from "../../../src/questions/repair/restarts.ts";
import { checkedCommands } from "../../../src/questions/repair/trial.ts";
import { withTriedFixes } from "../../../src/questions/repair/tried-fixes.ts";
import { load, startLab, stepsFrom } from "../../check/labs.ts";
import { faultNamed, itemOf, moveOf } from "./moves.ts";

const PAIR =
  "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { app: { lan: 10.1.0.10 }, db: { lan: 10.1.0.20 } }";
const SET_UP = [
  ...[80, 81].map((port) => `db$ whoami --port ${port} &`),
  "db$ iptables -A INPUT -p tcp --dport 80 -j REJECT",
];
const onDb = (rule: string) => iptables("db", "filter", rule);
const PING = "ping -c 1 -W 1 db >/dev/null";

function measured(loaded: LoadedLabFile, move: Move, goal: Partial<Goal<Examination>> = {}): Measured {
  const [old, trial] = [settledTrial(loaded), settledTrial(loaded)];
  const failing = {
    loaded,
    lab: old.lab,
    checks: checkedCommands(loaded),
    deployment: () => old.deployment(),
  };
  expect(trial.apply(move.remedy.steps)).toBeNull();
  return new Baseline(failing, { client: null, isSymptom: () => false, ...goal }).measure(trial, {
    before: old.lab,
    after: trial.lab,
    moves: [move],
    trails: () => [],
  });
}

test.each([
  [PING, "[0]", "icmp", false, true],
  [PING, "[0]", "icmp", true, false],
  [PING, "[0]", "gre", false, false],
  [PING, "[2]", "icmp", false, false],
  [`${PING}; echo $?`, "0", "icmp", false, true],
  // A wildcard may have another value, so only the status counts.
  [`${PING}; echo $? x`, "0 <any>", "icmp", false, false],
  [`${PING} && echo x`, "<any>", "icmp", false, true],
])("the check `%s` expects %s, and a fix drops %s; symptom: %s, broken: %s", (command, result, protocol, isSymptom, isBroken) => {
  const found = measured(
    load(PAIR, `app$ ${command}`, result),
    moveOf(onDb(`-A INPUT -p ${protocol} -j DROP`)),
    { isSymptom: () => isSymptom },
  );
  expect(found).toEqual({
    breaks: isBroken ? [{ machine: "app", command }] : [],
    breaksRequest: isBroken,
    opens: [],
    disruptions: [],
    notes: [],
    added: [],
    harm: protocol === "icmp" ? "it stops the pings from app to 10.1.0.20" : undefined,
  });
});

test("a new fault of the cluster is a harm, and an old one a note", () => {
  const added = [faultNamed("new")];
  expect(
    measured(load(PAIR), moveOf([]), { clusterFaults: () => ({ added, remaining: [faultNamed("old")] }) }),
  ).toMatchObject({
    added,
    harm: "`meshwire check` then reports: new",
    notes: ["`meshwire check` still reports: old."],
  });
});

test("a change to a public host beyond the client's router gets a note", () => {
  const loaded = load(
    `
segments: { lan: { subnet: 10.1.0.0/24 }, net: { subnet: 203.0.113.0/24 } }
machines: { app: { lan: 10.1.0.10 }, gw: { lan: 10.1.0.1, net: 203.0.113.2, nat: home }, db: { net: 203.0.113.9 } }`,
    "db$ true",
  );
  const notesFor = (client: string | null) => measured(loaded, moveOf(onDb("-Z")), { client }).notes;
  expect([notesFor("app"), notesFor(null)]).toEqual([
    ["The fix changes db, a public host. If it is not yours, only its operator can do that."],
    [],
  ]);
});

describe("the fixes of one path", () => {
  const loaded = load(PAIR, ...SET_UP);
  const tried = (port: number, ...remedies: Remedy[]) => {
    const faults = [faultNamed("closed", ...remedies)];
    return withTriedFixes(loaded, "app", faults, ({ run }) =>
      run.live.shell("app", `curl db:${port}`).status === 0 ? [] : faults,
    )[0];
  };
  const USELESS = remedy(onDb("-Z"));
  const WORKS: Remedy = { steps: onDb("-F"), effect: "completes" };

  test("keep only the one that works, with its effects", () => {
    expect(tried(80, USELESS, { ...WORKS, disruption: "restarts", remainder: "Save it." })).toMatchObject({
      isVerified: true,
      message: "closed",
      remedies: [
        {
          ...WORKS,
          disruption: "restarts",
          remainder: expect.stringMatching(/^It also opens 80\/tcp .*\. Save it\.$/),
        },
      ],
    });
  });

  test("name the harm of one that is not offered, and leave a third party's untried", () => {
    const foreign = { ...WORKS, thirdParty: "db" };
    expect(
      tried(80, { ...WORKS, steps: onDb("-R INPUT 1 -p tcp --dport 81 -j DROP") }, foreign),
    ).toMatchObject({
      message:
        "closed. A change that works is not offered, because it closes 81/tcp of 10.1.0.20 from 10.1.0.10",
      remedies: [foreign],
    });
  });

  test("of two causes each get their own, and the first also those for what it had hidden", () => {
    const fixOf = (name: string, disruption?: string): Remedy => ({
      steps: step("entry", "db", name, `touch /${name}`),
      ...(disruption && { disruption }),
    });
    const [first, second, hidden] = [
      faultNamed("a", fixOf("a")),
      faultNamed("b", fixOf("b")),
      faultNamed("c", fixOf("c", "restarts")),
    ];
    const found = withTriedFixes(loaded, null, [first, second], ({ lab }) => {
      const has = (name: string): boolean => lab.machine("db").files.has(`/${name}`);
      return has("a") ? (has("c") ? [] : [hidden]) : [first, second];
    });
    expect(found.map(({ remedies }) => remedies)).toEqual([
      [{ steps: [...fixOf("a").steps, ...fixOf("c").steps], disruption: "restarts" }],
      [fixOf("b")],
    ]);
  });

  test("go if none works, and stay if a fresh run has no fault", () => {
    expect(tried(80, USELESS)).toEqual(faultNamed("closed"));
    expect(tried(81, USELESS)).toEqual(faultNamed("closed", USELESS));
  });
});

describe("the restarts after a plan", () => {
  const members = ["m1", "m2", "w1", "w2"].map((name) => ({
    name,
    isManager: name.startsWith("m"),
    state: name === "m2" ? "lost" : "ready",
  }));
  const deployment = {
    members,
    unpinned: () => ["the task"],
    contents: () =>
      new Map([
        ["the task", "a"],
        ["the key", "a"],
      ]),
    restartManagers: () => stepsFrom("daemon", "m1$ restart"),
    afterBoot: (name: string) => stepsFrom("daemon", `${name}$ unlock`),
  };
  const { lab } = startLab(PAIR);
  const planOn = (...machines: string[]) =>
    itemOf([...machines.flatMap((name) => step("route", name, "", "true")), ...wait(1)]);

  /** `later` is what differs in the cluster after the restarts. */
  function restarted(moves: Move[], history: string[] = [], later: object = {}, error: string | null = null) {
    const lines: string[] = [];
    const trial = {
      lab,
      results: stepsFrom("entry", ...history).map(({ machine, line }) => ({
        command: { machine, text: line },
      })),
      deployment: () => ({ ...deployment, ...(lines.length > 0 && later) }),
      apply(steps: Step[]) {
        lines.push(...steps.map(({ line }) => line));
        return error;
      },
    };
    return { result: restartCluster(trial as never, moves, []), lines };
  }

  test.each([
    [["m1"], [], ["m1", "w1"], []],
    [["w2", "router", "m2"], [], ["m2", "w2", "router"], []],
    [["m1"], ["m1$ ipcalc 10.1.0.0/24"], ["m1", "w1"], []],
    [["m1"], ["m1$ ip route add default dev eth0", "w1$ ip route show && echo 2>&1"], ["m2", "w1"], []],
    [
      ["router"],
      ["w1$ whoami & ", "w2$ true; iptables-legacy -A INPUT", "router$ sysctl -w a.b=1"],
      ["m1"],
      ["w1, router"],
    ],
  ])("that changes %j, in a lab with %j, reboot %j", (machines, history, rebooted, spared) => {
    expect(restarted([planOn(...machines)], history)).toEqual({
      lines: [
        "restart",
        "wait 30s",
        ...rebooted.flatMap((name) => [`crash ${name}`, `boot ${name}`, "unlock", "wait 30s"]),
      ],
      result: { notes: spared.map((names) => expect.stringContaining(`did not reboot ${names},`)) },
    });
  });

  test.each([
    [{}, "it failed", "it failed"],
    [{ members: members.with(2, { ...members[2], state: "lost" }) }, null, "w1 did not come back"],
    [{ contents: () => new Map() }, null, "the key is not as it was"],
  ])("find harm %#", (later, error, harm) => {
    expect(restarted([planOn("m1")], [], later, error).result!.harm).toBe(`after a restart, ${harm}`);
  });

  test("are omitted for a wait, and for a fix that is no plan", () => {
    expect(restarted([planOn()]).result).toBeNull();
    expect(restarted([planOn("m1"), moveOf([])]).result).toBeNull();
  });

  test.each([
    [9, "ready", 0],
    [9, "lost", 90],
    [8, "ready", 90],
  ])("give %i nodes the rest of their time only if they may need it (%#)", (count, state, seconds) => {
    const waits: number[] = [];
    const nodes = () => Array(count).fill({ name: "db", machine: lab.machine("db") });
    const large = Object.create(lab, {
      orchestrators: { value: Object.assign(Object.create(lab.orchestrators), { nodes }) },
      wait: { value: (ns: number) => waits.push(ns / 1e9) },
    });
    const states = ["ready", state];
    const trial = {
      lab: large,
      results: [],
      apply: () => null,
      deployment: () => ({ ...deployment, members: [{ ...members[0], state: states.shift() ?? "ready" }] }),
    };
    expect(restartCluster(trial as never, [planOn("m1")], [])!.harm).toBeUndefined();
    expect(Math.floor(Math.max(0, ...waits) / 10) * 10).toBe(seconds);
  });

  test("report only a fault that is new", () => {
    const { lab } = startLab(
      "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { app: { lan: 10.1.0.10 }, db: { lan: 10.1.0.11, kubernetes: true } }",
      "db$ sysctl -w net.bridge.bridge-nf-call-iptables=0",
    );
    const [{ cause }] = checkLab(lab).findings;
    const harmBeside = (known: Fault) =>
      restartCluster(
        { lab, results: [], apply: () => null, deployment: () => deployment } as never,
        [planOn("m1")],
        [known],
      )!.harm;
    const harm = `after a restart, \`meshwire check\` reports: ${cause.message}`;
    expect(
      [cause, { ...cause, machine: "other" }, { ...cause, code: "mtu" as const }].map(harmBeside),
    ).toEqual([undefined, harm, harm]);
  });

  test("run on a built cluster, and keep the checks that broke before them", () => {
    const loaded = load(PAIR.replace("0.20", "0.20, kubernetes: true"), `app$ ${PING}`, "[0]");
    const { harm, breaks } = measured(loaded, itemOf(onDb("-I INPUT -p icmp -j DROP")));
    expect([harm, breaks.length]).toEqual([undefined, 1]);
  });
});

test("each check is compared with its own earlier result", () => {
  const loaded = load(PAIR, "app$ nc -z db 9", "[0]", `app$ ${PING}`, "[0]");
  expect(measured(loaded, moveOf(onDb("-A INPUT -p icmp -j DROP"))).breaks).toEqual([
    { machine: "app", command: PING },
  ]);
});
