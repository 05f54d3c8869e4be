/** The conditions under which kube-proxy's rules get the blame. The pod `web` runs on n2, and `db` beside it. */

import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { type Failure, fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { ClusterState, type NodeState } from "../../../src/inspect/kubernetes/causes/cluster-state.ts";
import { controlPlaneFault } from "../../../src/inspect/kubernetes/causes/control-plane.ts";
import {
  emptyFault,
  endpointFault,
  serviceFault,
  unroutedServiceFault,
} from "../../../src/inspect/kubernetes/causes/services.ts";
import { controlPaths } from "../../../src/inspect/kubernetes/control-paths.ts";
import { checkEndpoints, strangerFault, unprogrammedFault } from "../../../src/inspect/kubernetes/intent.ts";
import { kubernetesModuleNeeds } from "../../../src/inspect/kubernetes/module-needs.ts";
import { ProxyCache } from "../../../src/kube/proxy/cache.ts";
import { servicePorts } from "../../../src/kube/proxy/service-ports.ts";
import { builtCluster } from "../../../src/lab/kubernetes/built.ts";
import { ip } from "../../support/labs.ts";
import { inside } from "../rules/faults.ts";
import { type Change, EMPTY_DUMP, set, variantsOf } from "../rules/variants.ts";
import { pod, service, startNodes } from "./objects.ts";

const live = startNodes(
  2,
  "",
  pod("web", "n2"),
  pod("db", "n2"),
  service(
    "web",
    "app: web",
    "nodePort: 30080",
    "type: NodePort, clusterIP: 10.96.0.80, externalIPs: [203.0.113.80]",
  ),
  service("db", "app: db", "protocol: UDP", "clusterIP: 10.96.0.81"),
);
const { lab } = live;
const { given, hop, lost, dumped, testDetector, testFault, testValue } = variantsOf(live);
const cluster = builtCluster(lab)!;
const state = new ClusterState(lab, lab.orchestrators.nodes());
const [n1, n2] = state.nodes;
const webOn = ({ frontends }: NodeState, kind = "cluster-ip") =>
  frontends.find((one) => one.service === "default/web" && one.kind === kind)!;
const web = cluster.pods.find(({ name }) => name === "web")!;

const DUMPS = state.nodes.map((node) => set(node, { dump: EMPTY_DUMP }));
const NAMELESS = n1.frontends.map((one) => set(one, { service: "" }));
const IPVS: Change[] = ["n1$ ip link add kube-ipvs0 type dummy", "n1$ ipvsadm -A -t 10.96.0.9:80"];
const NFTABLES: Change = ["n1$ nft add table ip kube-proxy", "n1$ nft delete table ip kube-proxy"];
const stale = (name: string) => set(cluster.nodeOf(name)!, { knownNetwork: undefined });
const noRules = (node: NodeState) => set(node, { frontends: [], frontendAt: new Map() });
const to = (target: string) => `n1 192.168.1.2 ${target}`;
const refused = (target: string) => lost("NO_SOCKET", [to(target)]);
const droppedIn = (chain: string, target: string) =>
  lost("NETFILTER_DROP", [hop(to(target), { kind: "route" }, { kind: "drop" })], {
    fate: { table: "filter", chain },
  });
const datagram = (endpoint: string, ...kinds: ("ipvs" | "tunnel" | "conntrack")[]) =>
  lost("NETFILTER_DROP", [hop(to(`10.96.0.81:80 ${endpoint}`), ...kinds.map((kind) => ({ kind })))], {
    protocol: "udp",
  });
const BYPASSED = /^The request does not reach kube-proxy's rules on n1/;

testDetector("a request", (failure) => serviceFault(state, failure), [
  [
    "is outside the source ranges",
    /default\/web do not include the client 192.168.1.2, .*\n.*\["192.168.1.2\/32"\]/,
    droppedIn("KUBE-PROXY-FIREWALL", "203.0.113.80:80"),
  ],
  [
    "is outside those of nftables",
    /^The loadBalancerSourceRanges.*tcp$/,
    droppedIn("firewall-check", "203.0.113.80:80"),
    ...DUMPS,
  ],
  ["for a cluster IP has no source ranges", BYPASSED, droppedIn("KUBE-PROXY-FIREWALL", "10.96.0.80:80")],
  ["meets the user's chain", "", droppedIn("my-firewall-in", "203.0.113.80:80")],
  ["is dropped before any decision", "", lost("PKT_TOO_BIG", [hop(to("10.96.0.80:80"), { kind: "drop" })])],
  ["finds a node port closed", BYPASSED, refused("127.0.0.1:30080")],
  ["finds it closed with nftables", BYPASSED, refused("192.168.1.11:30080"), NFTABLES],
  ["finds it closed with IPVS", "", refused("192.168.1.11:30080"), ...IPVS],
  ["calls localhost with IPVS", "no-listener on n1", refused("127.0.0.1:30080"), ...IPVS, ...NAMELESS],
  [
    "meets kube-proxy's filter with IPVS",
    /^The IP sets of n1 lack/,
    droppedIn("KUBE-IPVS-FILTER", "10.96.0.80:80"),
    ...IPVS,
  ],
  [
    "follows an entry for an old port",
    /^A stale conntrack.* to 10.244.1.3:81, which/,
    datagram("10.244.1.3:81"),
  ],
  [
    "follows an old entry into a new tunnel",
    "nat-no-mapping on n1",
    datagram("10.244.1.9:80", "tunnel", "conntrack"),
  ],
  ["follows a current entry", "", datagram("10.244.1.3:80")],
  ["creates its entry", "", datagram("10.244.1.9:80", "conntrack")],
  ["is scheduled by IPVS", "", datagram("10.244.1.9:80", "ipvs")],
  [
    "needs rules that a peer has",
    /^n1 lacks the rules of a Service\. /,
    refused("192.168.1.11:30080"),
    noRules(n1),
  ],
  [
    "needs rules that no node has",
    "no-backend on n1",
    refused("10.96.0.80:80"),
    noRules(n1),
    noRules(n2),
    stale("n1"),
  ],
  [
    "has the wrong port",
    /belongs to a Service, which has only 80\/tcp. kube-proxy does not forward 81\/tcp$/,
    refused("10.96.0.80:81"),
    ...NAMELESS,
  ],
  ["is redirected by the user", "", refused("10.96.0.80:81 10.96.0.80:82")],
  [
    "is for a host among the cluster IPs",
    "",
    refused("10.96.0.99:80"),
    "gw$ ip addr add 10.96.0.99/32 dev eth0",
  ],
  ["reaches a closed port", /has the targetPort 81/, refused("10.96.0.80:80 10.244.1.2:81")],
  [
    "is passed on by ServiceLB",
    "",
    refused("10.96.0.80:80 10.244.1.2:81"),
    set(web, { namespace: "kube-system", owner: "DaemonSet/svclb-traefik" }),
  ],
]);

const FROM_CLIENT = ["client 192.168.1.2 203.0.113.80:80"];
const UNROUTED = lost("NEIGH_FAILED", FROM_CLIENT);

testDetector("an external IP", (failure) => unroutedServiceFault(state, failure), [
  [
    "is routed to a node with endpoints",
    /via 192.168.1.12$/,
    UNROUTED,
    set(webOn(n1, "external"), { lacks: "local-endpoints" }),
  ],
  [
    "has no neighbour of the node on its path",
    /client does not route/,
    UNROUTED,
    set(n1, { address: ip("10.9.9.9") }),
  ],
  [
    "has a silent gateway",
    "",
    lost("NEIGH_FAILED", FROM_CLIENT, { fate: { nextHop: "192.168.1.1", hopAddr: ip("192.168.1.1") } }),
  ],
  ["is filtered", "", lost("NETFILTER_DROP", FROM_CLIENT)],
  ["is in no rule", "", UNROUTED, noRules(n1), noRules(n2)],
  ["belongs to a machine", "", UNROUTED, "gw$ ip addr add 203.0.113.80/32 dev eth0"],
]);

const own = webOn(n1);

testFault(
  "a frontend is empty",
  () => given([set(own, { endpoints: [], lacks: own.lacks ?? "endpoints" })], () => emptyFault(n1, own)),
  [
    ["on one node with IPVS", "no-backend on n1", ...IPVS, ...NAMELESS, ...DUMPS],
    ["on all nodes with IPVS", "no-backend on n1", ...IPVS, ...NAMELESS, ...DUMPS, noRules(n2)],
    ["although a pod is ready", /has endpoints, but none in the rules of n1/, noRules(n2)],
    ["except on a stale node", /80\/tcp\. Use a node/, set(own, { lacks: "local-endpoints" }), stale("n2")],
  ],
);

const listening = (address: string) => dumped("n2", { sockets: `tcp LISTEN 0 128 ${address}:81 0.0.0.0:*` });

testFault("the pod of an endpoint", () => endpointFault(n1, own, { address: ip("10.244.1.2"), port: 81 }), [
  ["has unknown sockets", "", dumped("n2")],
  ["listens on its address", "", listening("10.244.1.2")],
  ["listens on localhost", /listens only on 127.0.0.1:81\/tcp, 80\/tcp$/, listening("127.0.0.1")],
  ["has no manifest to patch", /listens on 80\/tcp$/, ...DUMPS],
  ["is terminating", "no-listener on n2", set(web, { isTerminating: true })],
  [
    "redirects only its own requests",
    /listens on 80/,
    `${inside(lab, "n2", "pod-web")} iptables -t nat -A OUTPUT -p tcp -j REDIRECT --to-ports 80`,
  ],
  [
    "redirects to the same port",
    /listens on 80/,
    `${inside(lab, "n2", "pod-web")} iptables -t nat -A PREROUTING -p tcp -j REDIRECT`,
  ],
]);

const leadsTo = (...hosts: number[]) =>
  set(own, { endpoints: hosts.map((host) => ({ ...own.endpoints[0], address: ip(`10.244.1.${host}`) })) });
const UNLABELLED = set(own, { labels: undefined });
const [port] = servicePorts(cluster.services.find((one) => one.service.metadata.name === "web")!, n1);

testFault("the endpoints of n1", () => checkEndpoints([n1]).findings.map(({ cause }) => cause), [
  ["lack a pod", /^n1 sends no request for the Service default\/web to n2\/pod-web\. /, leadsTo(9)],
  ["need no remote pod with a policy Local", "", leadsTo(9), set(port, { isInternalLocal: true })],
  ["need no pod with hints", "", leadsTo(9), set(port.endpoints[0], { hints: {} as never })],
  ["have no second voter", "", leadsTo(2, 3), UNLABELLED, ...DUMPS],
]);

testValue(
  "two dumps disagree",
  () =>
    given([leadsTo(2, 3), UNLABELLED, ...DUMPS], () =>
      checkEndpoints([n1, n2]).doubts.map(({ what, remedy }) => `${what}: ${remedy}`),
    ),
  [
    [
      "about endpoints",
      [
        "the nodes disagree about the endpoints of the Service default/web: compare their rules with `kubectl get endpointslices`",
      ],
    ],
    ["about the frontend itself", [], noRules(n2)],
  ],
);

const AT_DB = refused("10.96.0.80:80 10.244.1.3:80");

testDetector("a pod of another Service", (failure) => strangerFault(state, failure, true), [
  ["gets the request", /to n2\/pod-db, outside that Service/, AT_DB, leadsTo(2, 3), ...NAMELESS],
  ["gets other requests", "", refused("10.96.0.80:80 10.244.1.2:80"), leadsTo(2, 3)],
  ["is in no other frontend", "", AT_DB, leadsTo(2, 3), ...NAMELESS, set(n1, { frontends: [own] })],
  ["has half of the votes", "", AT_DB, leadsTo(2, 3), UNLABELLED, ...DUMPS],
]);

testFault("a dump has no Services", () => given([...DUMPS, noRules(n1)], () => unprogrammedFault(n1)), [
  ["unlike its peer", /that n2 has/],
  ["like its peer", "", noRules(n2)],
]);

testValue(
  "a node needs modules",
  () => kubernetesModuleNeeds(lab, n1.member, [n1.member, n2.member]).flatMap(({ modules }) => modules),
  [
    ["not for IPVS after a fallback to iptables", ["vxlan"], "n2$ ip link add kube-ipvs0 type dummy"],
    ["not for VXLAN with WireGuard", [], "n1$ ip link add flannel-wg type dummy", dumped("n1")],
  ],
);

testValue(
  "a missing vxlan module on n2 explains a refusal of n1",
  () => kubernetesModuleNeeds(lab, n2.member, [n1.member, n2.member])[0].explains(refused("10.96.0.80:80")),
  [
    ["if the pod waits there", true, set(web, { containers: [] })],
    ["not if it runs", false],
  ],
);

const [first, second] = cluster.nodes;
const UNSERVED = refused("10.96.0.80:80");
const NO_ENDPOINTS = [
  set(cluster, {
    services: cluster.services.map((one) => ({ ...one, slices: [], cache: new ProxyCache("") })),
  }),
  set(web, { isLost: true }),
];
const FROZEN = [set(second.machine, { isFrozen: true }), set(second, { isReady: false })];
const silent = (...daemons: string[]) =>
  set(cluster.plane, {
    problemOf: (_, daemon) => (daemons.includes(daemon) ? "its connection timed out" : null),
  });
const rootedAt = (sport: number): Failure => ({
  ...UNSERVED,
  controlFault: () => ({
    ...fault("firewall", objectAt("n2", "node"), "A rule drops it"),
    trails: [{ connection: { sport } }] as never,
  }),
});
const MEMBER = set(cluster, { members: [second] });

testDetector("the control plane", (failure) => controlPlaneFault(state, failure), [
  ["has lost a frozen node", "link-down on n2", UNSERVED, ...NO_ENDPOINTS, ...FROZEN],
  ["has not noticed that yet", "", UNSERVED, ...NO_ENDPOINTS, FROZEN[0]],
  [
    "has another node for a pending pod",
    "",
    UNSERVED,
    ...NO_ENDPOINTS,
    silent("kubelet"),
    set(second, { isReady: false }),
    set(web, { nodeName: null }),
    set(web.spec, { nodeName: undefined }),
  ],
  ["is innocent if the request was translated", "", AT_DB, ...NO_ENDPOINTS, ...FROZEN],
  [
    "has lost a node whose NIC is down",
    /eth0 of n2 is down\. n2 cannot renew.*\n.* up; lab\$ wait 2s$/,
    UNSERVED,
    ...NO_ENDPOINTS,
    silent("kubelet"),
    set(second.nic, { isUp: false }),
  ],
  ["is out of reach for an unknown reason", "no-backend on n1", UNSERVED, stale("n1")],
  ["waits for kube-proxy to retry", "no-backend on n1", UNSERVED, stale("n1"), silent("kube-proxy")],
  ["has changed only other Services", "", UNSERVED, stale("n1"), set(first, { services: cluster.services })],
  ["still has the chosen endpoint", "", refused("10.96.0.80:80 10.244.1.2:80"), stale("n1")],
  ["is behind a firewall", /^A rule drops it\. The rules of n1/, rootedAt(40000), stale("n1"), MEMBER],
  ["seems to be the client", /^The rules of n1/, rootedAt(6443), stale("n1"), MEMBER],
]);

testValue(
  "the paths to the control plane",
  () => controlPaths(cluster).map(({ node, address, port }) => `${node.name} ${formatIp(address)}:${port}`),
  [
    ["of a worker", ["n1 192.168.1.12:6443"], MEMBER],
    ["of a stopped worker", [], MEMBER, set(first, { isUp: false })],
    [
      "of members",
      ["n1 192.168.1.12:6443", "n1 10.9.9.9:2380", "n2 192.168.1.11:6443", "n2 192.168.1.11:2380"],
      set(cluster, { members: [first, second] }),
      set(second, { peerAddress: ip("10.9.9.9") }),
    ],
  ],
);
