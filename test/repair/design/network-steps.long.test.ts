/** Tests the network steps of plans for clusters that already have firewalls and tunnels. */

import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { runsAll } from "../../support/sample.ts";
import { checkSource, withPlan } from "../plan/judge.ts";

/** Returns a shell in the lab after its plan, and after the reboots of some machines. */
function afterPlan(source: string, rebooted: readonly string[]) {
  const { status, commands } = checkSource(source).plan!;
  expect(status).toBe("verified");
  const run = new LabFileRun(loadLabFile("lab.md", withPlan(source, commands)), UNRECORDED);
  run.run();
  const shell = (machine: string, line: string) => run.live.shell(machine, line);
  for (const name of rebooted)
    for (const line of [`crash ${name}`, `boot ${name}`, "wait 90s"]) shell("lab", line);
  return shell;
}

/** Reports whether a datagram of the client to a port of the first site passes all firewalls of a1. */
function strangerReaches(shell: ReturnType<typeof afterPlan>, port: number): boolean {
  shell("a1", `iptables -t security -I INPUT -s 203.0.113.250 -p udp --dport ${port}`);
  shell("client", `echo x | nc -u -w 1 203.0.113.2 ${port}`);
  return shell("a1", "iptables-save -c -t security").stdout.match(/^\[(\d+):.* -A INPUT/m)![1] !== "0";
}

if (runsAll())
  test("a tunnel passes a Linux router, nftables and ufw, and leaves another VPN alone", () => {
    const shell = afterPlan(
      `---
profile: docker-29
segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
  net: { subnet: 203.0.113.0/24 }
machines:
  ga: { a: 10.1.0.1, net: 203.0.113.2, forward: true }
  gb: { b: 10.2.0.1, net: 203.0.113.3, nat: cgnat }
  a1: { a: 10.1.0.11, docker: true }
  vpn: { a: 10.1.0.30 }
  b1: { b: 10.2.0.11, docker: true }
  laptop: { net: 203.0.113.99 }
  client: { net: 203.0.113.250 }
tunnels:
  wg0: { type: wireguard, peers: { vpn: 10.99.0.1/24, laptop: 10.99.0.2/24 }, endpoints: { vpn: "203.0.113.2:51820" } }
---
~~~console
ga$ iptables -t nat -A POSTROUTING -o eth1 -j MASQUERADE
ga$ iptables -t nat -A PREROUTING -i eth1 -p udp --dport 51820 -j DNAT --to-destination 10.1.0.30
ga$ iptables -t nat -A PREROUTING -i eth1 -p tcp -m multiport --dports 2377,7946,8080 -j DNAT --to-destination 10.1.0.11
ga$ iptables -t nat -A PREROUTING -i eth1 -p udp -m multiport --dports 4789,7946 -j DNAT --to-destination 10.1.0.11
ga$ iptables -A FORWARD -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT; iptables -A FORWARD -i eth0 -j ACCEPT
ga$ iptables -A FORWARD -p tcp -j ACCEPT; iptables -A FORWARD -p udp -m multiport --dports 4789,7946,51820 -j ACCEPT; iptables -A FORWARD -j DROP; netfilter-persistent save
a1$ printf '%s\n' 'table inet f {' 'chain in { type filter hook input priority 0; policy drop;' 'ct state established,related accept' 'iif lo accept' 'tcp dport { 22, 2377, 7946 } accept' 'udp dport { 4789, 7946 } accept' '}' '}' > /etc/nftables.conf; systemctl enable --now nftables
b1$ ufw allow 22/tcp; ufw default allow routed; ufw --force enable
a1$ docker swarm init --advertise-addr 203.0.113.2 >/dev/null; docker swarm join-token -q worker
<token>
b1$ docker swarm join --token <token> 203.0.113.2:2377
a1$ docker service create -d --name web --mode global -p 8080:80 whoami
lab$ wait 30s
laptop$ ping -c 1 10.99.0.1 | grep -o '1 received'
1 received
~~~
`,
      ["ga", "a1", "b1"],
    );
    const request = "curl -sS -m 10 '203.0.113.2:8080/data?size=20000' | wc -c";
    expect([1, 2].map(() => shell("client", request).stdout)).toEqual(["20000\n", "20000\n"]);
    expect(shell("laptop", "ping -c 1 -w 30 10.99.0.1").status).toBe(0);
    expect([4789, 7946, 51821].filter((port) => strangerReaches(shell, port))).toEqual([]);
  });

test("a forward of VXLAN is closed if a VPN between the routers carries it", () => {
  const shell = afterPlan(
    `---
profile: docker-29
segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
  net: { subnet: 203.0.113.0/24 }
machines:
  ga: { a: 10.1.0.1, net: 203.0.113.2, nat: { like: pfsense, open: { 51820/udp: ga, 4789/udp: a1, 8080/tcp: a1 } } }
  gb: { b: 10.2.0.1, net: 203.0.113.3, nat: home }
  a1: { a: 10.1.0.11, docker: true }
  b1: { b: 10.2.0.11, docker: true }
  client: { net: 203.0.113.250 }
tunnels:
  wg0: { type: wireguard, peers: { ga: 10.99.0.1/24, gb: 10.99.0.2/24 }, endpoints: { ga: "203.0.113.2:51820" } }
---
~~~console
ga$ wg set wg0 peer $(wg show wg0 peers) allowed-ips 10.99.0.0/24,10.2.0.0/24; ip route add 10.2.0.0/24 dev wg0
gb$ wg set wg0 peer $(wg show wg0 peers) allowed-ips 10.99.0.0/24,10.1.0.0/24; ip route add 10.1.0.0/24 dev wg0
a1$ docker swarm init --advertise-addr 10.1.0.11 >/dev/null; docker swarm join-token -q worker
<token>
b1$ docker swarm join --token <token> 10.1.0.11:2377
a1$ docker service create -d --name web --mode global -p 8080:80 whoami
lab$ wait 20s
~~~
`,
    [],
  );
  expect(strangerReaches(shell, 4789)).toBe(false);
  shell("lab", "set ga open=4789/udp:a1");
  expect(strangerReaches(shell, 4789)).toBe(true);
});

test("a paused node that the fault has cut off is activated, and keeps its address", () => {
  const source = readFileSync("test/truth/plans/hairpin.md", "utf8");
  const { commands, notes } = checkSource(source).plan!;
  const lines = commands.map(({ command }) => command).join("\n");
  expect(lines).toMatch(/hairpin=true.*--availability active b1.*--availability pause b1/s);
  expect(lines).not.toContain("swarm leave");
  expect(notes[0]).toMatch(/never on the real program: turning on hairpin NAT, activating a paused node/);
});
