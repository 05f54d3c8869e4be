/** Exchanges and the search, between a client and a server behind two routers. */

import { expect, test } from "vitest";
import { parseIp4 } from "../../src/engine/wire/address.ts";
import { commandsOf } from "../../src/inspect/fix/remedy.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { causesOfRequest } from "../../src/search/request.ts";

function start(commands: readonly string[], seed = 1) {
  const text = `---
seed: ${seed}
segments: { west: { subnet: 10.1.0.0/24 }, east: { subnet: 10.2.0.0/24 } }
machines:
  app: { west: 10.1.0.10 }
  r1: { west: 10.1.0.1, east: 10.2.0.1, forward: true }
  r2: { west: 10.1.0.2, east: 10.2.0.2, forward: true }
  db: { east: 10.2.0.10 }
---
\`\`\`console
${["db$ whoami --port 80 &", ...commands, "lab$ wait 1s"].join("\n")}
\`\`\`
`;
  const run = new LabFileRun(loadLabFile("lab.md", text), { traces: false, recordRun: false });
  run.run();
  expect(run.results.filter(({ result }) => result.status !== 0)).toEqual([]);
  const { live } = run;
  const wanted = {
    from: live.lab.machine("app").hostNs,
    protocol: "tcp",
    address: parseIp4("10.2.0.10")!,
    port: 80,
  } as const;
  return { live, search: () => causesOfRequest(live.lab, [wanted]) };
}

const NOISE = "r1$ iptables -t mangle -A FORWARD -j MARK --set-mark 1";

test.each([
  [["r1$ iptables -A FORWARD -p tcp --tcp-flags PSH PSH -j DROP"], [/^r1 .*PSH PSH -j DROP/]],
  [["db$ iptables -A OUTPUT -m length --length 1000:1500 -j DROP"], [/^db .*--length 1000:1500/]],
  [["r1$ iptables -A FORWARD -p tcp --tcp-flags FIN FIN -j DROP"], [/^r1 .*FIN FIN -j DROP/]],
  [["db$ iptables -A INPUT -m string --algo bm --string 'GET /' -j DROP"], [/^db .*GET/]],
  [["app$ iptables -A INPUT -m string --algo bm --string '200 OK' -j DROP"], [/^app .*200 OK/]],
  [["app$ iptables -A INPUT -m string --algo bm --string 'GET /' -j DROP"], []],
  [["app$ sysctl -w net.ipv4.ip_default_ttl=1"], [/^app has net.ipv4.ip_default_ttl = 1 instead of 64/]],
  [
    ["r1$ ip link set eth1 arp off", "r1$ ping -c 1 -W 1 10.2.0.10 || true"],
    [/^r1 has the flag NOARP on eth1/],
  ],
  [["r1$ tc qdisc add dev eth1 root netem loss 20%"], [/^r1 has the qdisc netem/]],
  [["db$ ip route del table local 10.2.0.10"], [/^db lacks the route `local 10.2.0.10/]],
  [
    ["app$ ip addr add 10.1.0.10/8 dev eth0; ip addr del 10.1.0.10/24 dev eth0"],
    [/^app has the address 10.1.0.10\/8/],
  ],
  [["r1$ ip link add br0 up type bridge; ip link set eth1 master br0"], [/^r1 has eth1 with master br0/]],
  [["db$ ip addr add 10.1.0.10/32 dev lo"], [/^db has the address 10.1.0.10\/32/]],
  [
    ["r1$ ip rule add to 10.2.0.10 prohibit", "db$ ip route add blackhole 10.1.0.0/28"],
    [/^r1 has the policy rule/, /^db has the route `blackhole/],
  ],
])("%j has exactly its own causes, and their fixes work", (commands, proofs) => {
  const { live, search } = start([NOISE, ...commands]);
  const causes = search().proven.map(({ cause }) => cause);
  expect(causes.map(({ proof }) => proof)).toEqual(proofs.map((one) => expect.stringMatching(one)));
  for (const { machine, command } of causes.flatMap(({ remedies }) => commandsOf(remedies[0])))
    live.shell(machine, command);
  expect(live.shell("app", "curl -m 3 -o /dev/null 'db/data?size=20000'").status).toBe(0);
});

test("a policy is the cause, but its only fix is an exception", () => {
  const [{ cause }] = start(["db$ iptables -P INPUT DROP"]).search().proven;
  expect(cause.remedies.flatMap(commandsOf).map(({ command }) => command)).toEqual([
    "iptables -A INPUT -s 10.1.0.10 -d 10.2.0.10 -p tcp --dport 80 -j ACCEPT",
  ]);
});

test.each([
  [
    "app$ ip route add 10.2.0.0/24 nexthop via 10.1.0.1 nexthop via 10.1.0.2",
    "1 of 2 paths: app via 10.1.0.2 dev eth0",
  ],
  [
    "r1$ iptables -A FORWARD -m statistic --mode random --probability 0.01 -j REJECT",
    "1 of 2 paths: rule 1 of filter FORWARD on r1 matches",
  ],
  [
    "r1$ nft 'add table ip t; add chain ip t c { type filter hook forward priority 0; }; add rule ip t c numgen random mod 3 == 1 reject'",
    "1 of 3 paths: rule 1 of the nftables chain ip t c on r1 draws 1",
  ],
])("no seed hides a branch of `%s`", (command, paths) => {
  for (const seed of [1, 2])
    expect(start([command, "r2$ sysctl -w net.ipv4.ip_forward=0"], seed).search().paths).toBe(paths);
});

test("the search leaves the lab as it was", () => {
  const [searched, untouched] = [0, 1].map(() =>
    start(["r1$ iptables -A FORWARD -m length --length 1000:1500 -j DROP"]),
  );
  expect(searched.search().proven).toHaveLength(1);
  const stateOf = ({ live }: typeof searched) => [
    live.shell("app", "curl -s db").text,
    live.shell("r1", "iptables -nvL; ip -s link").text,
    live.lab.sim.now,
  ];
  expect(stateOf(searched)).toEqual(stateOf(untouched));
});

test("two causes in one chain keep the numbers of their rules", () => {
  const { proven } = start([
    "db$ iptables -A INPUT -s 10.1.0.10 -j DROP; iptables -A INPUT -p tcp --dport 80 -j DROP",
  ]).search();
  expect(proven.map(({ cause }) => /rule (\d)/.exec(cause.message)![1])).toEqual(["1", "2"]);
});
