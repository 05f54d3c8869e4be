/** Tests sites that are joined by NAT and WireGuard. */

import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { createLab } from "../../src/index.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { CommandTrace } from "../../src/questions/command-trace.ts";

const HOMES = `---
segments:
  west: { subnet: 192.168.1.0/24 }
  east: { subnet: 192.168.1.0/24 }
  net: { subnet: 203.0.113.0/24, latency: 150ms }
machines:
  r1: { west: 192.168.1.1, net: 203.0.113.2, nat: home }
  r2: { east: 192.168.1.1, net: 203.0.113.3, nat: home }
  a: { west: 192.168.1.20 }
  b: { east: 192.168.1.20 }
  hub: { net: 203.0.113.9 }
tunnels:
  wg0:
    type: wireguard
    peers: { hub: 10.99.0.1/24, a: 10.99.0.2/24, b: 10.99.0.3/24 }
    endpoints: { hub: "203.0.113.9:8472" }
---
`;

test("two sites can use one subnet", () => {
  const lab = createLab({ source: HOMES });
  expect(lab.shell("a", "ping -c1 10.99.0.3").status).toBe(0);
  expect(lab.shell("hub", "wg show wg0 endpoints").stdout).toMatch(/113\.2:.*\n.*113\.3:/);
});

test("an endpoint on flannel's port is an error of the lab file", () => {
  const source = HOMES.replace("113.9 }", "113.9, kubernetes: true }");
  expect(() => createLab({ source })).toThrow(/lab.md:16:.*UDP port 8472 is already in use on `hub`/);
});

test("a trace leaves out a packet that is already in the tunnel, and its reply", () => {
  const { live } = new LabFileRun(loadLabFile("lab.md", HOMES, null), { traces: true, recordRun: false });
  live.shell("b", "ping -c1 10.99.0.1 &");
  const trace = new CommandTrace(live.lab);
  const text = "ping -c1 10.99.0.1";
  trace.finish({ machine: "a", text, result: live.shell("a", text) });
  expect(trace.journeys().map(({ hops, replies }) => [hops[0].machine, replies[0].hops[0].machine])).toEqual([
    ["a", "hub"],
  ]);
});

const withCommands = (source: string, ...commands: string[]) =>
  `${source}~~~console\n${commands.join("\n")}\n~~~\n`;
const INIT = "hub$ docker swarm init --advertise-addr 10.99.0.1";
const DOCKERS = HOMES.replace(/(113\.9|1\.20) }/g, "$1, docker: true }");

test.each(["4789", "7946"])("an endpoint on port %s is an error once a swarm needs it", (port) => {
  const source = withCommands(DOCKERS.replace("8472", port), INIT);
  expect(() => createLab({ source })).toThrow(new RegExp(`lab.md:16:.*UDP port ${port} is already in use`));
});

test("a swarm with another data path port spans two sites with one subnet", () => {
  const source = withCommands(
    DOCKERS.replace("8472", "4789").replace("150ms", "5ms"),
    `${INIT} --data-path-port 4790`,
    "hub$ docker swarm join-token -q worker",
    "<t>",
    ...["a", "b"].map((name) => `${name}$ docker swarm join --token <t> --advertise-addr wg0 10.99.0.1:2377`),
    "lab$ wait 10s",
    "b$ iptables -I INPUT -p tcp --dport 7946 -j DROP",
  );
  const run = new LabFileRun(loadLabFile("lab.md", source, null), { traces: true, recordRun: false });
  run.run();
  const blocked = checkLab(run.live.lab).findings.filter(({ cause }) => !/mtu|fragment/.test(cause.code));
  expect([...new Set(blocked.map(({ cause }) => cause.machine))]).toEqual(["b"]);
});

test("machines with one address are told apart", () => {
  const source = withCommands(
    HOMES,
    "a$ nc -lk 81 &",
    "b$ nc -lk 80 &",
    "b$ iptables -A INPUT -i eth0 -p tcp --dport 80 -j DROP",
    "lab$ wait 1s",
  );
  const lab = createLab({ source });
  const query = { to: "b", protocol: "tcp", onlyOpen: "80,81" } as const;
  expect(lab.reach({ ...query, from: "a", onlyOpen: "80", open: "80/tcp" }).verdict).toBe("true");
  expect(lab.reach({ ...query, from: "r1" }).doubts[0].what).toContain("arrived at a");
  expect(lab.explain("r2", "nc -zw1 192.168.1.20 80").causes[0].machine).toBe("b");
  expect(lab.shell("r2", "ssh 192.168.1.20 hostname").stdout).toBe("b\n");
});

test("the name of a machine behind NAT includes its public address", () => {
  const nat = "nat: { like: aws-sg, public: { a: 203.0.113.11 }, open: { 80/tcp: [a] } }";
  const source = HOMES.replace("nat: home", nat).replace("  hub:", "  client: { net: 203.0.113.99 }\n  hub:");
  const lab = createLab({ source: withCommands(source, "a$ nc -lk 80 &", "lab$ wait 1s") });
  const queries = [
    { to: "a", onlyOpen: "none" },
    { to: "a", onlyOpen: "80", open: "80/tcp" },
    { to: "a", open: "81/tcp" },
    { to: "b", onlyOpen: "none" },
  ];
  expect(queries.map((query) => lab.reach({ from: "client", ...query }).verdict)).toEqual([
    "false",
    "true",
    "false",
    "undecided",
  ]);
});

test.each([
  ["echo two >> f; sleep 1", true],
  ["sleep 1", false],
])("a trace of `%s` shows a connection with a packet in flight: %s", (text, isShown) => {
  const { live } = new LabFileRun(loadLabFile("lab.md", HOMES, null), { traces: true, recordRun: false });
  live.shell("hub", "nc -lk 80 & sleep 1");
  live.shell("a", "touch f; tail -f f | nc 203.0.113.9 80 & sleep 2; echo one >> f");
  const trace = new CommandTrace(live.lab);
  const result = live.shell("a", text);
  expect(result.text).toBe("");
  trace.finish({ machine: "a", text, result });
  expect(trace.journeys().map(({ hops }) => hops[0].machine)).toEqual(isShown ? ["a"] : []);
});

test.each([
  ["true", "true"],
  ["iptables -I DOCKER-USER -i eth0 -j DROP", "false"],
  // No traffic between nodes uses that tunnel.
  ["iptables -A INPUT -p udp --dport 51820 -m state --state NEW -j DROP", "true"],
])("check of a swarm in a tunnel after `%s` is %s", (command, verdict) => {
  const topology = `---
segments: { cloud: { subnet: 10.1.0.0/24 }, net: { subnet: 203.0.113.0/24 } }
machines:
  admin: { net: 203.0.113.99 }
  vpc:
    cloud: 10.1.0.1
    net: 203.0.113.2
    nat: { like: aws-sg, public: { hub: 203.0.113.9 }, open: { 51820/udp: [hub], 80/tcp: [hub] } }
  hub: { cloud: 10.1.0.9, docker: true }
tunnels:
  wg0: { type: wireguard, peers: { hub: 10.99.0.1/24, admin: 10.99.0.2/24 }, endpoints: { hub: "203.0.113.9:51820" } }
---
`;
  const source = withCommands(
    topology,
    INIT,
    "hub$ docker service create -q -p 80:80 -p 81:80 whoami",
    `hub$ ${command}`,
  );
  const run = new LabFileRun(loadLabFile("lab.md", source, null), { traces: true, recordRun: false });
  run.run();
  expect(checkLab(run.live.lab)).toMatchObject({ verdict, warnings: [expect.stringContaining("81/tcp")] });
});

const UPLINKS = `---
segments: { fibre: { subnet: 10.1.0.0/24 }, lte: { subnet: 10.2.0.0/24 }, wan: { subnet: 10.3.0.0/24 } }
machines:
  isp: { fibre: 10.1.0.1, lte: 10.2.0.1, wan: 10.3.0.1, forward: true }
  branch: { fibre: 10.1.0.2, lte: 10.2.0.2 }
  head: { wan: 10.3.0.2 }
tunnels:
  wg0: { type: wireguard, peers: { head: 10.9.0.1/24, branch: 10.9.0.2/24 }, endpoints: { head: "10.3.0.2:51820" } }
---
`;

test.each([
  ["ip route replace default via 10.2.0.1", "10.2.0.2"],
  [
    "ip addr flush dev eth0; ip addr add 10.1.0.7/24 dev eth0; ip route replace default via 10.1.0.1",
    "10.1.0.7",
  ],
])("WireGuard selects a new source after `%s`", (change, source) => {
  const lab = createLab({ source: UPLINKS });
  expect(lab.shell("branch", `${change}; ping -c1 -W1 10.9.0.1`).status).toBe(0);
  expect(lab.shell("head", "wg show wg0 endpoints").stdout).toContain(`${source}:`);
});

test("a persistent keepalive starts when the private key is set last", () => {
  const script = `ip link add wg1 up type wireguard; umask 077; wg genkey > key
    wg set wg1 peer $(wg genkey | wg pubkey) endpoint 10.3.0.2:1 persistent-keepalive 1
    wg show wg1 transfer | cut -f3; wg set wg1 private-key key; wg show wg1 transfer | cut -f3`;
  expect(createLab({ source: UPLINKS }).shell("branch", script).stdout).toBe("0\n148\n");
});

test("a session that has outlived its preshared key proves nothing", () => {
  const lab = createLab({ source: withCommands(UPLINKS, "head$ nc -lk 80 &", "lab$ wait 1s") });
  const verdicts = ["head", "branch"].map((machine) => {
    lab.shell(
      machine,
      `echo ${"E".repeat(43)}= > psk; wg set wg0 peer $(wg show wg0 peers) preshared-key psk`,
    );
    return lab.reach({ from: "branch", to: "10.9.0.1", open: "80/tcp" }).verdict;
  });
  expect(verdicts).toEqual(["undecided", "true"]);
});

test("a join through a tunnel announces the tunnel's address", () => {
  const lab = createLab({
    source: `---
segments: { lan: { subnet: 192.168.1.0/24 } }
machines:
  m: { lan: 192.168.1.10, docker: true }
  w: { lan: 192.168.1.11, docker: true }
tunnels:
  wg0: { type: wireguard, peers: { m: 10.99.0.1/24, w: 10.99.0.2/24 }, endpoints: { m: "192.168.1.10:51820" } }
---
`,
  });
  lab.shell("m", "docker swarm init --advertise-addr 10.99.0.1");
  const token = lab.shell("m", "docker swarm join-token -q worker").stdout.trim();
  lab.shell("w", `docker swarm join --token ${token} 10.99.0.1:2377`);
  expect(lab.shell("w", "docker info --format '{{.Swarm.NodeAddr}}'").stdout).toBe("10.99.0.2\n");
});

test("a node that joined through wg-quick keeps the tunnel's address after a reboot", () => {
  const lab = createLab({
    source: `---
segments: { lan: { subnet: 192.168.1.0/24 } }
machines: { m: { lan: 192.168.1.10, docker: true }, w: { lan: 192.168.1.11, docker: true } }
---
`,
  });
  const keys = ["m", "w"].map((name) => lab.shell(name, "wg genkey | tee key | wg pubkey").stdout.trim());
  for (const [i, name] of ["m", "w"].entries())
    lab.shell(
      name,
      `cat > /etc/wireguard/wg0.conf <<END
[Interface]
Address = 10.99.0.${i + 1}/24
ListenPort = 51820
PrivateKey = $(cat key)
[Peer]
PublicKey = ${keys[1 - i]}
AllowedIPs = 10.99.0.0/24
Endpoint = 192.168.1.${11 - i}:51820
END
systemctl enable --now wg-quick@wg0`,
    );
  lab.shell("m", "docker swarm init --advertise-addr 10.99.0.1");
  const token = lab.shell("m", "docker swarm join-token -q worker").stdout.trim();
  lab.shell("w", `docker swarm join --token ${token} 10.99.0.1:2377`);
  for (const command of ["crash w", "boot w", "wait 20s"]) lab.shell("lab", command);
  expect(lab.shell("w", "docker info --format '{{.Swarm.NodeAddr}}'").stdout).toBe("10.99.0.2\n");
});
