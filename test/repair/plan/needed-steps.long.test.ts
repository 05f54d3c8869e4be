/** No step of a plan can be left out, unless it is marked as optional. The printed commands run in a fresh lab, without the planner. */

import { expect, test } from "vitest";
import { plainItems } from "../../../src/repair/plan/plain.ts";
import { surveyCluster } from "../../../src/repair/plan/survey.ts";
import type { PlanItem } from "../../../src/repair/plan/types.ts";
import { settle } from "../../../src/repair/trial/settle.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";
import { withFurther } from "../../support/sample.ts";
import { block, k3sInCloud } from "../labs.ts";
import { checkSource, subjectOfSource } from "./judge.ts";
import { generateLab } from "./labs.ts";

/** Types the steps, and reports whether a command or the check fails. Fragments do not count. */
function fails(source: string, steps: readonly PlanItem[]): boolean {
  const trial = new Trial(subjectOfSource(source).loaded!);
  const { live } = trial.run;
  const outputs = new Map<string, string>();
  for (const { machine, command, output } of steps.flatMap(({ commands }) => commands)) {
    const typed = command.replace(/<[\w.-]+>/g, (name) => outputs.get(name) ?? name);
    const { status, stdout } = live.shell(machine, typed);
    if (status !== 0) return true;
    if (output !== undefined) outputs.set(output, stdout.trim());
  }
  live.shell("lab", "wait 120s");
  settle(trial.lab);
  return surveyCluster(trial).check.findings.some(({ link }) => link?.state !== "fragments");
}

/** n1 is public, and n2 is behind gw. */
const swarm = (nat: string, mtu: number, lines: string[]) => `---
segments: { wan: { subnet: 203.0.113.0/24, mtu: ${mtu} }, lan: { subnet: 10.2.0.0/24 } }
machines:
  n1: { wan: 203.0.113.11, docker: true }
  gw: { lan: 10.2.0.1, wan: 203.0.113.2, nat: ${nat} }
  n2: { lan: 10.2.0.12, docker: true }
---
${block([
  "n1$ docker swarm init >/dev/null; docker swarm join-token -q worker",
  "<token>",
  "n2$ docker swarm join --advertise-addr 203.0.113.2 --token <token> 203.0.113.11:2377",
  "n1$ docker service create -d --name web -p 8080:80 --mode global whoami",
  "lab$ wait 20s",
  ...lines,
])}`;

const HOME = "{ like: home, open: { 7946/tcp: n2, 7946/udp: n2 } }";
const DROP = "n2$ iptables -A INPUT -p tcp --dport 7946 -j DROP";

test.each(
  withFurther(
    [
      ["a router, a host firewall and a narrow link", swarm(HOME, 1492, [DROP])],
      ["a router and a kernel parameter", swarm(HOME, 1500, ["n1$ sysctl -w net.ipv4.ip_forward=0"])],
      [
        "k3s with a private address, a firewall and a narrow link",
        k3sInCloud(["n1$ iptables -I INPUT -p udp --dport 8472 -j DROP"]),
      ],
    ],
    [["a generated swarm", generateLab(3).source]],
  ),
)("the plan for %s fails without any one of its required steps", (_, source) => {
  const steps = plainItems(checkSource(source).plan!.steps);
  const required = steps.filter(({ isOptional, isForBoot }) => !isOptional && !isForBoot);
  // Tests and closed ports protect the cluster, and repair nothing.
  const repairs = required.filter(({ title }) => !/^Test that|, close /.test(title));
  expect(repairs.length).toBeGreaterThan(1);
  expect(fails(source, required)).toBe(false);
  const needless = repairs.filter(
    (step) =>
      !fails(
        source,
        required.filter((one) => one !== step),
      ),
  );
  expect(needless.map(({ title }) => title)).toEqual([]);
});

test("the overlay's MTU in the plan's own tunnel is optional if the nodes reassemble fragments", () => {
  const source = swarm("cgnat", 1500, []);
  const steps = plainItems(checkSource(source).plan!.steps);
  expect(steps.filter(({ title }) => /with WireGuard/.test(title))).toHaveLength(1);
  expect(steps.filter(({ isOptional }) => isOptional).map(({ title }) => title)).toEqual([
    "Take all services and containers off ingress",
    "Create ingress again with com.docker.network.driver.mtu=1420",
    "Attach them again",
  ]);
});

test("that MTU is required if a node cannot reassemble them", () => {
  const source = swarm("cgnat", 1500, [
    "n1$ sysctl -w net.ipv4.ipfrag_low_thresh=0 net.ipv4.ipfrag_high_thresh=0",
  ]);
  const steps = plainItems(checkSource(source).plan!.steps);
  expect(steps.filter(({ title }) => /^Create ingress again/.test(title))).toHaveLength(1);
  expect(steps.filter(({ isOptional }) => isOptional)).toEqual([]);
});

test("a plan admits no source that its own NAT rule replaces", () => {
  const { plan } = checkSource(`---
segments: { a: { subnet: 192.168.8.0/24 }, b: { subnet: 192.168.9.0/24 } }
machines:
  n1: { b: 192.168.9.11, docker: true, gateway: 192.168.9.2 }
  gw: { a: 192.168.8.1, b: 192.168.9.2, forward: true }
  n2: { a: 192.168.8.12, docker: true }
---
${block([
  "n1$ docker swarm init >/dev/null; docker swarm join-token -q worker",
  "<token>",
  "n2$ docker swarm join --token <token> 192.168.9.11:2377",
  "n1$ docker service create -q --name web -p 8080:80 --mode global whoami",
  "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
  "n1$ iptables -A INPUT -p udp --dport 4789 -j DROP",
  "lab$ wait 200s",
])}`);
  const [translation, admission] = plainItems(plan!.steps);
  expect([translation.machines, admission.commands.map(({ command }) => command)]).toEqual([
    ["gw"],
    ["iptables -I INPUT 1 -s 192.168.8.12 -p udp --dport 4789 -j ACCEPT"],
  ]);
});

test("a plan omits a correction and its cause if its tunnel makes them needless", () => {
  const forward = (protocol: string, port: number, to: string) =>
    `gw$ iptables -t nat -A PREROUTING -i eth1 -p ${protocol} --dport ${port} -j DNAT --to ${to}`;
  const { plan, reasons } = checkSource(
    swarm("linux", 1500, [
      forward("tcp", 7946, "10.2.0.12"),
      forward("udp", 7946, "10.2.0.112"),
      forward("udp", 4789, "10.2.0.12"),
      "n1$ docker network create -d overlay --opt encrypted app",
      "n1$ docker service create -d --name db --network app --mode global whoami",
      "lab$ wait 20s",
    ]),
  );
  expect([plan!.status, reasons!.map(({ code }) => code)]).toEqual(["verified", ["node-address"]]);
  expect(plan!.steps.flatMap(({ machines }) => machines)).not.toContain("gw");
});
