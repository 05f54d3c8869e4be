/** Managers that agree: how many may be missing, who follows a leader, and how a swarm without a majority is recovered. */
import { describe, expect, it } from "vitest";
import { createLab, type LabHandle } from "../../src/index.ts";
import { leaderOf, managerLab, nodesOf } from "./manager-lab.ts";

const NO_LEADER =
  "Error response from daemon: rpc error: code = Unknown desc = The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.\n";

const type = (lab: LabHandle, machine: string, words: string): string => {
  const { stdout, stderr } = lab.shell(machine, words);
  return stdout + stderr;
};
const wait = (lab: LabHandle, seconds: number) => lab.shell("lab", `wait ${seconds}s`);

const CREATED = /^[0-9a-z]{25}\n$/;

describe("the table of fault tolerance", () => {
  const rows = [1, 2, 3, 4, 5, 6, 7, 8, 9].map((size) => [size, Math.ceil(size / 2) - 1] as const);

  it.each(
    rows,
  )("%i managers go on without %i of them, the leader among them, and not without one more", (size, spare) => {
    const lab = managerLab(size);
    const asker = `m${size}`;
    const create = (name: string) => type(lab, asker, `docker network create -d overlay ${name}`);
    for (let i = 1; i <= spare; i++) lab.shell("lab", `cut lan m${i}`);
    wait(lab, 40);
    expect(create("first")).toMatch(CREATED);
    if (size === 1) return;
    lab.shell("lab", `cut lan m${spare + 1}`);
    wait(lab, 40);
    expect(create("second")).toBe(NO_LEADER);
    for (let i = 1; i <= spare + 1; i++) lab.shell("lab", `heal lan m${i}`);
    // Whose log is too short loses one election after the other, until somebody else stands.
    let third = "";
    for (let i = 0; i < 10 && !CREATED.test(third); i++) {
      wait(lab, 20);
      third = create("third");
    }
    expect(third).toMatch(CREATED);
    for (let i = 0; i < 10 && nodesOf(lab, "m1") === null; i++) wait(lab, 20);
    expect(type(lab, "m1", "docker network ls -qf name=third")).not.toBe("");
  });
});

describe("a leader that dies", () => {
  it("is followed by another one in 10 to 20 s; its tasks run elsewhere; it comes back as one of them", () => {
    const lab = managerLab(3, 1);
    lab.shell("m2", "docker service create -d --name web -p 8080:80 --replicas 4 whoami");
    wait(lab, 5);
    lab.shell("lab", "crash m1");
    const before = lab.nowNs;
    expect(type(lab, "m2", "docker node ls")).toContain("context deadline exceeded");
    expect((lab.nowNs - before) / 1e9).toBeCloseTo(20, 0);
    // The tasks and the mesh do without.
    expect(type(lab, "client", "curl -s 10.9.0.50:8080 | head -1")).toContain("Hostname");
    wait(lab, 60);
    const leader = leaderOf(lab, "m2");
    expect(["m2", "m3"]).toContain(leader);
    expect(nodesOf(lab, "m3")!.get("m1")).toBe("Down Unreachable");
    expect(type(lab, "m3", "docker service ls --format '{{.Replicas}}'")).toBe("5/4\n");
    lab.shell("lab", "boot m1");
    wait(lab, 60);
    expect(nodesOf(lab, "m1")).toEqual(nodesOf(lab, "m3"));
    expect(nodesOf(lab, "m1")!.get("m1")).toBe("Ready Reachable");
  });

  it("leaves the tasks of global services where they run", () => {
    const lab = managerLab(3, 1);
    lab.shell("m1", "docker service create -d --name each --mode global alpine sleep 1000");
    wait(lab, 8);
    const ids = () => type(lab, "w1", "docker ps -q") + type(lab, "m2", "docker ps -q");
    const before = ids();
    lab.shell("lab", "crash m1");
    wait(lab, 60);
    expect(type(lab, "m2", "docker service ls --format '{{.Replicas}}'")).toBe("4/3\n");
    expect(ids()).toBe(before);
  });

  it("says what it can while it does not know that it is alone, and agrees to nothing", () => {
    const lab = managerLab(3);
    lab.shell("lab", "cut lan m1");
    expect(leaderOf(lab, "m1")).toBe("m1");
    expect(type(lab, "m1", "docker network create -d overlay lost")).toMatch(
      /node lost leader status|context deadline exceeded/,
    );
    wait(lab, 30);
    expect(type(lab, "m1", "docker node ls")).toBe(NO_LEADER);
    lab.shell("lab", "heal lan m1");
    wait(lab, 60);
    expect(type(lab, "m1", "docker network ls -qf name=lost")).toBe("");
  });
});

it("a follower that does not take an entry in 2 s cannot be reached", () => {
  const lab = managerLab(3);
  lab.shell("lab", "cut lan m3");
  type(lab, "m1", "docker network create -d overlay one");
  wait(lab, 3);
  expect(nodesOf(lab, "m1")!.get("m3")).toBe("Ready Unreachable");
});

it("seven managers agree as fast as three", () => {
  const lab = managerLab(7);
  const before = lab.nowNs;
  for (let i = 0; i < 5; i++) type(lab, "m7", `docker node update --label-add n=${i} m3`);
  expect(lab.nowNs - before).toBeLessThan(0.1e9);
});

describe("a majority that is lost for good", () => {
  it("is replaced by --force-new-cluster; the others leave and join again", () => {
    const lab = managerLab(3, 1);
    lab.shell("m1", "docker service create -d --name web --replicas 3 --constraint node.hostname!=m3 whoami");
    wait(lab, 8);
    lab.shell("lab", "crash m2");
    lab.shell("lab", "crash m3");
    wait(lab, 40);
    expect(type(lab, "m1", "docker service scale web=4")).toContain("does not have a leader");
    expect(type(lab, "m1", "docker swarm init --force-new-cluster --advertise-addr 10.9.0.10")).toContain(
      "Swarm initialized: current node",
    );
    wait(lab, 60);
    const nodes = nodesOf(lab, "m1")!;
    expect(nodes.get("m1")).toBe("Ready Leader");
    expect(nodes.get("w1")).toBe("Ready");
    expect(nodes.get("m2")).toBe("Down");
    expect(type(lab, "m1", "docker service ls --format '{{.Replicas}}'")).toBe("4/3\n");
    const token = type(lab, "m1", "docker swarm join-token manager -q").trim();
    lab.shell("lab", "boot m2");
    wait(lab, 30);
    expect(type(lab, "m2", "docker swarm leave --force")).toBe("Node left the swarm.\n");
    expect(type(lab, "m2", `docker swarm join --token ${token} 10.9.0.10:2377`)).toContain("as a manager");
    wait(lab, 5);
    expect(type(lab, "m1", "docker node ls | grep -c Reachable")).toBe("1\n");
  });

  it("whoever is removed afterwards gets no place again by its old certificate, but by a token at once", () => {
    const lab = managerLab(2);
    lab.shell("lab", "crash m2");
    wait(lab, 30);
    lab.shell("m1", "docker swarm init --force-new-cluster --advertise-addr 10.9.0.10");
    wait(lab, 40);
    expect(type(lab, "m1", "docker node rm m2")).toBe("m2\n");
    lab.shell("lab", "boot m2");
    wait(lab, 60);
    expect(type(lab, "m2", "docker node ls")).toBe(NO_LEADER);
    expect([...nodesOf(lab, "m1")!]).toEqual([["m1", "Ready Leader"]]);
    lab.shell("m2", "docker swarm leave --force");
    const token = type(lab, "m1", "docker swarm join-token manager -q").trim();
    expect(type(lab, "m2", `docker swarm join --token ${token} 10.9.0.10:2377`)).toContain("as a manager");
    expect(nodesOf(lab, "m2")!.get("m2")).toBe("Ready Reachable");
  });
});

it("--force-new-cluster ends the node's tasks without waiting for them; a bad address ends the manager too", () => {
  const lab = managerLab(1);
  lab.shell("m1", "docker service create -d --name web --stop-grace-period 4s busybox sleep 1000");
  wait(lab, 5);
  const force = "docker swarm init --force-new-cluster";
  const before = lab.nowNs;
  expect(type(lab, "m1", force)).toContain("is now a manager");
  expect(lab.nowNs - before).toBeLessThan(3e9);
  expect(type(lab, "m1", "docker ps --format '{{.Status}}'")).toMatch(/^Up \d+ seconds\n$/);
  wait(lab, 15);
  expect(type(lab, "m1", "docker service ps web")).toMatch(
    /Running +Running .*\n.*Failed .*"task: non-zero exit \(137\)"/,
  );
  expect(type(lab, "m1", "docker ps -aq | wc -l")).toBe("1\n");
  expect(type(lab, "m1", `${force} --listen-addr 1.2.3.4`)).toContain("cannot assign requested address");
  expect(type(lab, "m1", force)).toContain("is now a manager");
  expect(type(lab, "m1", `${force} --advertise-addr eth7`)).toContain("advertise address must be");
  expect(type(lab, "m1", "docker node ls")).toContain("grpc: the client connection is closing");
  lab.shell("m1", "systemctl restart docker; sleep 10");
  expect(nodesOf(lab, "m1")!.get("m1")).toBe("Ready Leader");
});

describe("roles", () => {
  it("a worker is promoted, a leader demoted: it hands over before", () => {
    const lab = managerLab(2, 1);
    expect(type(lab, "m1", "docker node promote w1")).toBe("Node w1 promoted to a manager in the swarm.\n");
    wait(lab, 5);
    expect(nodesOf(lab, "w1")!.get("w1")).toBe("Ready Reachable");
    expect(type(lab, "m2", "docker node demote m1")).toBe("Manager m1 demoted in the swarm.\n");
    wait(lab, 20);
    expect(nodesOf(lab, "m2")!.get("m1")).toBe("Ready");
    expect(["m2", "w1"]).toContain(leaderOf(lab, "m2"));
    expect(type(lab, "m1", "docker node ls")).toContain("This node is not a swarm manager.");
  });

  it("a worker becomes a manager also when the first one that it asks is dead", () => {
    for (const seed of [1, 2, 3]) {
      const lab = managerLab(3, 1, seed);
      lab.shell("lab", "crash m3");
      wait(lab, 20);
      lab.shell("m1", "docker node promote w1");
      wait(lab, 40);
      expect(nodesOf(lab, "w1")!.get("w1")).toBe("Ready Reachable");
    }
  });

  it("who cannot be reached gets no place among the managers, and says so", () => {
    const lab = managerLab(1, 1);
    lab.shell("w1", "iptables -A INPUT -p tcp --dport 2377 -j DROP");
    lab.shell("m1", "docker node promote w1");
    wait(lab, 2);
    expect(type(lab, "w1", "docker node ls")).toContain(
      "Manager is being prepared or has trouble connecting to the cluster.",
    );
    lab.shell("w1", "iptables -F INPUT");
    wait(lab, 40);
    expect(nodesOf(lab, "w1")!.get("w1")).toBe("Ready Reachable");
  });

  it("nobody is demoted when the rest would be no majority that answers, and no manager is removed", () => {
    const lab = managerLab(3);
    lab.shell("lab", "crash m3");
    wait(lab, 5);
    expect(type(lab, "m1", "docker node demote m2")).toContain("this would result in a loss of quorum");
    expect(type(lab, "m1", "docker node rm --force m3")).toContain(
      "It must be demoted to worker before removal",
    );
    expect(type(lab, "m1", "docker node demote m3")).toBe("Manager m3 demoted in the swarm.\n");
    wait(lab, 20);
    expect(type(lab, "m1", "docker node rm m3")).toBe("m3\n");
    expect([...nodesOf(lab, "m1")!.keys()]).toEqual(["m1", "m2"]);
  });

  it("one demotion counts when the next is asked for", () => {
    const lab = managerLab(2);
    expect(type(lab, "m1", "docker node demote m2 && docker node demote m1")).toContain(
      "this would result in a loss of quorum",
    );
    wait(lab, 12);
    expect([...nodesOf(lab, "m1")!]).toEqual([
      ["m1", "Ready Leader"],
      ["m2", "Ready"],
    ]);
  });

  it("a manager that is demoted and removed at once leaves the group too", () => {
    const lab = managerLab(4);
    lab.shell("m1", "docker node demote m2 && docker node rm --force m2");
    wait(lab, 10);
    lab.shell("m2", "docker swarm leave --force");
    lab.shell("lab", "crash m3");
    wait(lab, 20);
    expect([...nodesOf(lab, "m1")!.keys()]).toEqual(["m1", "m3", "m4"]);
  });

  it("a node that is removed while it runs is told so when it comes back", () => {
    const lab = managerLab(1, 1);
    lab.shell("m1", "docker service create -d --name all --mode global whoami");
    wait(lab, 5);
    lab.shell("m1", "docker node rm --force w1");
    expect(type(lab, "m1", "docker service ps --format '{{.Node}} {{.DesiredState}}' all")).toBe(
      "m1 Running\n",
    );
    wait(lab, 10);
    expect(type(lab, "w1", "docker ps -q")).toBe("");
    expect(type(lab, "w1", "journalctl -u docker -n 3")).toMatch(
      /agent: session failed.*Permission denied: node \w{25} was removed from swarm/,
    );
  });

  it("a node that leaves is noticed when its heartbeats are missed", () => {
    const lab = managerLab(1, 1);
    lab.shell("w1", "docker swarm leave");
    wait(lab, 8);
    expect(nodesOf(lab, "m1")!.get("w1")).toBe("Ready");
    wait(lab, 10);
    expect(nodesOf(lab, "m1")!.get("w1")).toBe("Down");
  });
});

it("a locked manager wants its key when it was started anew", () => {
  const lab = managerLab(1);
  const key = /SWMKEY-1-\S{43}/.exec(type(lab, "m1", "docker swarm update --autolock"))![0];
  lab.shell("lab", "crash m1");
  lab.shell("lab", "boot m1");
  expect(type(lab, "m1", "docker node ls")).toContain('Please use "docker swarm unlock" to unlock it.');
  expect(type(lab, "m1", "echo SWMKEY-1-no | docker swarm unlock")).toContain("invalid key");
  expect(type(lab, "m1", `echo ${key} | docker swarm unlock`)).toBe("");
  wait(lab, 10);
  expect(nodesOf(lab, "m1")!.get("m1")).toBe("Ready Leader");
});

it("managers that join, are promoted or demoted at the same moment get their places one after the other", () => {
  const names = ["m1", "m2", "m3", "m4", "m5"];
  const machines = names.map((name, i) => `  ${name}: { lan: 10.9.0.${10 + i}, docker: true }`);
  const source = `---\nsegments:\n  lan: { subnet: 10.9.0.0/24 }\nmachines:\n${machines.join("\n")}\n---\n`;
  const lab = createLab({ source });
  type(lab, "m1", "docker swarm init");
  const token = type(lab, "m1", "docker swarm join-token manager -q").trim();
  const others = names.slice(1);
  for (const name of others)
    type(lab, name, `(sleep 1; docker swarm join --token ${token} 10.9.0.10:2377 > answer 2>&1) &`);
  wait(lab, 6);
  for (const name of others)
    expect(type(lab, name, "cat answer")).toBe("This node joined a swarm as a manager.\n");
  type(lab, "m1", "docker node demote m2 m3");
  wait(lab, 8);
  expect([...nodesOf(lab, "m1")!.values()].sort()).toEqual([
    "Ready",
    "Ready",
    "Ready Leader",
    "Ready Reachable",
    "Ready Reachable",
  ]);
  type(lab, "m1", "docker node promote m2 m3");
  wait(lab, 25);
  expect([...nodesOf(lab, "m1")!.values()].filter((text) => text === "Ready Reachable").length).toBe(4);
});

it("two managers that were away together find back to a group whose leader has joined meanwhile", () => {
  const lab = managerLab(5, 1);
  lab.shell("lab", "partition m1,m2 | m3,m4,m5,w1");
  wait(lab, 60);
  const token = type(lab, "m3", "docker swarm join-token -q manager").trim();
  type(lab, "w1", `docker swarm leave; docker swarm join --token ${token} 10.9.0.12:2377`);
  const leader = (): string =>
    type(
      lab,
      "w1",
      "docker node ls --format '{{.ManagerStatus}} {{.Hostname}}' | awk '/^Leader/ {print $2}'",
    ).trim();
  for (let i = 0; i < 20 && leader() !== "w1"; i++) {
    if (leader() !== "") type(lab, leader(), "systemctl restart docker");
    wait(lab, 70);
  }
  expect(leader()).toBe("w1");
  for (const machine of ["m1", "m2"]) lab.shell("lab", `heal lan ${machine}`);
  wait(lab, 60);
  for (const machine of ["m1", "m2"])
    expect(type(lab, machine, "docker node ls -qf role=manager | wc -l")).toBe("6\n");
});
