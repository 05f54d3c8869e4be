/**
 * Agent sessions across broken connections, heartbeat timing, and what `docker` sees right after a change.
 */
import { expect, it } from "vitest";
import type { LabHandle } from "../../src/index.ts";
import { managerLab } from "./manager-lab.ts";

it("a node whose connection breaks repeatedly keeps its session without registering again", () => {
  const lab = managerLab(1, 1);
  const { stderr } = lab.shell(
    "m1",
    `for i in 1 2 3 4 5 6 7 8; do
      iptables -I INPUT -s 10.9.0.50 -p tcp --dport 2377 -j REJECT --reject-with tcp-reset
      docker node update --label-add n=$i w1; sleep 0.02; iptables -F INPUT; sleep 0.6
    done`,
  );
  expect(stderr).toBe("");
  lab.shell("lab", "wait 2s");
  const log = (text: string) => lab.shell("w1", `journalctl -u docker | grep -c '${text}'`).stdout;
  expect(Number(log("transport is closing"))).toBeGreaterThan(4);
  expect(log("exceeded rate limit")).toBe("0\n");
});

it("the tasks of a new service are visible to the next command", () => {
  const lab = managerLab(3);
  const make = "docker service create -d --no-resolve-image --replicas 2";
  const look = "docker service ps --format '{{.Name}} {{.DesiredState}} {{.CurrentState}}'";
  for (const [machine, name] of [
    ["m1", "one"],
    ["m2", "two"],
  ]) {
    const { stdout } = lab.shell(machine, `${make} --name ${name} whoami > /dev/null; ${look} ${name}`);
    expect(stdout).toMatch(
      /^\w+\.1 Running (Pending|Assigned) less than a second ago\n\w+\.2 Running (Pending|Assigned) /,
    );
  }
});

/** Returns the seconds between the heartbeats of w1, which are its only messages while idle. */
function heartbeatGaps(lab: LabHandle): number[] {
  const filter = "'dst port 2377 and tcp[tcpflags] & tcp-push != 0 and greater 130'";
  const { stdout } = lab.shell("w1", `sleep 30; timeout 200 tcpdump -i eth0 -n -tt ${filter}`);
  const times = stdout.trim().split("\n").map(Number.parseFloat);
  return times.slice(1).flatMap((time, i) => (time - times[i] > 0.1 ? [time - times[i]] : []));
}

it("heartbeats have up to half a second of jitter", () => {
  const gaps = heartbeatGaps(managerLab(1, 1));
  expect(Math.min(...gaps)).toSatisfy((least: number) => least > 4.49 && least < 4.7);
  expect(Math.max(...gaps)).toSatisfy((most: number) => most > 5.3 && most < 5.51);
});

it("settings of 0 keep the heartbeat period and still yield a valid certificate", () => {
  const lab = managerLab(1, 1);
  lab.shell("m1", "docker swarm update --dispatcher-heartbeat 10s --cert-expiry 1h");
  lab.shell("m1", "docker swarm update --dispatcher-heartbeat 0 --cert-expiry 0");
  const token = lab.shell("m1", "docker swarm join-token -q worker").stdout.trim();
  expect(
    lab.shell("w1", `docker swarm leave; docker swarm join --token ${token} 10.9.0.10:2377`).status,
  ).toBe(0);
  expect(Math.min(...heartbeatGaps(lab))).toSatisfy((least: number) => least > 9.49 && least < 10);
});
