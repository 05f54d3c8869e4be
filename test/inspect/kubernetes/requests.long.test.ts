/** The cause of a request after one change to the kernels of a cluster. The pod `cli` runs on n1, and `web` on n2. */

import { describe, expect, test } from "vitest";
import type { Failure } from "../../../src/inspect/failure/failure.ts";
import { portMtuFault } from "../../../src/inspect/kubernetes/causes/bridge.ts";
import { ClusterState } from "../../../src/inspect/kubernetes/causes/cluster-state.ts";
import { fitFlannel, misledEntryFaults } from "../../../src/inspect/kubernetes/causes/flannel.ts";
import { sharedEndpointFault } from "../../../src/inspect/kubernetes/causes/shared-endpoint.ts";
import { checkEndpoints, isLeftover, unprogrammedFault } from "../../../src/inspect/kubernetes/intent.ts";
import { builtCluster } from "../../../src/lab/kubernetes/built.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { changed, dumpsOf, ip, paused, startDumps } from "../../support/labs.ts";
import { connect, expectFaults, faultsAfter, inside, type Row, remedyText } from "../rules/faults.ts";
import { set, variantsOf } from "../rules/variants.ts";
import { pod, service, startNodes } from "./objects.ts";

const WEB = [
  pod("web", "n2"),
  service(
    "web",
    "app: web",
    "nodePort: 30080",
    "type: NodePort, clusterIP: 10.96.0.80, externalIPs: [203.0.113.80]",
  ),
];
const built = startNodes(3, "", ...WEB, pod("cli", "n1"), pod("near", "n2"), service("cli", "app: cli"));
const dumped = paused(startDumps(dumpsOf(built, "n1", "n2", "n3")));
paused(built);
const stateOf = ({ lab }: LiveLab) => new ClusterState(lab, lab.orchestrators.nodes());

const CLI = inside(built.lab, "n1", "pod-cli");
const IN_WEB = inside(built.lab, "n2", "pod-web");
const TO_WEB = `${CLI} ${connect("10.96.0.80")}`;
const FROM_NEAR = `${inside(built.lab, "n2", "pod-near")} ${connect("10.96.0.80")}`;
const PORT = "$(ip -br link show master cni0 | head -1 | cut -d@ -f1)";
const MAC = "$(ip neigh show 10.244.1.0 | cut -d' ' -f5)";
const NO_FDB = `n1$ bridge fdb del ${MAC} dev flannel.1`;
const NO_NEIGHBOUR = "n1$ ip neigh del 10.244.1.0 dev flannel.1";
const NO_ROUTE = "n1$ ip route del 10.244.1.0/24";
const vtep = (address: string) => `n1$ bridge fdb replace ${MAC} dev flannel.1 dst ${address}`;
const chain = (name: string, kind: string) =>
  `$(iptables -t nat -S | grep 'default/${name} ->' | grep -o 'KUBE-${kind}-[0-9A-Z]*')`;
const endpoint = (address: string) =>
  `n1$ iptables -t nat -R ${chain("web", "SEP")} 2 -p tcp -j DNAT --to ${address}:80`;

test.for<Row>([
  ["nothing is wrong", "", TO_WEB],
  ["flannel.1 is deleted", "overlay-state on n2", "n2$ ip link del flannel.1", TO_WEB],
  ["flannel.1 is down", "link-down on n1", "n1$ ip link set flannel.1 down", TO_WEB],
  ["the route and the neighbour are lost", "no-route on n1", NO_ROUTE, NO_NEIGHBOUR, TO_WEB],
  ["the route back is lost", "no-route on n2", "n2$ ip route del 10.244.0.0/24", TO_WEB],
  [
    "the route leads to another node",
    "no-route on n1",
    "n1$ ip route replace 10.244.1.0/24 via 10.244.9.0 dev flannel.1 onlink",
    TO_WEB,
  ],
  ["a narrower route wins", "no-route on n1", "n1$ ip route add 10.244.1.0/25 via 192.168.1.1", TO_WEB],
  [
    "flannel has another lease",
    "overlay-state on n2",
    NO_ROUTE,
    "n2$ ip addr add 10.244.7.0/32 dev flannel.1; ip addr del 10.244.1.0/32 dev flannel.1",
    TO_WEB,
  ],
  ["the FDB entry is lost", "overlay-state on n1", NO_FDB, TO_WEB],
  ["both entries are lost", "overlay-state on n1", NO_FDB, NO_NEIGHBOUR, TO_WEB],
  ["the FDB entry is stale", "overlay-state on n1", vtep("192.168.1.2"), TO_WEB],
  [
    "a direct route meets a firewall",
    "firewall on n1",
    "n1$ ip route replace 10.244.1.0/24 via 192.168.1.12; iptables -I FORWARD -o eth0 -j DROP",
    TO_WEB,
  ],
  [
    "a node forwards no client",
    "firewall on n2",
    "n2$ iptables -I FORWARD -j DROP",
    `client$ ${connect("n2", 30080)}`,
  ],
  ["a rule closes one port", "firewall on n2", "n2$ iptables -I FORWARD -p tcp --dport 80 -j DROP", TO_WEB],
  [
    "a segment has the pods' subnet",
    "subnet-overlap on n1",
    NO_ROUTE,
    "n1$ ip addr add 10.244.1.99/24 dev eth0",
    TO_WEB,
  ],
  ["cni0 is deleted", "link-down on n2", "n2$ ip link del cni0", TO_WEB],
  [
    "bridge netfilter is off",
    "bridge-netfilter on n2",
    "n2$ sysctl -w net.bridge.bridge-nf-call-iptables=0",
    FROM_NEAR,
  ],
  [
    "hairpin mode is off",
    "hairpin on n2",
    `n2$ bridge link set dev ${PORT} hairpin off`,
    `${IN_WEB} ${connect("10.96.0.80")}`,
  ],
  ["a pod has lost its address", "no-neighbour on n2", `${IN_WEB} ip addr flush dev eth0`, TO_WEB],
  ["a rule precedes kube-proxy's", "firewall on n1", "n1$ iptables -t nat -I PREROUTING -j ACCEPT", TO_WEB],
  [
    "a rule drops before NAT",
    "firewall on n1",
    "n1$ iptables -t raw -I PREROUTING -d 10.96.0.80 -j DROP",
    TO_WEB,
  ],
  ["a request is not tracked", "firewall on n1", "n1$ iptables -t raw -I PREROUTING -j NOTRACK", TO_WEB],
  ["a cluster IP is pinged", "no-listener on n1", `${CLI} ping -c 1 -W 1 10.96.0.80`],
  ["no Service has the address", "no-backend on n1", `${CLI} ${connect("10.96.0.81")}`],
  ["a port of a node is closed", "no-listener on n2", `${CLI} ${connect("192.168.1.12", 81)}`],
  ["an external IP has no route", "no-route on client", `client$ ${connect("203.0.113.80")}`],
])("%s", ([, cause, ...lines]) => expectFaults(faultsAfter(built, lines), cause));

const policy = (prefix: string) =>
  `n1$ ip route add ${prefix} via 192.168.1.13 table 7; ip rule add lookup 7`;
const N3_DROPS = "n3$ sysctl -w net.ipv4.ip_forward=0";

test.for<Row>([
  ["a policy rule takes a wider range", "no-route on n1", policy("10.0.0.0/8"), N3_DROPS, TO_WEB],
  ["a policy rule takes the pod network", "no-route on n1", policy("10.244.0.0/16"), N3_DROPS, TO_WEB],
  [
    "flannel.1 has a new MAC address",
    "overlay-state on n2",
    ...["n1", "n3"].map(
      (peer) =>
        `${peer}$ ip neigh replace 10.244.1.0 lladdr 02:00:00:00:00:99 dev flannel.1; bridge fdb add 02:00:00:00:00:99 dev flannel.1 dst 192.168.1.12`,
    ),
    TO_WEB,
  ],
  [
    "flannel.1 has another VNI",
    "overlay-state on n2",
    "n2$ ip link del flannel.1; ip link add flannel.1 up type vxlan id 2 dstport 8472 local 192.168.1.12 dev eth0",
    TO_WEB,
  ],
  ["a Service's rule is lost", "firewall on n1", `n1$ iptables -t nat -F ${chain("web", "SEP")}`, TO_WEB],
  [
    "flannel's rules are lost",
    "firewall on n2",
    "n2$ iptables -P FORWARD DROP; iptables -F FLANNEL-FWD",
    TO_WEB,
  ],
])("in dumps, %s", ([, cause, ...lines]) => expectFaults(faultsAfter(dumped, lines), cause));

describe("with nftables and WireGuard", () => {
  const live = paused(startNodes(2, "proxy: nftables, flannel: wireguard", ...WEB));
  const request = `client$ ${connect("n1", 30080)}`;

  test.for<Row>([
    ["localhost has no node ports", "no-listener on n1", `n1$ ${connect("127.0.0.1", 30080)}`],
    ["the route is lost", "no-route on n1", "n1$ ip route del 10.244.0.0/16", request],
    ["the route back is lost", "no-route on n2", "n2$ ip route del 10.244.0.0/16", request],
  ])("%s", ([, cause, ...lines]) => expectFaults(faultsAfter(live, lines), cause));

  const { lost, testDetector } = variantsOf(live);
  const [first, second] = builtCluster(live.lab)!.nodes;
  const state = stateOf(live);
  const SHARED = set(first.lease, { publicIp: second.lease.publicIp });
  const waiting = (
    stop: object = {},
    reason: Failure["reason"] = "WIREGUARD_NO_SESSION",
    machine = "n1",
  ): Failure => ({
    ...lost(reason, [`${machine} 10.244.0.2 10.244.1.2:80`]),
    packet: {
      path: {
        stops: [{ at: { name: "flannel-wg" }, outgoing: true, ends: { daddr: ip("10.244.1.2") }, ...stop }],
      },
    } as never,
  });

  testDetector("a shared endpoint", (failure) => sharedEndpointFault(state, failure), [
    ["gets no session", "nat-no-mapping on n1", waiting(), SHARED],
    ["is not shared", "", waiting()],
    ["is that of other nodes", "", waiting(), SHARED, set(first, { name: "n3" })],
    ["the packet has arrived", "", waiting({}, ""), SHARED],
    ["the machine is no node", "", waiting({}, "WIREGUARD_NO_SESSION", "client"), SHARED],
    ["the packet is incoming", "", waiting({ outgoing: false }), SHARED],
    ["the packet is in another tunnel", "", waiting({ at: { name: "wg0" } }), SHARED],
    ["no peer has the address", "", waiting({ ends: { daddr: ip("10.244.9.2") } }), SHARED],
  ]);
});

describe.each([
  ["a lab", built],
  ["dumps", dumped],
])("the tables of %s", (_, live) => {
  const readAfter = <T>(line: string, read: (state: ClusterState) => T) =>
    changed(live.lab, line, () => read(stateOf(live)));
  const inDumps = (cause: string) => (live === dumped ? cause : "");

  test.each([
    [
      "one more endpoint",
      `n1$ iptables -t nat -I ${chain("web", "SVC")} -m statistic --mode random --probability 0.1 -j ${chain("cli", "SEP")}`,
    ],
    ["another endpoint", endpoint("10.244.1.3")],
  ])("have %s", (_, line) => {
    const { findings, doubts } = readAfter(line, (state) => checkEndpoints(state.nodes));
    expect(doubts).toEqual([]);
    expect(findings).toMatchObject([{ ends: ["n1"], problem: "10.96.0.80:80/tcp has the wrong endpoints" }]);
    expectFaults(findings[0].cause, "no-backend on n1");
  });

  test.each([
    ["192.168.1.77", inDumps("overlay-state on n1")],
    ["203.0.113.7", ""],
  ])("have the VTEP %s", (address, cause) => {
    expectFaults(
      readAfter(vtep(address), (state) => misledEntryFaults(state.nodes[0])),
      cause,
    );
  });

  test("have no Service on one node", () => {
    const faults = readAfter("n3$ iptables -t nat -F", (state) =>
      state.nodes.flatMap((node) => unprogrammedFault(node) ?? []),
    );
    expectFaults(faults, inDumps("no-backend on n3"));
  });

  test("show which frontend is left over", () => {
    const state = stateOf(live);
    const port = state.nodes[0].frontends.find(({ kind }) => kind === "node-port")!;
    const changes = [{}, { port: 1 }, { port: 1, service: "default/new" }, { port: 1, portName: "new" }];
    expect(changes.map((change) => isLeftover(state, { ...port, ...change }))).toEqual([
      false,
      true,
      live === built,
      live === built,
    ]);
  });
});

test("the port of a pod needs the pod's MTU", () => {
  const faults = changed(built.lab, `n2$ ip link set ${PORT} mtu 1449`, () =>
    stateOf(built).nodes[1].pods.flatMap((one) => portMtuFault(one) ?? []),
  );
  expectFaults(faults, "mtu on n2");
});

test("only flannel's VNI is fitted to a path MTU", () => {
  expect(fitFlannel(stateOf(built), 2, 1400)).toBeNull();
  expect(fitFlannel(stateOf(built), 1, 1400)!.remedies.map(remedyText).join()).toMatchSnapshot();
});
