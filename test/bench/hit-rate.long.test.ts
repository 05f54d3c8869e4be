/** Established flows must use the flow cache on every standard path, under every Docker profile. */

import { describe, expect, test, vi } from "vitest";
import { measureCacheUse } from "../../src/cli/bench/cache-use.ts";
import { networkView } from "../../src/engine/api/network.ts";
import { MS } from "../../src/engine/sim/sim.ts";
import { xfrmOf } from "../../src/engine/xfrm/xfrm-net.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { defaultTarget } from "../../src/questions/bench/defaults.ts";
import { clientNs, clientOf } from "../../src/questions/ends.ts";
import { PROFILE_NAMES } from "../../src/swarm/profile/profiles.ts";

function swarm(profile: string, commands: string): LiveLab {
  const text = `---
profile: ${profile}
segments:
  lan: { subnet: 10.9.0.0/24 }
machines:
  client: { lan: 10.9.0.2 }
  n1: { lan: 10.9.0.10, docker: true }
  n2: { lan: 10.9.0.11, docker: true }
---
\`\`\`console
n1$ docker swarm init --advertise-addr 10.9.0.10
n1$ docker swarm join-token -q worker
<token>
n2$ docker swarm join --token <token> 10.9.0.10:2377
${commands}
lab$ wait 20s
\`\`\`
`;
  const run = new LabFileRun(loadLabFile("paths.md", text), { traces: false, recordRun: false });
  run.run();
  for (const { flowCache } of run.live.lab.kernels.values()) flowCache.warmupPackets = 0;
  return run.live;
}

/** Exchanges UDP and TCP data in both directions, and returns the use of the cache once the flows are known. */
function exchange({ lab }: LiveLab, from: string, address: string, port: number, to: string, toPort: number) {
  const net = networkView(lab);
  const [udpClient, udpServer] = [net.at(from).openUdp(), net.at(to).openUdp({ port: toPort })];
  const listener = net.at(to).listenTcp(toPort);
  const client = net.at(from).connectTcp(address, port);
  net.wait(50 * MS);
  const server = listener.accept()!;
  const data = new Uint8Array(1000);
  const rounds = () => {
    for (let i = 0; i < 40; i++) {
      udpClient.send(data, { address, port });
      client.send(data);
      net.wait(2 * MS);
      udpServer.send(data, udpServer.receive()!);
      server.send(server.receive()!);
      net.wait(2 * MS);
      expect([udpClient.receive()?.data.length, client.receive()?.length]).toEqual([1000, 1000]);
    }
  };
  rounds();
  const use = measureCacheUse(lab, rounds);
  for (const socket of [udpClient, udpServer, client, server, listener]) socket.close();
  return use;
}

const publish = (port: number, mode: string): string =>
  ["tcp", "udp"]
    .map((protocol) => `-p mode=${mode},published=${port},target=${port + 1000},protocol=${protocol}`)
    .join(" ");

const SERVICES = `n1$ docker network create -d overlay --subnet 10.1.0.0/24 plain
n1$ docker network create -d overlay --subnet 10.2.0.0/24 --opt encrypted secret
n1$ docker service create -d --name sink --constraint node.hostname==n2 --network plain --network secret ${publish(8000, "ingress")} ${publish(8001, "host")} whoami
n1$ docker service create -d --name source --constraint node.hostname==n1 --network plain --network secret whoami`;
const SINK = "n2/ctr-sink.1";
const SOURCE = "n1/ctr-source.1";
const PATHS = [
  ["the routing mesh", "client", "10.9.0.10", 8000, SINK, 9000],
  ["the routing mesh on the task's node", "client", "10.9.0.11", 8000, SINK, 9000],
  ["a host-mode port", "client", "10.9.0.11", 8001, SINK, 9001],
  ["a VIP on an overlay", SOURCE, "10.1.0.2", 7000, SINK, 7000],
  ["a VIP on an encrypted overlay", SOURCE, "10.2.0.2", 7001, SINK, 7001],
  ["masquerading", SOURCE, "10.9.0.2", 7002, "client", 7002],
] as const;
const QDISCS = "tc qdisc replace dev eth0 root netem delay 100us";

describe.each(PROFILE_NAMES)("the flow cache under %s", (profile) => {
  describe.each(["without qdiscs", "with qdiscs"])("%s", (kind) => {
    const live = swarm(profile, SERVICES);
    if (kind === "with qdiscs")
      for (const place of ["client", "n1", "n2", SOURCE]) {
        const [machine, netns] = place.split("/");
        live.shell(machine, QDISCS, netns);
      }

    test.each(PATHS)("covers %s", (_, from, address, port, to, toPort) => {
      const { hitRate, misses } = exchange(live, from, address, port, to, toPort);
      expect(hitRate, JSON.stringify(misses)).toBeGreaterThan(0.95);
    });
  });
});

test("replayed ESP packets are encrypted only while they are captured", () => {
  const live = swarm(PROFILE_NAMES[0], SERVICES);
  const seals = xfrmOf(live.lab.machine("n1").hostNs).states.map(({ cipher }) => vi.spyOn(cipher, "seal"));
  const sealed = () => seals.reduce((sum, { mock }) => sum + mock.calls.length, 0);
  // n1 sends at least 240 packets in an exchange. The first few of each flow take the slow path.
  exchange(live, SOURCE, "10.2.0.2", 7000, SINK, 7000);
  expect(sealed()).toBeLessThan(40);
  live.runConsole("capture start wire n2:eth0");
  exchange(live, SOURCE, "10.2.0.2", 7001, SINK, 7001);
  expect(sealed()).toBeGreaterThan(240);
});

test("bench finds the client and the published port, or lists the choices", () => {
  const live = swarm(PROFILE_NAMES[0], "");
  const { lab } = live;
  expect(clientOf(lab.spec, undefined)).toBe("client");
  expect(() => defaultTarget(lab, clientNs(lab, undefined))).toThrow("no port is published");
  live.shell("n1", "docker service create --name web -p 8080:80 whoami");
  expect(defaultTarget(lab, clientNs(lab, undefined))).toBe("10.9.0.10:8080");
  live.shell("n2", "docker run -d -p 53:53/udp whoami");
  expect(() => defaultTarget(lab, clientNs(lab, undefined))).toThrow(
    "--to: 10.9.0.10:8080, 10.9.0.11:53/udp",
  );
});
