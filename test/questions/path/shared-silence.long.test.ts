/** The idle trials of a cluster share one silence, unless their probes could keep a tunnel open for each other. */
import { expect, test } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { createLab } from "../../../src/index.ts";
import { block } from "../../lab/import/round-trip/collect.ts";

function check(key: string, commands: readonly string[]) {
  const lab = createLab({
    source: `---
segments:
  home: { subnet: 192.168.1.0/24 }
  net: { subnet: 203.0.113.0/24, latency: 10ms }
machines:
  router: { home: 192.168.1.1, net: 203.0.113.3, nat: home }
  a: { net: 203.0.113.10, ${key} }
  b: { home: 192.168.1.11, ${key.startsWith("docker") ? key : ""} }
tunnels:
  wg0: { type: wireguard, keepalive: off, peers: { a: 10.99.0.1/24, b: 10.99.0.2/24 }, endpoints: { a: "203.0.113.10:51820" } }
---${block([...commands, "b$ ping -c 1 10.99.0.1"])}`,
  });
  const { path } = lab.check({ from: "b", to: "10.99.0.1:8080" });
  return { idle: path!.idle, tookSec: lab.nowNs / SEC };
}

test("a tunnel that heartbeats keep open needs one long silence, and one to confirm each limit", () => {
  const { idle, tookSec } = check("docker: true", [
    "a$ docker swarm init --advertise-addr 10.99.0.1",
    "a$ docker swarm join-token -q worker",
    "<token>",
    "b$ docker swarm join --advertise-addr 10.99.0.2 --token <token> 10.99.0.1:2377",
    "a$ docker service create -d --name web -p 8080:80 whoami",
    "lab$ wait 20s",
  ]);
  expect([idle.clientFirst?.seconds, idle.serverFirst?.seconds]).toEqual([900, 900]);
  expect(tookSec).toBeLessThan(5 * 900);
});

test("one probe does not keep a tunnel without heartbeats open for another", () => {
  const { idle } = check("kubernetes: true", ["a$ nc -lk -p 8080 &"]);
  expect(idle).toMatchObject({ clientFirst: null, serverFirst: { timeoutSeconds: 120 } });
});
