/** Tests docker wait, rename, update, top, pull and the prune commands (Docker 20.10). */
import { beforeAll, expect, test } from "vitest";
import { type DockerLab, dockerLab } from "./lab.ts";

let d: DockerLab;
beforeAll(() => {
  d = dockerLab({}, { workers: 0 });
});

test("wait prints the exit codes", () => {
  d.m("docker run -d --name aa busybox sleep 5; docker run -d --name bb busybox sh -c 'exit 3'");
  expect(d.text("docker wait aa bb")).toBe("0\n3\n");
});

test("rename works unless the name is in use", () => {
  d.m("docker run -d --name one nginx; docker run -d --name two nginx; docker rename one three");
  expect(d.text("docker ps --format '{{.Names}}'")).toBe("two\nthree\n");
  expect(d.m("docker rename two three").stderr).toMatch(
    /^Error response from daemon: Conflict\. The container name "\/three" is already in use by container "[0-9a-f]{64}"/,
  );
});

test("update changes the restart policy", () => {
  expect(d.text("docker update --restart always --memory 64m two")).toBe("two\n");
  expect(d.text("docker inspect -f '{{.HostConfig.RestartPolicy.Name}}' two")).toBe("always\n");
});

test("top lists the container's processes", () => {
  expect(d.text("docker top two | awk '{ print $1, $8, $9 }'")).toBe("UID CMD \nroot nginx -g\n");
});

test("pull fetches a known image and fails for an unknown one", () => {
  expect(d.text("docker pull redis:7")).toBe(
    "7: Pulling from library/redis\nStatus: Downloaded newer image for redis:7\ndocker.io/library/redis:7\n",
  );
  expect(d.text("docker pull -q redis:7")).toBe("docker.io/library/redis:7\n");
  expect(d.m("docker pull nobody/knows")).toMatchObject({ status: 1 });
});

test("prune removes stopped containers and unused networks and volumes", () => {
  d.m("docker volume create old; docker network create unused; docker rm -f two three");
  const ended = d.text("docker ps -aq --no-trunc");
  expect(d.text("docker system prune -f --volumes")).toBe(
    `Deleted Containers:\n${ended}\nDeleted Networks:\nunused\n\nDeleted Volumes:\nold\n\nTotal reclaimed space: 0B\n`,
  );
  expect(d.text("docker container prune -f; docker volume prune -f; docker image prune -f")).toBe(
    "Total reclaimed space: 0B\n".repeat(3),
  );
});

test("prune removes stopped task containers without affecting the service", () => {
  d.m("docker swarm init; docker service create -q --name web nginx; docker service update -q --force web");
  expect(d.text("docker ps -aq --filter status=exited | wc -l")).toBe("1\n");
  d.m("docker container prune -f");
  expect(d.text("docker ps -a --format '{{.State}}'")).toBe("running\n");
  d.m("docker service update -q --force web");
  expect(d.text("docker ps -a --format '{{.State}}'")).toBe("running\nexited\n");
});
