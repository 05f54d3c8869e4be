/**
 * Orchestration as in SwarmKit: placement, restart limits, ports, updates, and networks that wait for
 * addresses.
 */
import { beforeEach, describe, expect, it } from "vitest";
import type { LabHandle } from "../../src/index.ts";
import { managerLab } from "./manager-lab.ts";

let lab: LabHandle;
const sh = (command: string, machine = "m1"): string => {
  const { stdout, stderr } = lab.shell(machine, command);
  return stdout + stderr;
};
const create = (command: string): string => sh(`docker service create -d --name s ${command}; sleep 5`);
const errorOf = (name = "s"): string =>
  sh(`docker service ps --no-trunc --format '{{.Error}}' ${name}`).trim();
const nodesOf = (name = "s"): string[] =>
  sh(`docker service ps -f desired-state=running --format '{{.Node}}' ${name}`).trim().split("\n").sort();

beforeEach(() => {
  lab = managerLab(1, 2);
});

describe("constraints", () => {
  it("label names are case-sensitive, values are not, and node.ip accepts subnets", () => {
    sh("docker node update --label-add Zone=A w1");
    create("--replicas 2 --constraint node.labels.Zone==a whoami");
    expect(nodesOf()).toEqual(["w1", "w1"]);
    sh("docker service create -d --name t --replicas 2 --constraint node.ip==10.9.0.48/29 whoami; sleep 5");
    expect(nodesOf("t")).toEqual(["w1", "w2"]);
  });

  it("tasks are moved only from nodes that no longer satisfy them", () => {
    sh("docker node update --label-add disk=ssd w2");
    create("--replicas 4 --constraint node.role==worker busybox sh -c 'trap exit TERM; sleep 1000 & wait'");
    const onW2 = sh("docker ps -q", "w2");
    sh("docker node promote w1; sleep 12");
    expect(nodesOf()).toEqual(["w2", "w2", "w2", "w2"]);
    expect(errorOf()).toContain('"assigned node no longer meets constraints"');
    sh("docker service update --constraint-rm node.role==worker --constraint-add node.labels.disk==ssd s");
    expect(sh("docker ps -q", "w2").endsWith(onW2)).toBe(true);
    sh("docker node update --label-rm disk w2; sleep 12");
    expect(errorOf()).toContain("no suitable node (scheduling constraints not satisfied on 3 nodes)");
  });

  it("an unknown key matches no node, and an invalid constraint is rejected", () => {
    create("--constraint node.colour!=red whoami");
    expect(errorOf()).toContain("no suitable node (scheduling constraints not satisfied on 3 nodes)");
    sh("docker service update -d --constraint-rm node.colour!=red s; sleep 5");
    expect(statesOf()).toEqual(["s.1 Running Running", "s.1 Shutdown Shutdown"]);
    expect(sh("docker service create -d --constraint node.role=manager whoami")).toContain(
      "rpc error: code = Unknown desc = constraint expected one operator from ==, !=",
    );
  });
});

it("--restart-max-attempts ends a crash loop even if it exceeds the task history limit", () => {
  create("--restart-delay 100ms --restart-max-attempts 6 busybox sh -c 'sleep 1; exit 3'");
  lab.shell("lab", "wait 120s");
  expect(sh("docker service ps -q s | wc -l").trim()).toBe("7");
  expect(sh("docker service ls --format '{{.Replicas}}'")).toBe("0/1\n");
});

const statesOf = (): string[] =>
  sh("docker service ps --format '{{.Name}} {{.DesiredState}} {{.CurrentState}}' s")
    .trim()
    .split("\n")
    .map((line) => line.replace(/ (?:Less|About|\d).*/, ""));

it("a finished task is rerun by an update but not by scaling", () => {
  create("--restart-condition none busybox sh -c 'sleep 1; exit 3'");
  sh("docker service scale -d s=2; docker service update -d --label-add a=b s; sleep 10");
  expect(statesOf()).toEqual(["s.1 Shutdown Failed", "s.2 Shutdown Failed"]);
  sh("docker service update -d --force --update-failure-action continue s; sleep 20");
  expect(statesOf()).toHaveLength(4);
});

it("tasks of a removed node are orphaned, and replaced only if the restart policy allows", () => {
  create("--replicas 3 busybox sleep 1000");
  sh(
    "docker service create -d --name once --replicas 3 --restart-condition none busybox sleep 1000; sleep 5",
  );
  lab.shell("lab", "crash w1");
  sh("docker node rm -f w1; sleep 15");
  expect(statesOf().filter((line) => line.includes("Orphaned"))).toEqual([
    expect.stringMatching(/^s\.\d Shutdown Orphaned$/),
  ]);
  expect(sh("docker service ls --format '{{.Name}} {{.Replicas}}'")).toBe("once 2/3\ns 3/3\n");
});

it("a task fails if its container is removed before starting, but runs if it is started manually", () => {
  sh("docker service create -d --name s --constraint node.role==manager --replicas 2 whoami; sleep 0.8");
  sh("docker rm $(docker ps -aqf name=s.1 -f status=created)");
  sh("docker start $(docker ps -aqf name=s.2 -f status=created); sleep 10");
  expect(
    sh("docker service ps --no-trunc --format '{{.Name}} {{.Error}}' -f desired-state=shutdown s"),
  ).toMatch(/^s\.1 "No such container: s\.1\.\w{25}"\n$/);
  expect(sh("docker service ls --format '{{.Replicas}}'")).toBe("2/2\n");
});

it("a port can be published only once per protocol, in any mode", () => {
  expect(create("-p 8080:80 --publish mode=host,target=81,published=8080 whoami")).toContain(
    "EndpointSpec: duplicate published ports provided",
  );
});

it("an overlay whose subnet is in use waits for it", () => {
  sh("docker network create -d overlay --subnet 10.20.0.0/24 first");
  expect(sh("docker network create -d overlay --subnet 10.20.0.0/16 second")).toMatch(/^[0-9a-z]{25}\n$/);
  create("--network second whoami");
  expect(sh("docker service ls --format '{{.Replicas}}'")).toBe("0/1\n");
  sh("docker network rm first; sleep 5");
  expect(sh("docker service ls --format '{{.Replicas}}'")).toBe("1/1\n");
});

it("rapid successive updates converge on the last one", () => {
  create("--replicas 2 whoami");
  sh("for i in 1 2 3 4; do docker service update -d --env-add A=$i s; done; sleep 30");
  expect(sh("docker service inspect -f '{{.UpdateStatus.State}}' s")).toBe("completed\n");
  expect(sh("docker service ls --format '{{.Replicas}}'")).toBe("2/2\n");
});

it("a rollback that also scales down completes when the remaining tasks have the previous spec", () => {
  create("busybox sleep 1000");
  sh("docker service update -d --env-add A=1 --replicas 4 --stop-grace-period 1s s; sleep 25");
  expect(sh("docker service update --rollback --image alpine s")).toBe(
    "other flags may not be combined with --rollback\n",
  );
  sh("docker service rollback -d s; sleep 25");
  expect(
    sh("docker service inspect -f '{{.UpdateStatus.State}} {{.Spec.TaskTemplate.ContainerSpec.Env}}' s"),
  ).toBe("rollback_completed []\n");
  expect(sh("docker service ps -q -f desired-state=running s | wc -l").trim()).toBe("1");
});

it("a task does not start if its config was removed before the rollback", () => {
  const id = sh("echo a | docker config create one -").trim();
  create("--config one --stop-grace-period 1s busybox sleep 1000");
  sh("docker service update -d --config-rm one s; sleep 10; docker config rm one");
  sh("docker service rollback -d s; sleep 8");
  expect(errorOf()).toContain(`unable to get config from config store: config ${id} not found`);
});

it("an update pauses when a new task ends early, even because its node is drained", () => {
  create("--replicas 2 --constraint node.role==worker whoami; sleep 10");
  sh("docker service update -d --force --update-delay 10s s; sleep 3");
  const tasks = sh("docker service ps -f desired-state=running --format '{{.Node}} {{.CurrentState}}' s");
  const [node] = /^w\d(?= Running (1|2|less))/m.exec(tasks)!;
  sh(`docker node update --availability drain ${node}; sleep 3`);
  expect(sh("docker service inspect -f '{{.UpdateStatus.State}} {{.UpdateStatus.Message}}' s")).toMatch(
    /^paused update paused due to failure or early termination of task \w{25}\n$/,
  );
});

it("docker service update shows the rollback of a failed update", () => {
  create("--update-failure-action rollback busybox sleep 1000");
  const output = sh(`docker service update --args 'sh -c "sleep 1; exit 3"' s | uniq | grep -v Waiting`);
  const task = /termination of task (\w+)/.exec(output)?.[1];
  expect(output.split("\n")).toEqual([
    "s",
    "overall progress: 0 out of 1 tasks",
    "1/1:  ",
    "overall progress: 0 out of 1 tasks",
    "overall progress: 1 out of 1 tasks",
    `rollback: update rolled back due to failure or early termination of task ${task}`,
    "verify: Detected task failure",
    "overall progress: rolling back update: 0 out of 1 tasks",
    "overall progress: rolling back update: 1 out of 1 tasks",
    "verify: Service converged",
    "",
  ]);
  sh("printf x | docker secret create one -");
  sh("docker service update -d --secret-add one s");
  expect(sh("docker service update -d --secret-add one s")).toContain(
    "secret references 'one' and 'one' have a conflicting target: 'one'",
  );
});

it("a process that signals itself exits at its next pause, even as a container's last process", () => {
  expect(sh("sh -c 'kill $$; echo never'; echo $?")).toBe("143\n");
  expect(sh(`sh -c 'trap "echo got" TERM; kill $$; echo on'`)).toBe("got\non\n");
  create("--constraint node.role==manager whoami");
  expect(sh("docker exec $(docker ps -qf name=s.1) kill 1; echo $?; sleep 10")).toBe("0\n");
  expect(sh("docker service ps --format '{{.CurrentState}}' s | cut -d' ' -f1")).toBe("Running\nFailed\n");
});
