/** Manager quorum: fault tolerance, leader succession, role changes, and recovery from a lost majority. */
import { describe, expect, it } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";
import { withFurther } from "../support/sample.ts";
import { leaderOf, managerLab, nodesOf } from "./manager-lab.ts";

const NO_LEADER =
  "Error response from daemon: rpc error: code = Unknown desc = The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.\n";

const sh = (lab: LabHandle, machine: string, command: string): string => {
  const { stdout, stderr } = lab.shell(machine, command);
  return stdout + stderr;
};
const wait = (lab: LabHandle, seconds: number) => lab.shell("lab", `wait ${seconds}s`);

const CREATED = /^[0-9a-z]{25}\n$/;

describe("fault tolerance", () => {
  const rows = withFurther([1, 2, 3, 4, 5], [6, 7, 8, 9]).map(
    (size) => [size, Math.ceil(size / 2) - 1] as const,
  );

  it.each(rows)(
    "%i managers tolerate the loss of %i, including the leader, but not one more",
    (size, spare) => {
      const lab = managerLab(size);
      const client = `m${size}`;
      const create = (name: string) => sh(lab, client, `docker network create -d overlay ${name}`);
      for (let i = 1; i <= spare; i++) lab.shell("lab", `cut lan m${i}`);
      wait(lab, 40);
      expect(create("first")).toMatch(CREATED);
      if (size === 1) return;
      lab.shell("lab", `cut lan m${spare + 1}`);
      wait(lab, 40);
      expect(create("second")).toBe(NO_LEADER);
      for (let i = 1; i <= spare + 1; i++) lab.shell("lab", `heal lan m${i}`);
      // A manager with a stale log loses elections until another one becomes a candidate.
      let third = "";
      for (let i = 0; i < 10 && !CREATED.test(third); i++) {
        wait(lab, 20);
        third = create("third");
      }
      expect(third).toMatch(CREATED);
      for (let i = 0; i < 10 && nodesOf(lab, "m1") === null; i++) wait(lab, 20);
      expect(sh(lab, "m1", "docker network ls -qf name=third")).not.toBe("");
    },
  );
});

describe("a failed leader", () => {
  it("is replaced in 10 to 20 s, has its tasks rescheduled, and returns as a follower", () => {
    const lab = managerLab(3, 1);
    lab.shell("m2", "docker service create -d --name web -p 8080:80 --replicas 4 whoami");
    wait(lab, 5);
    lab.shell("lab", "crash m1");
    const before = lab.nowNs;
    expect(sh(lab, "m2", "docker node ls")).toContain("context deadline exceeded");
    expect((lab.nowNs - before) / 1e9).toBeCloseTo(20, 0);
    // Tasks and the routing mesh work without a leader.
    expect(sh(lab, "client", "curl -s 10.9.0.50:8080 | head -1")).toContain("Hostname");
    wait(lab, 60);
    const leader = leaderOf(lab, "m2");
    expect(["m2", "m3"]).toContain(leader);
    expect(nodesOf(lab, "m3")!.get("m1")).toBe("Down Unreachable");
    expect(sh(lab, "m3", "docker service ls --format '{{.Replicas}}'")).toBe("5/4\n");
    lab.shell("lab", "boot m1");
    wait(lab, 60);
    expect(nodesOf(lab, "m1")).toEqual(nodesOf(lab, "m3"));
    expect(nodesOf(lab, "m1")!.get("m1")).toBe("Ready Reachable");
  });

  it("does not disturb the running tasks of global services", () => {
    const lab = managerLab(3, 1);
    lab.shell("m1", "docker service create -d --name each --mode global alpine sleep 1000");
    wait(lab, 8);
    const ids = () => sh(lab, "w1", "docker ps -q") + sh(lab, "m2", "docker ps -q");
    const before = ids();
    lab.shell("lab", "crash m1");
    wait(lab, 60);
    expect(sh(lab, "m2", "docker service ls --format '{{.Replicas}}'")).toBe("4/3\n");
    expect(ids()).toBe(before);
  });

  it("serves reads until it notices the partition, but commits nothing", () => {
    const lab = managerLab(3);
    lab.shell("lab", "cut lan m1");
    expect(leaderOf(lab, "m1")).toBe("m1");
    expect(sh(lab, "m1", "docker network create -d overlay lost")).toMatch(
      /node lost leader status|context deadline exceeded/,
    );
    wait(lab, 30);
    expect(sh(lab, "m1", "docker node ls")).toBe(NO_LEADER);
    lab.shell("lab", "heal lan m1");
    wait(lab, 60);
    expect(sh(lab, "m1", "docker network ls -qf name=lost")).toBe("");
  });
});

it("a follower that does not accept an entry within 2 s is marked unreachable", () => {
  const lab = managerLab(3);
  lab.shell("lab", "cut lan m3");
  sh(lab, "m1", "docker network create -d overlay one");
  wait(lab, 3);
  expect(nodesOf(lab, "m1")!.get("m3")).toBe("Ready Unreachable");
});

it("seven managers commit five updates in under 100 ms of virtual time", () => {
  const lab = managerLab(7);
  const before = lab.nowNs;
  for (let i = 0; i < 5; i++) sh(lab, "m7", `docker node update --label-add n=${i} m3`);
  expect(lab.nowNs - before).toBeLessThan(0.1e9);
});

describe("after a permanent loss of quorum", () => {
  it("--force-new-cluster recovers the swarm, and the other managers leave and rejoin", () => {
    const lab = managerLab(3, 1);
    lab.shell("m1", "docker service create -d --name web --replicas 3 --constraint node.hostname!=m3 whoami");
    wait(lab, 8);
    lab.shell("lab", "crash m2");
    lab.shell("lab", "crash m3");
    wait(lab, 40);
    expect(sh(lab, "m1", "docker service scale web=4")).toContain("does not have a leader");
    expect(sh(lab, "m1", "docker swarm init --force-new-cluster --advertise-addr 10.9.0.10")).toContain(
      "Swarm initialized: current node",
    );
    wait(lab, 60);
    const nodes = nodesOf(lab, "m1")!;
    expect(nodes.get("m1")).toBe("Ready Leader");
    expect(nodes.get("w1")).toBe("Ready");
    expect(nodes.get("m2")).toBe("Down");
    expect(sh(lab, "m1", "docker service ls --format '{{.Replicas}}'")).toBe("4/3\n");
    const token = sh(lab, "m1", "docker swarm join-token manager -q").trim();
    lab.shell("lab", "boot m2");
    wait(lab, 30);
    expect(sh(lab, "m2", "docker swarm leave --force")).toBe("Node left the swarm.\n");
    expect(sh(lab, "m2", `docker swarm join --token ${token} 10.9.0.10:2377`)).toContain("as a manager");
    wait(lab, 5);
    expect(sh(lab, "m1", "docker node ls | grep -c Reachable")).toBe("1\n");
  });

  it("a removed manager cannot return with its old certificate, but can join with a token", () => {
    const lab = managerLab(2);
    lab.shell("lab", "crash m2");
    wait(lab, 30);
    lab.shell("m1", "docker swarm init --force-new-cluster --advertise-addr 10.9.0.10");
    wait(lab, 40);
    expect(sh(lab, "m1", "docker node rm m2")).toBe("m2\n");
    lab.shell("lab", "boot m2");
    wait(lab, 60);
    expect(sh(lab, "m2", "docker node ls")).toBe(NO_LEADER);
    expect([...nodesOf(lab, "m1")!]).toEqual([["m1", "Ready Leader"]]);
    lab.shell("m2", "docker swarm leave --force");
    const token = sh(lab, "m1", "docker swarm join-token manager -q").trim();
    expect(sh(lab, "m2", `docker swarm join --token ${token} 10.9.0.10:2377`)).toContain("as a manager");
    expect(nodesOf(lab, "m2")!.get("m2")).toBe("Ready Reachable");
  });
});

it("--force-new-cluster stops the node's tasks without waiting, and stops the manager even with a bad address", () => {
  const lab = managerLab(1);
  lab.shell("m1", "docker service create -d --name web --stop-grace-period 4s busybox sleep 1000");
  wait(lab, 5);
  const force = "docker swarm init --force-new-cluster";
  const before = lab.nowNs;
  expect(sh(lab, "m1", force)).toContain("is now a manager");
  expect(lab.nowNs - before).toBeLessThan(3e9);
  expect(sh(lab, "m1", "docker ps --format '{{.Status}}'")).toMatch(/^Up \d+ seconds\n$/);
  wait(lab, 15);
  expect(sh(lab, "m1", "docker service ps web")).toMatch(
    /Running +Running .*\n.*Failed .*"task: non-zero exit \(137\)"/,
  );
  expect(sh(lab, "m1", "docker ps -aq | wc -l")).toBe("1\n");
  expect(sh(lab, "m1", `${force} --listen-addr 1.2.3.4`)).toContain("cannot assign requested address");
  expect(sh(lab, "m1", force)).toContain("is now a manager");
  expect(sh(lab, "m1", `${force} --advertise-addr eth7`)).toContain("advertise address must be");
  expect(sh(lab, "m1", "docker node ls")).toContain("grpc: the client connection is closing");
  lab.shell("m1", "systemctl restart docker; sleep 10");
  expect(nodesOf(lab, "m1")!.get("m1")).toBe("Ready Leader");
});

describe("roles", () => {
  it("a worker is promoted, and a demoted leader transfers leadership first", () => {
    const lab = managerLab(2, 1);
    expect(sh(lab, "m1", "docker node promote w1")).toBe("Node w1 promoted to a manager in the swarm.\n");
    wait(lab, 5);
    expect(nodesOf(lab, "w1")!.get("w1")).toBe("Ready Reachable");
    expect(sh(lab, "m2", "docker node demote m1")).toBe("Manager m1 demoted in the swarm.\n");
    wait(lab, 20);
    expect(nodesOf(lab, "m2")!.get("m1")).toBe("Ready");
    expect(["m2", "w1"]).toContain(leaderOf(lab, "m2"));
    expect(sh(lab, "m1", "docker node ls")).toContain("This node is not a swarm manager.");
  });

  it("a worker is promoted even if the first manager that it contacts is down", () => {
    for (const seed of [1, 2, 3]) {
      const lab = managerLab(3, 1, seed);
      lab.shell("lab", "crash m3");
      wait(lab, 20);
      lab.shell("m1", "docker node promote w1");
      wait(lab, 40);
      expect(nodesOf(lab, "w1")!.get("w1")).toBe("Ready Reachable");
    }
  });

  it("a promoted node that is unreachable cannot join Raft and reports that", () => {
    const lab = managerLab(1, 1);
    lab.shell("w1", "iptables -A INPUT -p tcp --dport 2377 -j DROP");
    lab.shell("m1", "docker node promote w1");
    wait(lab, 2);
    expect(sh(lab, "w1", "docker node ls")).toContain(
      "Manager is being prepared or has trouble connecting to the cluster.",
    );
    lab.shell("w1", "iptables -F INPUT");
    wait(lab, 40);
    expect(nodesOf(lab, "w1")!.get("w1")).toBe("Ready Reachable");
  });

  it("a demotion that would lose quorum is rejected, as is removing a manager", () => {
    const lab = managerLab(3);
    lab.shell("lab", "crash m3");
    wait(lab, 5);
    expect(sh(lab, "m1", "docker node demote m2")).toContain("this would result in a loss of quorum");
    expect(sh(lab, "m1", "docker node rm --force m3")).toContain(
      "It must be demoted to worker before removal",
    );
    expect(sh(lab, "m1", "docker node demote m3")).toBe("Manager m3 demoted in the swarm.\n");
    wait(lab, 20);
    expect(sh(lab, "m1", "docker node rm m3")).toBe("m3\n");
    expect([...nodesOf(lab, "m1")!.keys()]).toEqual(["m1", "m2"]);
  });

  it("a pending demotion counts towards the quorum check of the next one", () => {
    const lab = managerLab(2);
    expect(sh(lab, "m1", "docker node demote m2 && docker node demote m1")).toContain(
      "this would result in a loss of quorum",
    );
    wait(lab, 12);
    expect([...nodesOf(lab, "m1")!]).toEqual([
      ["m1", "Ready Leader"],
      ["m2", "Ready"],
    ]);
  });

  it("a manager that is demoted and removed immediately also leaves Raft", () => {
    const lab = managerLab(4);
    lab.shell("m1", "docker node demote m2 && docker node rm --force m2");
    wait(lab, 10);
    lab.shell("m2", "docker swarm leave --force");
    lab.shell("lab", "crash m3");
    wait(lab, 20);
    expect([...nodesOf(lab, "m1")!.keys()]).toEqual(["m1", "m3", "m4"]);
  });

  it("a node that is removed while running is denied a new session", () => {
    const lab = managerLab(1, 1);
    lab.shell("m1", "docker service create -d --name all --mode global whoami");
    wait(lab, 5);
    lab.shell("m1", "docker node rm --force w1");
    expect(sh(lab, "m1", "docker service ps --format '{{.Node}} {{.DesiredState}}' all")).toBe(
      "m1 Running\n",
    );
    wait(lab, 10);
    expect(sh(lab, "w1", "docker ps -q")).toBe("");
    expect(sh(lab, "w1", "journalctl -u docker -n 3")).toMatch(
      /agent: session failed.*Permission denied: node \w{25} was removed from swarm/,
    );
  });

  it("a node that leaves is marked down after its missed heartbeats", () => {
    const lab = managerLab(1, 1);
    lab.shell("w1", "docker swarm leave");
    wait(lab, 8);
    expect(nodesOf(lab, "m1")!.get("w1")).toBe("Ready");
    wait(lab, 10);
    expect(nodesOf(lab, "m1")!.get("w1")).toBe("Down");
  });
});

it("an autolocked manager requires its key after a restart", () => {
  const lab = managerLab(1);
  const key = /SWMKEY-1-\S{43}/.exec(sh(lab, "m1", "docker swarm update --autolock"))![0];
  lab.shell("lab", "crash m1");
  lab.shell("lab", "boot m1");
  expect(sh(lab, "m1", "docker node ls")).toContain('Please use "docker swarm unlock" to unlock it.');
  expect(sh(lab, "m1", "echo SWMKEY-1-no | docker swarm unlock")).toContain("invalid key");
  expect(sh(lab, "m1", `echo ${key} | docker swarm unlock`)).toBe("");
  wait(lab, 10);
  expect(nodesOf(lab, "m1")!.get("m1")).toBe("Ready Leader");
});

it("concurrent joins, promotions and demotions are applied one at a time", () => {
  const names = ["m1", "m2", "m3", "m4", "m5"];
  const machines = names.map((name, i) => `  ${name}: { lan: 10.9.0.${10 + i}, docker: true }`);
  const source = `---\nsegments:\n  lan: { subnet: 10.9.0.0/24 }\nmachines:\n${machines.join("\n")}\n---\n`;
  const lab = createLab({ source });
  sh(lab, "m1", "docker swarm init");
  const token = sh(lab, "m1", "docker swarm join-token manager -q").trim();
  const others = names.slice(1);
  for (const name of others)
    sh(lab, name, `(sleep 1; docker swarm join --token ${token} 10.9.0.10:2377 > answer 2>&1) &`);
  wait(lab, 6);
  for (const name of others)
    expect(sh(lab, name, "cat answer")).toBe("This node joined a swarm as a manager.\n");
  sh(lab, "m1", "docker node demote m2 m3");
  wait(lab, 8);
  expect([...nodesOf(lab, "m1")!.values()].sort()).toEqual([
    "Ready",
    "Ready",
    "Ready Leader",
    "Ready Reachable",
    "Ready Reachable",
  ]);
  sh(lab, "m1", "docker node promote m2 m3");
  wait(lab, 25);
  expect([...nodesOf(lab, "m1")!.values()].filter((text) => text === "Ready Reachable").length).toBe(4);
});

it("two partitioned managers rejoin a cluster whose leader joined in their absence", () => {
  const lab = managerLab(5, 1);
  lab.shell("lab", "partition m1,m2 | m3,m4,m5,w1");
  wait(lab, 60);
  const token = sh(lab, "m3", "docker swarm join-token -q manager").trim();
  sh(lab, "w1", `docker swarm leave; docker swarm join --token ${token} 10.9.0.12:2377`);
  const leader = (): string =>
    sh(
      lab,
      "w1",
      "docker node ls --format '{{.ManagerStatus}} {{.Hostname}}' | awk '/^Leader/ {print $2}'",
    ).trim();
  for (let i = 0; i < 20 && leader() !== "w1"; i++) {
    if (leader() !== "") sh(lab, leader(), "systemctl restart docker");
    wait(lab, 70);
  }
  expect(leader()).toBe("w1");
  for (const machine of ["m1", "m2"]) lab.shell("lab", `heal lan ${machine}`);
  wait(lab, 60);
  for (const machine of ["m1", "m2"])
    expect(sh(lab, machine, "docker node ls -qf role=manager | wc -l")).toBe("6\n");
});
