/** Recovery after a manager restarts: gossip, the routing mesh, and restoring the state directory. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { managerLab, nodesOf } from "./manager-lab.ts";

test.each(["docker-20.10", "docker-28"])("%s: the routing mesh heals within two minutes", (profile) => {
  const machines =
    "c: { lan: 10.1.0.1 }, m: { lan: 10.1.0.2, docker: true }, w: { lan: 10.1.0.3, docker: true }";
  const lab = createLab({
    source: `---\nprofile: ${profile}\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { ${machines} }\n---\n`,
  });
  const run = (machine: string, command: string): string => lab.shell(machine, command).stdout;
  run("m", "docker swarm init");
  run("w", `docker swarm join --token ${run("m", "docker swarm join-token -q worker").trim()} 10.1.0.2:2377`);
  run("m", "docker service create -d --name web -p 80:80 --constraint node.hostname==w nginx; sleep 10");
  run("m", "systemctl restart docker; sleep 110");
  expect(run("c", "curl -sI -m 3 10.1.0.2 | head -1")).toContain(" 200 OK");
});

test("a swarm is restored from a backup of /var/lib/docker/swarm", () => {
  const lab = managerLab(1, 1);
  const sh = (command: string): string => {
    const { stdout, stderr } = lab.shell("m1", command);
    return stdout + stderr;
  };
  sh("docker service create -d --name web --replicas 3 whoami; sleep 5");
  sh("systemctl stop docker; cp -r /var/lib/docker/swarm /root/backup; systemctl start docker");
  sh("sleep 5; docker service rm web; docker node update --label-add late=1 w1");
  sh("systemctl stop docker; rm -rf /var/lib/docker/swarm; systemctl start docker");
  expect(sh("docker info -f '{{.Swarm.LocalNodeState}}'")).toBe("inactive\n");
  sh("systemctl stop docker; cp -r /root/backup/* /var/lib/docker/swarm; systemctl start docker");
  expect(sh("docker swarm init --force-new-cluster")).toContain("Swarm initialized");
  sh("sleep 30");
  expect(sh("docker service ls --format '{{.Name}} {{.Replicas}}'")).toBe("web 3/3\n");
  expect(sh("docker node ls --format '{{.Hostname}} {{.Status}}'")).toBe("m1 Ready\nw1 Ready\n");
  expect(sh("docker node inspect -f '{{.Spec.Labels}}' w1")).toBe("map[]\n");
});

test("after a power failure of all machines, every node balances to all tasks once they run", () => {
  for (const seed of [1, 2, 3]) {
    const lab = managerLab(3, 2, seed);
    const sh = (command: string, machine = "m1"): string => lab.shell(machine, command).stdout;
    sh("docker service create --name web -p 8080:80 --mode global whoami");
    const all = ["w1", "w2", "m3", "m2", "m1"];
    for (const machine of all) lab.shell("lab", `crash ${machine}`);
    for (const machine of all) lab.shell("lab", `boot ${machine}`);
    sh("sleep 45");
    expect(sh("docker service ls --format '{{.Replicas}}'")).toBe("5/5\n");
    for (const machine of all)
      expect(
        sh("nsenter --net=/var/run/docker/netns/ingress_sbox ipvsadm -Sn | grep -c -- '-a'", machine),
      ).toBe("5\n");
  }
});

const JOB_FAILED = "Job for docker.service failed because the control process exited with error code.";

// Matches real 20.10.24 managers.
test.each([
  [
    "an older copy of its state directory",
    "rm -r /var/lib/docker/swarm; cp -r /root/backup /var/lib/docker/swarm",
    JOB_FAILED,
  ],
  ["no log", "rm -r /var/lib/docker/swarm/raft", ""],
])("a follower that starts with %s panics until systemd gives up", (_, damage, reported) => {
  for (const seed of [1, 2, 3]) {
    const lab = managerLab(3, 0, seed);
    const sh = (command: string): string => lab.shell("m3", command).text;
    sh("cp -r /var/lib/docker/swarm /root/backup; docker network create -d overlay late; sleep 1");
    const started = sh(`systemctl stop docker.socket docker; ${damage}; systemctl start docker`);
    expect(started.split("\n")[0]).toBe(reported);
    expect(sh("sleep 80; systemctl status docker")).toContain("Active: failed (Result: exit-code)");
    expect(sh("journalctl -u docker")).toMatch(
      /level=panic msg="tocommit\(\d+\) is out of range \[lastIndex\(\d+\)\]\. Was the raft log corrupted, truncated, or lost\?" module=raft/,
    );
    expect(nodesOf(lab, "m1")?.get("m3")).toBe("Down Unreachable");
    lab.shell("m1", "docker node demote m3; sleep 5; docker node rm m3");
    const token = lab.shell("m1", "docker swarm join-token -q manager").stdout.trim();
    sh("rm -r /var/lib/docker/swarm; systemctl reset-failed docker; systemctl start docker");
    expect(sh(`docker swarm join --token ${token} 10.9.0.10:2377`)).toContain("joined a swarm as a manager");
  }
});
