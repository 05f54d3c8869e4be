/** The probes of `meshwire check`, and the pods that send them. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Duty } from "../check/duty-list.ts";
import { type Focus, involves } from "../check/focus.ts";
import { DISCARD_PORT, type Probe } from "../check/probe.ts";
import { attachClient } from "../check/probe-client.ts";
import { singledOutIn, withOwnRules } from "../check/singled-out.ts";
import { DNS_PORT } from "../diagnosis/causes/dns.ts";
import { type Attachment, contains, matchingRoute, segmentOf, underlayOf } from "../diagnosis/underlay.ts";
import type { Lab } from "../lab.ts";
import { tests } from "../rules/conditions.ts";
import { allRules } from "../rules/missing.ts";
import type { RuleView } from "../rules/view.ts";
import { type ClusterState, frontendText, type NodeState, podText } from "./causes/cluster-state.ts";
import { ingressPaths } from "./causes/ingress.ts";
import { isApi } from "./host-endpoints.ts";
import type { Ledger } from "./ledger.ts";
import { type Frontend, placeOf } from "./proxy-rules.ts";

/** A random choice misses a given endpoint in this many probes for each other one with a probability below 0.1%. */
const REPEATS_PER_ENDPOINT = 10;
const MAX_REPEATS = 200;

export interface Check extends Probe {
  readonly duty: Duty;
  /** The node that it goes to, and what it stands for. */
  readonly to: string;
  readonly what: string;
  /** The Service that it calls, or "" if that has no name. */
  readonly service?: string;
  /** True if a manifest asks for this path, so that no network policy may close it. */
  readonly isDeclared?: boolean;
  /** True if it tests only the pod network between two nodes. */
  readonly isLink?: boolean;
  /** True if it tests only the sending pod's own routes and rules. */
  readonly isAboutSender?: boolean;
}

/** The part of a cluster that can be probed. */
export interface Probed {
  readonly cluster: ClusterState;
  readonly nodes: readonly NodeState[];
  /** The TCP and UDP frontends of all those nodes. */
  readonly frontends: readonly Frontend[];
  /** The pod that sends the probes of each node. */
  readonly clients: ReadonlyMap<NodeState, Attachment>;
}

/** Attaches a pod for probes to a node's bridge, as the CNI plugin would.  */
export function addProbePod({ pods, tunnel }: NodeState, bridge: Attachment): Attachment {
  const mtu = Math.max(0, ...pods.map(({ dev }) => dev.mtu)) || (tunnel ?? bridge.dev).mtu;
  return attachClient(bridge, "pod-meshwire-check", mtu);
}

/** Returns another machine on a node's link. The subnet does not suffice, because two sites can use the same one. */
function neighbourOf(lab: Lab, { name, address }: NodeState): Attachment | undefined {
  const inSubnet = underlayOf(lab).filter((one) => contains(one, address));
  const own = inSubnet.find(({ machine }) => machine === name);
  const segment = own && segmentOf(lab, own.dev);
  return inSubnet.find(
    ({ machine, dev }) =>
      machine !== name && (segment === undefined || (segmentOf(lab, dev) ?? segment) === segment),
  );
}

/** Nothing answers a datagram for the probes' pod, so its arrival is enough. */
const reaches =
  (address: number): Probe["passes"] =>
  ({ daddr }) =>
    daddr === address;

/** Reports whether a machine has a rule of its own that may treat UDP otherwise than TCP. */
function singlesOutProtocols({ orchestrators }: Lab, ns: NetNs): boolean {
  const isOwn = ({ origin, table, chain }: RuleView): boolean =>
    !orchestrators.managesRules(origin.tool === "nft" ? table : chain);
  return (
    ruleDump(ns).some(({ ipProto }) => ipProto !== 0) ||
    allRules(ns, 4).some((rule) => isOwn(rule) && tests(rule, "protocol", "other"))
  );
}

/** Returns the nodes whose pods need UDP probes too. Without VXLAN, the routers between the nodes see their packets. */
function udpFocus({ cluster: { lab }, nodes }: Probed): Focus {
  const machines = [...lab.machines.values()].filter(
    ({ isOn, hostNs }) => isOn && singlesOutProtocols(lab, hostNs),
  );
  const isNode = (name: string): boolean => nodes.some((node) => node.name === name);
  const isRouted = nodes.some(({ tunnel }) => tunnel === undefined);
  const names = machines.map(({ name }) => name);
  return isRouted && !names.every(isNode) ? null : new Set(names);
}

/** Probes from the pod of each node to that of each other node. Small probes also start from the node itself. */
export function nodeChecks(probed: Probed, isFullSize: boolean): Check[] {
  const { clients } = probed;
  const needsUdp = isFullSize ? new Set<string>() : udpFocus(probed);
  return [...clients].flatMap(([from, { dev }]) =>
    [...clients].flatMap(([to, { addr: address }]): Check | Check[] => {
      const check = {
        from: dev.ns,
        to: to.name,
        proto: IPPROTO_TCP,
        address,
        port: DISCARD_PORT,
        isLink: true,
        duty: isFullSize ? "full-size" : "overlay",
      } as const;
      // The kubelet calls the pods of its own node.
      if (to === from)
        return isFullSize ? [] : { ...check, from: from.ns, isLink: false, what: "node to its own pod" };
      if (isFullSize)
        return { ...check, lengthBytes: dev.mtu, what: `a full-size packet (${dev.mtu} bytes)` };
      return [
        { ...check, what: "pod to pod" },
        { ...check, from: from.ns, what: "node to pod" },
        ...(involves(needsUdp, from.name, to.name)
          ? [{ ...check, proto: IPPROTO_UDP, passes: reaches(address), what: "pod to pod, over UDP" }]
          : []),
      ];
    }),
  );
}

/** Probes each endpoint from every node, and from the pods that treat its address specially. */
export function endpointChecks({ cluster, nodes, frontends, clients }: Probed): Check[] {
  const all = frontends.flatMap(({ protocol, endpoints }) => endpoints.map((one) => ({ ...one, protocol })));
  const senders = [...clients.values()].map(({ dev }) => dev.ns);
  const pods = nodes.flatMap((node) =>
    node.pods.map(({ dev: { ns } }) => ({ ns, isSingledOut: singledOutIn(ns) })),
  );
  return groupBy(all, placeOf).flatMap(([{ protocol: proto, address, port }]) => {
    const pod = cluster.podWith(address);
    if (pod === undefined) return [];
    const special = pods.flatMap(({ ns, isSingledOut }) => (isSingledOut(address) ? ns : []));
    // The endpoint's replies meet its own entries.
    const isSingledOut = singledOutIn(pod.dev.ns);
    const callers = nodes.flatMap((node) =>
      node.pods.flatMap(({ addr, dev }) => (isSingledOut(addr) ? dev.ns : [])),
    );
    const check = { to: pod.machine, proto, address, port, what: `pod to ${podText(pod)}` };
    return [...senders, ...special, ...callers].map((from): Check => ({ ...check, from, duty: "services" }));
  });
}

/** Probes the backends of each Ingress from the controller's pod. */
export function ingressChecks(cluster: ClusterState, ledger: Ledger): Check[] {
  return ingressPaths(cluster).flatMap(({ from, ingress, servers }) => {
    if (typeof servers === "string") {
      ledger.warnings.add(`Traefik skips a rule of the Ingress ${ingress}: ${servers}`);
      return [];
    }
    return servers.flatMap((server) => {
      const pod = cluster.podWith(server.address);
      if (pod === undefined) return [];
      const what = `Ingress ${ingress} to ${podText(pod)}`;
      const check = { from, to: pod.machine, proto: IPPROTO_TCP, ...server, what, isDeclared: true };
      return { ...check, duty: "services" as const };
    });
  });
}

/**
 * Probes each cluster IP from a node's pod, the node and its endpoints (hairpin), and each node port from its link.
 * If the node's rules are not kube-proxy's, those of a single endpoint may be wrong, so the probes repeat.
 */
export function serviceChecks(
  { cluster, clients }: Probed,
  node: NodeState,
  distinct: readonly Frontend[],
  isAltered: boolean,
): Check[] {
  const pods = node.pods.map(({ addr, dev: { ns } }) => ({ addr, ns, isSingledOut: singledOutIn(ns) }));
  const custom = withOwnRules(pods);
  // Every pod needs the cluster's DNS, so that call tests the pod's own routes.
  const dns = distinct.find(({ kind, port }) => kind === "cluster-ip" && port === DNS_PORT);
  const client = clients.get(node)?.dev.ns ?? node.ns;
  // A firewall further away may be intended.
  const neighbour = neighbourOf(cluster.lab, node);
  return distinct.flatMap((any) => {
    const frontend = node.frontendAt.get(placeOf(any));
    const { kind, protocol, address, port, service, endpoints } = frontend ?? any;
    if (kind === "external" || frontend?.endpoints.length === 0) return [];
    const what = service === "" ? frontendText(any) : `Service ${service} at ${frontendText(any)}`;
    const duty: Duty = kind === "node-port" ? "published-ports" : isApi(any) ? "api" : "services";
    const check = {
      duty,
      to: node.name,
      proto: protocol,
      address: address || node.address,
      port,
      service,
      what,
    };
    const members = pods.filter(({ addr }) => endpoints.some((one) => one.address === addr));
    const others = pods.filter(
      (pod) => !members.includes(pod) && (any === dns || custom.includes(pod) || pod.isSingledOut(address)),
    );
    // Without a default route, a node cannot call a cluster IP, but its pods can.
    const host = matchingRoute(node.ns, address) && node.ns;
    const senders =
      kind === "node-port" ? [neighbour?.dev.ns ?? client] : [client, host, ...members.map(({ ns }) => ns)];
    const repeats = isAltered
      ? Math.min(MAX_REPEATS, 1 + REPEATS_PER_ENDPOINT * Math.max(0, endpoints.length - 1))
      : 1;
    return [
      ...senders.flatMap((from) =>
        from === undefined ? [] : Array<Check>(repeats).fill({ ...check, from }),
      ),
      ...(kind === "node-port" ? [] : others).map(({ ns }) => ({
        ...check,
        from: ns,
        isAboutSender: true,
      })),
    ];
  });
}
