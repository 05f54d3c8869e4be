/** kube-proxy rejects a request, has no rule for it, or sends it to an endpoint that cannot answer. */

import { NF_INET_PRE_ROUTING } from "../../../engine/core/hooks.ts";
import { protoName } from "../../../engine/trace/comment.ts";
import type { Hop } from "../../../engine/trace/journey.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { isServiceLb } from "../../../kube/node/service-lb.ts";
import { IPVS_DEVICE } from "../../../kube/proxy/ipvs/proxier.ts";
import { dumpedNetns, dumpOf } from "../../../lab/dumped-netns.ts";
import { staleReason, staleText } from "../../../lab/kubernetes/node-contact.ts";
import { type Endpoint, type Frontend, placeOf, proxyModeOf } from "../../../lab/kubernetes/proxy-rules.ts";
import { type Listener, listenersOf, listenerText, realListenersOf } from "../../../lab/listeners.ts";
import {
  type Attachment,
  attachmentsIn,
  contains,
  interfacesWith,
  ownerOf,
} from "../../../lab/network/underlay.ts";
import { mayMatch } from "../../../lab/rules/conditions.ts";
import { positionText, ruleAt, rulesOf } from "../../../lab/rules/view.ts";
import { ipvsConntrackFault } from "../../causes/conntrack.ts";
import { changesDestination } from "../../causes/nat.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { dropObject, objectAt, ruleObject } from "../../failure/object.ts";
import { hasUnexpectedSource } from "../../failure/outcome.ts";
import { ipRoute, remedy, step, sysctl } from "../../fix/remedy.ts";
import { deletion, insertion } from "../../fix/rule-edits.ts";
import { serviceMatch } from "../../fix/traffic.ts";
import { type ClusterState, frontendText, type NodeState, podText, serviceText } from "./cluster-state.ts";
import { type Emptiness, ServiceManifest } from "./manifests.ts";

/** Cluster IPs lie this close to each other in the smallest usual range of Services. */
const SERVICE_PREFIX_LEN = 20;

/** `warning` is the short form for `check`, if this can be the intended state of the Service. */
export type ServiceFault = Fault & { readonly warning?: string };

/** Returns a clause about a built node that has missed updates, or null. */
function staleness({ name, built }: NodeState): string | null {
  const node = built?.nodeOf(name);
  const reason = node && staleReason(built!, node);
  return reason ? staleText(node, reason) : null;
}

/** Blames a node's kube-proxy for rules that differ from the Services. */
export function outdated(node: NodeState, problem: string): Fault {
  const stale = staleness(node);
  if (stale !== null) return fault("no-backend", objectAt(node.name, "node"), `${problem}: ${stale}`);
  const message = `${problem}. kube-proxy on ${node.name} is not running, or something has changed its rules`;
  return fault("no-backend", objectAt(node.name, "lost-rules"), message, node.restart("kube-proxy"));
}

export function missingServiceFault(node: NodeState): Fault {
  const lacksDevice = node.lostFrontends.length > 0 && node.ns.device(IPVS_DEVICE) === undefined;
  return outdated(node, `${node.name} lacks ${lacksDevice ? IPVS_DEVICE : "the rules of a Service"}`);
}

/** Returns the Service of a frontend, if the lab was built from manifests. */
export function manifestOf(node: NodeState, frontend: Frontend): ServiceManifest | undefined {
  const [namespace, name] = frontend.service.split("/");
  const service = node.built?.store.get("Service", namespace, name);
  return service && new ServiceManifest(node.built!, service, node.name);
}

/** Explains a frontend for which a node has no endpoints. */
export function emptyFault(node: NodeState, frontend: Frontend): ServiceFault {
  const subject = `The ${serviceText(frontend)}`;
  const place = placeOf(frontend);
  const serving = node.cluster.nodes
    .filter((other) => other.frontendAt.get(place)?.lacks === null && staleness(other) === null)
    .map(({ name }) => name);
  const manifest = manifestOf(node, frontend);
  const service = objectAt(node.name, "service", frontend.service || frontend.port);
  // A dump in IPVS mode does not tell the two apart.
  const isLocal = frontend.lacks === "local-endpoints" || (frontend.service === "" && serving.length > 0);
  if (isLocal) {
    const key = frontend.kind === "cluster-ip" ? "internalTrafficPolicy" : "externalTrafficPolicy";
    const others = serving.length === 0 ? "" : ` Its pods run on ${serving.join(", ")}.`;
    const message = `${subject} has no local endpoints on ${node.name}, and its ${key} is Local, so ${node.name} does not forward requests for ${frontendText(frontend)}.${others} Use a node with a pod, run a pod on every node, or set ${key} to Cluster`;
    const warning = `the ${serviceText(frontend)} has no local endpoints on ${node.name}, and its ${key} is Local`;
    return {
      ...fault("no-backend", service, message, manifest?.patch({ [key]: "Cluster" })),
      warning,
    };
  }
  const why =
    manifest === undefined
      ? { reason: "no ready pod matches its selector and port" }
      : manifest.whyEmpty(frontend);
  if (serving.length > 0 || why === null)
    return outdated(node, `${subject} has endpoints, but none in the rules of ${node.name}`);
  const { reason, remedies, isMistake }: Emptiness = why;
  const message = `${subject} has no endpoints, so kube-proxy rejects its requests: ${reason}`;
  const found = fault("no-backend", service, message, remedies);
  return isMistake
    ? found
    : { ...found, warning: `the ${serviceText(frontend)} has no endpoints: ${reason}` };
}

/** Returns the sockets of a pod. Those of a dump count too, although the lab may run no server for them. */
function socketsOf({ lab }: ClusterState, { machine, dev: { ns } }: Attachment): Listener[] | null {
  const isUnknown = dumpOf(lab, machine) !== undefined && !dumpedNetns(lab, ns)?.sections.has("sockets");
  return isUnknown ? null : [...realListenersOf(lab, ns), ...listenersOf(lab, ns)];
}

/** Returns the port on which a pod must listen. The rules of a sidecar redirect the target port to another. */
export function servedPort({ dev: { ns }, addr }: Attachment, protocol: number, port: number): number {
  const redirect = (ns.name === "host" ? [] : rulesOf(ns, "nat")).find(
    (rule) => rule.hook === NF_INET_PRE_ROUTING && mayMatch(rule, { protocol, dst: addr, dport: port }),
  );
  return (redirect?.action === "REDIRECT" && redirect.nat?.minPort) || port;
}

/** Finds that no pod has the address of an endpoint, or that the pod does not listen on its port. `sentNs` is the time of a packet to it. */
export function endpointFault(
  node: NodeState,
  frontend: Frontend,
  { address, port }: Endpoint,
  sentNs = Infinity,
): Fault | null {
  const { cluster } = node;
  const pod = cluster.podWith(address);
  if (pod === undefined) {
    const owner = cluster.nodeWith(address);
    if (owner === undefined || interfacesWith(cluster.lab, address).length > 0) return null;
    const text = formatIp4(address);
    // The packet met earlier rules, so it proves nothing about kube-proxy.
    if ((cluster.built?.network.latest?.timeNs ?? 0) > sentNs) {
      const message = `${node.name} sent the ${serviceText(frontend)} to ${text}, which no pod has now`;
      return fault("no-backend", objectAt(node.name, "service", frontend.service), message);
    }
    if (owner.bare.length !== 1)
      return outdated(node, `${node.name} sends the ${serviceText(frontend)} to ${text}, which no pod has`);
    const message = `${owner.bare[0].name} on ${owner.name} has no address, and no pod has the endpoint ${text}. Delete that pod, so that its workload creates a new one`;
    return fault("no-neighbour", objectAt(owner.bare[0], "address"), message);
  }
  const [all, protocol] = [socketsOf(cluster, pod), protoName(frontend.protocol)];
  if (all === null) return null;
  const sockets = all.filter((one) => one.protocol === protocol);
  const reachable = sockets.filter(({ addr }) => addr === 0 || addr === address);
  if (reachable.some((socket) => socket.port === servedPort(pod, frontend.protocol, port))) return null;
  const object = objectAt(pod.dev.ns, "socket", `${port}/${protocol}`);
  if (cluster.built?.pods.some((one) => one.address === address && one.isTerminating)) {
    const message = `${podText(pod)} is terminating and no longer listens, but it is still an endpoint of the ${serviceText(frontend)}`;
    return fault("no-listener", object, message);
  }
  const other = all.find((socket) => socket.port === port && socket.protocol !== protocol);
  if (other !== undefined) {
    const message = `The ${serviceText(frontend)} has the targetPort ${port}/${protocol}, but ${podText(pod)} listens on ${listenerText(other)}. Set \`protocol: ${other.protocol.toUpperCase()}\` for that port`;
    return fault("no-listener", object, message);
  }
  const open = [...new Set(sockets.map(listenerText))];
  const ports = [...new Set(reachable.map((socket) => socket.port))];
  const isMisbound = sockets.some((socket) => socket.port === port);
  return fault(
    "no-listener",
    object,
    `The ${serviceText(frontend)} has the targetPort ${port}/${protocol}, but ${podText(pod)} ${open.length === 0 ? "does not listen on it" : `listens ${isMisbound ? "only " : ""}on ${open.join(", ")}`}`,
    isMisbound ? [] : ports.flatMap((target) => manifestOf(node, frontend)?.retarget(frontend, target) ?? []),
  );
}

function sourceRangeFault(failure: Failure, node: NodeState, frontend: Frontend, client: string): Fault {
  const message = `The loadBalancerSourceRanges of the ${serviceText(frontend)} do not include the client ${client}, so kube-proxy drops its requests for ${frontendText(frontend)}`;
  return fault("firewall", dropObject(failure), message, manifestOf(node, frontend)?.admit(client));
}

/** Explains a request for a Service that a node did not translate, although its rules have endpoints. */
function bypassFault(node: NodeState, failure: Failure, hop: Hop, frontend: Frontend): Fault | null {
  const { table = "", chain = "", machine } = failure.request.fate;
  const { src, dst, daddr } = hop.before;
  if (frontend.kind === "external" && /^KUBE-.*FIREWALL$|^firewall-/.test(chain))
    return sourceRangeFault(failure, node, frontend, src);
  if (chain === "KUBE-IPVS-FILTER")
    return outdated(node, `The IP sets of ${node.name} lack the ${serviceText(frontend)}`);
  const mode = proxyModeOf(node.ns);
  const isUnserved = mode === "nftables" ? daddr !== node.address : mode === "ipvs" && dst.startsWith("127.");
  if (frontend.kind === "node-port" && isUnserved) {
    const message = `In ${mode} mode, kube-proxy does not serve node ports on ${dst}. Call ${formatIp4(node.address)}`;
    return fault("no-listener", objectAt(node.name, "service", frontend.service || frontend.port), message);
  }
  // The user's firewall or a route can stop the packet before its translation.
  const isStopped =
    chain !== "" && ![table, chain].some((name) => failure.lab.orchestrators.managesRules(name));
  if (machine === node.name && (isStopped || (mode === "ipvs" && chain === ""))) return null;
  // A drop that precedes every decision, such as one by the NIC, says nothing about the rules.
  if (
    machine === node.name &&
    hop.decisions.every(({ kind }) => kind === "drop") &&
    !AT_DESTINATION.test(failure.reason)
  )
    return null;
  const message = `The request does not reach kube-proxy's rules on ${node.name}: the jump to them is missing, or another rule comes first`;
  return (
    staleFlowFault(failure, hop, frontend) ??
    fault("firewall", objectAt(node.name, "lost-rules"), message, node.restart("kube-proxy"))
  );
}

/** Finds a flow that NOTRACK, or for UDP its conntrack entry, keeps from the current endpoints. */
function staleFlowFault({ connection }: Failure, hop: Hop, frontend: Frontend): Fault | null {
  const { dst, dport } = hop.after;
  const untracking = ruleAt(hop, "NOTRACK");
  if (untracking !== undefined) {
    const traffic = serviceMatch(connection.protocol, hop.before.dport);
    const message = `Rule ${positionText(untracking)} on ${hop.machine} turns connection tracking off for ${frontendText(frontend)}, so kube-proxy's DNAT rules do not apply`;
    const exemption = insertion(untracking, { destinations: [hop.before.dst], ...traffic }, "ACCEPT");
    return fault("firewall", ruleObject(untracking), message, [
      remedy(exemption),
      remedy(deletion(untracking)),
    ]);
  }
  const isCurrent = frontend.endpoints.some(
    ({ address, port }) => formatIp4(address) === dst && port === dport,
  );
  // The tunnel's packet has an entry of its own.
  const first = hop.decisions.find(
    ({ kind }) => kind === "conntrack" || kind === "ipvs" || kind === "tunnel",
  );
  if (connection.protocol !== "udp" || isCurrent || (first !== undefined && first.kind !== "tunnel"))
    return null;
  return staleEntryFault(hop.machine, frontend, dst, dport);
}

/** Describes the conntrack entries that send datagrams to the address `target`. The remedy deletes those of all clients. */
export function staleEntryFault(machine: string, frontend: Frontend, target: string, port?: number): Fault {
  const hasAddress = frontend.endpoints.some(({ address }) => formatIp4(address) === target);
  const filter = `--reply-src ${target}${frontend.address === 0 ? "" : ` --orig-dst ${formatIp4(frontend.address)}`}`;
  const steps = step(
    "entry",
    machine,
    "conntrack",
    `conntrack -D -p udp ${filter} --orig-port-dst ${frontend.port}`,
  );
  const persistence = `kube-proxy deletes such entries when endpoints change. If they return, read its log on ${machine}.`;
  const message = `A stale conntrack entry on ${machine} sends datagrams to ${hasAddress ? `${target}:${port}` : target}, which is not an endpoint of the ${serviceText(frontend)}. NAT rules apply only to the first packet of a flow, and each datagram refreshes the entry`;
  return fault("nat-no-mapping", objectAt(machine, "conntrack", target), message, [{ steps, persistence }]);
}

/** Explains a request for which a node has no frontend, if it was meant for a Service. */
function unknownServiceFault(node: NodeState, hop: Hop, protocol: string): Fault | null {
  const { cluster } = node;
  const { dst, dport, daddr: address } = hop.before;
  const wanted = node.owns(address) ? 0 : address;
  const here = [...cluster.nodes.flatMap(({ frontends }) => frontends), ...node.lostFrontends].filter(
    (one) => one.address === wanted,
  );
  const ports = [...new Set(here.map((frontend) => `${frontend.port}/${protoName(frontend.protocol)}`))];
  const isDeclared = here.length === 0 && cluster.lab.orchestrators.virtualAddresses().includes(address);
  if (isDeclared || ports.includes(`${dport}/${protocol}`)) return missingServiceFault(node);
  // ServiceLB gives a Service the addresses of the nodes, whose other ports remain their own.
  if (cluster.nodes.some((one) => one.owns(address))) return null;
  if (here.length > 0) {
    const request = protocol === "icmp" ? "ICMP, so ping gets no reply" : `${dport}/${protocol}`;
    const owner = here[0].service === "" ? "a Service" : `the Service ${here[0].service}`;
    const message = `${dst} belongs to ${owner}, which has only ${ports.join(", ")}. kube-proxy does not forward ${request}`;
    return fault("no-listener", objectAt(node.name, "service", dst), message);
  }
  const near = { addr: address, prefixLen: SERVICE_PREFIX_LEN };
  const isInRange = cluster.nodes.some(({ frontends }) =>
    frontends.some((frontend) => frontend.kind === "cluster-ip" && contains(near, frontend.address)),
  );
  return isInRange && interfacesWith(cluster.lab, address).length === 0
    ? fault(
        "no-backend",
        objectAt(node.name, "service", dst),
        `No Service has the cluster IP ${dst} in the rules of ${node.name}`,
      )
    : null;
}

/** Returns the frontend that a node has for the packet which entered `hop`. */
export function frontendOf(node: NodeState, { before }: Hop, protocol: string): Frontend | undefined {
  const address = before.daddr;
  const candidates = node.frontends.filter(
    (frontend) => frontend.port === before.dport && protoName(frontend.protocol) === protocol,
  );
  const at = (wanted: number) => candidates.find((frontend) => frontend.address === wanted);
  return at(address) ?? (node.owns(address) ? at(0) : undefined);
}

/** The ends of a packet that reached the bridge or the pod of its destination. */
const AT_DESTINATION = /^(NO_SOCKET|NEIGH_.*|OTHERHOST|BRIDGE_NO_EGRESS|)$/;

/** Finds a reply that a node did not translate back, although it did translate an earlier one. */
function invalidReplyFault({ connection, packet, packets }: Failure, { name }: NodeState): Fault | null {
  const hasWorked = packets
    .slice(0, packets.indexOf(packet))
    .some(({ isReply, path }) => isReply && path.arrived);
  if (connection.protocol !== "tcp" || !hasWorked || !hasUnexpectedSource(connection, packet)) return null;
  const message = `A segment is outside the TCP window, so conntrack on ${name} marks it INVALID and does not translate it. It reaches the client with the pod's address, and the client resets the connection`;
  const liberal = sysctl(name, "net.netfilter.nf_conntrack_tcp_be_liberal", 1);
  return fault("nat-no-mapping", objectAt(name, "conntrack"), message, [remedy(liberal)]);
}

/** Finds an outside client's request that IPVS sent to another node without SNAT, so that the reply bypasses it. */
function unmaskedFault(node: NodeState, { before, after, decisions }: Hop): Fault | null {
  const [client, server] = [node.cluster.nodeWith(after.saddr), node.cluster.nodeWith(after.daddr)];
  if (before.src !== after.src || client !== undefined || server === node) return null;
  if (!node.ns.device(IPVS_DEVICE) || !decisions.some(({ kind }) => kind === "ipvs")) return null;
  const masquerade = rulesOf(node.ns, "nat").findLast(
    ({ chain, action }) => chain === "KUBE-POSTROUTING" && action === "MASQUERADE",
  );
  return ipvsConntrackFault(node.ns, masquerade);
}

/** Examines what the node that should translate a request did with it. */
export function serviceFault(cluster: ClusterState, failure: Failure): Fault | null {
  const { request, connection, reason, packet, wire } = failure;
  const visits = cluster.visits(request);
  for (const { hop, node } of visits) {
    const frontend = frontendOf(node, hop, connection.protocol);
    if (frontend === undefined) continue;
    if (!changesDestination(hop))
      return frontend.endpoints.length === 0
        ? emptyFault(node, frontend)
        : bypassFault(node, failure, hop, frontend);
    const endpoint = { address: hop.after.daddr, port: hop.after.dport! };
    // A pod of ServiceLB passes the request on to the cluster IP, which a later hop looks up.
    const { ns } = cluster.podWith(endpoint.address)?.dev ?? {};
    if (cluster.built?.pods.some((pod) => pod.ns === ns && isServiceLb(pod))) continue;
    const isUnclaimed = !packet.isReply && !wire.isTunnel && AT_DESTINATION.test(reason);
    return (
      staleFlowFault(failure, hop, frontend) ??
      unmaskedFault(node, hop) ??
      invalidReplyFault(failure, node) ??
      (isUnclaimed ? endpointFault(node, frontend, endpoint, hop.timeNs) : null)
    );
  }
  if (visits.length === 0 || visits.some(({ hop }) => changesDestination(hop))) return null;
  const { hop, node } = visits.find(({ hop, node }) => node.owns(hop.before.daddr)) ?? visits[0];
  return unknownServiceFault(node, hop, connection.protocol);
}

/** Describes the other drops by the rules of Kubernetes. It would overwrite an exception, so none is proposed. */
export function managedRuleFault(cluster: ClusterState, failure: Failure): Fault | null {
  const { lab, journey, machine, wire } = failure;
  const { table = "", chain = "", message } = journey.fate;
  const isManaged = [table, chain].some((name) => lab.orchestrators.managesRules(name));
  const node = cluster.node(machine);
  if (node === undefined || !isManaged) return null;
  // In IPVS mode, a node calls a load balancer from that balancer's address.
  const called =
    chain === "KUBE-IPVS-OUT-FILTER" && node.frontends.find(({ address }) => address === wire.saddr);
  if (called) return sourceRangeFault(failure, node, called, formatIp4(node.member.address));
  return fault(
    "firewall",
    objectAt(machine, "rule", chain),
    `A rule that Kubernetes maintains on ${machine} drops the packet: ${message}`,
  );
}

/** Finds that no route leads the address of a Service to a node, so that the general detectors blame no gateway. */
export function unroutedServiceFault(cluster: ClusterState, { lab, request, reason }: Failure): Fault | null {
  const { dst, daddr: called } = request.hops.at(-1)!.after;
  const isRouted = cluster.visits(request).length > 0 || (request.fate.nextHop ?? dst) !== dst;
  if (isRouted || !/^(IP_NO|NEIGH_)/.test(reason)) return null;
  const serves = ({ address, lacks }: Frontend) => lacks === null && address === called;
  const node = cluster.nodes.find(({ frontends }) => frontends.some(serves));
  if (node === undefined || ownerOf(lab, called)) return null;
  const frontend = node.frontends.find(serves)!;
  const isNeighbour = ({ machine }: Hop) =>
    attachmentsIn(lab.machine(machine).hostNs).some((subnet) => contains(subnet, node.address));
  const { machine } = request.hops.find(isNeighbour) ?? request.hops[0];
  const place = node.ns.device(IPVS_DEVICE)
    ? `is on ${IPVS_DEVICE}, where ARP finds it only from the nodes' link and with arp_ignore=0`
    : "exists only in the nodes' rules";
  const message = `${dst} is an address of the ${serviceText(frontend)}, which ${place}, and ${machine} does not route it to a node`;
  const route = remedy(ipRoute(machine, "add", dst, `via ${formatIp4(node.address)}`));
  return fault(
    "no-route",
    objectAt(machine, "route", dst),
    message,
    frontend.kind === "external" ? [route] : [],
  );
}
