/**
 * Cleanup after tasks that end at awkward moments, such as during startup or without a connection to the
 * managers.
 */
import { expect, test } from "vitest";
import { readCapture } from "../../src/engine/pcap/read-capture.ts";
import { createLab } from "../../src/index.ts";
import { managerLab } from "./manager-lab.ts";

const SOURCE = `---
segments:
  lan: { subnet: 192.168.7.0/24 }
machines:
  n1: { lan: 192.168.7.1, docker: true }
  n2: { lan: 192.168.7.2, docker: true }
---
`;

test("a node removes an ended task's network even after the managers reclaimed its address", () => {
  const lab = createLab({ source: SOURCE });
  const sh = (name: string, ...commands: string[]): string =>
    commands.map((command) => lab.shell(name, command).stdout).join("");
  sh("n1", "docker swarm init", "docker network create -d overlay n0");
  const token = sh("n1", "docker swarm join-token worker -q").trim();
  sh("n2", `docker swarm join --token ${token} 192.168.7.1:2377`);
  const options = "--network n0 --restart-condition none --constraint node.hostname==n2";
  sh("n1", `docker service create -d --name a ${options} whoami`);
  lab.wait(8e9);
  const networks = (): string => sh("n2", "docker network ls -q --filter name=n0 | wc -l").trim();
  expect(networks()).toBe("1");
  sh("n2", "iptables -A INPUT -p tcp --sport 2377 -j DROP", "docker kill $(docker ps -q)");
  lab.wait(20e9);
  sh("n2", "iptables -F INPUT");
  lab.wait(30e9);
  expect(networks()).toBe("0");
});

// In a recording, containers took 9 s to start, and the records of removed services were deleted that much
// later.
test("a container that is starting when its service is removed serves briefly", () => {
  const source = SOURCE.replace(/---\n$/, "pins: { tasks: { web.1: { node: n2, up: 20s } } }\n---\n");
  const lab = createLab({ source });
  const sh = (name: string, command: string): string => lab.shell(name, command).stdout;
  sh("n1", "docker swarm init");
  const token = sh("n1", "docker swarm join-token worker -q").trim();
  sh("n2", `docker swarm join --token ${token} 192.168.7.1:2377`);
  sh("n1", "docker service create -d --name web -p 80:80 whoami");
  const capture = lab.startCapture("removed");
  lab.shell("lab", "wait until 15s");
  sh("n1", "docker service rm web");
  lab.shell("lab", "wait until 30s");
  const { frames } = readCapture(capture.pcapng(), "removed");
  const reported = frames.flatMap(({ comment, sec }) =>
    [...comment.matchAll(/(create|update|delete) endpoint_table.*,\n.*: web\.1/g)].map(([, kind]) => ({
      kind,
      sec,
    })),
  );
  expect([...new Set(reported.map(({ kind }) => kind))]).toEqual(["create", "update", "delete"]);
  expect(reported[0].sec % 60).toBe(20);
});

// Publishing the first task on a node takes a quarter of a second.
test.each([
  ["docker swarm leave", /^n2 Starting .*ago $/m],
  ["docker rm -f $(docker ps -q)", /^n2 Failed .* "No such container: web\.1\.\w{25}"$/m],
])("a task is replaced if its container disappears while it is being published: %s", (command, reported) => {
  const source = SOURCE.replace(/---\n$/, "pins: { tasks: { web.1: { node: n2, up: 20s } } }\n---\n");
  const lab = createLab({ source });
  const sh = (name: string, line: string): string => lab.shell(name, line).stdout;
  sh("n1", "docker swarm init");
  const token = sh("n1", "docker swarm join-token worker -q").trim();
  sh("n2", `docker swarm join --token ${token} 192.168.7.1:2377`);
  sh("n1", "docker service create -d --name web -p 80:80 whoami");
  lab.shell("lab", "wait until 20.2s");
  sh("n2", command);
  lab.wait(60e9);
  const format = "'{{.Node}} {{.CurrentState}} {{.Error}}'";
  const tasks = sh("n1", `docker service ps web --no-trunc --format ${format}`);
  expect(tasks).toMatch(/^n1 Running /);
  expect(tasks).toMatch(reported);
});

test("a manually restarted container is removed with its task", () => {
  const lab = createLab({ source: SOURCE });
  const sh = (line: string): string => lab.shell("n1", line).stdout;
  sh("docker swarm init");
  const health = "--health-cmd 'curl -f localhost' --health-interval 1s";
  sh(`docker service create -d --name web --restart-condition none ${health} whoami`);
  lab.wait(8e9);
  sh("docker restart $(docker ps -q)");
  lab.wait(5e9);
  expect(sh("docker ps -q")).toMatch(/^\w{12}\n$/);
  sh("docker service rm web");
  lab.wait(20e9);
  expect(sh("docker ps -aq")).toBe("");
});

test("--force-new-cluster does not start containers for the old cluster", () => {
  const source = SOURCE.replace(/---\n$/, "pins: { tasks: { web.1: { node: n1, up: 20s } } }\n---\n");
  const lab = createLab({ source });
  const sh = (line: string, name = "n1"): string => lab.shell(name, line).stdout;
  sh("docker swarm init");
  const token = sh("docker swarm join-token worker -q").trim();
  sh(`docker swarm join --token ${token} 192.168.7.1:2377`, "n2");
  sh("docker service create -d --name web -p 80:80 whoami");
  lab.shell("lab", "wait until 19.5s");
  sh("docker swarm init --force-new-cluster");
  lab.wait(30e9);
  expect(sh("docker ps --format '{{.Names}}'")).toMatch(/^web\.1\.\w+\n$/);
  sh("docker service rm web");
  lab.wait(20e9);
  expect(sh("docker ps -aq")).toBe("");
});

test("an immediately restarted task container leaves no stale networking", () => {
  const lab = createLab({ source: SOURCE });
  const sh = (line: string): string => lab.shell("n1", line).stdout;
  sh("docker swarm init");
  sh("docker service create -d --name web -p 80:80 --restart-condition none whoami");
  lab.wait(8e9);
  sh("docker service scale -d web=0");
  lab.wait(1e9);
  sh("docker restart $(docker ps -q)");
  sh("systemctl restart docker");
  lab.wait(20e9);
  sh("docker service scale -d web=1");
  lab.wait(10e9);
  expect(sh("curl -s localhost")).toMatch(/^Hostname: /);
});

// moby/moby#40989, fixed in 20.10.8.
test("a completed job removes its network from the node, so the load balancer's address can be reused", () => {
  const lab = createLab({ source: SOURCE });
  const sh = (command: string): string => lab.shell("n1", command).stdout;
  sh("docker swarm init; docker network create -d overlay --subnet 10.6.6.0/29 n0");
  sh("docker service create --name job --mode replicated-job --network n0 busybox sleep 1; sleep 2");
  expect(sh("ls /var/run/docker/netns | grep -c lb_")).toBe("0\n");
  sh("docker service create -d --name web --network n0 --replicas 2 whoami; sleep 10");
  const inspect = "docker network inspect -f '{{range .Containers}}{{println .IPv4Address}}{{end}}' n0";
  expect(new Set(sh(inspect).trim().split("\n")).size).toBe(3);
});

test("a network that is created only after its task was abandoned is removed again", () => {
  const lab = createLab({ source: SOURCE });
  const sh = (name: string, line: string): string => lab.shell(name, line).stdout;
  sh("n1", "docker swarm init; docker network create -d overlay n0");
  const token = sh("n1", "docker swarm join-token worker -q").trim();
  sh("n2", `docker swarm join --token ${token} 192.168.7.1:2377`);
  const create = "docker service create -d --constraint node.hostname==";
  sh(
    "n1",
    `docker network create -d overlay n1; ${create}n1 --name a --network n0 --network n1 whoami; sleep 8`,
  );
  // Joining a network waits for the bulk sync with its members.
  sh("n2", "iptables -A OUTPUT -p tcp --dport 7946 -j DROP");
  sh("n1", `${create}n2 --name b --network n0 --network n1 whoami; sleep 2`);
  // The managers do not learn that the task has ended, so the node keeps its addresses.
  sh("n2", "iptables -A OUTPUT -p tcp --dport 2377 -j DROP");
  sh("n1", "docker service scale -d b=0; sleep 60");
  expect(sh("n2", "docker network ls -q --filter name=n0 --filter name=n1")).toBe("");
});

// Matches a real Docker 20.10.24.
test("a removed service's task on a down node is listed under the service ID", () => {
  const lab = managerLab(1, 1);
  const id = lab
    .shell("m1", "docker service create -d --name web --constraint node.role==worker whoami; sleep 5")
    .stdout.trim();
  lab.shell("lab", "cut lan w1");
  expect(
    lab.shell(
      "m1",
      "sleep 40; docker service rm web; sleep 3; docker node ps w1 --format '{{.Name}} {{.DesiredState}}'",
    ).stdout,
  ).toBe(`web\n${id}.1 Remove\n`);
});
