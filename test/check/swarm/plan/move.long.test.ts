/** Plans for a locked swarm with two managers, of which n1 listens on one address, and with tasks that each have a volume. */

import { expect, test } from "vitest";
import type { Change } from "../../../../src/check/deployment/deployment.ts";
import { SWARM_ITSELF } from "../../../../src/check/swarm/plan/contents.ts";
import { overlayEnds, swarmDeployment } from "../../../../src/check/swarm/plan/deployment.ts";
import { newSwarm } from "../../../../src/check/swarm/plan/new-swarm.ts";
import { BACKUP_NOTE } from "../../../../src/check/swarm/plan/node-steps.ts";
import { subshell } from "../../../../src/inspect/fix/remedy.ts";
import { swarmStateOf } from "../../../../src/inspect/swarm/state.ts";
import { membership } from "../../../../src/inspect/swarm/subjects.ts";
import { distinct } from "../../../../src/util/group-by.ts";
import { ip, linesOf, startLab, type } from "../../../support/labs.ts";
import { planText } from "../../plan-text.ts";

const live = startLab(
  `
segments: { old: { subnet: 10.1.0.0/24 }, new: { subnet: 10.2.0.0/24 } }
machines: { n1: { old: 10.1.0.1, new: 10.2.0.1, docker: true }, n2: { old: 10.1.0.2, new: 10.2.0.2, docker: true } }`,
  "n1$ docker swarm init --advertise-addr 10.1.0.1 --listen-addr 10.1.0.1 --autolock --default-addr-pool 10.64.0.0/16 --default-addr-pool-mask-length 25 --dispatcher-heartbeat 7s --cert-expiry 48h",
);
const { lab } = live;
const swarm = swarmStateOf(lab)!;
const { joinTokens, unlockKey } = swarm.replica.cluster!;
type(
  live,
  `n2$ docker swarm join --token ${joinTokens.manager} 10.1.0.1:2377; sleep 5`,
  "n1$ docker network create -d overlay --internal --subnet 10.7.0.0/24 --ip-range 10.7.0.0/25 --opt com.docker.network.driver.mtu=9000 idle",
  "n1$ docker service create -d --name shard --replicas 2 --mount 'source=s{{.Task.Slot}},target=/s' --mount target=/cache whoami",
  "n1$ docker service create -d --name each --mode global --mount 'source={{.Task.ID}},target=/t' --mount type=bind,source=/etc,target=/host postgres:18",
  "n1$ docker service create -d --name stuck --constraint node.labels.gpu==yes whoami",
  "lab$ wait 10s",
);

function planFor(...moved: string[]) {
  const deployment = swarmDeployment(lab, [])!;
  const addresses = new Map(
    deployment.members.map(({ name }) => {
      const address = ip(`10.${moved.includes(name) ? 2 : 1}.0.${name[1]}`);
      return [name, { address, dataPath: address }];
    }),
  );
  const layout = { addresses, transport: deployment.transports[0] };
  return { deployment, layout, changes: deployment.move(layout, () => true) };
}

const statementsOf = ({ steps }: Pick<Change, "steps">) =>
  steps.map(({ machine, line, code }) => `${machine}$ ${code?.statements[0] ?? line}`);
const rule = (verb: string) =>
  `iptables -t nat ${verb} PREROUTING -d 10.2.0.1 -p tcp --dport 2377 -j DNAT --to-destination 10.1.0.1`;

test("the leader moves last, and answers at its new address until then", () => {
  const { changes } = planFor("n1", "n2");
  expect(changes.map(({ title, note }) => [title, note])).toEqual([
    [
      "Redirect the old management address for now, test that the nodes reach the managers, and save the Raft state",
      BACKUP_NOTE,
    ],
    ["Join n2 again as a manager, advertising 10.2.0.2", undefined],
    ["Join n1 again as a manager, advertising 10.2.0.1", undefined],
  ]);
  expect(statementsOf(changes[0])).toEqual([
    `n1$ ${rule("-C")} 2>/dev/null || ${rule("-I")}`,
    "n2$ await_port 10.2.0.1 2377",
    "n1$ count nat INPUT -p tcp --dport 7946",
    "n2$ await_answer 10.2.0.1 7946",
    expect.stringMatching(/^n1\$ counted nat INPUT -p tcp --dport 7946 .*n2 does not reach 10.2.0.1:7946/),
    "n2$ await_port 10.1.0.1 2377",
    "n1$ await_port 10.1.0.2 2377",
    "n1$ await_port 10.2.0.2 2377",
    "n1$ await_nodes 2 '(n1|n2) Ready (Leader|Reachable)'",
    "n1$ save_raft",
    "n2$ save_raft",
  ]);
  expect(statementsOf(changes[2]).slice(-6, -2)).toEqual([
    "n1$ docker network ls -q --filter driver=overlay | xargs -r docker network rm >/dev/null && echo left",
    "n2$ for_node n1 docker node rm --force",
    `n1$ ! ${rule("-C")} 2>/dev/null || ${rule("-D")}`,
    "n1$ docker swarm join --token <manager-token> --advertise-addr 10.2.0.1 --listen-addr 10.2.0.1 10.2.0.2:2377",
  ]);
});

test("a step holds until a membership that it needs changes", () => {
  const [n1, n2] = ["n1", "n2"].map(membership);
  const { steps } = planFor("n2").changes[1];
  expect(steps.flatMap(({ alters, kind }) => (alters ? [[kind, alters]] : []))).toEqual(
    Array(3).fill(["workload", n2]),
  );
  expect(steps.map(({ restsOn = [] }) => distinct(restsOn).sort())).toEqual([
    [n1],
    [n1, n2],
    [n1, n2],
    [],
    [n1],
    [n1],
    [n2],
    [n2],
    [n1, n2],
    [n2],
    [n1, n2],
    [n1, n2],
  ]);
});

test("a further run replaces the Raft backup of its own plan, unless the copy fails", () => {
  const [{ steps, leftovers }] = planFor("n2").changes;
  const save = (plan: string, before = ":") =>
    live.shell("n2", `(journal=/2-${plan}; ${before}; ${steps.at(-1)!.line})`).status;
  expect([save("a"), save("b"), save("b", "cp() { false; }")]).toEqual([0, 0, 1]);
  expect(live.shell("n2", "ls /var/lib/docker/swarm-backup.b/swarm").stdout).toContain("raft");
  expect(save("b")).toBe(0);
  expect(live.shell("n2", leftovers!.listing).stdout).toBe(
    "/var/lib/docker/swarm-backup.a\n/var/lib/docker/swarm-backup.b\n",
  );
});

test("tasks with volumes of their own allow only one node to move", () => {
  const { deployment, layout } = planFor("n1", "n2");
  expect(deployment.refusal!(layout)).toMatch(
    /^The cluster would work if you join n1, n2 again, .*because each task of shard has a volume/,
  );
  expect(deployment.refusal!(planFor("n2").layout)).toBeUndefined();
});

test("a restart names the data on each node that may have it, and lists the tasks that may move", () => {
  const { deployment } = planFor();
  const [record, ...records] = deployment.safeguards!([deployment.restart(["n2"])]);
  expect(record.title).toBe("Give up the data of shard, each, which you must have saved");
  expect(record.loses).toEqual(
    ["shard.1 in /cache", "shard.2 in /cache", "each on n2 in /t", "each on n2 in /var/lib/postgresql"].map(
      (one) => `the data of ${one}`,
    ),
  );
  expect(record.steps.map(({ machine }) => machine)).toEqual(["n1", "n2", "n2"]);
  expect(records).toMatchObject([
    {
      title: "Note which tasks of shard run on each node",
      disruption: expect.stringContaining("away from their data"),
      hazard: expect.stringContaining("it restarts shard"),
    },
  ]);
  expect(statementsOf(records[0])).toEqual(
    ["n1", "n2"].map(
      (name) => `${name}$ docker ps -f label=com.docker.swarm.service.name=shard --format '{{.Names}}' >&2`,
    ),
  );
  expect(planText(records)).toMatchSnapshot();
  expect(deployment.safeguards!([])).toEqual([]);
  expect(deployment.unpinned()).toEqual(
    expect.arrayContaining([
      ...record.loses!,
      "the set of nodes with a volume of shard",
      expect.stringMatching(/^the task of shard on n1 with its data in s/),
    ]),
  );
  expect([...deployment.contents().keys()]).toEqual(
    expect.arrayContaining([...deployment.unpinned(), "the network idle", SWARM_ITSELF]),
  );
});

test("a manager is unlocked after a boot, and no plan waits for a task that cannot run", () => {
  const { deployment, layout } = planFor();
  expect(linesOf(["n2", "router"].flatMap((name) => deployment.afterBoot(name)))).toEqual([
    `n2$ echo ${unlockKey} | docker swarm unlock`,
  ]);
  expect(deployment.awaitServices!()[0].line).toContain("^(shard|each) ");
  expect(deployment.flows(layout).map(({ port }) => port)).toEqual([
    2377, 7946, 7946, 4789, 2377, 7946, 7946, 4789,
  ]);
  expect(overlayEnds(lab)).toMatchObject({ networks: "ingress_sbox", device: "eth0" });
});

test("an unused network is replaced in one item, and only its settings are compared", () => {
  const { deployment, layout } = planFor();
  const changes = deployment.fit(layout, 1500);
  expect(changes.map(({ title, note, steps }) => [title, note, steps[0].object])).toEqual([
    ["Create idle again with com.docker.network.driver.mtu=1500", undefined, "n1, n2"],
  ]);
  const {
    cluster: { facts, uses = [] },
    isLate,
  } = deployment.premises([...changes, deployment.restart(["n1"])]);
  for (const { query, filter = "cat", lines } of facts) {
    const { text } = live.shell("n1", subshell({ statements: [`{ ${query}; } | ${filter}`], uses }));
    expect(text.split("\n").filter(Boolean).sort(), query).toEqual(lines.toSorted());
  }
  expect(facts.flatMap(({ lines, relation }) => lines.map((line) => `${relation}: ${line}`))).toEqual(
    expect.arrayContaining([
      "same: autolock",
      "same: the network idle --internal --ip-range 10.7.0.0/25",
      "includes: the subnet 10.7.0.0/24 of idle",
      "within: a task that does not run, of stuck",
      "includes: the constraint node.labels.gpu==yes of stuck",
      "same: the data of shard on n2 (tasks: 1)",
    ]),
  );
  expect(isLate).toBe(false);
});

test("a new swarm gets the settings and the managers of the old one", () => {
  const { deployment, layout } = planFor();
  const other = { ...layout, transport: deployment.transports[2] };
  const [, cluster, ...rest] = newSwarm(swarm, deployment.members, other, []);
  expect(statementsOf(cluster).filter((one) => /echo|swarm (init|join)/.test(one))).toEqual([
    "n1$ echo saved",
    "n1$ docker swarm init --advertise-addr 10.1.0.1 --listen-addr 10.1.0.1 --data-path-port 24789 --default-addr-pool 10.64.0.0/16 --default-addr-pool-mask-length 25 --dispatcher-heartbeat 7s --cert-expiry 172800s",
    "n1$ docker swarm join-token -q manager",
    "n2$ docker swarm join --token <manager-token> --advertise-addr 10.1.0.2 10.1.0.1:2377",
  ]);
  expect([cluster.outages, rest]).toEqual([["all services"], []]);
  expect(deployment.refusal!(other)).toMatch(/--data-path-port 24789.*unlock key/);
});

test("the other manager stays while the leader moves, and has no rule to remove before that", () => {
  const { deployment, layout } = planFor("n1");
  expect(
    deployment
      .move(layout, () => false)
      .slice(1)
      .map(({ title }) => title),
  ).toEqual(["Join n1 again as a manager, advertising 10.2.0.1", "Remove the redirection"]);
  const [, second] = deployment.move(planFor("n1", "n2").layout, () => false);
  expect(second.steps.filter(({ kind }) => kind === "iptables")).toEqual([]);
});

test("before a new swarm, a reset is enough from a manager that does not yet listen at its address", () => {
  const { deployment, layout } = planFor("n1");
  expect(
    statementsOf(newSwarm(swarm, deployment.members, layout, [])[0]).filter((one) => one.includes("await")),
  ).toEqual(["n2$ await_answer 10.2.0.1 2377", "n1$ await_answer 10.1.0.2 2377"]);
});
