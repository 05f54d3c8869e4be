/** Which differences from the intended state count, and which requests they explain. `web` runs on both nodes, and `api` on n2. */

import { expect, test } from "vitest";
import { vethPeer } from "../../../src/engine/drivers/veth.ts";
import { formatMac } from "../../../src/engine/wire/address.ts";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { type Fault, fault } from "../../../src/inspect/failure/failure.ts";
import { objectAt } from "../../../src/inspect/failure/object.ts";
import { intendedStateFault, portMtuFault } from "../../../src/inspect/swarm/causes/intended-state.ts";
import { Balancer } from "../../../src/inspect/swarm/intent/balancer.ts";
import { Coverage } from "../../../src/inspect/swarm/intent/coverage.ts";
import { dumpedServices } from "../../../src/inspect/swarm/intent/dumped-services.ts";
import { absentPeers, checkEntries, unknownEndpoints } from "../../../src/inspect/swarm/intent/entries.ts";
import { hostPortsOf, wrongDnatFault } from "../../../src/inspect/swarm/intent/host-ports.ts";
import {
  type IntendedNetwork,
  intendedNetworks,
  type Promises,
} from "../../../src/inspect/swarm/intent/intent.ts";
import { endpointText, overlaysOf } from "../../../src/inspect/swarm/intent/overlays.ts";
import { checkOffer, checkRealServers, offersOf } from "../../../src/inspect/swarm/intent/real-servers.ts";
import {
  balancerRulesFault,
  resolverPorts,
  resolverRulesFault,
} from "../../../src/inspect/swarm/intent/sandbox-rules.ts";
import { dockerdOf } from "../../../src/swarm/dockerd/dockerd.ts";
import { startCluster } from "../../support/cluster.ts";
import { hostOf, ip } from "../../support/labs.ts";
import { connect, inside, namespaceAt } from "../rules/faults.ts";
import { type Change, set, variantsOf } from "../rules/variants.ts";

const live = startCluster({
  commands: [
    "n1$ docker service create -d --name api --network app --constraint node.hostname==n2 -p 81:80 -p 81:53/udp -p mode=host,published=83,target=80 whoami",
    "n1$ docker run -d --name one -p 192.168.1.11:7001:80 whoami; sleep 4",
  ],
});
const { lab } = live;
const { given, hop, lost, dumped, testDetector, testFault, testValue } = variantsOf(live);
const nodes = lab.orchestrators.nodes();
const networks = () => intendedNetworks(lab, overlaysOf(nodes));
const [ingress, app] = networks();
const [web, api] = app.services;
const [task] = api.tasks;
const [VIP, TASK, CLIENT, BALANCER] = [api.vip, task.ip, web.tasks[0].ip, app.balancers[0].endpoint.ip].map(
  (one) => formatIp(one),
);
const MARK = app.balancers[0].markOf(api.vip);
const MAC = formatMac(task.dev.addrHi, task.dev.addrLo);
const [LB, OVERLAY, INGRESS] = ["lb-app", "ovl-app", "ingress_sbox"].map((name) => inside(lab, "n1", name));
const API = inside(lab, "n2", "ctr-api");

const server = (address: string): readonly [string, string] => [
  `${LB} ipvsadm -a -f ${MARK} -r ${address}:0 -m`,
  `${LB} ipvsadm -d -f ${MARK} -r ${address}:0`,
];
const NO_SERVER: Change = [server(TASK)[1], server(TASK)[0]];
const NO_SERVICE: Change[] = [
  NO_SERVER,
  [`${LB} ipvsadm -D -f ${MARK}`, `${LB} ipvsadm -A -f ${MARK} -s rr`],
];
const NO_MARK = `${LB} iptables -t mangle -D INPUT -d ${VIP} -j MARK --set-mark ${MARK}`;
const NO_FDB = `${OVERLAY} bridge fdb del ${MAC} dev vxlan0 dst 192.168.1.12 self`;
const NO_NEIGHBOUR = `${OVERLAY} ip neigh del ${TASK} lladdr ${MAC} dev vxlan0`;
const DIRECT = `${API} ip addr add ${VIP}/32 dev ${task.dev.name}`;
const marking = (rule: string) => `${INGRESS} iptables -t mangle -A PREROUTING ${rule}`;
const flushed = (at: string, table: string): Change => [
  `${at} sh -c 'iptables-save -t ${table} >/tmp/${table}; iptables -t ${table} -F'`,
  `${at} iptables-restore /tmp/${table}`,
];

/** Checks the first frontend of `api` on n1. */
function offerCause(network: IntendedNetwork): Fault | null {
  const balancer = new Balancer(network.balancers[0].endpoint);
  return (
    checkOffer(lab, offersOf(network, balancer).find(({ service }) => service === network.services[1])!)
      ?.cause ?? null
  );
}

testFault("a VIP", () => offerCause(app), [
  ["needs direct routing", /wrong forwarding method, Masq\n.* -g -w 1\n/, DIRECT],
  ["may lead to a container without a name", "", server(CLIENT), set(app, { owners: new Map() })],
  ["needs no IPVS service without tasks", "", ...NO_SERVICE, set(api, { tasks: [] })],
  [
    "has no name",
    /has no MARK rule for the VIP [\d.]+\n/,
    NO_MARK,
    set(api, { name: "" }),
    set(app, { owners: new Map() }),
  ],
  [
    "cannot take the IPVS service of another",
    /has no IPVS service/,
    NO_MARK,
    `${LB} iptables -t mangle -A INPUT -d 10.0.1.99 -j MARK --set-mark ${MARK}`,
  ],
]);

const NO_TASK_IN_IPVS = [flushed(INGRESS, "mangle"), set(ingress.services[1], { tasks: [task] })];

testFault("a published port", () => offerCause(ingress), [
  [
    "has an unknown mark",
    "overlay-state on n1",
    marking("-p tcp --dport 81 -j LOG"),
    marking("-p tcp --dport 81 -j MARK --set-mark 7"),
  ],
  [
    "is not the subject of other rules",
    "",
    marking("-p tcp -j MARK --set-mark 7"),
    marking("-p udp --dport 81 -j MARK --set-mark 7"),
  ],
  ["has no IPVS service", /no IPVS service for the port 81\/tcp of api\nn1\$ systemctl/, ...NO_TASK_IN_IPVS],
  [
    "could not be published",
    "",
    ...NO_TASK_IN_IPVS,
    set(dockerdOf(lab.machine("n1"))!.controller.ingressPorts, { errors: new Map([["tcp/81", "in use"]]) }),
  ],
]);

testFault(
  "the ports of a service",
  () => checkRealServers(lab, ingress, ingress.balancers[0]).map(({ cause }) => cause),
  [
    [
      "share one finding",
      /^.*81\/tcp of api.*\n.*\n.*$/,
      set(ingress.services[1], { tasks: [...ingress.services[1].tasks, task] }),
    ],
  ],
);

const TO_VIP = `n1/ctr-web ${CLIENT} ${VIP}:80`;
const balanced = (target: string, source = BALANCER) =>
  lost("NO_SOCKET", [TO_VIP, hop(`n1/lb-app ${CLIENT} ${VIP}:80 ${target}:80 ${source}`, { kind: "ipvs" })]);
const [TO_TASK, AT_TASK] = ["n1/ctr-web", "n2/ctr-api"].map((at) => `${at} ${CLIENT} ${TASK}:80`);
const EARLY = [{ ...hop(TO_TASK), timeNs: 0 }];
const MESH_TASK = formatIp(ingress.services[1].tasks[0].ip);
const DATAGRAM = lost(
  "NO_SOCKET",
  [
    hop(`n1/ingress_sbox 192.168.1.2 172.18.0.2:81 ${MESH_TASK}:81 10.0.0.2`, { kind: "ipvs" }),
    `n2/ctr-api 10.0.0.2 ${MESH_TASK}:81`,
  ],
  { protocol: "udp" },
);

testDetector("a request", intendedStateFault, [
  ["ends before the load balancer", "", lost("NETFILTER_DROP", [TO_VIP]), NO_SERVER],
  ["misses an intact load balancer", "", lost("NEIGH_FAILED", [TO_VIP])],
  ["is not scheduled", /sends no request/, balanced(VIP), NO_SERVER],
  ["has a mark without an IPVS service", /has no IPVS service .* \(FWM/, balanced(VIP), ...NO_SERVICE],
  ["goes to the right one of two servers", "", balanced(TASK), server("10.0.1.99")],
  ["needs no SNAT with direct routing", "", balanced(TASK, CLIENT), DIRECT, NO_SERVER, flushed(LB, "nat")],
  ["misses the rules for UDP", "firewall on n2", DATAGRAM, flushed(API, "nat"), flushed(API, "filter")],
  ["precedes gossip", "overlay-state on n1", lost("NEIGH_FAILED", EARLY)],
  ["precedes it, and fails otherwise", "", lost("NETFILTER_DROP", EARLY)],
  ["follows gossip", "", lost("NEIGH_FAILED", [TO_TASK])],
  [
    "needs other entries",
    "",
    lost("NETFILTER_DROP", [`n1/ctr-web ${CLIENT} ${formatIp(web.tasks[1].ip)}:80`]),
    NO_FDB,
  ],
  ["has arrived", "", lost("NO_SOCKET", [TO_TASK, AT_TASK]), NO_FDB],
  [
    "has arrived for another MAC address",
    /stale MAC address/,
    lost("OTHERHOST", [TO_TASK, AT_TASK]),
    NO_NEIGHBOUR,
    `${OVERLAY} ip neigh add ${TASK} lladdr 06${MAC.slice(2)} dev vxlan0`,
  ],
  [
    "passes a dump without routes",
    "",
    balanced(VIP),
    NO_SERVER,
    dumped("n1", { ipvs: "", neigh: "", fdb: "" }),
  ],
  [
    "needs a VXLAN device that has left its bridge",
    "link-down on n1",
    lost("NEIGH_FAILED", [TO_TASK]),
    set(app.overlay.parts[0].tunnel, { master: null }),
  ],
]);

testDetector("a port's MTU", portMtuFault, [
  ["is large enough", "", lost("PKT_TOO_BIG", [`n1/ovl-app ${CLIENT} ${TASK}:80`])],
]);

testValue("n1 does not know a task", () => unknownEndpoints(app.overlay.parts[0], [task]).length, [
  ["unless it has an FDB entry", 0, NO_NEIGHBOUR],
  ["unless it has a neighbour", 0, NO_FDB],
  [
    "whose neighbour is on the bridge",
    1,
    NO_FDB,
    NO_NEIGHBOUR,
    `${OVERLAY} ip neigh add ${TASK} lladdr ${MAC} dev br0`,
  ],
  ["whose MAC address differs", 1, NO_NEIGHBOUR, set(task.dev, { addrHi: 0x0642 })],
]);

testFault(
  "a neighbour",
  () => checkEntries(lab, app.overlay, app.overlay.parts[0]).map(({ cause }) => cause),
  [
    [
      "on the bridge does not count",
      /has no neighbour/,
      NO_NEIGHBOUR,
      `${OVERLAY} ip neigh add ${TASK} lladdr ${MAC} dev br0`,
    ],
  ],
);

const elsewhere = (mac: string) => `${OVERLAY} bridge fdb add ${mac} dev vxlan0 dst 192.168.1.77 self`;

testValue("an unknown VTEP is an absent peer", () => absentPeers(app.overlay, nodes), [
  ["for an unknown endpoint", [ip("192.168.1.77")], elsewhere(`06${MAC.slice(2)}`)],
  ["not for a known one", [], NO_FDB, elsewhere(MAC)],
]);

const NO_ADDRESS = `${API} ip addr del ${TASK}/24 dev ${task.dev.name}`;

testValue("a task is an endpoint", () => overlaysOf(nodes)[1].endpoints.some(({ dev }) => dev === task.dev), [
  ["without its address", true, NO_ADDRESS],
  ["unless it is also down", false, NO_ADDRESS, set(task.dev, { isUp: false })],
  ["unless its MAC address is also not Docker's", false, NO_ADDRESS, set(task.dev, { addrHi: 0x0642 })],
  ["unless its MAC address is of another subnet", false, NO_ADDRESS, set(task.dev, { addrLo: 1 })],
  ["outside the bridge", true, set(vethPeer(task.dev)!, { master: null })],
  ["not in another bridge", false, set(vethPeer(task.dev)!, { master: hostOf(lab, "n2").device("docker0") })],
]);

const portsOfApi = ({ services }: Promises) =>
  services
    .find(({ name }) => name === "api")!
    .ports.map(({ publishedPort, protocol, targetPort }) => `${publishedPort}/${protocol} ${targetPort}`)
    .sort();

test("the mesh lacks ports in host mode", () =>
  expect(portsOfApi(ingress)).toEqual(["81/tcp 80", "81/udp 53"]));

testValue("the elected target ports", () => portsOfApi(dumpedServices(ingress)), [
  [
    "are those accepted for each protocol",
    ["81/tcp 80", "81/udp 53"],
    flushed(API, "nat"),
    `${API} iptables -A INPUT -p tcp -j ACCEPT`,
  ],
  [
    "are unknown if two are accepted",
    ["81/tcp 0", "81/udp 53"],
    flushed(API, "nat"),
    `${API} iptables -A INPUT -p tcp --dport 9 -j ACCEPT`,
  ],
]);

testValue(
  "n1 alone elects",
  () =>
    dumpedServices({ ...app, balancers: [new Balancer(app.balancers[0].endpoint)] })
      .services.map(({ name, tasks }) => `${name}:${tasks.length}`)
      .sort(),
  [
    ["the remaining service for an empty VIP", ["api:1", "web:2"], NO_SERVER],
    ["none for a VIP without a mark", [":0", "web:2"], NO_SERVER, NO_MARK],
    [
      "none for a VIP whose task is on an absent node",
      [":0", "web:2"],
      NO_SERVER,
      server("10.0.1.99"),
      elsewhere("02:42:0a:00:01:63"),
      `${OVERLAY} ip neigh add 10.0.1.99 lladdr 02:42:0a:00:01:63 dev vxlan0`,
    ],
    [
      "no load balancer as a task",
      [":1", ":2"],
      server(BALANCER),
      set(app, { owners: new Map([[app.balancers[0].endpoint, ""]]) }),
    ],
  ],
);

const { ns: resolver } = task;
const ports = resolverPorts(lab, resolver)!;
const query = (target: string, ns = resolver) =>
  resolverRulesFault(lab, ns, hop(`n2/ctr-api 127.0.0.1 ${target}`))?.code;

test("only a query that misses the embedded DNS server needs its rules", () => {
  const targets = [`127.0.0.11:${ports.udp}`, `127.0.0.11:${ports.tcp}`, `127.0.0.1:${ports.udp}`];
  expect(given([flushed(API, "nat")], () => targets.map((one) => query(one)))).toEqual([
    undefined,
    undefined,
    "dns",
  ]);
  expect(query("127.0.0.11:53", hostOf(lab, "n2"))).toBeUndefined();
});

test("the fix for a namespace without the table creates no built-in chain", () => {
  const found = balancerRulesFault(lab, { ...app.balancers[0].endpoint, ns: app.overlay.parts[0].ns });
  expect(found!.remedies[0].steps.map(({ line }) => line)).toEqual([
    expect.stringContaining("-I POSTROUTING"),
  ]);
});

const SOCKETS = [
  "udp UNCONN 0 0 127.0.0.1:1 *:*",
  "udp UNCONN 0 0 127.0.0.11:2 *:*",
  "tcp LISTEN 0 0 127.0.0.11:3 *:*",
];

testValue("the ports of the embedded DNS server in a dump", () => resolverPorts(lab, hostOf(lab, "n2")), [
  ["are its sockets", { udp: 2, tcp: 3 }, dumped("n2", { sockets: SOCKETS.join("\n") })],
  ["include TCP", null, dumped("n2", { sockets: SOCKETS[1] })],
  ["include UDP", null, dumped("n2", { sockets: SOCKETS[2] })],
]);

const ONE = namespaceAt(lab, "n1", "one");

testValue(
  "the ports of a dumped host",
  () =>
    hostPortsOf(lab, lab.machine("n1"))
      .map(
        ({ publishedPort, protocol, ns, targetPort }) =>
          `${publishedPort}/${protocol} ${ns.name}:${targetPort}`,
      )
      .filter((text) => text.startsWith("70")),
  [
    [
      "are those that Docker lists",
      ["7002/tcp one:90"],
      dumped(
        "n1",
        {},
        {
          containers: `${ONE.path} a /one\n/run/gone b /two`,
          published: "one 0.0.0.0:7002->90/tcp\ntwo 0.0.0.0:7003->90/tcp",
        },
      ),
    ],
    [
      "are else in its rules",
      ["7002/udp one:7002", "7001/tcp one:80"],
      "n1$ iptables -t nat -A DOCKER -p udp --dport 7002 -j DNAT --to 172.17.0.2",
      marking("-p tcp --dport 7003 -j LOG"),
      dumped("n1"),
    ],
  ],
);

test("blocked gossip is not a fault of the cluster's state", () => {
  const root = { ...fault("firewall", objectAt("n2", "node"), "A rule drops gossip"), trails: [] };
  const found = intendedStateFault({ ...lost("NEIGH_FAILED", EARLY), controlFault: () => root })!;
  expect([found.code, found.isFromCluster]).toEqual(["firewall", undefined]);
});

test("one of three nodes does not elect a task without a name", () => {
  const { services } = given([server(CLIENT)], () => {
    const balancers = [0, 1, 1].map((i) => new Balancer(app.balancers[i].endpoint));
    return dumpedServices({ ...app, balancers, owners: new Map() });
  });
  expect(services.find(({ vip }) => vip === api.vip)!.tasks.map(endpointText)).toEqual([
    `${TASK} (n2/ctr-api.1)`,
  ]);
});

const dnat = (target: string) =>
  `n1$ iptables -t nat -I PREROUTING -s 192.168.1.2 -p tcp -j DNAT --to ${target}`;

testDetector(
  "a DNAT rule leaves published ports alone",
  ({ request }) => wrongDnatFault(lab, request.hops[1], "tcp"),
  [
    [
      "on another address of the host",
      "",
      `client$ ${connect("192.168.1.99", 7001)}`,
      "n1$ ip addr add 192.168.1.99/32 dev eth0",
      dnat("172.17.0.2:9"),
    ],
    [
      "for another host",
      "",
      `client$ ${connect("10.9.9.9", 81)}`,
      "client$ ip route add 10.9.9.9 via 192.168.1.11",
      dnat("172.17.0.2:9"),
    ],
    ["if it leads to a program of the host", "", `client$ ${connect("n1", 7001)}`, dnat("192.168.1.11:9")],
  ],
);

test("dumps that lack the same section share a doubt", () => {
  const dumps = nodes.map(({ name }) => dumped(name, {}, {}, { xfrm: "ip failed" }));
  expect(given(dumps, () => new Coverage(lab, nodes).doubts())).toContainEqual(
    expect.objectContaining({
      what: "IPsec policies (ip failed) are not in the dumps of n1, n2, so they were not examined",
      remedy: "build the encrypted network in a lab file",
    }),
  );
});
