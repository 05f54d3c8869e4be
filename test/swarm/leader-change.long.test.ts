/** How a new leader continues the work of its predecessor. */
import { expect, it } from "vitest";
import { managerLab } from "./manager-lab.ts";

it("a new leader keeps an update paused, skips restart delays, and deletes a removed service's tasks", () => {
  const lab = managerLab(3, 2);
  const m1 = (command: string) => lab.shell("m1", command).stdout;
  const m2 = (command: string) => lab.shell("m2", command).stdout;
  const create = (node: string) =>
    `docker service create -d --no-resolve-image --constraint node.hostname==${node}`;
  m1(`${create("w1")} --name web --replicas 4 --update-monitor 3s busybox sleep 1d`);
  m1(`${create("w1")} --name slow --restart-delay 60s busybox sleep 1d`);
  m1(`${create("w2")} --name gone busybox sleep 1d`);
  lab.shell("lab", "wait 6s");
  m1("docker service update -d --no-resolve-image --args false web");
  lab.shell("w1", "docker kill $(docker ps -qf name=slow)");
  lab.shell("lab", "crash w2");
  m1("docker service rm gone");
  lab.shell("lab", "wait 20s");
  expect(m1("docker service inspect web --format '{{.UpdateStatus.State}}'")).toBe("paused\n");
  const running = (ask: typeof m1) =>
    ask("docker service ps web -f desired-state=running --format '{{.Name}} {{.CurrentState}}'").match(
      /^web\.\d Running/gm,
    );
  const healthy = running(m1)!;
  expect(healthy.length).toBeGreaterThan(1);
  expect(m1("docker node ps w2 | grep -c Remove")).toBe("1\n");
  lab.shell("lab", "crash m1");
  lab.shell("lab", "wait 45s");
  expect(m2("docker service inspect web --format '{{.UpdateStatus.State}}'")).toBe("paused\n");
  expect(running(m2)).toEqual(healthy);
  expect(m2("docker service ps slow --format '{{.CurrentState}}' | head -1")).toMatch(
    /^Running \d seconds ago/,
  );
  expect(m2("docker node ps w2 | grep -c Remove")).toBe("0\n");
});

it("a leader change ends log streams, and one of two concurrent updates is rejected", () => {
  const lab = managerLab(3);
  const m1 = (command: string) => lab.shell("m1", command).stdout;
  m1("docker service create -d --no-resolve-image --name web busybox sh -c 'echo hello; sleep 1d'");
  lab.shell("lab", "wait 5s");
  m1("(docker service scale -d web=2 > one 2>&1) & (docker service scale -d web=3 > two 2>&1) & wait");
  expect(m1("cat one two | sort")).toMatch(
    /^web scaled to \d\nweb: Error response from daemon: rpc error: code = Unknown desc = update out of sequence\n$/,
  );
  m1("(docker service logs -f web > log 2>&1) &");
  lab.shell("m2", "docker node demote m1; sleep 5");
  expect(m1("tail -2 log")).toBe(
    "error from daemon in stream: Error grabbing logs: rpc error: code = Unknown desc = context canceled\n\n",
  );
});

it("a request during a leadership transfer is rejected, not lost", () => {
  const lab = managerLab(3);
  lab.shell("lab", "set lan latency=300ms");
  const { stdout, stderr } = lab.shell(
    "m1",
    "docker node demote m1; docker node update --label-add zone=a m2",
  );
  expect(stdout + stderr).toBe(
    "Manager m1 demoted in the swarm.\nError response from daemon: rpc error: code = Unknown desc = raft: failed to process the request: node lost leader status\n",
  );
  lab.shell("lab", "wait 5s");
  expect(lab.shell("m2", "docker node inspect -f '{{.Spec.Labels}}' m2").stdout).toBe("map[]\n");
});

it("a task exit reported to a deposed leader is reported again, even if the task is to be removed", () => {
  const lab = managerLab(3, 1);
  const create = "docker service create -d --no-resolve-image --constraint node.role==worker";
  lab.shell("w1", "iptables -A OUTPUT ! -d 10.9.0.10 -p tcp --dport 2377 -j REJECT; sleep 30");
  // Status reports are sent one at a time, and those of the other tasks come first.
  lab.shell(
    "m1",
    `${create} --name others --replicas 20 whoami; sleep 5; ${create} --name web whoami; sleep 5`,
  );
  lab.shell("lab", "partition m1,w1 | m2,m3");
  lab.shell("w1", "docker kill $(docker ps -qf name=web); sleep 22; iptables -F OUTPUT");
  expect(lab.shell("m2", "docker service rm web").stdout).toBe("web\n");
  for (const name of ["m1", "m2", "m3", "w1"]) lab.shell("lab", `heal lan ${name}`);
  lab.shell("lab", "wait 60s");
  expect(lab.shell("m2", "docker node ps w1 -f desired-state=remove -q")).toMatchObject({
    stdout: "",
    stderr: "",
  });
});
