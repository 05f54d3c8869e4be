/** Tests docker tag, rmi and images. Tags are local to a machine (Docker 20.10). */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const SOURCE = `---
seed: 1
segments:
  lan: { subnet: 192.168.200.0/24, latency: 200us }
machines:
  m: { lan: 192.168.200.10, docker: true }
---
`;

test("tag adds a name and rmi removes it", () => {
  const lab = createLab({ source: SOURCE });
  const m = (command: string) => lab.shell("m", command);
  expect(m("docker tag nginx localhost:5000/web:v1")).toMatchObject({ stdout: "", status: 0 });
  const id = m("docker images -q nginx").stdout.trim();
  expect(m("docker images localhost:5000/web").stdout).toBe(
    "REPOSITORY           TAG       IMAGE ID       CREATED   SIZE\n" +
      `localhost:5000/web   v1        ${id}   N/A       N/A\n`,
  );
  expect(
    m("docker run -d --name aa -p 80:80 localhost:5000/web:v1; curl -s 127.0.0.1 | grep -c Hostname").stdout,
  ).toMatch(/\n1\n$/);
  expect(m("docker run -d localhost:5000/web").stderr).toMatch(
    /^Unable to find image 'localhost:5000\/web:latest' locally\n/,
  );
  expect(m("docker rmi localhost:5000/web:v1").stdout).toBe("Untagged: localhost:5000/web:v1\n");
  expect(m("docker rmi localhost:5000/web:v1")).toMatchObject({
    stderr: "Error: No such image: localhost:5000/web:v1\n",
    status: 1,
  });
  expect(m("docker tag none x").stderr).toBe("Error response from daemon: No such image: none:latest\n");
  expect(m("docker tag nginx Bad").stderr).toBe(
    'Error parsing reference: "Bad" is not a valid repository/tag: invalid reference format\n',
  );
});

test("an image has the same ID on every machine and can be named by an ID prefix", () => {
  const idsOf = (machine: string) =>
    createLab({ source: SOURCE.replace("  m:", `  ${machine}:`) }).shell(
      machine,
      "docker images --no-trunc -q",
    ).stdout;
  expect(idsOf("x")).toBe(idsOf("m"));
  const ids = idsOf("m").trim().split("\n");
  expect(new Set(ids).size).toBe(ids.length);
  for (const id of ids) expect(id).toMatch(/^sha256:[0-9a-f]{64}$/);
  const lab = createLab({ source: SOURCE });
  const m = (command: string) => lab.shell("m", command).stdout;
  m("docker run -d --name aa $(docker images -q whoami)");
  const id = m("docker images -q --no-trunc whoami").trim();
  expect(m("docker inspect -f '{{.Image}} {{.Config.Image}}' aa")).toBe(`${id} ${id.slice(7, 19)}\n`);
  expect(m("docker inspect -f '{{.RepoTags}} {{.Config.Entrypoint}}' nginx")).toBe(
    "[nginx:latest] [/docker-entrypoint.sh]\n",
  );
});

test("a Docker Hub image is listed once a container has been created from it", () => {
  const lab = createLab({ source: SOURCE });
  const m = (command: string) => lab.shell("m", command).stdout;
  expect(m("docker images -q redis")).toBe("");
  m("docker run -d --name rr -p 6379:6379 redis:3.2; docker run -dit --name uu library/ubuntu:14.04");
  expect(m("docker ps --format '{{.Names}} {{.Command}} {{.Ports}}'")).toBe(
    'uu "/bin/bash" \nrr "docker-entrypoint.s…" 0.0.0.0:6379->6379/tcp, :::6379->6379/tcp\n',
  );
  expect(m("nc -vz 127.0.0.1 6379; docker images redis --format '{{.Tag}}'")).toBe("3.2\n");
});

test("waiting for a service with an unknown image ends with a hint", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("m", "docker swarm init");
  expect(lab.shell("m", "docker service create --no-resolve-image example/app").stderr).toBe(
    "docker: the service does not converge: the image example/app is unknown; declare it in the lab file: `images: { example/app: { http: 80 } }`\n",
  );
});

test("images can be filtered by reference, and none is dangling", () => {
  const lab = createLab({ source: SOURCE });
  const list = (filter: string) =>
    lab.shell("m", `docker images -f '${filter}' --format '{{.Repository}}'`).stdout;
  expect(list("reference=ngin*")).toBe("nginx\n");
  expect(list("reference=traefik/*:latest")).toBe("traefik/whoami\n");
  expect(list("dangling=true")).toBe("");
});

test("waiting for a task that no node accepts ends with its reason", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("m", "docker swarm init");
  const { status, stderr } = lab.shell("m", "docker service create --constraint node.role==worker nginx");
  expect([status, stderr]).toEqual([1, expect.stringContaining("Ctrl-C: no suitable node")]);
  expect(lab.shell("m", "docker service ls --format '{{.Replicas}}'").stdout).toBe("0/1\n");
});

test("the warning about a digest precedes the service's ID", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("m", "docker swarm init");
  expect(lab.shell("m", "docker service create -d example/app").text).toMatch(
    /^image example.*\n\n\w{25}\n$/s,
  );
});
