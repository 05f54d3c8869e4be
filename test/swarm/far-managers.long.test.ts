/** Managers with high latency between them, as in a multi-site swarm. */
import { expect, test } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";

const SOURCE = `---
segments:
  lan: { subnet: 192.168.7.0/24 }
machines:
  m1: { lan: 192.168.7.1, docker: true }
  m2: { lan: 192.168.7.2, docker: true }
  m3: { lan: 192.168.7.3, docker: true }
---
`;

function farManagers(latencyMs: number): LabHandle {
  const lab = createLab({ source: SOURCE });
  lab.shell("m1", "docker swarm init");
  const token = lab.shell("m1", "docker swarm join-token manager -q").stdout.trim();
  for (const name of ["m2", "m3"]) lab.shell(name, `docker swarm join --token ${token} 192.168.7.1:2377`);
  lab.shell("lab", `set lan latency=${latencyMs}ms`);
  return lab;
}

test.each([1, 33, 60, 200])("a service runs with %i ms between its managers", (latency) => {
  const lab = farManagers(latency);
  for (const name of ["a", "b"])
    lab.shell("m1", `docker service create -d --name ${name} --replicas 6 whoami`);
  lab.shell("lab", "wait 25s");
  expect(lab.shell("m1", "docker service ls --format '{{.Replicas}}'").stdout).toBe("6/6\n6/6\n");
  lab.shell("m2", "docker service update -d --force a");
  lab.shell("m2", "docker service scale -d b=2");
  lab.shell("lab", "wait 90s");
  expect(lab.shell("m3", "docker service ls --format '{{.Replicas}}'").stdout).toBe("6/6\n2/2\n");
});

test.each(["m1", "m2"])("%s accepts commands while tasks are in a crash loop", (machine) => {
  const lab = farManagers(50);
  lab.shell("m1", "docker service create -d --name bad --replicas 12 --restart-delay 1s alpine false");
  lab.shell("lab", "wait 10s");
  const startNs = lab.nowNs;
  expect(lab.shell(machine, "docker node update --label-add site=b m3").stderr).toBe("");
  expect(lab.shell(machine, "docker service rm bad").stderr).toBe("");
  expect(lab.nowNs - startNs).toBeLessThan(4e9);
});
