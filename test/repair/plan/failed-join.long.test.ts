/** A failed join is a cause of `check`, also if the plan repairs another fault. */

import { expect, test } from "vitest";
import { withFurther } from "../../support/sample.ts";
import { checkSource } from "./judge.ts";

const swarm = (lan: string, ...lines: string[]): string => `---
segments: { lan: { subnet: 10.3.0.0/24 }, wan: { subnet: 198.51.100.0/24 } }
machines:
  n1: { lan: 10.3.0.11, docker: true }
  n2: { lan: 10.3.0.12, docker: true }
  ${lan}
---
~~~console
${lines.join("\n")}
~~~
`;
const join = (node: string, words: string): string => `${node}$ docker swarm join --token <token> ${words}`;
const TOKEN = "n1$ docker swarm join-token -q worker\n<token>";

const BEHIND_NAT = swarm(
  `n3: { wan: 198.51.100.40, docker: true }
  gw: { lan: 10.3.0.1, wan: 198.51.100.2, nat: { like: linux, public: { n1: 198.51.100.21, n2: 198.51.100.22 } } }`,
  "n1$ docker swarm init --advertise-addr 198.51.100.21",
  TOKEN,
  join("n2", "--advertise-addr 198.51.100.22 198.51.100.21:2377"),
  join("n3", "198.51.100.21:2377"),
  "n1$ docker network create -d overlay --opt encrypted vault",
  "n1$ docker service create -d --mode global --network vault whoami",
  "lab$ wait 20s",
);

const MISTYPED = swarm(
  "n3: { lan: 10.3.0.13, docker: true }",
  "n1$ docker swarm init",
  TOKEN,
  join("n2", "10.3.0.111:2377 --advertise-addr 10.3.0.12"),
  join("n3", "10.3.0.11:2377"),
  "n3$ iptables -A INPUT -p udp --dport 4789 -j DROP",
);

test.each(
  withFurther<[string, string, RegExp[]]>(
    [["a closed data port", MISTYPED, [/4789/, /^The join of n2 .*10\.3\.0\.111/]]],
    [["IPsec through NAT", BEHIND_NAT, [/IPsec.*The join of n2 .*Hairpin/]]],
  ),
)("%s does not hide a failed join", (_, source, messages) => {
  const { reasons, plan } = checkSource(source);
  expect(reasons!.map(({ message }) => message)).toEqual(messages.map((one) => expect.stringMatching(one)));
  expect(plan!.status).toBe("verified");
});
