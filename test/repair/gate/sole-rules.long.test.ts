/** In each lab, the search proposes a harmful change that only one rule of the gate rejects. */

import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import { explained } from "../explained.ts";
import { block } from "../labs.ts";
import { checkSource, withPlan } from "../plan/judge.ts";

const SITE = `
segments: { net: { subnet: 198.51.100.0/24 }, lan: { subnet: 10.7.0.0/24 } }
machines:
  edge: { net: 198.51.100.1, lan: 10.7.0.1, forward: true }
  ann: { net: 198.51.100.30 }
  shop: { lan: 10.7.0.20 }
  wiki: { lan: 10.7.0.21 }
  desk: { lan: 10.7.0.40 }`;
const serving = (name: string): string => `${name}$ whoami --port 80 &`;

test("deleted-ban: the undoing of an event keeps the ban of a MAC address", () => {
  const lines = [
    serving("shop"),
    "desk$ ip link set eth0 address 02:00:00:00:00:66",
    "shop$ iptables -A INPUT -s 192.0.2.9 -j DROP",
    "desk$ nc -z 10.7.0.20 80",
    "lab$ wait 5s",
    "shop$ iptables -R INPUT 1 -m mac --mac-source 02:00:00:00:00:66 -j DROP",
    "shop$ whoami --port 22 &",
  ];
  const { works } = explained(SITE, lines, "desk", "10.7.0.20 80");
  expect([works("desk"), works("desk", "10.7.0.20 22")]).toEqual([true, false]);
});

test("arp-race: a request that only wins a race is not repaired", () => {
  const holders = ["shop", "wiki", "desk"].map((name) => `${name}$ ip addr add 10.7.0.100/24 dev eth0`);
  const { fix, rejected } = explained(SITE, [serving("wiki"), ...holders], "ann", "10.7.0.100 80");
  expect([fix, rejected?.[0].rule]).toEqual([null, "arp-race"]);
});

test("arp-race: a race that the fix leaves as it is does not veto it", () => {
  const holders = ["shop", "wiki"].flatMap((name) => [
    serving(name),
    `${name}$ ip addr add 10.7.0.100/24 dev eth0`,
  ]);
  const lines = [...holders, "shop$ sysctl -qw net.ipv4.ip_default_ttl=1"];
  expect(JSON.stringify(explained(SITE, lines, "ann", "10.7.0.100 80").fix)).toContain("ip_default_ttl=64");
});

test("other-server: a server that cannot reply keeps its forward", () => {
  const forward = (protocol: string, to: string): string =>
    `edge$ iptables -t nat -A PREROUTING -i eth0 -p ${protocol} --dport 8000 -j DNAT --to ${to}:80`;
  const lines = [
    ...["shop", "wiki"].map(serving),
    "shop$ ip route del default",
    forward("udp", "10.7.0.21"),
    forward("tcp", "10.7.0.20"),
  ];
  const { fix } = explained(SITE, lines, "ann", "198.51.100.1 8000");
  expect(fix!.commands.map(({ machine }) => machine)).toEqual(["shop"]);
});

/** The node n2 joins after the commands `early`. `files` are blocks of the lab file. */
const swarm = (early: readonly string[], late: readonly string[], files = "") => `---
profile: docker-29
segments: { office: { subnet: 10.1.0.0/24 }, dc: { subnet: 10.2.0.0/24 } }
machines:
  client: { office: 10.1.0.99 }
  banned: { office: 10.1.0.66 }
  router: { office: 10.1.0.1, dc: 10.2.0.1, forward: true }
  n1: { dc: 10.2.0.11, docker: true }
  n2: { dc: 10.2.0.12, docker: true }
---
${files}
${block([
  ...early,
  "n1$ docker swarm init >/dev/null; docker swarm join-token -q worker",
  "<token>",
  "n2$ docker swarm join --token <token> 10.2.0.11:2377",
  ...late,
])}`;
const WEB = ["n1$ docker service create -d --name web -p 8080:80 whoami", "lab$ wait 5s"];

test("lost-data: no plan restarts tasks that could swap their volumes", () => {
  const { plan } = checkSource(
    swarm(
      [],
      [
        "n1$ docker service create -d --name db -p 8080:80 --replicas 2 --mount 'source=db{{.Task.Slot}},target=/d' whoami",
        "lab$ wait 10s",
        "n2$ iptables -t nat -F; iptables -F",
      ],
    ),
  );
  expect([plan!.disruptions, plan!.rejected?.[0].rule]).toEqual([[], "lost-data"]);
});

test.each([[["-p tcp --dport 23 -j DROP"]], [[]]])(
  "disabled-ban: a ban that also holds a node does not move behind a port for everybody, before %j",
  (last) => {
    const rules = [
      "-i lo -j ACCEPT",
      "-m conntrack --ctstate ESTABLISHED -j ACCEPT",
      "-s 10.0.0.0/8 -j DROP",
      "-p tcp --dport 22 -j ACCEPT",
      "-s 10.2.0.12 -j ACCEPT",
      "-s 10.2.0.50 -j ACCEPT",
      ...last,
    ];
    const source = swarm([...rules.map((rule) => `n1$ iptables -A INPUT ${rule}`), "n1$ nc -lk 22 &"], WEB);
    const { status, commands } = checkSource(source).plan!;
    const repaired = createLab({ source: withPlan(source, commands) });
    expect([status, repaired.shell("banned", "nc -zw 2 10.2.0.11 22").status]).toEqual(["verified", 1]);
  },
);

test("opened-at-boot: no exception precedes a ban that a later unit appends", () => {
  const unit = `~~~text fw.service
[Unit]
After=docker.service
[Service]
Type=oneshot
ExecStart=iptables -A DOCKER-USER -s 10.1.0.66 -j DROP
ExecStart=iptables -A DOCKER-USER -i eth0 -p tcp --dport 8000:8999 -j DROP
[Install]
WantedBy=multi-user.target
~~~`;
  const early = [
    "n2$ cp fw.service /etc/systemd/system/ && systemctl enable fw",
    ...["crash n2", "boot n2", "wait 10s"].map((one) => `lab$ ${one}`),
  ];
  const { plan } = checkSource(swarm(early, WEB, unit));
  expect([plan!.status, plan!.rejected?.[0].rule]).toEqual(["not-found", "opened-at-boot"]);
});
