/** Tests the plan of `check` by requests: on generated labs, and on sites that need a special answer. */

import { describe, expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { CHECK } from "../../../src/questions/check.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { colours } from "../../../src/questions/output.ts";
import { runsAll, withFurther } from "../../support/sample.ts";
import { checkSource, failedRequest, judgeLab, subjectOfSource, withPlan } from "./judge.ts";
import { generateLab } from "./labs.ts";

describe("a generated lab", () => {
  test.each(withFurther([21], [1, 7, 16]))(
    "with the mistakes of seed %i gets a plan that repairs it",
    (seed) => {
      const lab = generateLab(seed);
      expect(judgeLab(lab)).toMatchObject({ status: "verified", error: null });
    },
  );

  test.each([true, false])("without mistakes gets no plan (Swarm: %s)", (isSwarm) => {
    expect(judgeLab(generateLab(5, { mistakes: 0, isSwarm }))).toMatchObject({
      status: "not-needed",
      error: null,
    });
  });

  test("fails the requests without its plan", () => {
    const lab = generateLab(7);
    expect(failedRequest(lab, lab.source)).not.toBeNull();
  });
});

/** Two sites behind gateways of one kind, with `extra` on the internet. */
const sites = (preset: string, extra: string): string => `---
profile: docker-29
segments:
  west: { subnet: 10.1.0.0/24 }
  east: { subnet: 10.2.0.0/24 }
  net: { subnet: 203.0.113.0/24 }
machines:
  gw1: { west: 10.1.0.1, net: 203.0.113.2, nat: ${preset} }
  gw2: { east: 10.2.0.1, net: 203.0.113.3, nat: cgnat }
  n1: { west: 10.1.0.10, docker: true }
  n2: { east: 10.2.0.10, docker: true }
  ${extra}: { net: 203.0.113.9 }
---
~~~console
n1$ docker swarm init >/dev/null; docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 203.0.113.2:2377
n1$ docker service create -d --name web -p 30080:80 --mode global --hostname '{{.Node.Hostname}}' whoami
~~~
`;
const PAIR = { source: "", isSwarm: true, nodes: ["n1", "n2"], mistakes: [] };

test("sites that admit nothing need a public machine", () => {
  const { plan, verdict } = checkSource(sites("cgnat", "client"));
  expect(verdict).toBe("false");
  expect(plan).toMatchObject({
    status: "impossible",
    commands: [],
    advice: expect.stringContaining("Obtain"),
  });
});

test("a public server becomes the hub, and the answer fits one screen", () => {
  const source = sites("cgnat", "vps");
  const answer = checkSource(source);
  const { commands } = answer.plan!;
  const repaired = withPlan(source, commands);
  expect(failedRequest(PAIR, repaired)).toBeNull();
  expect(checkSource(repaired).plan!.status).toBe("not-needed");
  expect(answer.reasons!.flatMap(({ fix }) => fix!.commands)).toEqual(commands);
  let text = "";
  const output = { ...colours(false), out: (part: string) => (text += part), err() {} };
  CHECK.print!(answer, output, {}, subjectOfSource(source));
  expect(text).toMatch(/vps\s+is\s+the\s+hub/);
  expect(text.split("\n").length).toBeLessThanOrEqual(46);
  expect(text.split("\n").filter(({ length }) => length > 80)).toEqual([]);
});

if (runsAll())
  test("explain gives the causes and the plan of check", () => {
    const source = sites("home", "client");
    const { plan, reasons } = checkSource(source);
    const request = { machine: "n2", command: "curl -sS -m 3 10.2.0.10:30080" };
    const { causes, fix } = explainRequest(loadLabFile("lab.md", source), request);
    expect(fix).toMatchObject({ verified: true, commands: plan!.commands });
    expect(causes.map(({ message }) => message)).toEqual(reasons!.map(({ message }) => message));
  });

if (runsAll())
  test("a closed port of an existing tunnel is opened, and no second tunnel is added", () => {
    const tunnel = `tunnels:
  wg0:
    type: wireguard
    peers: { n1: 10.99.0.1/24, n2: 10.99.0.2/24 }
    endpoints: { n1: "203.0.113.2:51820" }
---
~~~`;
    const source = sites("home", "client")
      .replace("---\n~~~", tunnel)
      .replace("swarm init", "swarm init --advertise-addr 10.99.0.1")
      .replace("203.0.113.2:2377", "--advertise-addr 10.99.0.2 10.99.0.1:2377");
    const { plan, reasons, doubts } = checkSource(source);
    expect(reasons![0].message).toContain("51820/udp (WireGuard)");
    expect(JSON.stringify(plan!.commands)).not.toMatch(/wg1|force-new-cluster/);
    expect(doubts).toEqual([]);
    expect(failedRequest(PAIR, withPlan(source, plan!.commands))).toBeNull();
  });

test("a replaced network keeps the aliases and addresses of its containers", () => {
  const { plan } = checkSource(`---
segments:
  net: { subnet: 10.1.0.0/24, mtu: 1400 }
machines:
  n1: { net: 10.1.0.1, docker: true }
  n2: { net: 10.1.0.2, docker: true }
---
~~~console
n1$ docker swarm init >/dev/null; docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 10.1.0.1:2377
n1$ docker network create -d overlay --attachable --subnet 10.50.0.0/24 app
n2$ docker run -d --name solo --network app --network-alias db --ip 10.50.0.100 whoami
n1$ docker service create -d --name web --network app --mode global -p 80:80 whoami
~~~
`);
  expect(plan!.commands).toContainEqual({
    machine: "n2",
    command: expect.stringContaining("docker network connect --alias db --ip 10.50.0.100 app solo"),
  });
});

describe("a provider that drops ports", () => {
  const dropping = (ports: string): string => `---
profile: docker-28
segments:
  net: { subnet: 203.0.113.0/24 }
  dc: { subnet: 198.51.100.0/24 }
machines:
  isp: { net: 203.0.113.1, dc: 198.51.100.1, forward: true }
  n1: { net: 203.0.113.11, docker: true }
  n2: { dc: 198.51.100.11, docker: true }
---
~~~console
isp$ iptables -A FORWARD -p udp -m multiport --dports ${ports} -j DROP
n1$ docker swarm init >/dev/null; docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 203.0.113.11:2377
n1$ docker node update --label-add db=1 n2
n1$ docker network create -d overlay --opt encrypted app
n1$ docker service create -d --name web --network app -p 30080:80 --mode global whoami
~~~
`;

  if (runsAll())
    test("gets a new swarm at another data port only if no tunnel is possible", () => {
      const source = dropping("4789,51820,41820,4500,1194,443");
      const { commands } = checkSource(source).plan!;
      expect(JSON.stringify(commands)).toMatch(
        /--data-path-port 7789.*n2 docker node update --label-add db=1.*--opt encrypted app/,
      );
      expect(failedRequest(PAIR, withPlan(source, commands))).toBeNull();
    });

  test("gets the design in words if a new swarm would delete a secret", () => {
    const source = dropping("4789,51820,41820,4500,1194,443").replace(
      "n1$ docker node update",
      "n1$ echo x | docker secret create password -\n$&",
    );
    const { commands, advice } = checkSource(source).plan!;
    expect(commands).toEqual([]);
    expect(advice).toMatch(/--data-path-port 7789.*deletes all secrets/);
  });

  test("leaves one rule on a private router to the narrow fix of explain", () => {
    const source = dropping("4789").replaceAll("203.0.113.", "10.1.0.").replaceAll("198.51.100.", "10.2.0.");
    const loaded = loadLabFile("lab.md", source.replace(" --opt encrypted", ""));
    const command = "curl -m 2 10.1.0.11:30080 && curl -m 2 10.1.0.11:30080";
    const { fix } = explainRequest(loaded, { machine: "isp", command });
    expect(fix!.commands.filter(({ machine }) => machine !== "lab")).toEqual([
      { machine: "isp", command: expect.stringMatching(/^iptables .* 4789 /) },
    ]);
  });

  test("gets WireGuard at another port if the usual one is dropped too", () => {
    const { plan, reasons } = checkSource(dropping("4789,51820"));
    expect(JSON.stringify(plan!.commands)).toContain("ListenPort = 41820");
    expect(JSON.stringify(plan!.commands)).toContain("wg-quick");
    expect(JSON.stringify(plan!.commands)).not.toContain("--data-path-port");
    expect(reasons![0].message.match(/drops 4789/g)).toHaveLength(1);
  });
});
