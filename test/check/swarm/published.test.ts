/** The published ports and UDP flows of a node with IPv6, and the calls of a network with many containers. */

import { expect, test } from "vitest";
import { serviceCalls } from "../../../src/check/swarm/calls.ts";
import { checkSwarm } from "../../../src/check/swarm/check-swarm.ts";
import { usableNetworks } from "../../../src/check/swarm/networks.ts";
import { ip4Of, publishedOn } from "../../../src/check/swarm/published.ts";
import { checkSources } from "../../../src/check/swarm/sources.ts";
import { checkFlows } from "../../../src/check/swarm/stale-flows.ts";
import { formatIp, type IpFamily } from "../../../src/engine/wire/ip-address.ts";
import { intendedNetworks } from "../../../src/inspect/swarm/intent/intent.ts";
import { overlaysOf } from "../../../src/inspect/swarm/intent/overlays.ts";
import { namespaceOf } from "../../../src/lab/network/underlay.ts";
import { listen } from "../../../src/search/exchange/exchange.ts";
import { groupBy } from "../../../src/util/group-by.ts";
import { startCluster } from "../../support/cluster.ts";
import { changed, hostOf, ip, paused } from "../../support/labs.ts";
import { placeName, routeOfCall } from "../calls/call-text.ts";
import { swarmCheck } from "./swarm-check.ts";

const { lab } = paused(
  startCluster({
    nodes: 1,
    settings: { profile: "docker-29" },
    segments: { site1: { subnet6: "fd01::/64" } },
    machines: { n1: { site1: { address: "192.168.1.11", address6: "fd01::11" } } },
    commands: [
      "n1$ docker run -d --name single -p 81:80 -p 53:53/udp whoami",
      "n1$ docker service create -d --name idle --replicas 0 -p 82:80 whoami",
      "n1$ docker network create -d overlay --opt encrypted apart; docker service create -d --name never --network apart --constraint node.role==worker whoami",
      ...["bb", "cc"].map((name) => `n1$ docker run -d --name ${name} --network app alpine sleep 9999`),
      "lab$ wait 3s",
    ],
  }),
);
const nodes = lab.orchestrators.nodes();
const networks = () => intendedNetworks(lab, overlaysOf(nodes));
const published = (family: IpFamily, node = nodes[0]) =>
  publishedOn(
    swarmCheck({ lab, nodes, family }),
    [node],
    networks().find(({ isIngress }) => isIngress),
  );

test("docker-proxy serves the host-mode ports over IPv6, and a service without a task is a doubt", () => {
  const { publishedPorts, relays, doubts } = published(6);
  expect(
    publishedPorts
      .map(({ what, address, servers, maxConnections }) => [
        what,
        formatIp(address),
        placeName(servers[0]),
        maxConnections,
      ])
      .sort(),
  ).toEqual(["53/udp", "81/tcp"].map((port) => [`${port} (host-mode port over IPv6)`, "fd01::11", "n1", 1]));
  expect([relays, doubts]).toMatchObject([[], [{ what: expect.stringContaining("service idle") }]]);
});

test.each([
  ["192.168.1.11", "192.168.1.11", undefined],
  ["fd01::11", "192.168.1.11", undefined],
  ["203.0.113.1", "192.168.1.11", undefined],
  ["10.9.0.1", "10.9.0.1", "192.168.1.11"],
])(
  "a node that advertises %s is called at %s, and its mesh from outside at %s",
  (advertised, called, outer) => {
    const { publishedPorts } = changed(
      lab,
      "n1$ ip link add gre1 up type gre remote 192.168.1.2; ip addr add 10.9.0.1/24 dev gre1",
      () => published(4, { ...nodes[0], address: ip(advertised) }),
    );
    const addresses = Object.fromEntries(
      publishedPorts.map(({ port, address, outerAddress }) => [port, [address, outerAddress]]),
    );
    expect(addresses).toEqual({
      30080: [ip(called), outer && ip(outer)],
      81: [ip(called), undefined],
      53: [ip(called), undefined],
    });
  },
);

test("the IPv4 address is that of the advertised interface", () => {
  expect(["fd01::11", "fd02::11", "10.9.0.1"].map((one) => ip4Of({ ...nodes[0], address: ip(one) }))).toEqual(
    [ip("192.168.1.11"), undefined, ip("10.9.0.1")],
  );
});

test("a network is usable only where the constraints of its services allow", () => {
  expect(
    usableNetworks(lab, nodes, overlaysOf(nodes)).map((one) => [one.isEncrypted, one.nodes.length]),
  ).toEqual([
    [false, 1],
    [false, 1],
    [true, 0],
  ]);
});

test.each([
  [5353, "DNAT --to 172.17.0.3", 1],
  [32768, "DNAT --to 172.17.0.3", 0],
  [5353, "ACCEPT", 0],
])("a flow from the closed port %i that once met %s gives %i faults", (port, target, count) => {
  const lines = [
    `n1$ iptables -t nat -I PREROUTING -j ${target}; iptables -I FORWARD -j ACCEPT`,
    `client$ echo a | nc -u -w 1 -p ${port} 192.168.1.11 53; true`,
    "n1$ iptables -t nat -D PREROUTING 1",
  ];
  expect(changed(lab, lines, () => checkFlows(lab, nodes, []).findings.length)).toBe(count);
});

test("beyond 150 pairs the containers take turns, unless one has rules of its own", () => {
  const task = namespaceOf(lab, "n1", "ctr-web.n1")!;
  const counts = (ports: number, ...lines: string[]) =>
    changed(lab, lines, () => {
      for (let i = 1; i < ports; i++) listen(task, "tcp", 1000 + i);
      const calls = serviceCalls(lab, networks(), []).filter(
        ({ servers, protocol }) => servers[0] === task && protocol === "tcp",
      );
      return groupBy(calls, ({ from }) => from.name).map(({ length }) => length);
    });
  // Three containers call the ports of web, and two further targets.
  expect(counts(48)).toEqual([48, 48, 48]);
  expect(counts(51, `n1$ nsenter --net=${task.path} iptables -A OUTPUT -p udp -j DROP`)).toEqual([
    51, 17, 17,
  ]);
});

test.each<[IpFamily, string, string]>([
  [4, "n1$ iptables -t nat -F DOCKER", "81/tcp (published port)"],
  [6, "n1$ true", "81/tcp (published port over IPv6)"],
])("over IPv%i, docker-proxy relays a port of the mesh to the ingress sandbox", (family, line, what) => {
  const ingress = networks().find(({ isIngress }) => isIngress)!;
  const web = ingress.services.find(({ name }) => name === "web")!;
  const services = [{ ...web, ports: [{ ...web.ports[0], publishedPort: 81 }] }];
  const { publishedPorts, relays } = changed(lab, line, () =>
    publishedOn(swarmCheck({ lab, nodes, family }), nodes, { ...ingress, services }),
  );
  const cut = [line, "n1$ ip addr flush dev docker_gwbridge"];
  expect(
    changed(lab, cut, () => publishedOn(swarmCheck({ lab, nodes, family }), nodes, { ...ingress, services }))
      .relays.length,
  ).toBe(0);
  expect(
    publishedPorts.filter(({ port }) => port === 81).map((one) => [one.what, placeName(one.servers[0])]),
  ).toEqual([[what, "n1"]]);
  expect(relays.map((one) => [one.duty, routeOfCall(one), formatIp(one.address), one.what])).toEqual([
    ["published-ports", "n1 > web@n1 81/tcp", "172.18.0.2", "81/tcp (published port, behind docker-proxy)"],
  ]);
});

test.each([
  ["DOCKER -p tcp --dport 90", ["90/tcp (host-mode port over IPv6)"]],
  ["DOCKER -d fd01::12 -p tcp --dport 90", []],
  ["PREROUTING -p tcp --dport 90", []],
  ["DOCKER -p tcp", []],
  ["DOCKER", []],
])("DNAT in `%s` publishes %j without docker-proxy", (match, expected) => {
  const { publishedPorts } = changed(lab, `n1$ ip6tables -t nat -A ${match} -j DNAT --to fd02::2`, () =>
    published(6),
  );
  expect(
    publishedPorts.filter(({ servers }) => !servers.includes(hostOf(lab, "n1"))).map(({ what }) => what),
  ).toEqual(expected);
});

test("a node without an IPv4 address leaves its published ports open", () => {
  const { doubts, workload } = changed(lab, "n1$ ip -4 addr flush dev eth0", () =>
    checkSwarm(lab, [{ ...nodes[0], address: ip("fd01::11") }]),
  );
  expect(doubts.map(({ what, remedy }) => `${what}; ${remedy}`)).toEqual([
    "n1 has no IPv4 address on the interface that it advertises, so published ports were not checked; send a request to each port",
    "the service idle has no running task behind its published ports; start a task, or remove the service",
  ]);
  expect(workload!.publishedPorts.length).toBe(0);
});

test("a rule for UDP selects only the clients of UDP ports", () => {
  const line = "n1$ iptables -I DOCKER-USER -s 10.9.0.1 -p udp -j DROP";
  expect(changed(lab, line, () => checkSources(lab, nodes)).warnings).toEqual([
    expect.stringContaining("clients of 53/udp by"),
  ]);
});

test("a flow from a random port is a fault while that port is open", () => {
  const lines = [
    "n1$ iptables -t nat -I PREROUTING -j DNAT --to 172.17.0.3; iptables -I FORWARD -j ACCEPT",
    "client$ echo a | nc -u -w 1 -p 40000 192.168.1.11 53; true",
  ];
  changed(lab, lines, () => {
    listen(hostOf(lab, "client"), "udp", 40000);
    expect(checkFlows(lab, nodes, []).findings.map(({ problem }) => problem)).toEqual([
      "a UDP flow for 192.168.1.11:53 still leads to 172.17.0.3",
    ]);
  });
});

test.each([
  ["", true],
  ["web", false],
])("the port of the service %j without tasks is called: %s", (name, expected) => {
  const ingress = networks().find(({ isIngress }) => isIngress)!;
  const web = ingress.services.find((one) => one.name === "web")!;
  const services = [{ ...web, name, tasks: [], ports: [{ ...web.ports[0], publishedPort: 99 }] }];
  expect(
    publishedOn(swarmCheck({ lab, nodes, family: 4 }), nodes, { ...ingress, services }).publishedPorts.some(
      ({ port }) => port === 99,
    ),
  ).toBe(expected);
});
