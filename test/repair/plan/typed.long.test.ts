/** The printed commands of a short plan repair a fresh lab. */
import { expect, test } from "vitest";
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { colours } from "../../../src/questions/output.ts";
import { printAssessment, printMesh } from "../../../src/questions/plan/text.ts";
import type { Assessed } from "../../../src/repair/plan/assess.ts";
import { checkSource, subjectOfSource, withPrinted } from "./judge.ts";

const labOf = (worker: string, fault: string): string => `---
segments: { wan: { subnet: 203.0.113.0/24 }, office: { subnet: 192.168.7.0/24 } }
machines:
  n1: { wan: 203.0.113.10, docker: true }
  gw: { office: 192.168.7.1, wan: 203.0.113.6, nat: home }
  n2: { ${worker}, docker: true }
---
~~~console
n1$ docker swarm init --advertise-addr 203.0.113.10
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 203.0.113.10:2377
n1$ docker node update --label-add zone=b n2
n1$ docker service create -d --name web -p 8080:80 --mode global whoami
lab$ wait 10s
${fault}
~~~
`;

test.each([
  ["office: 192.168.7.42", "", / 2\. Join.*rm --force n2\n.*zone=b n2\n/s],
  ["wan: 203.0.113.11", "n2$ iptables -A INPUT -p udp --dport 4789 -j DROP", /n2\$ iptables/],
  ["wan: 203.0.113.11", "lab$ set wan mtu=1400", /network rm ingress/],
])("a worker at %s, after `%s`", (worker, fault, command) => {
  const source = labOf(worker, fault);
  let text = "";
  const output = { ...colours(false), out: (part: string) => (text += part), err() {} };
  const answer = checkSource(source) as unknown as Assessed;
  printMesh(answer.mesh, answer, output);
  printAssessment(answer, false, output);
  expect(text).toMatch(command);
  expect(text).not.toMatch(/.{81}|journal/);
  expect(text.split("\n").length).toBeLessThanOrEqual(60);
  const { live, results } = subjectOfSource(withPrinted(source, text));
  expect(results!.filter(({ result }) => result.status !== 0)).toEqual([]);
  expect(checkLab(live.lab)).toMatchObject({ findings: [], verdict: "true" });
});
