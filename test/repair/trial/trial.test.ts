/** The steps of a trial, what they lose, and the lines of the lab file behind a cause. */

import { describe, expect, test } from "vitest";
import { fault } from "../../../src/inspect/failure/failure.ts";
import { ruleObject } from "../../../src/inspect/failure/object.ts";
import { type PlanStep, remedy, type StepKind, step, wait } from "../../../src/inspect/fix/remedy.ts";
import { everyRule } from "../../../src/lab/rules/view.ts";
import { lossNotes, lossOf } from "../../../src/repair/gate/losses.ts";
import { withSourceLine } from "../../../src/repair/lines/source-line.ts";
import { persistenceOf } from "../../../src/repair/persistence.ts";
import { checkedCommands, needsDaemon, Trial } from "../../../src/repair/trial/trial.ts";
import { hostOf, load } from "../../support/labs.ts";
import { faultNamed, itemOf, moveOf } from "../moves.ts";

const HOST = "segments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { app: { lan: 10.1.0.10 } }";
const start = (...lines: string[]) => new Trial(load(HOST, ...lines));
const stepOf = (line: string, keys: Partial<PlanStep> = {}): PlanStep => ({
  ...step("entry", "app", "web", line)[0],
  ...keys,
});
const FAILS = "echo a.b.; echo c; echo d.; false";

test.each([
  [stepOf("true"), null],
  [stepOf(FAILS), `\`${FAILS}\` failed on app: d`],
  [stepOf("true", { guardedLine: FAILS }), "`true` failed on app: a.b"],
  [stepOf("true", { standIn: { line: FAILS, note: "" } }), "`true` failed on app"],
  [stepOf("false", { kind: "condition" }), "the test of web failed on app"],
  [stepOf(`false ${"x".repeat(54)}`), `\`false ${"x".repeat(54)}\` failed on app`],
  [stepOf(`false ${"x".repeat(55)}`), `\`false ${"x".repeat(54)}...\` failed on app`],
  [stepOf("ip link add x type can"), expect.stringContaining("can")],
])("the error of step %#", (one, error) => {
  const trial = start();
  expect(trial.apply([one, stepOf("true")])).toEqual(error);
  expect(trial.applied.size).toBe(error === null ? 2 : 1);
});

test("later steps get the output of an earlier one", () => {
  const trial = start();
  expect(
    trial.apply([stepOf("echo 7", { binds: "node.id" }), stepOf("test <node.id> = 7 -a '<other>'")]),
  ).toBeNull();
  expect([...trial.applied.values()][1]).toEqual({ machine: "app", command: "test 7 = 7 -a '<other>'" });
});

test.each([
  ["cd /etc; echo new > a.conf", ["/etc/a.conf on app"]],
  ["echo new >> /etc/a.conf", []],
  ["cp /etc/a.conf /etc/b; echo new > /etc/a.conf", []],
  ["name=a; echo new > /etc/$name.conf", []],
])("`%s` replaces %j", (line, files) => {
  const trial = start("app$ echo old > /etc/a.conf");
  expect(trial.apply([stepOf(line, { kind: "file" })])).toBeNull();
  expect(trial.replacedFiles).toEqual(files);
});

test("only requests and queries with an expected result run again", () => {
  const loaded = load(
    HOST,
    "app$ curl a",
    "app$ curl b",
    "[6]",
    "app$ curl c",
    "text",
    "app$ echo d",
    "d",
    "app$ docker node ls",
    "text",
  );
  expect(checkedCommands(loaded).map(({ text }) => text)).toEqual(["curl b", "curl c", "docker node ls"]);
});

test("a dumped machine has no daemons, and none of their files", () => {
  const lab = { spec: { machines: [{ name: "app", imported: {} }, { name: "db" }] } } as never;
  const needs = (kind: StepKind, machine = "app") =>
    needsDaemon(lab, remedy(wait(1), step(kind, machine, "", "true")));
  expect([needs("workload"), needs("daemon"), needs("file"), needs("route"), needs("file", "db")]).toEqual([
    true,
    true,
    true,
    false,
    false,
  ]);
});

describe("the losses of a repair", () => {
  const [SECRET, VOLUME, TASK] = ["the secret key", "the volume of db.1", "the data of web.1"];
  const without = (lost: string) => () =>
    ({
      contents: () => new Map([SECRET, VOLUME, TASK].map((key) => [key, key === lost ? "new" : "old"])),
      fleeting: () => [VOLUME],
    }) as never;
  const trialOf = (lost: string, replacedFiles: string[] = []) =>
    ({ deployment: without(lost), replacedFiles }) as never;
  const [UPDATE, RESTART, ROUTE] = (["workload", "daemon", "route"] as const).map((kind) => [
    stepOf("true"),
    stepOf("true", { kind }),
  ]);

  test.each([
    [SECRET, moveOf(RESTART), "a harm"],
    [SECRET, moveOf(ROUTE), "nothing"],
    [SECRET, moveOf(step("workload", "app", "key", "true")), "nothing"],
    [TASK, moveOf(UPDATE), "nothing"],
    [TASK, moveOf(step("workload", "app", "we", "true")), "a harm"],
    [TASK, moveOf(RESTART), "a harm"],
    [TASK, itemOf(UPDATE), "a harm"],
    [VOLUME, moveOf(RESTART), "a note"],
    [VOLUME, moveOf(ROUTE), "nothing"],
    [VOLUME, itemOf(RESTART), "a harm"],
    [VOLUME, itemOf(RESTART, { loses: [VOLUME] }), "nothing"],
  ])("%# changes %s", (lost, move, expected) => {
    const moves = [itemOf([]), move];
    expect(lossOf(without(""), trialOf(lost), moves)).toBe(
      expected === "a harm" ? `${lost} is not as it was` : undefined,
    );
    expect(lossNotes(without(""), trialOf(lost), moves)).toEqual(
      expected === "a note" ? [expect.stringContaining(`loses ${lost},`)] : [],
    );
  });

  test("include the hazards and overwritten files of a plan", () => {
    const moves = [itemOf(ROUTE, { hazard: "it may split" }), itemOf(ROUTE), moveOf(RESTART)];
    expect(moves.map((move) => lossOf(() => null, trialOf("", ["/a on app"]), [move]))).toEqual([
      "it may split",
      "it overwrites /a on app",
      undefined,
    ]);
  });
});

test.each<[Partial<PlanStep>, string]>([
  [{ kind: "iptables" }, "iptables change.*rules.v4"],
  [{ kind: "ip6tables" }, "ip6tables change.*rules.v6"],
  [{ kind: "nft" }, "nftables change.*nftables.conf"],
  [{ kind: "sysctl" }, "kernel parameter.*sysctl.d"],
  [{ kind: "module" }, "kernel module.*modules-load.d"],
  [{ kind: "wireguard" }, "WireGuard.*/etc/wireguard"],
  [{ kind: "ipvs" }, "IPVS.*ipvsadm.rules"],
  [{ kind: "ipsec" }, "IPsec.*IKE"],
  [{ kind: "iptables", operands: ["ipset", "add"] }, "ipset.*/etc/iptables/ipsets"],
  [{ kind: "route" }, "routing.*netplan"],
  [{ kind: "interface" }, "interface.*netplan"],
  [{ netns: "/run/netns/a" }, "setting.*creates the namespace"],
])("a step with %j has one permanent place", (keys, pattern) => {
  const steps = [stepOf("a", keys), stepOf("b", keys), stepOf("c")];
  const { lab } = start();
  expect(persistenceOf([{ steps }], lab)).toEqual([
    expect.stringMatching(`^A restart of app undoes the ${pattern}`),
  ]);
  expect(persistenceOf([{ steps, persistence: "Save it." }], lab)).toEqual(["Save it."]);
});

test.each(["ufw --force enable", "nft add table inet filter"])(
  "after `%s`, a rule does not belong in rules.v4",
  (line) => {
    const steps = [stepOf("a", { kind: "iptables" })];
    expect(persistenceOf([{ steps }], start(`app$ ${line}`).lab)).toEqual([
      expect.stringContaining("permanent in the firewall's configuration"),
    ]);
  },
);

test.each([
  [["/etc/sysctl.d/zz.conf", "/etc/sysctl.d/10-router.conf"], "/etc/sysctl.d/zz.conf, which sets"],
  [["/etc/sysctl.conf", "/etc/sysctl.d/10-router.conf"], "/etc/sysctl.conf, which sets"],
  [["/usr/lib/sysctl.d/50-default.conf"], "a file in /etc/sysctl.d."],
])("a kernel parameter that %j save belongs in the last of the user's files", (paths, home) => {
  const { lab } = start(...paths.map((path) => `app$ echo net.ipv4.ip_forward=0 > ${path}`));
  const steps = [stepOf("a", { kind: "sysctl", object: "net.ipv4.ip_forward" })];
  expect(persistenceOf([{ steps }], lab)).toEqual([expect.stringContaining(`permanent in ${home}`)]);
});

describe("the source of a rule", () => {
  const RULE = "iptables -A INPUT -p tcp --dport 80 -j DROP";

  // The first command is in line 6.
  test.each([
    [["app$ true", `app$ ${RULE}`, "app$ true"], "lab.md", 7],
    [["app$ cat > /fw.sh <<EOF", "true", RULE, "EOF", "app$ sh /fw.sh"], "lab.md", 8],
    [[`app$ printf 'true\\n${RULE}\\n' > /fw.sh`, "app$ sh </fw.sh"], "lab.md", 7],
    [[`app$ printf 'true\\n${RULE}\\n' > /fw.sh`, "app$ sh /fw.*"], "lab.md", 7],
  ])("in %j is %s:%i", (lines, file, line) => {
    const loaded = load(HOST, ...lines);
    const { lab } = new Trial(loaded);
    const found = fault("firewall", ruleObject(everyRule(hostOf(lab, "app"))[0]), "");
    expect(withSourceLine(loaded, lab, found)).toEqual({ ...found, file, line });
    expect(withSourceLine(loaded, lab, faultNamed("other"))).toEqual(faultNamed("other"));
  });
});

test("a trial keeps the pace of its lab file", () => {
  const trial = new Trial(load(`pace: 2s\n${HOST}`, "app$ true"));
  const startNs = trial.lab.sim.now;
  expect(trial.apply([stepOf("true"), ...wait(1)])).toBeNull();
  expect([trial.lab.sim.now - startNs, trial.deployment(), trial.notes]).toEqual([3e9, null, []]);
});
