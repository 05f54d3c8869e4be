/** In each lab, the search proposes a harmful change, and ends with another fix. */

import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import { explained } from "../explained.ts";
import { checkSource, withPlan } from "../plan/judge.ts";
import { SITE, serving, swarm, WEB } from "./typed-change.ts";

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
