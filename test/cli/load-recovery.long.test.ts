/** `load --for` on the labs whose figures are in reference/comparisons.md, and on clusters. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { clusterText } from "../support/cluster.ts";
import { runsAll, sampled } from "../support/sample.ts";
import { meshwire } from "./in-process.ts";
import {
  FAULTY,
  HEALTHY,
  MASQUERADE,
  OLD_ENTRY,
  office,
  pair,
  type RecoveryLab,
  ROUTED_BY_UNIT,
  SERVER,
  type Setting,
} from "./load-recovery-labs.ts";
import { loadIn, notBack } from "./load-recovery-runs.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const isCluster = ({ request }: RecoveryLab): boolean => /:\d+\//.test(request);
const LABS = [...FAULTY, ...HEALTHY];
const SAMPLE = [
  ...sampled(
    LABS.filter((one) => !isCluster(one)),
    2,
    1,
  ),
  ...sampled(LABS.filter(isCluster), 8, 1),
];

test.each(SAMPLE)("$name", { timeout: 300_000 }, async (lab) => {
  const { status, runs } = await loadIn(directory, lab, "--for", "30s");
  const { lost, undecided = [] } = lab;
  expect(notBack(runs)).toEqual(
    Object.fromEntries([...lost.map((row) => [row, "lost"]), ...undecided.map((row) => [row, "undecided"])]),
  );
  expect(status).toBe(lost.length > 0 ? 1 : undecided.length > 0 ? 2 : 0);
});

const swarm = (...commands: string[]) => ({
  source: clusterText({ sites: 2, commands }),
  request: "http://192.168.1.11:30080/",
});

test("without --for, a lost quorum is reported, and changes no status", async () => {
  const lab = swarm("n1$ docker node promote n2", "lab$ wait 10s");
  const { status, stdout, runs } = await loadIn(directory, lab, "--at", "5s lab$ crash router");
  expect([status, runs[0].recovery, runs[0].obstacles]).toEqual([0, undefined, []]);
  expect(runs[0].clusterFaults).toEqual([expect.stringContaining("no leader")]);
  expect(stdout).toContain("At the end, the swarm has no leader");
});

if (runsAll())
  test("netem's loss between sites fails no final check", { timeout: 300_000 }, async () => {
    const lab = swarm("router$ tc qdisc add dev eth1 root netem loss 5%");
    expect(notBack((await loadIn(directory, lab, "--for", "30s")).runs)).toEqual({});
  });

const faulty = (start: string): RecoveryLab => FAULTY.find(({ name }) => name.startsWith(start))!;

test("a unit that fails to start is the cause, with its error", async () => {
  const { stdout, stderr, runs } = await loadIn(directory, faulty("PostUp fails"), "--for", "1s");
  expect(runs.flatMap(({ recovery }) => recovery!.remains)[0]).toContain(
    "fails to start (iptables: Chain already exists)",
  );
  expect(stdout + stderr).not.toContain("Undecided");
});

test.each([
  [faulty("a proxy hides"), "firewall of b", "b$ iptables -t raw"],
  [OLD_ENTRY, "gw has a conntrack entry", "gw$ conntrack -D"],
])("the lines and the command of a lost row lead to a fix: %#", async (lab, cause, fix) => {
  const { stdout, runs } = await loadIn(directory, lab, "--for", "30s");
  const { lines, remains } = runs.find(({ failure }) => failure === lab.lost[0])!.recovery!;
  expect(remains[0]).toContain(cause);
  appendFileSync(join(directory, "lab.md"), ["```console", ...lines, "```\n"].join("\n"));
  const next = await meshwire(
    directory,
    /meshwire (explain .*)/.exec(stdout)![1].match(/(?<=')[^']+|[^' ]+/g)!,
  );
  expect(next.stdout.split("Fix:")[1]).toContain(fix);
});

test("a row is lost if its requests work, but the replies have left the VPN", async () => {
  const { status, runs } = await loadIn(directory, ROUTED_BY_UNIT, "--for", "10s");
  const { state, remains } = runs.find(({ failure }) => failure === "stop wg-quick@wg0 srv")!.recovery!;
  expect([status, state, remains]).toEqual([1, "lost", [expect.stringContaining("in cleartext")]]);
  expect(notBack(runs)).not.toHaveProperty("cut wan srv");
});

if (runsAll())
  test("the time of a backend's return does not depend on the length of the load", async () => {
    const lab = HEALTHY.find(({ name }) => name === "HAProxy")!;
    const { runs } = await loadIn(directory, lab, "--for", "30s", "--duration", "11m");
    const { afterMs } = runs.find(({ failure }) => failure === "cut lan b")!.recovery!;
    expect(afterMs).toBeGreaterThan(1000);
    expect(afterMs).toBeLessThan(10_000);
  });

const withSpare = (line: string): Setting => {
  const { source, request } = pair("", SERVER, line);
  return { request, source: source.replace("machines:", "machines:\n  old: { lan: 10.1.0.9 }") };
};

test.each([
  ["crash old", []],
  ["freeze old", []],
  ["cut lan old", ["crash old"]],
])("the lab's own `%s` gets no row", async (command, rows) => {
  const { status, runs } = await loadIn(
    directory,
    withSpare(`lab$ ${command}`),
    "--for",
    "10s",
    "--site",
    "dc=old,srv",
  );
  expect([status, ...runs.map(({ failure }) => failure)]).toEqual([
    0,
    ...rows,
    "crash srv",
    "cut lan srv",
    "lose dc",
    "isolate dc",
  ]);
});

test.each(["cut lan old", "partition old | client,srv"])(
  "the lab's own `%s` outlasts each row",
  async (command) => {
    const probe = "60s client$ ! ping -c 1 -W 1 10.1.0.9";
    const { status, runs } = await loadIn(
      directory,
      withSpare(`lab$ ${command}`),
      "--for",
      "10s",
      "--site",
      "dc=srv",
      "--at",
      probe,
    );
    expect([status, notBack(runs)]).toEqual([0, {}]);
  },
);

test("the conditions list each segment once", async () => {
  const lab = office("forward: true", [`gw$ ${MASQUERADE}`]);
  const source = lab.source.replace("latency: 10ms,", "");
  const { stdout } = await loadIn(
    directory,
    { ...lab, source },
    "--site",
    "dc=gw,srv",
    "--duration",
    "20s",
    "-v",
  );
  expect(stdout.split("Conditions:")[1].match(/\b[lw]an\b/g)).toEqual(["lan", "wan"]);
});

test("the link of a crashed router is not called cut", async () => {
  const { stdout } = await loadIn(
    directory,
    office("forward: true", [`gw$ ${MASQUERADE}`]),
    "--at",
    "5s lab$ crash gw",
  );
  expect(stdout).toContain("gw is powered off");
  expect(stdout).not.toContain("cut");
});
