/**
 * Tests the exact output of `docker service scale`, `inspect --pretty` and `node update` (docker/cli
 * v20.10.24).
 */
import { beforeAll, expect, test } from "vitest";
import { type DockerLab, dockerLab } from "./lab.ts";

let d: DockerLab;
beforeAll(() => {
  d = dockerLab();
  d.m(
    "docker service create -d --name web --replicas 2 nginx; docker service create -d --name all --mode global nginx",
  );
});

test("scale reports each invalid argument and applies the others", () => {
  expect(d.m("docker service scale web")).toMatchObject({
    stderr:
      "Invalid scale specifier 'web'.\nSee 'docker service scale --help'.\n\nUsage:  docker service scale SERVICE=REPLICAS [SERVICE=REPLICAS...]\n\nSet the replica count of services\n",
    status: 1,
  });
  expect(d.m("docker service scale -d web=x all=2 none=1 web=3")).toMatchObject({
    stdout: "web scaled to 3\n",
    stderr:
      'web: invalid replicas value x: strconv.ParseUint: parsing "x": invalid syntax\nall: scale can only be used with replicated or replicated-job mode\nnone: Error: No such service: none\n',
    status: 1,
  });
});

test("node update rejects removing a label that does not exist", () => {
  expect(d.m("docker node update --label-add a=1 --label-rm b m")).toMatchObject({
    stderr: "key b doesn't exist in node's labels\n",
    status: 1,
  });
  expect(d.text("docker node inspect -f '{{.Spec.Labels}}' m")).toBe("map[]\n");
  expect(d.text("docker node promote m")).toMatch(/^Node \w{25} is already a manager\.\n$/);
});

test("inspect --pretty shows the update status and the whole spec", () => {
  d.m(
    "docker service create -d --name app -l b -l a=1 --log-driver json-file --log-opt max-size=10m --update-delay 90s --reserve-memory 20m --health-cmd true --health-interval 30s nginx; sleep 5",
  );
  d.m("docker service update -d --env-add A=b app; sleep 3");
  const pretty = () => d.text("docker service inspect --pretty app").replace(/\w{25}/, "ID");
  expect(pretty()).toBe(`
ID:		ID
Name:		app
Labels:
 a=1
 b
Service Mode:	Replicated
 Replicas:	1
UpdateStatus:
 State:		updating
 Started:	3 seconds ago
 Message:	update in progress
Placement:
UpdateConfig:
 Parallelism:	1
 Delay:		1m30s
 On failure:	pause
 Monitoring Period: 5s
 Max failure ratio: 0
 Update order:      stop-first
RollbackConfig:
 Parallelism:	1
 On failure:	pause
 Monitoring Period: 5s
 Max failure ratio: 0
 Rollback order:    stop-first
ContainerSpec:
 Image:		nginx:latest
 Env:		A=b${" "}
 Init:		false
Log Driver:
 Name:		json-file
 LogOpts:
  max-size:       10m

Resources:
 Reservations:
  Memory:	20MiB
Endpoint Mode:	vip
 Healthcheck:
  Interval = 30s
  Retries = 0
  StartPeriod =	0s
  Timeout =	0s
  Tests:
	 Test = CMD-SHELL
	 Test = true${" "}

`);
});

test("nginx exits with 0 on stop, and a Go server without a handler exits with 2", () => {
  d.m(
    "docker run -d --name nn nginx; docker run -d --name ww whoami; docker stop nn ww; docker run -d --name kk nginx; docker kill kk",
  );
  expect(d.text("docker inspect -f '{{.Name}} {{.State.ExitCode}}' nn ww kk")).toBe(
    "/nn 0\n/ww 2\n/kk 137\n",
  );
});
