/** A node that cannot load a module of the mesh gets one cause, in a lab and on its dumps. */

import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { createLab } from "../../src/index.ts";
import { commandsOf } from "../../src/inspect/fix/remedy.ts";
import { loadDumps } from "../../src/lab/file/dumps.ts";
import { type LoadedLabFile, loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { block, COLLECT } from "../lab/import/round-trip/collect.ts";
import { sampled } from "../support/sample.ts";
import { dumpsOf as recordedDumps, recordingOf } from "../truth/kubernetes/recording.ts";

function start(loaded: LoadedLabFile): LiveLab {
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  return run.live;
}

const source = (key: string, lines: string[]): string => `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines:
  n1: { lan: 10.1.0.11, ${key}: true }
  n2: { lan: 10.1.0.12, ${key}: true }
---${block(lines)}`;

const labOf = (text: string): LiveLab => start(loadLabFile("modules.md", text, null, () => null));

/** `state` replaces the line of one module in the dump of n2. */
function dumpsOf(live: LiveLab, state?: string): LiveLab {
  const dumps = ["n1", "n2"].map((name) => ({
    name: `${name}.dump`,
    text: live.shell(name, COLLECT).stdout,
  }));
  if (state !== undefined)
    dumps[1].text = dumps[1].text.replace(new RegExp(`^${state.split(" ")[0]} .*`, "m"), state);
  return start(loadDumps(dumps, null));
}

const disable = (module: string): string =>
  `n2$ echo 'install ${module} /bin/false' > /etc/modprobe.d/off.conf`;
const JOIN = [
  "n1$ docker swarm init",
  "n1$ docker swarm join-token -q worker",
  "<token>",
  "n2$ docker swarm join --token <token> 10.1.0.11:2377",
];
const SERVE = [
  "n1$ docker network create -d overlay app",
  "n1$ docker service create -d --name api --network app --mode global -p 8001:80 whoami",
  "lab$ wait 20s",
];
const swarm = (module: string): string => source("docker", [disable(module), ...JOIN, ...SERVE]);
const CLUSTER = source("kubernetes", [
  "n1$ kubectl create deployment api --image whoami --replicas 2",
  "n1$ kubectl expose deployment api --port 80 --type NodePort",
  disable("vxlan"),
  "lab$ crash n2",
  "lab$ boot n2",
  "lab$ wait 20s",
]);

const causesOf = ({ lab }: LiveLab): string[] => checkLab(lab).findings.map(({ cause }) => cause.message);
const lacking = (module: string, advice = ""): unknown =>
  expect.stringMatching(new RegExp(`^n2 cannot load the kernel module ${module},.*${advice}`));

test.each(
  sampled(
    [
      ...["vxlan", "ip_vs", "ip_vs_rr", "xt_ipvs"].map((module) => [
        "Swarm",
        module,
        swarm(module),
        "10.1.0.12:8001",
      ]),
      ["Kubernetes", "vxlan", CLUSTER, "10.244.0.2"],
    ],
    2,
  ),
)("%s without %s has one cause, and its fix works", (_, module, text, target) => {
  const live = labOf(text);
  expect(causesOf(dumpsOf(live))).toEqual([lacking(module, "off.conf")]);
  if (module === "vxlan") {
    expect(causesOf(dumpsOf(live, `${module} missing`))).toEqual([lacking(module, "extra modules")]);
    expect(causesOf(dumpsOf(live, `${module} unloaded`))).toEqual([lacking(module, "LXC")]);
  }
  const { verdict, findings } = checkLab(live.lab);
  expect({ verdict, findings }).toMatchObject({
    verdict: "false",
    findings: [{ cause: { message: lacking(module) } }],
  });
  const [{ cause }] = findings;
  expect(
    JSON.stringify(createLab({ source: text, run: false }).explain("n2", `curl -m 3 ${target}`)),
  ).toContain(cause.message);
  for (const { machine, command } of commandsOf(cause.remedies[0]))
    expect(live.shell(machine, command).status).toBe(0);
  expect(checkLab(live.lab).verdict).toBe("true");
});

test("a task that calls a VIP gets the same cause", () => {
  const command = "docker exec $(docker ps -q) wget -T 5 -O - api";
  expect(JSON.stringify(createLab({ source: swarm("ip_vs"), run: false }).explain("n2", command))).toContain(
    "n2 cannot load",
  );
});

test("a swarm whose nodes are all containers without ip_vs fails", () => {
  const live = labOf(
    source("docker", [disable("ip_vs"), disable("ip_vs").replace("n2", "n1"), ...JOIN, ...SERVE]),
  );
  expect(causesOf(dumpsOf(live, "ip_vs unloaded"))).toEqual([
    expect.stringMatching(/^n1 cannot/),
    lacking("ip_vs", "LXC"),
  ]);
});

test("an unrelated fault of that node is still reported", () => {
  const live = labOf(swarm("ip_vs"));
  live.shell("n2", "iptables -I INPUT -p udp --dport 4789 -j DROP");
  expect(checkLab(live.lab).findings.map(({ cause }) => cause.code)).toContain("firewall");
});

test("a module that nothing has requested, or whose state is unknown, is no cause", () => {
  const live = labOf(source("docker", [...JOIN, "lab$ wait 10s"]));
  for (const state of ["loadable", "unloaded", "unknown"])
    expect(causesOf(dumpsOf(live, `ip_vs ${state}`))).toEqual([]);
});

test("a block has no effect on a loaded module, or on one that the cluster does not use", () => {
  for (const text of [
    source("docker", [...JOIN, ...SERVE, disable("ip_vs")]),
    source("kubernetes", [disable("ip_vs")]),
  ]) {
    const live = labOf(text);
    expect([...causesOf(dumpsOf(live)), ...causesOf(live)]).toEqual([]);
  }
});

test.each([
  ["vxlan", "ip link add v type vxlan id 1 dstport 4789", 2, "Error: Unknown device type."],
  ["vxlan", "modprobe vxlan", 1, "could not insert 'vxlan': Invalid argument"],
  ["ip_vs", "ipvsadm", 2, "Can't initialize ipvs: Protocol not available"],
  ["ip-vs-rr", "ipvsadm -A -f 1 -s rr", 255, "Scheduler or persistence engine not found"],
  ["xt_ipvs", "iptables -A INPUT -m ipvs --ipvs", 1, "No chain/target/match by that name"],
])("without %s, `%s` fails", (module, line, status, message) => {
  const live = labOf(source("docker", [disable(module)]));
  expect(live.shell("n2", line)).toMatchObject({ status, text: expect.stringContaining(message) });
});

test.each([
  ["ipvs", ["kernel-module on node2"]],
  ["iptables", []],
] as const)("kube-proxy in %s mode, on a node without ip_vs", (mode, causes) => {
  const withoutIpvs = (text: string): string =>
    text
      .replace(/^.* -m ipvs .*\n/gm, "")
      .replace(/^(@section ipvs.*\n)[^@]*/gm, "$1")
      .replace("@section ", "@section modules\nip_vs missing\n$&");
  const dumps = Object.entries(recordedDumps(recordingOf(mode))).map(([name, text]) => ({
    name,
    text: name.includes("node2") ? withoutIpvs(text) : text,
  }));
  const { findings } = checkLab(start(loadDumps(dumps, null)).lab);
  expect(findings.map(({ cause }) => `${cause.code} on ${cause.machine}`)).toEqual(causes);
});
