/** The two labs of each detector. The causes are model-labelled. */
import { LABS } from "./labs.ts";

/** A lab whose cause the detector must find, that cause, and a similar lab that fails for another reason. */
type Row = readonly [finds: string, cause: string, ignores: string];

export const ROWS: Readonly<Record<string, Row>> = {
  kernelModuleFault: [
    "a node cannot load IPVS",
    "kernel-module on server",
    "a port is published on 127.0.0.1 only",
  ],
  recordedFault: [
    "a benchmark fills the conntrack table",
    "conntrack-full on server",
    "the router does not masquerade",
  ],
  mtuFault: [
    "a forward chain does not accept related packets",
    "mtu on fw",
    "an uplink's routing table lacks the LAN",
  ],
  overlappingSitesFault: [
    "two sites have one subnet",
    "subnet-overlap on left",
    "the router does not masquerade",
  ],
  arpFluxFault: [
    "a real server answers ARP for the virtual IP",
    "no-neighbour on web",
    "a real server lacks the virtual IP",
  ],
  duplicateAddressFault: [
    "two machines have the same address",
    "no-neighbour on n3",
    "a port is published on 127.0.0.1 only",
  ],
  missingVipFault: [
    "a real server lacks the virtual IP",
    "no-route on laptop",
    "persistence keeps a drained server",
  ],
  macvlanFault: ["a macvlan container calls its host", "no-neighbour on n1", "docker0 has lost its address"],
  downBridgeFault: [
    "docker_gwbridge is down",
    "link-down on n1",
    "ingress_sbox is no port of docker_gwbridge",
  ],
  staleEntryFault: [
    "a UDP flow sticks to a removed pod",
    "nat-no-mapping on gw",
    "the link of a known neighbour is down",
  ],
  untrackedFault: [
    "NOTRACK for a published port",
    "firewall on n1",
    "iptables -t nat -F removes a container's port",
  ],
  ipvsUntrackedFault: [
    "IPVS bypasses its SNAT rule",
    "nat-no-mapping on gw",
    "the router masquerades on the wrong interface",
  ],
  choiceFault: [
    "the reply to a port forward takes the other uplink",
    "hairpin on rb",
    "a catch-all DNAT rule captures outbound requests",
  ],
  lostCallFault: [
    "the call of a tunnel's peer is lost",
    "no-listener on gw",
    "an IPsec gateway has lost its states",
  ],
  wireguardFault: [
    "a WireGuard peer gets a new public address",
    "link-down on ra",
    "WireGuard's route is missing on one gateway",
  ],
  ipsecFault: [
    "an IPsec gateway lacks its fwd policy",
    "firewall on rb",
    "ESP is closed on an IPsec gateway",
  ],
  ipTunnelFault: [
    "a GRE tunnel has the peer's old address",
    "link-down on rb",
    "a GRE tunnel, and a server that drops ICMP",
  ],
  vxlanFault: [
    "a VXLAN device listens on the kernel's default port",
    "link-down on server",
    "a VLAN is configured on one host only",
  ],
  nodeAddressFault: ["kube-nodes-behind-nat", "node-address on n2", "the jump to KUBE-SERVICES is lost"],
  unmasqueradedFault: [
    "a script does not masquerade",
    "nat-no-mapping on host",
    "a script lacks a route to its own subnet",
  ],
  sourceNatFault: [
    "the router masquerades on the wrong interface",
    "nat-no-mapping on gw",
    "IPVS bypasses its SNAT rule",
  ],
  gatewayFault: [
    "a host behind an AWS NAT gateway is called from outside",
    "nat-no-mapping on gw",
    "a port forward points at the node's old address",
  ],
  lostStateFault: [
    "a firewall has forgotten a connection",
    "nat-expired on client",
    "a stateful firewall on an IPVS director",
  ],
  untranslatedFault: ["segment-out-of-window", "nat-no-mapping on n1", "kube-segment-out-of-window"],
  natFault: [
    "an nftables port forward without hairpin NAT",
    "hairpin on gw",
    "persistence keeps a drained server",
  ],
  strayForwardFault: [
    "a router forwards gossip to an unused address",
    "nat-no-mapping on router",
    "a router forwards gossip to another port",
  ],
  wrongPortFault: [
    "a router forwards gossip to another port",
    "nat-no-mapping on router",
    "a router forwards gossip to an unused address",
  ],
  firewallFault: [
    "a port forward lacks its FORWARD rule",
    "firewall on gw",
    "a port forward points at the node's old address",
  ],
  checksumFault: [
    "an agent cannot reach its manager across VMware NICs",
    "bad-checksum on n1",
    "NOTRACK for a published port",
  ],
  emptyVirtualServerFault: [
    "keepalived has removed the only real server",
    "no-backend on gw",
    "a real server lacks the virtual IP",
  ],
  removedServerFault: [
    "a connection outlives its real server",
    "no-backend on gw",
    "a real server lacks the virtual IP",
  ],
  switchDropFault: [
    "the link of a known neighbour is down",
    "link-down on server",
    "a client speaks TLS to a plain server",
  ],
  linkFault: ["netem loss", "loss on n2", "no task"],
  leakedPacketFault: [
    "a script lacks a route to its own subnet",
    "no-route on host",
    "a script does not masquerade",
  ],
  routingFault: [
    "DNAT to 127.0.0.1 without route_localnet",
    "no-route on n2",
    "a stale DNAT rule shadows a published port",
  ],
  neighbourFault: [
    "a port forward points at the node's old address",
    "no-neighbour on gw",
    "a port forward lacks its FORWARD rule",
  ],
  tlsFault: ["a client speaks TLS to a plain server", "tls on server", "a slow link has a long queue"],
  noListenerFault: [
    "a container listens on its loopback address",
    "no-listener on n1",
    "the forwarded server has another default gateway",
  ],
  congestionFault: [
    "a slow link has a long queue",
    "loss on client",
    "a client speaks TLS to a plain server",
  ],
  "kubernetes takenAddressFault": [
    "a Service in IPVS mode has a node's address",
    "subnet-overlap on n2",
    "a Service lacks the port",
  ],
  "kubernetes inputPolicyFault": [
    "a node in IPVS mode drops its input",
    "firewall on n1",
    "a Service in IPVS mode has a node's address",
  ],
  "kubernetes podOverlapFault": [
    "the pods have the subnet of a node's segment",
    "subnet-overlap on n1",
    "a pod is no port of cni0",
  ],
  "kubernetes controlPlaneFault": [
    "a node cannot reach the API server",
    "firewall on n1",
    "a chain of kube-proxy drops",
  ],
  "kubernetes lostBridgeFault": ["cni0 is deleted", "link-down on n2", "a Service lacks the port"],
  "kubernetes lostRuleFault": [
    "the jump to KUBE-SERVICES is lost",
    "firewall on n1",
    "pods are not masqueraded",
  ],
  "kubernetes linkFault": [
    "a pod is no port of cni0",
    "link-down on n2",
    "the pods have the subnet of a node's segment",
  ],
  "kubernetes metStrangerFault": [
    "a Service leads to a foreign pod that is silent",
    "no-backend on n1",
    "a chain of kube-proxy drops",
  ],
  "kubernetes serviceFault": [
    "a Service selects no pod",
    "no-backend on n1",
    "a node does not forward for pods",
  ],
  "kubernetes networkPolicyFault": [
    "a network policy denies ingress",
    "firewall on n2",
    "a Service selects no pod",
  ],
  "kubernetes unroutedServiceFault": [
    "a client outside calls a cluster IP",
    "no-route on client",
    "a Service lacks the port",
  ],
  "kubernetes sharedEndpointFault": [
    "two nodes share a WireGuard endpoint",
    "nat-no-mapping on a1",
    "kube-stale-udp-flow",
  ],
  "kubernetes oddNodeFault": [
    "a dumped node gives requests for pods a foreign source",
    "firewall on n1",
    "the jump to KUBE-SERVICES is lost",
  ],
  "kubernetes flannelFault": [
    "flannel's neighbour entry is stale",
    "overlay-state on n1",
    "a Service lacks the port",
  ],
  "kubernetes bridgeFault": ["kube-bridge-netfilter", "bridge-netfilter on n1", "kube-segment-out-of-window"],
  "kubernetes ingressTargetFault": [
    "an Ingress leads to a closed port",
    "no-listener on n2",
    "a Service has the wrong target port",
  ],
  "kubernetes strangerFault": [
    "a Service leads to a foreign pod",
    "no-backend on n1",
    "an Ingress names no Service",
  ],
  "kubernetes ingressFault": [
    "an Ingress names no Service",
    "no-backend on n2",
    "a Service leads to a foreign pod",
  ],
  "kubernetes managedRuleFault": [
    "a chain of kube-proxy drops",
    "firewall on n2",
    "a node does not forward for pods",
  ],
  "kubernetes forwardPolicyFault": [
    "a node does not forward for pods",
    "firewall on n2",
    "a Service selects no pod",
  ],
  "swarm lostRuleDetector": [
    "iptables -t nat -F removes a container's port",
    "firewall on n1",
    "NOTRACK for a published port",
  ],
  "swarm portMtuFault": [
    "a port of an overlay has a small MTU",
    "mtu on n1",
    "VXLAN is no port of its bridge",
  ],
  "swarm strangerFault": [
    "a published port leads to another service",
    "overlay-state on n1",
    "an encrypted overlay sends cleartext",
  ],
  "swarm unreadDatagramFault": ["udp-sender-invisible", "nat-no-mapping on n1", "localhost-hangs"],
  "swarm pausedReceiverFault": [
    "a datagram waits in a paused container",
    "no-backend on server",
    "udp-sender-invisible",
  ],
  "swarm localAddressFault": ["docker-before-vpn", "overlay-state on n2", "encrypted-overlay-mixed-engines"],
  "swarm mixedEnginesFault": [
    "encrypted-overlay-mixed-engines",
    "overlay-state on n3",
    "an IPsec gateway has lost its states",
  ],
  "swarm overlapFault": ["gateway-bridge-overlap", "subnet-overlap on n1", "udp-sender-invisible"],
  "swarm otherNetworkFault": [
    "Traefik calls a task on a network that it has not joined",
    "no-route on n1",
    "a source rule keeps a host from its own published port",
  ],
  "swarm intendedStateFault": [
    "VXLAN is no port of its bridge",
    "link-down on n2",
    "a port of an overlay has a small MTU",
  ],
  "swarm containerLinkDetector": [
    "ingress_sbox is no port of docker_gwbridge",
    "link-down on n1",
    "docker_gwbridge is down",
  ],
  "swarm cleartextFault": [
    "an encrypted overlay sends cleartext",
    "firewall on n1",
    "a published port leads to another service",
  ],
  "swarm isolationFault": [
    "containers of one bridge cannot talk, with icc off",
    "firewall on n1",
    "a container calls its own host, whose INPUT policy is DROP",
  ],
  "swarm meshIp6Fault": ["localhost-hangs", "no-listener on n1", "udp-sender-invisible"],
  "swarm unpublishedMeshFault": [
    "a host program had the port of a service",
    "no-backend on server",
    "a router forwards gossip to another port",
  ],
  "swarm backendFault": ["no task", "no-backend on n1", "a router forwards gossip to another port"],
  "swarm overlayStateFault": [
    "two-nodes-one-address",
    "overlay-state on n2",
    "a port of an overlay has a small MTU",
  ],
  "swarm publishedPortFault": [
    "a port is published on 127.0.0.1 only",
    "no-listener on n1",
    "a container listens on its loopback address",
  ],
};

/** A swarm of several nodes takes five times as long as another lab. */
export const isShort = (name: string): boolean =>
  !LABS[name].source.includes("swarm join") ||
  Object.values(ROWS).some(([finds, , ignores]) => name === finds || name === ignores);
