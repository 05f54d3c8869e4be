/** Paths whose limits are not simply the values of their settings, and the labs of known problems. */
import { expect, test } from "vitest";
import { createLab, type PathCheck, type PathOptions } from "../../../src/index.ts";
import { chain, MASQUERADE, problem, SERVER, timeout } from "./labs.ts";

const check = (source: string, options: Partial<PathOptions> = {}): PathCheck =>
  createLab({ source }).check({ from: "app", to: `${SERVER}:80`, ...options });
const UDP = { to: `${SERVER}:53/udp` };
/** Two keepalive timers of 10 s, which can each run a little late, and a timeout of 30 s. */
const TUNNEL_SEC = expect.toBeOneOf([50, 51]);

test("a NAT with two ports does not pass by luck", () => {
  const commands = [
    `r1$ ${MASQUERADE} -p tcp --to-ports 5000-5001`,
    `r1$ ${timeout("tcp_timeout_established", 50)}`,
  ];
  for (const seed of [1, 2]) {
    const { path } = createLab({ source: chain(commands), seed }).check({ from: "app", to: `${SERVER}:80` });
    expect(path).toMatchObject({
      idle: { clientFirst: { seconds: 50, machine: "r1" } },
      connections: { count: 2 },
    });
  }
});

const STATELESS = "nft 'add table ip s; add chain ip s c { type filter hook prerouting priority -300; }'";
test.each([
  [
    "destination",
    "10.9.0.1",
    `daddr 10.9.0.1 ip daddr set ${SERVER}`,
    `saddr ${SERVER} ip saddr set 10.9.0.1`,
  ],
  ["source", SERVER, "saddr 10.1.0.10 ip saddr set 10.1.0.99", "daddr 10.1.0.99 ip daddr set 10.1.0.10"],
])("a stateless translation of the %s does not hide the state behind it", (_, address, ...rules) => {
  const source = chain([
    `r1$ ${STATELESS}`,
    ...rules.map((rule) => `r1$ nft add rule ip s c ip ${rule}`),
    `r2$ ${MASQUERADE} --random-fully`,
  ]);
  expect(check(source, { to: `${address}:80` }).path!.stateLoss).toEqual([
    { machine: "r2", clientFirst: false, serverFirst: false },
  ]);
});

test("a rate limit is neither a fault nor a limit on open connections", () => {
  const rule = "srv$ iptables -A INPUT -p tcp --syn -m recent";
  const { verdict, path } = check(
    chain([`${rule} --set`, `${rule} --update --seconds 30 --hitcount 6 -j REJECT`]),
  );
  expect(verdict).toBe("true");
  expect(path).toMatchObject({ connections: { machine: "app" }, rate: { machine: "srv", measured: true } });
  expect(path!.rate!.perSecond).toBeCloseTo(5 / 30, 1);
});

test("the queue of a shaper is no limit on open connections", () => {
  const source = chain(["r1$ tc qdisc add dev eth1 root tbf rate 1mbit burst 3000 limit 60000"]);
  expect(check(source).path!.connections).toMatchObject({ machine: "app" });
});

test("a large burst does not hide a rate limit", () => {
  const rule = "srv$ iptables -A INPUT -p tcp --syn";
  const source = chain([`${rule} -m limit --limit 10/s --limit-burst 7000 -j ACCEPT`, `${rule} -j DROP`]);
  const { verdict, path } = check(source, { minRate: 12 });
  expect(verdict).toBe("false");
  expect(path!.rate!.perSecond).toBeCloseTo(10, 0);
});

test.each([20, 300])("a limit of %d connections per second is found, although it refills quickly", (rate) => {
  const limit = `--hashlimit-above ${rate}/sec --hashlimit-burst 30 --hashlimit-mode srcip --hashlimit-name a`;
  const { path } = check(chain([`srv$ iptables -A INPUT -p tcp --syn -m hashlimit ${limit} -j DROP`]));
  expect(path!.rate).toMatchObject({ machine: "srv", measured: true });
  expect(Math.abs(path!.rate!.perSecond / rate - 1)).toBeLessThan(0.15);
});

const LIMIT = "rate over 10/second burst 3000 packets";
test.each([
  ["meter", "", `meter m { ip saddr limit ${LIMIT} }`],
  ["set", "add set ip f s { type ipv4_addr; flags dynamic; };", `update @s { ip saddr limit ${LIMIT} }`],
  ["named limit", `add limit ip f l { ${LIMIT}; };`, 'limit name "l"'],
])("the burst of an nftables %s does not hide its rate", (_, declaration, match) => {
  const source = chain([
    `srv$ nft 'add table ip f; ${declaration} add chain ip f i { type filter hook input priority 0; }'`,
    `srv$ nft 'add rule ip f i ct state new ${match} drop'`,
  ]);
  const { verdict, path } = check(source, { minRate: 12 });
  expect(verdict).toBe("false");
  expect(path!.rate!.perSecond).toBeCloseTo(10, 0);
});

test("a gateway's rate names its assumed rest", () => {
  expect(check(chain([], "nat: { like: azure-lb, quota: 64 }")).path).toMatchObject({
    connections: { assumed: [] },
    rate: { assumed: [{ key: "rest" }] },
  });
});

test("finds a backend that fails and gets few of the connections", () => {
  const rule =
    "r1$ iptables -t nat -A PREROUTING -m statistic --mode random --probability 0.02 -j DNAT --to 10.3.0.81";
  const result = check(chain([rule, "srv2$ iptables -A INPUT -j DROP"]));
  expect(result).toMatchObject({ verdict: "false", path: { backends: ["srv:80"] } });
});

test("each row has the worst backend of a least-connection scheduler", () => {
  const source = chain([
    "r2$ ipvsadm -A -t 10.2.0.1:80 -s lc",
    ...[80, 81].map((host) => `r2$ ipvsadm -a -t 10.2.0.1:80 -r 10.3.0.${host} -m -x 50`),
    "srv$ iptables -A INPUT -p tcp ! --syn -m conntrack --ctstate NEW -j DROP",
    `srv$ ${timeout("tcp_timeout_established", 200)}`,
  ]);
  expect(check(source, { to: "10.2.0.1:80" }).path).toMatchObject({
    idle: { clientFirst: { seconds: 200, machine: "srv" }, serverFirst: { seconds: 900, machine: "r2" } },
    connections: { count: 100, machine: "r2" },
  });
});

test("datagrams that are lost, although larger ones arrive as fragments, are a fault", () => {
  const commands = ["r2$ ip link set eth1 mtu 1400", "r2$ iptables -A OUTPUT -p icmp -j DROP"];
  expect(check(chain(commands), UDP)).toMatchObject({
    verdict: "false",
    causes: [{ machine: "r2", message: expect.stringContaining("-p icmp -j DROP") }],
  });
});

test("UDP has a largest datagram, two idle times, and a table that evicts", () => {
  const commands = [`r1$ ${MASQUERADE}`, "r1$ sysctl -qw net.netfilter.nf_conntrack_max=100"];
  expect(check(chain(commands, "nat: azure-nat"), UDP).path).toMatchObject({
    largeTransfer: { datagramBytes: { request: 1472, response: 1472 }, lostAt: { machine: "r2" } },
    idle: { clientFirst: null, serverFirst: { seconds: 30, machine: "r1" }, stream: { seconds: 120 } },
    connections: { count: 100, machine: "r1" },
  });
});

test.each([
  [
    "app",
    "10.99.0.2:80",
    { clientFirst: null, serverFirst: { seconds: TUNNEL_SEC, timeoutSeconds: 30, machine: "r2" } },
  ],
  [
    "srv",
    "10.99.0.1:80",
    { clientFirst: { seconds: TUNNEL_SEC, timeoutSeconds: 30, machine: "r2" }, serverFirst: null },
  ],
])("from %s, a tunnel lasts for WireGuard's two last keepalives and the NAT's timeout", (from, to, idle) => {
  const tunnel = `tunnels:
  wg0:
    type: wireguard
    peers: { app: 10.99.0.1/24, srv: 10.99.0.2/24 }
    endpoints: { srv: "${SERVER}:51820" }
    keepalive: off
`;
  const source = chain(["app$ nc -lk -p 80 &", "app$ ping -c 1 10.99.0.2"], "nat: gcp-nat");
  expect(check(source.replace("machines:", `${tunnel}$&`), { from, to }).path).toMatchObject({
    idle,
    stateLoss: [{ machine: "r2", clientFirst: from === "app", serverFirst: from === "srv" }],
    undecided: [],
  });
  const arrives = (seconds: number): boolean => {
    const lab = createLab({ source: source.replace("machines:", `${tunnel}$&`) });
    lab.shell("srv", `(sleep 0.1; echo two; sleep ${seconds}; echo late) | nc -l -p 82 &`);
    return lab
      .shell("app", "sleep 0.01; (echo one; sleep 90) | timeout 90 nc 10.99.0.2 82")
      .stdout.includes("late");
  };
  expect([49, 53].map(arrives)).toEqual([true, false]);
});

test("a server that ends during the check leaves it undecided", () => {
  const result = check(chain(["srv$ timeout 100 nc -lk -p 82 &"]), { to: `${SERVER}:82` });
  expect(result.verdict).toBe("undecided");
  expect(result.path!.undecided).toContain("serverFirst");
});

test("names the router whose ports other clients used up in snat-ports-exhausted", () => {
  const { warnings } = check(problem("snat-ports-exhausted"), { from: "n3", to: "203.0.113.80:80" });
  expect(warnings.join()).toContain("r refused connections before the check: no source port is free");
});

const CONTAINER = ["n1$ docker run -d --name c --network app alpine sleep 600"];
const NODE = "192.168.1.11:8080";

test.each([
  ["idle-connection-reset", "n1/c", "db:5432", { idle: { clientFirst: { seconds: 900, netns: "lb-app" } } }],
  ["half-closed-connection", "n1/c", "report:80", { halfClosed: { seconds: 60, netns: "lb-app" } }],
  [
    "idle-cloud-gateway",
    "n1",
    "db:5432",
    { idle: { clientFirst: { seconds: 350, machine: "gw", symptom: "reset" } } },
  ],
  ["client-address-lost", "client", NODE, { clientAddress: { kept: false } }],
  ["ipv6-client-hidden", "client", "[2001:db8:1::11]:8080", { clientAddress: { kept: false } }],
  ["conntrack-full", "client", NODE, { connections: { count: 50, machine: "n1" } }],
  ["ingress-mtu", "client", "10.1.0.10:8080", { largeTransfer: { response: false } }],
  ["udp-sender-invisible", "phone", "192.168.1.11:514/udp", { clientAddress: { kept: false } }],
])("finds the limit in %s", (name, from, to, path) => {
  expect(check(problem(name, from === "n1/c" ? CONTAINER : []), { from, to }).path).toMatchObject(path);
});

test.each([
  ["mtu-black-hole", "n1/ctr-shell.1", "web:80", "mtu"],
  ["hairpin-nat", "laptop", "203.0.113.1:80", "hairpin"],
  ["localhost-hangs", "n1", "[::1]:8080", "no-listener"],
  ["vxlan-port-closed", "client", NODE, "firewall"],
  ["forward-policy-drop", "client", NODE, "firewall"],
  ["stateful-firewall", "client", "10.1.0.10:8080", "firewall"],
  ["vmware-checksum-offload", "client", NODE, "bad-checksum"],
  ["address-overlap", "near", "10.0.0.11:8080", "subnet-overlap"],
  ["neighbour-discovery-blocked", "client", "[2001:db8:1::11]:80", "firewall"],
  ["kube-vxlan-dropped", "n1/pod-client", "web:80", "firewall"],
  ["kube-local-traffic-policy", "client", "192.168.1.11:30080", "no-backend"],
])("finds the fault in %s", (name, from, to, code) => {
  const { verdict, causes } = check(problem(name), { from, to });
  expect([verdict, causes[0]?.code]).toEqual(["false", code]);
});
