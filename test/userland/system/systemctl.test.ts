/** systemctl and docker.service, compared with systemd 252 and a unit with the same start limits. */
import { expect, test } from "vitest";
import { dockerLab } from "../docker/lab.ts";

const jobFailed = (why: string): string =>
  `Job for docker.service failed because ${why}.\nSee "systemctl status docker.service" and "journalctl -xeu docker.service" for details.\n`;
const TOO_OFTEN =
  jobFailed("start of the service was attempted too often") +
  'To force a start use "systemctl reset-failed docker.service"\nfollowed by "systemctl start docker.service" again.\n';

test("starting docker more than three times in a minute hits the start limit", () => {
  const { m, text } = dockerLab({}, { swarm: false });
  expect(m("for i in 1 2 3; do systemctl restart docker || echo $i; done")).toMatchObject({
    text: "",
    status: 0,
  });
  expect(m("systemctl restart docker")).toMatchObject({ stdout: "", stderr: TOO_OFTEN, status: 1 });
  expect(m("systemctl is-active docker docker.socket")).toMatchObject({
    stdout: "failed\nfailed\n",
    status: 3,
  });
  expect(m("docker ps").stderr).toContain("Cannot connect to the Docker daemon");
  expect(text("systemctl status docker | grep -e docker.service -e Active")).toBe(
    "× docker.service - Docker Application Container Engine\n     Loaded: loaded (/lib/systemd/system/docker.service; enabled; preset: enabled)\n     Active: failed (Result: start-limit-hit)\n",
  );
  expect(text("journalctl -u docker -o cat | tail -3")).toBe(
    "docker.service: Start request repeated too quickly.\ndocker.service: Failed with result 'start-limit-hit'.\nFailed to start docker.service - Docker Application Container Engine.\n",
  );
  expect(
    m("systemctl reset-failed docker; systemctl start docker; docker ps -q; systemctl is-active docker"),
  ).toMatchObject({ text: "active\n" });
  m("sleep 60");
  expect(m("for i in 1 2 3; do systemctl restart docker; done; docker ps -q")).toMatchObject({
    text: "",
    status: 0,
  });
});

test("a dockerd that is killed repeatedly stays down, and systemctl reports why", () => {
  const { m } = dockerLab({}, { swarm: false });
  m("for i in 1 2 3 4; do pkill -9 dockerd; sleep 5; done");
  expect(m("systemctl is-active docker").stdout).toBe("failed\n");
  expect(m("systemctl start docker").stderr).toBe(
    jobFailed("a fatal signal was delivered to the control process"),
  );
  expect(m("sleep 60; systemctl start docker; systemctl is-active docker").text).toBe("active\n");
});

test("a disabled service is socket-activated after a boot", () => {
  const { m, lab, text } = dockerLab({}, { swarm: false });
  m("docker run -d --name web --restart always whoami; systemctl disable docker");
  lab.shell("lab", "crash m");
  lab.shell("lab", "boot m");
  expect(
    text("sleep 5; systemctl is-enabled docker; systemctl is-active docker docker.socket; pidof whoami"),
  ).toBe("disabled\ninactive\nactive\n");
  expect(text("docker ps -q; sleep 3; docker ps --format {{.Names}}; systemctl is-active docker")).toContain(
    "web\nactive\n",
  );
  expect(text("systemctl disable --now docker docker.socket; systemctl is-active docker")).toBe("inactive\n");
});

test("the netns directory of containers persists after docker stops, until the next boot", () => {
  const { m, lab } = dockerLab({}, { swarm: false });
  const listNetns = () => m("ls -d /var/run/docker/netns && ls /var/run/docker/netns | wc -l");
  expect(listNetns().status).toBe(2);
  m("docker run -d whoami");
  expect(listNetns().stdout).toBe("/var/run/docker/netns\n1\n");
  m("systemctl stop docker docker.socket");
  expect(listNetns().stdout).toBe("/var/run/docker/netns\n0\n");
  lab.shell("lab", "crash m");
  lab.shell("lab", "boot m");
  expect(listNetns().status).toBe(2);
});
