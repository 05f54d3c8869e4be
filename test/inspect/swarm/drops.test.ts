/** Packets that end at Docker's own rules, in a tunnel, or in a subnet of Docker that hides a host. */

import { expect, test } from "vitest";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import type { Failure } from "../../../src/inspect/failure/failure.ts";
import { cleartextFault } from "../../../src/inspect/swarm/causes/docker-rules.ts";
import { isolationFault } from "../../../src/inspect/swarm/causes/isolation.ts";
import { internalNetworkFault, otherNetworkFault } from "../../../src/inspect/swarm/causes/other-network.ts";
import {
  overlapFault,
  overlapOf,
  routedOverlapOf,
  spareSubnet,
} from "../../../src/inspect/swarm/causes/overlap.ts";
import { overlayStateFault } from "../../../src/inspect/swarm/causes/overlay-state.ts";
import { swarmDiagnosis } from "../../../src/inspect/swarm/diagnosis.ts";
import { overlaysOf } from "../../../src/inspect/swarm/intent/overlays.ts";
import { encryptsVni, markRules } from "../../../src/inspect/swarm/ipsec-rules.ts";
import { containersOn } from "../../../src/inspect/swarm/state.ts";
import { attachmentsIn } from "../../../src/lab/network/underlay.ts";
import { dockerdOf } from "../../../src/swarm/dockerd/dockerd.ts";
import { ENCRYPTION_MARK } from "../../../src/swarm/profile/firewall-rules.ts";
import { startCluster } from "../../support/cluster.ts";
import { hostOf, ip } from "../../support/labs.ts";
import { failureOf } from "../cause-table.ts";
import { connect, expectFaults, inside } from "../rules/faults.ts";
import { type Change, set, variantsOf } from "../rules/variants.ts";

const live = startCluster({
  overlay: "--opt encrypted",
  commands: [
    "n1$ docker network create --subnet 10.5.0.0/24 own; docker network create --subnet 10.6.0.0/24 --internal -o com.docker.network.bridge.enable_icc=false --label 'a=b c' idle",
    "n1$ docker run -d --name one --network own whoami; docker run -d --name two --network own whoami; sleep 1",
  ],
});
const { lab } = live;
const { given, lost, testDetector, testFault, testValue } = variantsOf(live);
const nodes = lab.orchestrators.nodes();
const host = hostOf(lab, "n1");
const [WEB, ONE] = ["ctr-web", "one"].map((name) => inside(lab, "n1", name));
const peer = overlaysOf(nodes)[1].endpoints.find(
  ({ node, ns }) => node.name === "n2" && ns.name.startsWith("ctr-"),
)!;
const TO_PEER = `${WEB} ${connect(formatIp(peer.ip))}`;
const exempt = (name: string): Change => [
  `n1$ sysctl -w net.ipv4.conf.${name}.disable_xfrm=1`,
  `n1$ sysctl -w net.ipv4.conf.${name}.disable_xfrm=0`,
];
const OTHER_MARKS: Change[] = [
  "n1$ iptables -t mangle -A OUTPUT -j CONNMARK --save-mark",
  [
    "n1$ nft 'add table ip vpn; add chain ip vpn out { type route hook output priority 0; }; add rule ip vpn out ct mark set 7'",
    "n1$ nft delete table ip vpn",
  ],
];
const cleartext = given([exempt("eth0")], () => failureOf(live, TO_PEER));
const [markRule] = markRules(nodes[0]);

testDetector("cleartext VXLAN", cleartextFault, [
  ["has no known reason", "overlay-state on n1", cleartext],
  ["comes from a host without IPsec", /conf.all.disable_xfrm is 1/, cleartext, exempt("all")],
  [
    "is not due to rules that mark the connection",
    /conf.eth0.disable_xfrm is 1/,
    TO_PEER,
    exempt("eth0"),
    ...OTHER_MARKS,
  ],
  ["comes from no node", "firewall on n2", { ...cleartext, nodes: [nodes[1]] }],
  ["has another port than the policy", "firewall on n1", cleartext, set(cleartext.wire, { dport: 7789 })],
  [
    "has another destination than the policy",
    /lacks Docker's IPsec policy/,
    cleartext,
    set(cleartext.wire, { daddr: ip("192.168.1.13") }),
  ],
  [
    "is not what the rule marks",
    /lacks the rule in mangle OUTPUT/,
    cleartext,
    set(markRule, { matches: [] }),
  ],
  [
    "is not the subject of the user's rule",
    "",
    `client$ ${connect("n1")}`,
    "n1$ iptables -I INPUT -s 192.168.1.2 -m policy --dir in --pol none -j DROP",
  ],
]);

const marking = (chain: string) =>
  `n1$ iptables -t mangle -A ${chain} -m bpf --bytecode '3,21 0 1 4098,6 0 0 1,6 0 0 0' -j MARK --set-mark ${ENCRYPTION_MARK}`;

testValue("the encrypted VNIs", () => [4096, 4097, 4098].filter((vni) => encryptsVni(nodes[0], vni)), [
  ["are in u32 and BPF matches", [4097, 4098], marking("OUTPUT")],
  ["are only in OUTPUT", [4097], marking("INPUT")],
]);

const inTunnel = (reason: Failure["reason"], port = 4789) =>
  lost(reason, [`n1 10.0.1.98 10.0.1.99:${port}`], { protocol: "udp", isTunnel: true });

testDetector("a tunnel", overlayStateFault, [
  ["expects the sender elsewhere", "overlay-state on n1", inTunnel("VXLAN_WRONG_VTEP")],
  ["has no remote", /^n1 has no forwarding \(FDB\) entry for 10.0.1.99\n/, inTunnel("VXLAN_NO_REMOTE")],
  ["has no socket", /does not have that overlay network/, inTunnel("NO_SOCKET")],
  ["is not the swarm's", "", inTunnel("NO_SOCKET", 8472)],
]);

const TO_TWO = `${ONE} ${connect("10.5.0.3")}`;

testDetector("a DROP rule", isolationFault, [
  ["of a task is the user's", "", TO_PEER, `${WEB} iptables -I OUTPUT -p tcp -j DROP`],
  [
    "of a container outside the mesh is the user's",
    "",
    TO_TWO,
    `${ONE} iptables -I OUTPUT -s 10.5.0.2 -p tcp -j DROP`,
  ],
  [
    "within a bridge turns icc off",
    /\(icc\) is off.*$/,
    TO_TWO,
    "n1$ b=br-$(docker network ls -qf name=own); iptables -I FORWARD -i $b -o $b -j DROP",
  ],
  ["within all bridges is the user's", "", TO_TWO, "n1$ iptables -I FORWARD -i br-+ -o br-+ -j DROP"],
  [
    "for routed packets is the user's",
    "",
    `${ONE} ${connect("192.168.1.2")}`,
    "n1$ iptables -I FORWARD -i br-+ -o eth0 -j DROP",
  ],
  [
    "in DOCKER with other matches is the user's",
    "",
    TO_TWO,
    "n1$ iptables -I DOCKER -i br-+ -o br-+ -j DROP",
  ],
  [
    "in DOCKER closes an unpublished port",
    /Call a published port at the host's address, or .*=nat-unprotected$/,
    `client$ ${connect("10.5.0.3")}`,
    "client$ ip route add 10.5.0.3 via 192.168.1.11",
    "n1$ iptables -I DOCKER ! -i br-+ -o br-+ -j DROP",
  ],
  [
    "in the raw table of a host without Docker is the user's",
    "",
    `n1$ ${connect("client")}`,
    "client$ iptables -t raw -I PREROUTING ! -i lo -d 192.168.1.2 -j DROP",
  ],
]);

const route = (text: string) => `n2$ ip route add ${text}`;

testValue("a spare subnet", () => spareSubnet(lab, 24), [
  ["avoids a routed network", "10.201.0.0/24", route("10.200.0.0/16 via 192.168.1.2")],
  [
    "avoids a tunnel's network",
    "10.201.0.0/24",
    "n2$ ip link add wg0 up type wireguard",
    route("10.200.0.0/16 dev wg0"),
  ],
  [
    "ignores a black hole and a summary route",
    "10.200.0.0/24",
    route("blackhole 10.200.0.0/16"),
    route("10.0.0.0/8 via 192.168.1.2"),
  ],
]);

const [client] = attachmentsIn(hostOf(lab, "client"));

test("a bridge network is created again, with its own containers", () => {
  const [own, idle] = ["10.5.0", "10.6.0"].map((subnet) => {
    const bridge = attachmentsIn(host).find(({ addr }) => addr === ip(`${subnet}.1`))!;
    return overlapOf(lab, bridge, { ...client, addr: bridge.addr });
  });
  expectFaults({ ...own, message: own.message.replace(/br-\w+/, "br-*") }, "subnet-overlap on n1");
  expect(idle.remedies.map(({ disruption }) => disruption)).toEqual([undefined]);
  expect(idle.remedies[0].steps[1].line).toBe(
    "docker network create --internal --subnet 10.200.0.0/24 --opt com.docker.network.bridge.enable_icc=false --label 'a=b c' idle",
  );
});

testFault(
  "an overlay",
  () =>
    routedOverlapOf(
      lab,
      { machine: "n1", addr: ip("10.0.1.1"), prefixLen: 24, vni: 4097 },
      "n2",
      "10.0.0.0/16",
    ),
  [["has no name without a manager", "subnet-overlap on n2", set(lab.machine("n1"), { isOn: false })]],
);

const FROM_CLIENT = lost(
  "IP_RPFILTER",
  ["client", "n1/gone", "n1"].map((at) => `${at} 192.168.1.2 192.168.1.11:80`),
);

testDetector("docker0", overlapFault, [
  [
    "has the client's address, which no route fixes",
    /of docker0 on n1 overlaps segment site1.*$/,
    FROM_CLIENT,
    "n1$ ip addr add 192.168.1.2/16 dev docker0",
  ],
  ["has a wider subnet than the client", "", FROM_CLIENT, "n1$ ip addr add 192.168.0.1/16 dev docker0"],
]);

testDetector("a container calls", otherNetworkFault, [
  ["an overlay", /is in the network app/, lost("NEIGH_FAILED", [`n1/one 10.5.0.2 ${formatIp(peer.ip)}:80`])],
  ["docker_gwbridge", "", lost("NEIGH_FAILED", ["n1/one 10.5.0.2 172.18.0.3:80"])],
]);

const web = containersOn(lab, "n1").find(({ name }) => name.startsWith("web"))!;
const INTERNAL = dockerdOf(lab.machine("n1"))!.controller.networks.map((one) => set(one, { internal: true }));

testFault("a task", () => internalNetworkFault(lab, web.ns!, client.addr), [
  ["on internal networks cannot join the bridge", /only on internal networks.*$/, ...INTERNAL],
  ["has no network", "", set(web, { networkNames: [] })],
]);

test("a node behind an unknown NAT has no control paths", () => {
  const counts = [false, true].map(
    (isTranslated) => swarmDiagnosis(lab).controlPaths!([nodes[0], { ...nodes[1], isTranslated }]).length,
  );
  expect(counts.map(Boolean)).toEqual([true, false]);
});
