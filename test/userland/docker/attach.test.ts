/** Tests docker attach, start -a, stats, diff, history and the prune filters. */
import { beforeAll, expect, test } from "vitest";
import { type DockerLab, dockerLab } from "./lab.ts";

let d: DockerLab;
beforeAll(() => {
  d = dockerLab({}, { swarm: false });
});

test("attach streams new output and exits with the container's status", () => {
  d.m("docker run -d --name aa busybox sh -c 'echo early; sleep 5; echo late; exit 3'; sleep 1");
  expect(d.m("docker attach aa")).toMatchObject({ stdout: "late\n", status: 3 });
  expect(d.m("docker attach aa").stderr).toContain(
    "You cannot attach to a stopped container, start it first",
  );
  expect(d.m("docker start -a aa")).toMatchObject({ stdout: "early\nlate\n", status: 3 });
  d.m("docker run -d --name ww nginx; timeout -s INT 2 docker attach ww; sleep 1");
  expect(d.text("docker inspect -f '{{.State.Status}} {{.State.ExitCode}}' ww")).toBe("exited 0\n");
});

test("stats refreshes until it is interrupted", () => {
  d.m("docker run -d --name ss busybox top");
  const shown = d
    .text("timeout 4 docker stats --format '{{.Name}} {{.PIDs}}' ss")
    .split("\x1b[2J\x1b[H")
    .slice(1);
  expect(shown.length).toBeGreaterThan(2);
  expect(new Set(shown)).toEqual(new Set(["ss 1\n"]));
});

test("diff lists written files and history lists the image's instructions", () => {
  d.m(
    "docker run -d --name ff nginx; docker exec ff sh -c 'echo 1 > /etc/x; mkdir /srv/new; echo 2 > /srv/new/a; echo 3 > /etc/nginx/nginx.conf'",
  );
  expect(d.text("docker diff ff")).toBe(
    "C /etc\nC /etc/nginx\nC /etc/nginx/nginx.conf\nA /etc/x\nC /srv\nA /srv/new\nA /srv/new/a\n",
  );
  expect(d.text("docker history --format '{{.CreatedBy}}' --no-trunc nginx")).toBe(
    '/bin/sh -c #(nop)  CMD ["nginx" "-g" "daemon off;"]\n/bin/sh -c #(nop)  EXPOSE 80\n/bin/sh -c #(nop)  ENTRYPOINT ["/docker-entrypoint.sh"]\n',
  );
});

test("prune removes only what its filters select", () => {
  d.m(
    "docker create --name old -l keep=1 busybox; docker create --name older busybox; sleep 100; docker create --name young busybox",
  );
  expect(d.text("docker container prune -f --filter until=60s --filter label!=keep | wc -l")).not.toBe("1\n");
  expect(d.text("docker ps -a --format '{{.Names}}' | grep -e old -e young | sort")).toBe("old\nyoung\n");
  d.m(
    "docker network create --label keep=1 n1; docker network create n2; docker volume create v1; docker volume create --label keep=1 v2",
  );
  d.m("docker network prune -f --filter label!=keep; docker volume prune -f --filter label=keep");
  expect(
    d.text(
      "docker network ls -q -f name=n1 | wc -l; docker network ls -q -f name=n2 | wc -l; docker volume ls -q",
    ),
  ).toBe("1\n0\nv1\n");
});

test("an unsupported command suggests an alternative", () => {
  expect(() => d.m("docker build -t x .")).toThrow(
    "docker build; images have no contents: declare the image under `images:`",
  );
});
