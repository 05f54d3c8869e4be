/** The console command `wait until converged`. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";

const SOURCE = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines:
  a: { lan: 10.1.0.1, docker: true }
  b: { lan: 10.1.0.2, docker: true }
---
\`\`\`console
a$ docker swarm init >/dev/null; docker swarm join-token -q worker
<token>
b$ docker swarm join --token <token> 10.1.0.1:2377
a$ docker network create -d overlay --attachable net
a$ docker service create -d --name near --network net --constraint node.hostname==a traefik/whoami
b$ docker run -d --name client --network net alpine sleep 1000
lab$ wait 5s
b$ iptables -A INPUT -p udp --dport 7946 -j DROP
a$ docker run -d --name late --network net traefik/whoami
\`\`\`
`;

test("it waits for the bulk sync that repairs a missed update, and no longer", () => {
  const lab = createLab({ source: SOURCE });
  const request = () => lab.shell("b", "docker exec client wget -qO- -T 1 http://late").status;
  expect(request()).toBe(1);
  lab.shell("b", "iptables -F INPUT");
  lab.shell("lab", "wait until converged");
  expect(request()).toBe(0);
  const clock = () => lab.shell("a", "date +%s").stdout;
  const before = clock();
  lab.shell("lab", "wait until converged");
  expect(Number(clock()) - Number(before)).toBeLessThan(2);
});
