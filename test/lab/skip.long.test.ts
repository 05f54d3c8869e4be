/** Tests the console command `skip` against `wait`. */
import { describe, expect, test } from "vitest";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";

const HOUR_NS = 3600e9;
const LAB = `---
profile: docker-28
segments:
  lan: { subnet: 10.9.0.0/24 }
machines:
  client: { lan: 10.9.0.2 }
  n1: { lan: 10.9.0.10, docker: true }
  n2: { lan: 10.9.0.11, docker: true }
  n3: { lan: 10.9.0.12, docker: true }
---
\`\`\`console
n1$ docker swarm init --advertise-addr 10.9.0.10
n1$ docker swarm join-token -q manager
<token>
n2$ docker swarm join --token <token> 10.9.0.10:2377
n3$ docker swarm join --token <token> 10.9.0.10:2377
n1$ docker network create -d overlay --opt encrypted net
n1$ docker service create -d --name web --network net -p 8080:80 --mode global traefik/whoami
lab$ wait 20s
\`\`\`
`;

function swarm(): LiveLab {
  const run = new LabFileRun(loadLabFile("skip.md", LAB), { traces: false, recordRun: false });
  run.run();
  return run.live;
}

const packets = ({ lab }: LiveLab): number => lab.nicOn("lan", "n1")!.txPackets;
const nodes = (live: LiveLab): string =>
  live.shell("n2", "docker node ls --format '{{.Status}} {{.ManagerStatus}}'").text;

describe("skip", () => {
  test("omits routine packets, while entries expire, keys rotate and the swarm stays healthy", () => {
    const live = swarm();
    const spis = () => live.shell("n2", "ip xfrm state | grep -o 'spi 0x[0-9a-f]*' | sort").text;
    const [before, oldSpis] = [nodes(live), spis()];
    live.shell("client", "sleep 100000 | nc 10.9.0.10 8080 &");
    live.runConsole("wait 1s");
    const entries = () => live.shell("n1", "ipvsadm -Lnc | grep -c ESTABLISHED", "ingress_sbox").text;
    expect(entries()).toBe("1\n");
    const startNs = live.lab.sim.now;
    live.runConsole("skip 13h");
    expect(live.lab.sim.now - startNs).toBe(13 * HOUR_NS);
    // Raft alone would send two heartbeats a second.
    expect(packets(live)).toBeLessThan(13 * 3600);
    expect(entries()).toBe("0\n");
    expect(spis()).not.toBe(oldSpis);
    expect(nodes(live)).toBe(before);
    const requests = "for i in 1 2 3; do curl -s 10.9.0.11:8080; done | grep Hostname | sort -u | wc -l";
    expect(live.shell("client", requests).text).toBe("3\n");
    live.runConsole("crash n3");
    live.runConsole("wait 1m");
    expect(nodes(live)).toContain("Down Unreachable");
  });

  test("lets the swarm react to a change in the middle", () => {
    const live = swarm();
    live.shell("n3", "(sleep 600; systemctl stop docker.socket docker) &");
    live.shell("n1", "(sleep 660; docker node ls > /tmp/nodes) &");
    live.runConsole("skip 14m");
    expect(live.shell("n1", "grep -c Down /tmp/nodes").text).toBe("1\n");
  });

  test.each(["capture start all", "set lan loss=1%", "freeze client"])("equals wait after %s", (command) => {
    const [skipped, waited] = ["skip", "wait"].map((verb) => {
      const live = swarm();
      live.runConsole(command);
      live.runConsole(`${verb} 130s`);
      return [live.lab.sim.now, packets(live)];
    });
    expect(skipped).toEqual(waited);
  });

  test("rejects a duration without a unit", () => {
    expect(() => swarm().runConsole("skip ten")).toThrow("invalid duration `ten`");
  });
});
