/** Types the Docker steps of plans, without the search that chooses them. */

import { describe, expect, test } from "vitest";
import type { Change, Deployment, Layout } from "../../../src/check/deployment/deployment.ts";
import { parseIp4 } from "../../../src/engine/wire/address.ts";
import { waitUntil } from "../../../src/inspect/fix/remedy.ts";
import { recreateOverlay } from "../../../src/inspect/swarm/recreate-overlay.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { disruptionText } from "../../../src/questions/plan/table.ts";
import { presentLayout } from "../../../src/repair/design/layouts.ts";
import { Trial } from "../../../src/repair/trial/trial.ts";

const JOIN_N2 = "n2$ docker swarm join --token <token> 10.1.0.2:2377";

/** Nodes on the segments `old` and `new`, which have joined on `old`. */
function swarm(lines: string, init = "", role = "worker"): Trial {
  const nodes = lines.includes("n3$") ? [1, 2, 3] : [1, 2];
  const source = `---
segments:
  old: { subnet: 10.1.0.0/24 }
  new: { subnet: 10.2.0.0/24 }
machines:
${nodes.map((i) => `  n${i}: { old: 10.1.0.${i + 1}, new: 10.2.0.${i + 1}, docker: true }`).join("\n")}
---
~~~console
n1$ docker swarm init --advertise-addr 10.1.0.2 ${init} >/dev/null; docker swarm join-token -q ${role}
<token>
${JOIN_N2}
${lines}
lab$ wait 10s
~~~
`;
  const trial = new Trial(loadLabFile("lab.md", source));
  expect(trial.results.filter(({ result }) => result.status !== 0)).toEqual([]);
  return trial;
}

function onNew(deployment: Deployment): Layout {
  const addresses = deployment.members.map(({ name }, i) => {
    const address = parseIp4(`10.2.0.${i + 2}`)!;
    return [name, { address, dataPath: address }] as const;
  });
  return { ...presentLayout(deployment), addresses: new Map(addresses) };
}

const otherPort = (deployment: Deployment): Layout => ({
  ...presentLayout(deployment),
  transport: deployment.transports[1],
});

/** Applies changes, and returns the keys of the contents that differ afterwards. */
function lossesAfter(trial: Trial, changesOf: (deployment: Deployment) => Change[]): string[] {
  const deployment = trial.deployment()!;
  const before = deployment.contents();
  const steps = [...deployment.prelude, ...changesOf(deployment)].flatMap((change) => change.steps);
  expect(steps.filter(({ kind }) => kind === "wait")).toEqual([]);
  expect(trial.apply(steps)).toBeNull();
  sh(trial, "sleep 15");
  const after = trial.deployment()!.contents();
  return [...before].filter(([key, text]) => after.get(key) !== text).map(([key]) => key);
}

const sh = (trial: Trial, command: string, machine = "n1"): string =>
  trial.run.live.shell(machine, command).text;

const RAFT_ADDRESSES =
  "docker node ls -q -f role=manager | xargs docker node inspect -f '{{.ManagerStatus.Addr}}' | sort";

const database = (node: string, options = "--mount source=data,target=/data"): string =>
  `n1$ docker service create -d --name db ${options} --constraint node.hostname==${node} whoami; sleep 3
n1$ docker service update -d --constraint-rm node.hostname==${node} db`;

describe("a move", () => {
  test("of the only manager keeps secrets, autolock, labels and data, though its old address is unreachable", () => {
    const trial = swarm(
      `n1$ echo x | docker secret create password -; docker node update --label-add 'room=first floor' n1
${database("n1")}
n1$ iptables -I INPUT -i eth0 -p tcp --dport 2377 --syn -j DROP`,
      "--autolock --listen-addr 10.1.0.2",
    );
    expect(lossesAfter(trial, (one) => one.move(onNew(one), () => false))).toEqual([]);
    expect(sh(trial, RAFT_ADDRESSES)).toBe("10.2.0.2:2377\n");
    for (const node of ["n1", "n2"]) expect(sh(trial, "iptables -t nat -S", node)).not.toContain("2377");
  });

  test("of three managers takes them in turn", () => {
    const trial = swarm(JOIN_N2.replace("n2", "n3"), "", "manager");
    expect(lossesAfter(trial, (one) => one.move(onNew(one), () => true))).toEqual([]);
    expect(sh(trial, RAFT_ADDRESSES)).toBe("10.2.0.2:2377\n10.2.0.3:2377\n10.2.0.4:2377\n");
  });

  test("removes a node's earlier records, and keeps a service that names a node's ID", () => {
    const trial = swarm(`n2$ docker swarm leave
${JOIN_N2}
n1$ docker service create -d --name web --constraint node.id==$(docker node inspect -f '{{.ID}}' n1) whoami`);
    expect(lossesAfter(trial, (one) => one.move(onNew(one), () => true))).toEqual([]);
    expect(sh(trial, "docker node ls --format '{{.Hostname}} {{.Status}}'")).toBe("n1 Ready\nn2 Ready\n");
    expect(sh(trial, "docker ps --format '{{.Names}}'")).toMatch(/^web\.1/);
  });

  test("is refused if tasks could swap their volumes", () => {
    const lines =
      "n1$ docker service create -d --name db --replicas 2 --mount 'source=db{{.Task.Slot}},target=/d' whoami";
    const deployment = swarm(lines).deployment()!;
    expect(deployment.refusal!(onNew(deployment))).toContain("each task of db has a volume of its own");
    expect(deployment.safeguards!([deployment.restart(["n2"])])[0].hazard).toContain("it restarts db");
  });
});

describe("networks with a lower MTU", () => {
  const fit = (deployment: Deployment) => deployment.fit(presentLayout(deployment), 1400);
  const MTUS =
    "docker network inspect -f '{{index .Options \"com.docker.network.driver.mtu\"}}' ingress back";

  test("keep their options, their containers and the place of each volume", () => {
    const trial =
      swarm(`n1$ docker network create -d overlay --attachable --subnet 10.7.0.0/24 --ip-range 10.7.0.0/25 --label 'by=$(id) and me' back
${database("n2", "--network name=back,alias=sql --mount source=data,target=/data")}
n2$ docker run -d --name solo --network back --ip 10.7.0.200 whoami; docker run -d --name idle --network back whoami; docker stop idle
n1$ docker node update --availability pause n2`);
    expect(lossesAfter(trial, fit)).toEqual([]);
    expect(sh(trial, MTUS)).toBe("1400\n1400\n");
    sh(trial, "docker node update --availability active n2");
    expect(sh(trial, "docker start idle", "n2")).toBe("idle\n");
  });

  test.each(["--update-delay 30s", "--update-order start-first"])("wait for slow tasks with %s", (option) => {
    const trial = swarm(`n1$ docker network create -d overlay back
n1$ docker service create -d --name slow --replicas 2 --network back -p 80:80 --stop-grace-period 25s ${option} busybox sleep 9999`);
    expect(lossesAfter(trial, fit)).toEqual([]);
    for (const node of ["n1", "n2"]) expect(sh(trial, MTUS.replace(" back", ""), node)).toBe("1400\n");
  });
});

describe("the data of tasks", () => {
  const create = (name: string, options: string): string =>
    `n1$ docker service create -d --name ${name} ${options}`;

  test("that a rejoin loses is named first", () => {
    const trial = swarm(`${create("anon", "--constraint node.hostname==n2 --mount dst=/d busybox sleep 9999")}
${create("safe", "--constraint node.hostname==n1 --mount dst=/d whoami")}
${create("pg", "--constraint node.hostname==n2 -e POSTGRES_PASSWORD=x postgres:16")}
${create("named", "--constraint node.hostname==n2 --mount src=kept,dst=/data redis")}
${create("agent", "--mode global --mount 'src=a-{{.Node.ID}},dst=/d' whoami")}`);
    const deployment = trial.deployment()!;
    const present = presentLayout(deployment);
    const addresses = new Map([...present.addresses, ["n2", onNew(deployment).addresses.get("n2")!]]);
    const move = deployment.move({ ...present, addresses }, () => true);
    const [record] = deployment.safeguards!(move);
    expect(record.loses!.toSorted()).toEqual([
      "the data of agent on n2 in /d",
      "the data of anon.1 in /d",
      "the data of pg.1 in /var/lib/postgresql/data",
    ]);
    expect(lossesAfter(trial, () => [record, ...move])).toEqual(record.loses);
    expect(record.discards).toEqual([
      { service: "anon" },
      { service: "pg", backup: expect.stringContaining("pg_dumpall") },
      { service: "agent" },
    ]);
  });

  test("on a node that the managers have lost is named, whatever reconnects it", () => {
    const trial = swarm(`${create("cache", "--constraint node.hostname==n2 redis; sleep 5")}
n2$ iptables -A OUTPUT -p tcp --dport 2377 -j DROP; sleep 60`);
    expect(trial.deployment()!.safeguards!([])).toMatchObject([
      { loses: ["the old data of cache on n2"], discards: [{ service: "cache" }] },
    ]);
    expect([...trial.deployment()!.protection!([]).guards.keys()]).toEqual(["n2"]);
  });

  test("that no constraint can hold, and the stopped services, are among the disruptions", () => {
    const options = "--network vault --replicas 2 --mount src=up,dst=/d";
    const deployment = swarm(`n1$ docker network create -d overlay --internal vault
${create("eager", `${options} --update-order start-first whoami`)}
${create("held", `${options} whoami`)}`).deployment()!;
    const changes = deployment.fit(presentLayout(deployment), 1400);
    expect(deployment.safeguards!(changes).map(({ disruption }) => disruption)).toEqual([
      "may start tasks of eager away from their data in up",
    ]);
    expect(deployment.safeguards!(changes)[0].hazard).toBeUndefined();
    expect(changes[0].disruption).toContain("stops eager, held meanwhile");
  });
});

test("a fix for one of several networks names the others, and a wait that fails names its object", () => {
  const trial = swarm("n1$ docker network create -d overlay back");
  const [{ remainder }] = recreateOverlay(trial.lab, 4096, { mtu: 1280 });
  expect(remainder).toBe("This replaces only ingress. The fault stays until back has that MTU too.");
  expect(trial.apply(waitUntil("n1", "back", { line: "false", failure: "It stays." }, 2))).toBe(
    "the test of back failed on n1: It stays",
  );
});

test("a heading names each restart once", () => {
  expect(disruptionText(["restarts k3s on a1, b1", "restarts k3s on a1"])).toBe("It restarts k3s on a1, b1.");
  expect(disruptionText(["restarts the tasks on a1", "restarts the tasks on b1, b2"])).toBe(
    "It restarts the tasks on a1, b1, b2.",
  );
});

describe("a new swarm", () => {
  test("starts with a backup, and loses only what it names", () => {
    const trial = swarm(
      "n1$ docker service create -d --name web -p 80:80 whoami",
      "--dispatcher-heartbeat 15s",
    );
    const changes = trial.deployment()!.move(otherPort(trial.deployment()!), () => true);
    expect(lossesAfter(trial, () => changes)).toEqual(changes.flatMap(({ loses = [] }) => loses));
    expect(sh(trial, "ls /var/lib/docker/swarm-backup.*/swarm")).toContain("raft");
  });

  test.each([
    ["n1$ echo x | docker secret create password -", "deletes all secrets"],
    [database("n2"), "away from their data"],
  ])("is refused after %s", (lines, reason) => {
    const deployment = swarm(lines).deployment()!;
    expect(deployment.refusal!(otherPort(deployment))).toContain(reason);
  });
});
