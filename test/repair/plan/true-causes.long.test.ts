/** The causes and the headline of `check` describe the lab as it is. */

import { expect, test } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { everyRule, specText } from "../../../src/lab/rules/view.ts";
import { entranceLines, headlineOf } from "../../../src/questions/plan/table.ts";
import { surveyCluster } from "../../../src/repair/plan/survey.ts";
import { block } from "../labs.ts";
import { checkSource, subjectOfSource } from "./judge.ts";

const source = (machines: string, lines: string[]) => `---
profile: docker-29
segments: { wan: { subnet: 203.0.113.0/24 }, lan: { subnet: 10.2.0.0/24 } }
machines:
  n1: { wan: 203.0.113.11, docker: true }
${machines}
---

${block(lines)}`;

const site = (router: string) => `
  gw: { lan: 10.2.0.1, wan: 203.0.113.2, ${router} }
  n2: { lan: 10.2.0.12, docker: true }`;
const INIT = ["n1$ docker swarm init >/dev/null; docker swarm join-token -q worker", "<token>"];
const join = (node: string, address: string) =>
  `${node}$ docker swarm join --advertise-addr ${address} --token <token> 203.0.113.11:2377`;
const FORWARDS = [
  "gw$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE",
  "gw$ iptables -t nat -A PREROUTING -i eth1 -p udp -m multiport --dports 4789,7946 -j DNAT --to 10.2.0.12",
  "gw$ iptables -t nat -A PREROUTING -i eth1 -p tcp -m multiport --dports 7946,8080 -j DNAT --to 10.2.0.12",
];
const labOf = (text: string) => subjectOfSource(text).live.lab;

test("the rules that only a new tunnel needs are no cause, and its mapping is no opening", () => {
  const firewall = "n1$ ufw allow from 203.0.113.2; ufw --force enable";
  const machines = `${site("nat: cgnat")}\n  client: { wan: 203.0.113.99 }`;
  const { plan, reasons } = checkSource(source(machines, [firewall, ...INIT, join("n2", "10.2.0.12")]));
  expect(plan!.steps.map(({ title }) => title).join()).toContain("On n1, allow 2377/tcp");
  expect(reasons!.map(({ message }) => message).join()).not.toContain("firewall");
  expect(JSON.stringify([plan!.opens, plan!.notes])).not.toMatch(/udp/);
});

test("no cause corrects a rule that only a remedy would add", () => {
  const machines = `${site("forward: true")}\n  n3: { lan: 10.2.0.13, docker: true }`;
  const lines = [...FORWARDS, ...INIT, join("n2", "203.0.113.2"), join("n3", "10.2.0.13"), "lab$ wait 20s"];
  const lab = labOf(source(machines, lines));
  const rules = everyRule(lab.machine("gw").hostNs).map(specText);
  const { findings } = checkLab(lab);
  expect(findings).not.toEqual([]);
  const corrected = findings.flatMap(({ cause }) => cause.correction?.present ?? []);
  expect(corrected.filter((text) => !rules.includes(text))).toEqual([]);
});

test("a router keeps its new public address", () => {
  const change =
    "gw$ iptables -A INPUT -i eth1 -j DROP; ip addr del 203.0.113.2/24 dev eth1; ip addr add 203.0.113.3/24 dev eth1; conntrack -F";
  const lines = [...FORWARDS, ...INIT, join("n2", "203.0.113.2"), "lab$ wait 20s", change, "lab$ wait 30s"];
  const { findings } = checkLab(labOf(source(site("forward: true"), lines)));
  expect(findings.map(({ cause }) => cause.code)).toContain("node-address");
  expect(findings.filter(({ cause }) => cause.object.kind === "address")).toEqual([]);
});

test.each([
  ["-p esp", "Overlay traffic in back does not work from every node.", /^Clients can enter/],
  ["-p udp --dport 4789", "The mesh does not work from every node.", /can fail/],
])("a firewall that drops `%s`", (match, headline, entrance) => {
  const machines = "  n2: { wan: 203.0.113.12, docker: true }\n  client: { wan: 203.0.113.99 }";
  const lab = labOf(
    source(machines, [
      `n2$ iptables -A INPUT ${match} -j DROP`,
      ...INIT,
      join("n2", "203.0.113.12"),
      "n1$ docker network create -d overlay --opt encrypted back",
      "n1$ docker service create -d --name db --network back --mode global whoami",
      "n1$ docker service create -d --name web -p 8080:80 whoami",
      "lab$ wait 20s",
    ]),
  );
  const { mesh, check } = surveyCluster({ lab });
  expect(headlineOf(mesh, check)).toBe(headline);
  expect(entranceLines(mesh, check.findings)).toEqual([expect.stringMatching(entrance)]);
});
