/** Tests docker system df -v and the optional columns of ps and images (cli formatter/disk_usage.go). */
import { beforeAll, expect, test } from "vitest";
import { type DockerLab, dockerLab } from "./lab.ts";

let d: DockerLab;
beforeAll(() => {
  d = dockerLab({}, { swarm: false });
  d.m(
    "docker run -d --name aa -v data:/data -v /srv:/x whoami; docker run --name bb -v data:/d busybox true",
  );
  d.m("docker volume create lone; docker tag busybox my:1");
});

test("system df -v counts the users of images and volumes", () => {
  const text = d.text("docker system df -v");
  expect(text.match(/^.+:.*$/gm)).toEqual([
    "Images space usage:",
    "Containers space usage:",
    "Local Volumes space usage:",
    "Build cache usage: 0B",
  ]);
  expect(text).toContain(
    "VOLUME NAME   LINKS     SIZE\ndata          2         N/A\nlone          0         N/A\n",
  );
  // An image with two names is listed once, and bind mounts are not volumes.
  expect(text.match(/^busybox .* 1$/gm)).toHaveLength(1);
  expect(text).not.toMatch(/^my /m);
  expect(text).toMatch(/^\w{12} {3}whoami {4}"\/whoami" {3}1 /m);
  expect(text).toMatch(/\nCACHE ID {3}CACHE TYPE {3}SIZE {6}CREATED {3}LAST USED {3}USAGE {5}SHARED\n$/);
});

test("a system df -v template sees all lists at once", () => {
  expect(
    d.text(
      "docker system df -v --format '{{range .Volumes}}{{.Name}}={{.Links}} {{end}}{{len .Containers}}'",
    ),
  ).toBe("data=2 lone=0 2");
});

test("ps -s and images --digests add a column", () => {
  expect(d.text("docker ps -s | head -1")).toMatch(/NAMES {5}SIZE\n$/);
  expect(d.text("docker images --digests busybox | awk '{print $3}'")).toBe("DIGEST\n<none>\n");
});
