/** All questions agree that a fix through an uninvolved host confirms no cause. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const DETOUR = /the fix sends the packets through b, which a does not need to reach r/;

/** The Docker host b is the gateway of a, although both are neighbours of the router. */
const labWith = (isRouter: boolean, ...lines: string[]) =>
  createLab({
    file: "lab.md",
    source: `---
segments: { lan: { subnet: 10.1.0.0/24 }, far: { subnet: 10.2.0.0/24 } }
machines:
  a: { lan: 10.1.0.10, docker: true }
  b: { lan: 10.1.0.20, gateway: 10.1.0.1, docker: true, forward: ${isRouter} }
  r: { lan: 10.1.0.1, far: 10.2.0.1, forward: true }
  d: { far: 10.2.0.40, docker: true }
---
~~~console
b$ iptables -P FORWARD ACCEPT; sysctl -qw net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
a$ ip route replace default via 10.1.0.20
${lines.join("\n")}
~~~
`,
  });

test.each([false, true])("`explain` and `check --to`, if b is a router: %s", (isRouter) => {
  const lines = ["d$ whoami --port 80 &", "b$ iptables -I FORWARD -p tcp -j DROP"];
  const explained = labWith(isRouter, ...lines).explain({ from: "a", command: "curl -m 2 10.2.0.40" });
  const checked = labWith(isRouter, ...lines).check({ from: "a", to: "10.2.0.40:80" });
  for (const [cause] of [explained.causes, checked.causes]) {
    expect(DETOUR.test(JSON.stringify(cause))).toBe(!isRouter);
    if (!isRouter) expect(cause).toMatchObject({ machine: "b", certainty: "suspected" });
  }
});

test("the check of a cluster", () => {
  const { causes } = labWith(
    false,
    "a$ docker swarm init >/dev/null; docker swarm join-token -q worker\n<token>",
    "d$ docker swarm join --token <token> 10.1.0.10:2377",
    "a$ docker service create -q --name web --replicas 2 -p 8080:80 whoami",
    "b$ iptables -I FORWARD -p udp --dport 4789 -j DROP",
  ).check();
  expect(causes).toMatchObject([{ certainty: "suspected", message: expect.stringMatching(DETOUR) }]);
});
