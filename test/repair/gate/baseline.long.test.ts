/** A trial, compared with the lab without a repair, also after restarts. */

import { describe, expect, test } from "vitest";
import { iptables, type Remedy, remedy, step } from "../../../src/inspect/fix/remedy.ts";
import type { LoadedLabFile } from "../../../src/lab/file/load.ts";
import { settledTrial } from "../../../src/repair/gate/baseline.ts";
import { Gate, type Measured } from "../../../src/repair/gate/gate.ts";
import { type Examination, type Goal, type Move, textsOf } from "../../../src/repair/trial/goal.ts";
import { checkedCommands } from "../../../src/repair/trial/trial.ts";
import { withTriedFixes } from "../../../src/repair/tried-fixes.ts";
import { load } from "../../support/labs.ts";
import { faultNamed, itemOf, moveOf } from "../moves.ts";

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
  return new Gate(failing, { client: null, isSymptom: () => false, ...goal }).measure(trial, {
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
])(
  "the check `%s` expects %s, and a fix drops %s; symptom: %s, broken: %s",
  (command, result, protocol, isSymptom, isBroken) => {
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
      ...(protocol === "icmp" && {
        rule: "stopped-ping",
        harm: "it stops the pings from app to 10.1.0.20",
        difference: expect.any(Function),
      }),
    });
  },
);

test("a new fault of the cluster is a harm, and an old one a note", () => {
  const added = [faultNamed("new")];
  expect(
    measured(load(PAIR), moveOf([]), { clusterFaults: () => ({ added, remaining: [faultNamed("old")] }) }),
  ).toMatchObject({
    added,
    harm: "`meshwire check` then reports: new",
    notes: [{ kind: "remaining", text: "`meshwire check` still reports: old." }],
  });
});

test("a change to a public host beyond the client's router gets a note", () => {
  const loaded = load(
    `
segments: { lan: { subnet: 10.1.0.0/24 }, net: { subnet: 203.0.113.0/24 } }
machines: { app: { lan: 10.1.0.10 }, gw: { lan: 10.1.0.1, net: 203.0.113.2, nat: home }, db: { net: 203.0.113.9 } }`,
    "db$ true",
  );
  const notesFor = (client: string | null) => textsOf(measured(loaded, moveOf(onDb("-Z")), { client }).notes);
  expect([notesFor("app"), notesFor(null)]).toEqual([
    ["The fix changes db, a public host. If it is not yours, only its operator can do that."],
    [],
  ]);
});

describe("the fixes of dumped hosts", () => {
  const loaded = load(PAIR, ...SET_UP);
  const tried = (port: number, ...remedies: Remedy[]) => {
    const faults = [faultNamed("closed", ...remedies)];
    return withTriedFixes(loaded, faults, ({ run }) =>
      run.live.shell("app", `curl db:${port}`).status === 0 ? [] : faults,
    )[0];
  };
  const USELESS = remedy(onDb("-Z"));
  const WORKS: Remedy = { steps: onDb("-F"), effect: "completes" };

  test("keep only the one that works, with its effects", () => {
    expect(tried(80, USELESS, { ...WORKS, disruption: "restarts", remainder: "Save it." })).toMatchObject({
      isVerified: true,
      message: "closed",
      remedies: [{ ...WORKS, disruption: "restarts", remainder: "Save it." }],
      warnings: expect.arrayContaining([
        expect.stringMatching(/^it opens 80\/tcp of db to /),
        expect.stringMatching(/^a restart of db undoes it; save it in .etc.iptables/),
      ]),
    });
  });

  test("name the harm of one that is not offered, and leave a third party's untried", () => {
    const foreign = { ...WORKS, thirdParty: "db" };
    expect(
      tried(80, { ...WORKS, steps: onDb("-R INPUT 1 -p tcp --dport 81 -j DROP") }, foreign),
    ).toMatchObject({
      message:
        'closed. No fix: the change "On db, change the firewall rules" would work, but it closes 81/tcp of 10.1.0.20 from 10.1.0.10',
      rejected: [{ rule: "working-traffic" }],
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
    const found = withTriedFixes(loaded, [first, second], ({ lab }) => {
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

test("the restarts after a plan run on a built cluster, and keep the checks that broke before them", () => {
  const loaded = load(PAIR.replace("0.20", "0.20, kubernetes: true"), `app$ ${PING}`, "[0]");
  const { harm, breaks } = measured(loaded, itemOf(onDb("-I INPUT -p icmp -j DROP")));
  expect([harm, breaks.length]).toEqual([undefined, 1]);
});

test("each check is compared with its own earlier result", () => {
  const loaded = load(PAIR, "app$ nc -z db 9", "[0]", `app$ ${PING}`, "[0]");
  expect(measured(loaded, moveOf(onDb("-A INPUT -p icmp -j DROP"))).breaks).toEqual([
    { machine: "app", command: PING },
  ]);
});
