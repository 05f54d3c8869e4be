/** Tests docker events and --filter (Docker 20.10). */
import { beforeAll, expect, test } from "vitest";
import { type DockerLab, dockerLab } from "./lab.ts";

let d: DockerLab;
beforeAll(() => {
  d = dockerLab({}, { workers: 1 });
});

test("events that match the filter are streamed as they happen", () => {
  const format = "'{{.Type}} {{.Action}} {{.Actor.Attributes.name}}'";
  d.m(`docker events --filter container=c1 --format ${format} > log & sleep 1`);
  d.m(
    "docker run -d --name c1 -l a=b nginx; docker exec c1 true; docker stop c1; docker rm c1; docker run --rm busybox true",
  );
  expect(d.text("cat log")).toBe(
    [
      "container create c1",
      "container start c1",
      "container exec_create: true  c1",
      "container exec_start: true  c1",
      "container exec_die c1",
      "container kill c1",
      "container die c1",
      "container stop c1",
      "container destroy c1",
      "",
    ].join("\n"),
  );
  expect(
    d.text(
      "docker events --since 1h --until 0s -f type=network -f scope=local --format '{{.Action}} {{.Actor.Attributes.name}}'",
    ),
  ).toBe("connect bridge\ndisconnect bridge\nconnect bridge\ndisconnect bridge\n");
  expect(d.text("docker events --since 1h --until 0s -f event=die -f label=a")).toMatch(
    /^\d{4}-\S+Z container die [0-9a-f]{64} \(a=b, exitCode=\d+, image=nginx, name=c1\)\n$/,
  );
});

test("volume, image and container operations emit events", () => {
  d.m("docker events --format '{{.Type}} {{.Action}}' > all & sleep 1");
  d.m("docker run --name vv -v data:/data busybox true; docker start -a vv; docker update --cpus 1 vv");
  d.m("docker rm vv; docker volume rm data; docker tag busybox my; docker rmi my");
  const run = ["network connect", "volume mount", "container start", "container die", "network disconnect"];
  expect(d.text("cat all").trim().split("\n")).toEqual([
    ...["volume create", "container create", "container attach", ...run, "volume unmount"],
    ...["container attach", ...run, "volume unmount", "container update", "container destroy"],
    ...["volume destroy", "image tag", "image untag"],
  ]);
  expect(
    d.text(
      "docker events --since 1h --until 0s -f event=mount --format '{{json .Actor.Attributes}}' | tail -1",
    ),
  ).toMatch(
    /^\{"container":"[0-9a-f]{64}","destination":"\/data","driver":"local","propagation":"","read\/write":"true"\}\n$/,
  );
});

test("a manager emits swarm events", () => {
  d.m("docker events -f scope=swarm -f type=service --format '{{json .Actor.Attributes}}' > log & sleep 1");
  d.m("docker service create -d --name web nginx; docker service scale -d web=2; docker service rm web");
  expect(d.text("cat log")).toBe(
    '{"name":"web"}\n{"name":"web","replicas.new":"2","replicas.old":"1"}\n{"name":"web"}\n',
  );
});

test("filters validate their keys and require a value", () => {
  expect(d.m("docker ps -f x=y")).toMatchObject({
    stderr: "Error response from daemon: Invalid filter 'x'\n",
    status: 1,
  });
  expect(d.m("docker node ls -f x").stderr).toMatch(
    /^invalid argument "x" for "-f, --filter" flag: bad format of filter \(expected name=value\)\n/,
  );
  d.m(
    "docker node update --label-add zone=a --label-add disk=ssd m; docker node update --label-add zone=a w1",
  );
  expect(d.text("docker node ls -f node.label=zone=a -f node.label=disk --format '{{.Hostname}}'")).toBe(
    "m\n",
  );
  d.m("docker run -d --name pp -p 8080:80 -l x=1 -l y=2 nginx; docker create --name qq busybox false");
  for (const filter of [
    "publish=8080",
    "publish=8000-9000",
    "expose=80",
    "label=x=1 -f label=y",
    "since=qq",
    "ancestor=nginx",
  ])
    expect(d.text(`docker ps -f ${filter} --format '{{.Names}}'`)).toBe(filter === "since=qq" ? "" : "pp\n");
  expect(d.text("docker ps -n 1 --format '{{.Names}}'; docker ps -aqf status=created | wc -l")).toBe(
    "qq\n1\n",
  );
  expect(d.text("docker network ls -qf type=custom -f driver=bridge | wc -l")).toBe("1\n");
});
