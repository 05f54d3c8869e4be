/**
 * Tests which streams `docker run` attaches with `--attach` and `-i`. The container log always gets all
 * output.
 */
import { beforeAll, expect, test } from "vitest";
import { type DockerLab, dockerLab } from "./lab.ts";

let d: DockerLab;
beforeAll(() => {
  d = dockerLab({}, { swarm: false });
});
const BOTH = `sh -c "echo o; echo e >&2; exit 3"`;

test("foreground output also goes to the container log", () => {
  expect(d.m(`docker run --name aa busybox ${BOTH}`)).toMatchObject({
    stdout: "o\n",
    stderr: "e\n",
    status: 3,
  });
  expect(d.m("docker logs aa")).toMatchObject({ stdout: "o\n", stderr: "e\n" });
  expect(d.text("docker run --rm busybox yes | head -2")).toBe("y\ny\n");
});

test("--attach selects the streams", () => {
  expect(d.m(`docker run -a stderr --name bb busybox ${BOTH}`)).toMatchObject({ stdout: "", stderr: "e\n" });
  expect(d.text("docker logs bb")).toBe("o\n");
  expect(d.text("echo hi | docker run -a stdout busybox cat")).toBe("");
  // With no output stream attached, the client prints the container ID.
  expect(d.text("echo hi | docker run -i -a STDIN --name cc busybox cat")).toMatch(/^[0-9a-f]{64}\n$/);
  expect(d.text("docker logs cc")).toBe("hi\n");
});

test("--attach rejects unknown streams and conflicts with --detach", () => {
  expect(d.m("docker run -a tty busybox").stderr).toBe(
    `invalid argument "tty" for "-a, --attach" flag: valid streams are STDIN, STDOUT and STDERR\nSee 'docker run --help'.\n`,
  );
  expect(d.m("docker run -d -a stdout whoami")).toMatchObject({
    stderr: "Conflicting options: -a and -d\n",
    status: 1,
  });
});

test("inspect shows the attached streams", () => {
  const shown =
    "docker inspect -f '{{with .Config}}{{.AttachStdin}} {{.AttachStdout}} {{.OpenStdin}} {{.StdinOnce}}{{end}}'";
  d.m("docker run -d --name dd whoami; docker create -i --name ee busybox");
  expect(d.text(`${shown} aa cc dd ee`)).toBe(
    "false true false false\ntrue false true true\nfalse false false false\ntrue true true true\n",
  );
});
