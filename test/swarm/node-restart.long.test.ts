/**
 * A node that cannot join Raft exits and is restarted (daemon/cluster/noderunner.go, swarmkit node/node.go).
 */
import { expect, test } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";
import { managerLab, nodesOf } from "./manager-lab.ts";

const wait = (lab: LabHandle, seconds: number) => lab.shell("lab", `wait ${seconds}s`);
const sh = (lab: LabHandle, machine: string, command: string): string => {
  const { stdout, stderr } = lab.shell(machine, command);
  return stdout + stderr;
};
const state = (lab: LabHandle, machine: string) =>
  sh(lab, machine, "docker info -f '{{.Swarm.LocalNodeState}} {{.Swarm.Error}}'");

test("a promoted node contacts only the manager that it joined through, until dockerd restarts", () => {
  const lab = managerLab(3, 2);
  sh(lab, "m2", "docker node demote m1");
  sh(lab, "w2", "systemctl restart docker");
  wait(lab, 15);
  sh(lab, "m2", "docker node promote w1 w2");
  wait(lab, 25);
  expect(state(lab, "w1")).toContain(
    `error manager stopped: can't initialize raft node: rpc error: code = Unavailable desc = connection error: desc = "transport: Error while dialing dial tcp 10.9.0.10:2377: connect: connection refused"`,
  );
  expect(nodesOf(lab, "m2")!.get("w1")).toBe("Down");
  expect(nodesOf(lab, "w2")!.get("w2")).toBe("Ready Reachable");
  sh(lab, "m2", "docker node promote m1");
  wait(lab, 60);
  expect(nodesOf(lab, "w1")!.get("w1")).toBe("Ready Reachable");
  expect(state(lab, "w1")).toBe("error \n");
});

const HOME = `---
segments:
  out: { subnet: 203.0.113.0/24 }
  home: { subnet: 192.168.1.0/24 }
machines:
  m: { out: 203.0.113.10, docker: true }
  r: { out: 203.0.113.1, home: 192.168.1.1, forward: true }
  h: { home: 192.168.1.10, docker: true }
---
\`\`\`console
r$ iptables -t nat -A POSTROUTING -s 192.168.1.0/24 -o eth0 -j MASQUERADE
m$ docker swarm init
m$ docker swarm join-token -q manager
<token>
\`\`\`
`;

test("a manager is contacted at its request's source address, so behind NAT it needs port forwarding", () => {
  const lab = createLab({ source: HOME });
  const token = sh(lab, "m", "docker swarm join-token -q manager").trim();
  const join = `docker swarm join --token ${token} 203.0.113.10:2377`;
  expect(sh(lab, "h", join)).toMatch(
    /could not connect to prospective new cluster member using its advertised address: .* 203\.0\.113\.1:2377/,
  );
  expect([state(lab, "h"), nodesOf(lab, "m")!.get("h")]).toEqual(["inactive \n", "Ready"]);
  sh(
    lab,
    "r",
    "iptables -t nat -A PREROUTING -i eth0 -p tcp --dport 2377 -j DNAT --to-destination 192.168.1.10",
  );
  expect(sh(lab, "h", join)).toContain("joined a swarm as a manager");
  expect(sh(lab, "h", "docker node inspect -f '{{.ManagerStatus.Addr}}' self")).toBe("203.0.113.1:2377\n");
});

test("tasks of a node that has been down for a day are orphaned, even across a new term", () => {
  const lab = managerLab(1, 1);
  sh(lab, "m1", "docker service create -d --name web --constraint node.role==worker whoami");
  wait(lab, 5);
  lab.shell("lab", "crash w1");
  wait(lab, 30);
  sh(lab, "m1", "systemctl restart docker");
  const states = () => sh(lab, "m1", "docker service ps web --format '{{.DesiredState}} {{.CurrentState}}'");
  wait(lab, 30);
  expect(states()).toMatch(/^Running Pending .*\nShutdown Running .*\n$/);
  lab.wait(24 * 3600e9);
  expect(states()).toMatch(/^Running Pending .*\nShutdown Orphaned .*\n$/);
});

test("a manager that was demoted while off returns as an active worker", () => {
  const lab = managerLab(3);
  sh(lab, "lab", "crash m3");
  wait(lab, 20);
  sh(lab, "m1", "docker node demote m3");
  wait(lab, 10);
  sh(lab, "lab", "boot m3");
  wait(lab, 30);
  expect([nodesOf(lab, "m1")!.get("m3"), state(lab, "m3")]).toEqual(["Ready", "active \n"]);
});

test("a manager drops the connection of a powered-off machine after nine keepalive probes", () => {
  const lab = managerLab(1, 1);
  const connections = () => sh(lab, "m1", "ss -Htn sport = :2377 dst 10.9.0.1 | wc -l");
  sh(lab, "client", "nc -d 10.9.0.10 2377 &");
  wait(lab, 60);
  sh(lab, "lab", "crash client");
  wait(lab, 120);
  expect(connections()).toBe("1\n");
  wait(lab, 40);
  expect(connections()).toBe("0\n");
});

test("a manager that is demoted while waiting for a certificate requests it from another manager", () => {
  const lab = managerLab(2);
  sh(lab, "m1", "docker swarm ca --rotate -q --cert-expiry 1h");
  // No certificate is signed until the next rotation.
  sh(lab, "m1", "docker swarm update --external-ca protocol=cfssl,url=https://10.9.0.99/sign");
  wait(lab, 40 * 60);
  sh(lab, "m1", "docker node demote m2; sleep 2; docker swarm ca --rotate -d");
  wait(lab, 120);
  expect(sh(lab, "m2", "docker info -f '{{.Swarm.ControlAvailable}}'")).toBe("false\n");
});

test("a machine that leaves and rejoins during a bulk sync uses the new node's address", () => {
  const lab = managerLab(1, 3);
  const token = sh(lab, "m1", "docker swarm join-token -q worker").trim();
  sh(lab, "lab", "crash w1");
  sh(lab, "w2", "systemctl restart docker");
  sh(lab, "m1", "docker node update --label-add a=1 w2; sleep 1");
  sh(lab, "w2", `docker swarm leave --force; docker swarm join --token ${token} 10.9.0.10:2377`);
  wait(lab, 100);
  const address = sh(lab, "w2", "nsenter --net=/var/run/docker/netns/ingress_sbox ip -br addr show eth0");
  // This is the swarm's fifth node.
  expect(address).toContain(" 10.0.0.6/24");
});

test("tasks of a node that has left create no networks after it rejoins", () => {
  const lab = managerLab(1, 1);
  const token = sh(lab, "m1", "docker swarm join-token -q worker").trim();
  sh(lab, "m1", "for n in a b; do docker network create -d overlay $n; done");
  const create = "docker service create --network a --network b --constraint node.role==";
  sh(lab, "m1", `${create}manager whoami`);
  // The first network waits ten seconds for a connection.
  sh(lab, "m1", "iptables -A INPUT -p tcp --dport 7946 -j DROP");
  sh(lab, "m1", `${create}worker -d --name late whoami; sleep 1; docker service rm late`);
  sh(lab, "w1", `docker swarm leave; docker swarm join --token ${token} 10.9.0.10:2377`);
  wait(lab, 100);
  expect(sh(lab, "w1", "docker network ls -f driver=overlay --format '{{.Name}}'")).toBe("ingress\n");
});

test("a task that exits just before a power failure leaves no networking behind", () => {
  const lab = managerLab(1, 1);
  sh(lab, "m1", "docker service create --name web -p 80:80 --constraint node.role==worker whoami");
  sh(lab, "w1", "pkill -9 whoami; sleep 0.02");
  sh(lab, "lab", "crash w1");
  sh(lab, "lab", "boot w1");
  wait(lab, 30);
  sh(lab, "m1", "docker service rm web; sleep 20");
  expect(sh(lab, "w1", "docker ps -aq; ls /var/run/docker/netns | wc -l")).toBe("2\n");
});

test("a network that was added and removed before gossip was joined works when it is added again", () => {
  const lab = managerLab(1, 1);
  const create = "docker service create --network net --constraint node.role==";
  sh(lab, "m1", `docker network create -d overlay net; ${create}manager --name web whoami`);
  sh(
    lab,
    "w1",
    "systemctl stop docker; iptables -A OUTPUT -p tcp --dport 7946 -j DROP; systemctl start docker",
  );
  sh(lab, "m1", `${create}worker -d --name brief whoami; sleep 1; docker service rm brief; sleep 1`);
  sh(lab, "w1", "iptables -F OUTPUT");
  wait(lab, 100);
  sh(lab, "m1", `${create}worker --name asker whoami`);
  expect(sh(lab, "w1", "docker exec $(docker ps -q) curl -s -m 3 web")).toContain("Hostname");
});
