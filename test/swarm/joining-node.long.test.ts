/**
 * Responses of a node whose `docker swarm join` continues in the background (daemon/cluster/cluster.go
 * errNoManager).
 */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { managerLab } from "./manager-lab.ts";

const SOURCE = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines:
  m: { lan: 10.1.0.1, docker: true }
  w: { lan: 10.1.0.2, docker: true }
---
\`\`\`console
m$ docker swarm init
m$ docker swarm join-token -q worker
<token>
m$ iptables -A INPUT -p tcp --dport 2377 -j DROP
w$ docker swarm join --token <token> 10.1.0.1
...
[1]
\`\`\`
`;

test("a joining node behaves as a pending worker", () => {
  const lab = createLab({ source: SOURCE });
  const output = (command: string): string => {
    const { stdout, stderr } = lab.shell("w", command);
    return stdout + stderr;
  };
  expect(output("docker info -f '{{.Swarm.LocalNodeState}}'")).toBe("pending\n");
  expect(output("docker node ls")).toMatch("Worker nodes can't be used to view or modify cluster state.");
  expect(output("docker network create -d overlay net")).toMatch('Use "docker swarm init" or');
  expect(output("docker swarm unlock")).toBe("Error: swarm is not locked\n");
  lab.shell("lab", "wait 40s");
  expect(output("docker info -f '{{.Swarm.LocalNodeState}}'")).toBe("error\n");
  expect(output("docker node ls")).toMatch('Use "docker swarm init" or');
});

test("the journal explains why dockerd started without its swarm component", () => {
  const lab = managerLab(3);
  const reported = (machine: string): string =>
    lab
      .shell(machine, "journalctl -u docker -o cat | grep 'swarm component' | tail -1")
      .stdout.replace(/time="[^"]*" /, "");
  lab.shell("m1", "docker swarm update --autolock; sleep 1; systemctl restart docker");
  expect(reported("m1")).toMatch(
    /^level=error msg="swarm component could not be started" error="Swarm is encrypted and needs to be unlocked/,
  );
  lab.shell("m2", "docker swarm update --autolock=false; sleep 1");
  for (const machine of ["m1", "m3"]) lab.shell("lab", `crash ${machine}`);
  lab.shell("m2", "systemctl restart docker");
  expect(reported("m2")).toBe(
    'level=error msg="swarm component could not be started before timeout was reached"\n',
  );
});

test("a machine that rejoins does not wait for the bulk syncs of its previous node", () => {
  const lab = managerLab(3, 1);
  lab.shell("m1", "docker network create -d overlay --attachable net");
  lab.shell(
    "m1",
    "docker service create --name web --network net --constraint node.role==manager --mode global whoami",
  );
  // Bulk sync responses arrive on separate connections.
  lab.shell("w1", "iptables -A INPUT -p tcp --dport 7946 -j DROP");
  expect(lab.shell("w1", "docker run -d --network net whoami").stderr).toMatch("context deadline exceeded");
  lab.shell("w1", "docker swarm leave; iptables -D INPUT -p tcp --dport 7946 -j DROP");
  const token = lab.shell("m1", "docker swarm join-token -q worker").stdout.trim();
  lab.shell("w1", `docker swarm join --token ${token} 10.9.0.10:2377`);
  expect(lab.shell("w1", "docker run -d --network net whoami").stderr).toBe("");
});
