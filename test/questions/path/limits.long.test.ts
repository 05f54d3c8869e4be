/** Paths whose limits are not simply the values of their settings, and the labs of known problems. */

import { expect, test } from "vitest";
import { clusterLab, ENTRANCE } from "../../../bench/clusters.ts";
import { createLab, type PathCheck, type PathOptions } from "../../../src/index.ts";
import { withFurther } from "../../support/sample.ts";
import { chain, MASQUERADE, problem, SERVER } from "./labs.ts";

const check = (source: string, options: Partial<PathOptions> = {}): PathCheck =>
  createLab({ source }).check({ from: "app", to: `${SERVER}:80`, ...options });
const UDP = { to: `${SERVER}:53/udp` };
/** A keepalive timer of 10 s, which can run a little late, and a timeout of 30 s. */
const TUNNEL_SEC = expect.toBeOneOf([40, 41]);

test("a rate limit is neither a fault nor a limit on open connections", () => {
  const rule = "srv$ iptables -A INPUT -p tcp --syn -m recent";
  const { verdict, path } = check(
    chain([`${rule} --set`, `${rule} --update --seconds 30 --hitcount 6 -j REJECT`]),
  );
  expect(verdict).toBe("true");
  expect(path).toMatchObject({ connections: { machine: "app" }, rate: { machine: "srv", measured: true } });
  expect(path!.rate!.perSecond).toBeCloseTo(5 / 30, 1);
});

test("a connection holds its NAT port for three round trips, even if a closed one holds none", () => {
  const rule = "r1$ iptables -t nat -A POSTROUTING -o eth1 -p tcp -j SNAT --to 10.2.0.2:20000-20039";
  const { verdict, path } = check(chain([rule]).replace("---", "---\nprofile: docker-29"), { minRate: 450 });
  expect(verdict).toBe("false");
  expect(path!.rate).toMatchObject({ machine: "r1", measured: true });
  expect(path!.rate!.perSecond).toBeLessThan(450);
  expect(path!.rate!.perSecond).toBeGreaterThan(40 / (6 * 0.02));
});

test("finds a backend that fails and gets few of the connections", () => {
  const rule =
    "r1$ iptables -t nat -A PREROUTING -m statistic --mode random --probability 0.02 -j DNAT --to 10.3.0.81";
  const result = check(chain([rule, "srv2$ iptables -A INPUT -j DROP"]));
  expect(result).toMatchObject({ verdict: "false", path: { backends: ["srv:80"] } });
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
])("from %s, a tunnel lasts for WireGuard's last keepalive and the NAT's timeout", (from, to, idle) => {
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
    lab.wait("100s");
    lab.shell("srv", `(sleep ${seconds}; echo late) | nc -l -p 82 &`);
    return lab.shell("app", "sleep 0.01; timeout 90 nc -d 10.99.0.2 82").stdout.includes("late");
  };
  expect([39, 43].map(arrives)).toEqual([true, false]);
});

const CONTAINER = ["n1$ docker run -d --name cc --network app alpine sleep 600"];
const NODE = "192.168.1.11:8080";

test.each(
  withFurther(
    [
      [
        "idle-connection-reset",
        "n1/cc",
        "db:5432",
        { idle: { clientFirst: { seconds: 900, netns: "lb-app" } } },
      ],
      [
        "idle-cloud-gateway",
        "n1",
        "db:5432",
        { idle: { clientFirst: { seconds: 350, machine: "gw", symptom: "reset" } } },
      ],
      ["half-closed-connection", "n1/cc", "report:80", { halfClosed: { seconds: 60, netns: "lb-app" } }],
      ["ipv6-client-hidden", "client", "[2001:db8:1::11]:8080", { clientAddress: { kept: false } }],
      ["conntrack-full", "client", NODE, { connections: { count: 50, machine: "n1" } }],
    ],
    [["client-address-lost", "client", NODE, { clientAddress: { kept: false } }]],
  ),
)("finds the limit in %s", (name, from, to, path) => {
  expect(check(problem(name, from === "n1/cc" ? CONTAINER : []), { from, to }).path).toMatchObject(path);
});

test.each(
  withFurther(
    [
      ["hairpin-nat", "laptop", "203.0.113.1:80", "hairpin"],
      ["localhost-hangs", "n1", "[::1]:8080", "no-listener"],
      ["forward-policy-drop", "client", NODE, "firewall"],
      ["stateful-firewall", "client", "10.1.0.10:8080", "firewall"],
      ["address-overlap", "near", "10.0.0.11:8080", "subnet-overlap"],
      ["neighbour-discovery-blocked", "client", "[2001:db8:1::11]:80", "firewall"],
      ["kube-vxlan-dropped", "n1/pod-client", "web:80", "firewall"],
      ["kube-local-traffic-policy", "client", "192.168.1.11:30080", "no-backend"],
    ],
    [
      ["mtu-black-hole", "n1/ctr-shell.1", "web:80", "mtu"],
      ["vmware-checksum-offload", "client", NODE, "bad-checksum"],
    ],
  ),
)("finds the fault in %s", (name, from, to, code) => {
  const { verdict, causes } = check(problem(name), { from, to });
  expect([verdict, causes[0]?.code]).toEqual(["false", code]);
});

test("a named namespace fragments and loses its state under its own name", () => {
  const source = chain([
    "r2$ ip netns add gw; ip link add v up type veth peer name v netns gw; ip addr add 10.8.0.1/24 dev v",
    "r2$ ip -n gw link set v up; ip -n gw addr add 10.8.0.2/24 dev v; ip -n gw route add default via 10.8.0.1 mtu 1400",
    `r2$ ip netns exec gw sh -c 'sysctl -w net.ipv4.ip_forward=1; iptables -t nat -A PREROUTING -j DNAT --to ${SERVER}; iptables -t nat -A POSTROUTING -j MASQUERADE'`,
    `r2$ ${MASQUERADE}`,
  ]);
  const { path } = check(source, { to: "10.8.0.2:53/udp" });
  expect(path!.largeTransfer.fragmentedBy).toContain("r2/gw");
  expect(path!.stateLoss.map(({ machine, netns }) => [machine, netns]).sort()).toEqual([
    ["r2", undefined],
    ["r2", "gw"],
  ]);
});

test("the namespaces of a swarm node lose their state together", () => {
  const { path } = check(clusterLab("swarm", 2, false), { from: "client", to: ENTRANCE });
  expect(new Set(path!.stateLoss.map(({ netns }) => netns))).toEqual(new Set([undefined]));
});
