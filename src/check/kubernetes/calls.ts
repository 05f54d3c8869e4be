/** The calls of a Kubernetes cluster: between pods, to each Service and endpoint, and to the control plane. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { DNS_PORT } from "../../inspect/causes/dns.ts";
import type { LinkFault } from "../../inspect/failure/mismatch.ts";
import {
  type ClusterState,
  frontendText,
  type NodeState,
  podText,
  serviceText,
} from "../../inspect/kubernetes/causes/cluster-state.ts";
import { ingressPaths } from "../../inspect/kubernetes/causes/ingress.ts";
import { controlPaths } from "../../inspect/kubernetes/control-paths.ts";
import { isLeftover, unprogrammedFault } from "../../inspect/kubernetes/intent.ts";
import { type Frontend, isProbed, placeOf } from "../../lab/kubernetes/proxy-rules.ts";
import {
  type Attachment,
  contains,
  gatewayOn,
  interfacesWith,
  isInvented,
  isRouter,
  matchingRoute,
  placeOf as namespaceText,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { SPARE_PORT } from "../../lab/network/wire-packet.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { skipped } from "../../lab/verdict.ts";
import { listen } from "../../search/exchange/exchange.ts";
import type { Loss } from "../../search/exchange/loss.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import {
  type Call,
  directCall,
  type Exemption,
  type FloatingPort,
  type PublishedPort,
  partnersOf,
} from "../calls/calls.ts";
import { singledOutIn, withOwnRules } from "../calls/singled-out.ts";
import { isLarge } from "../duties/focus.ts";
import { entrancesFor, sourceRangesOf, spareSourceIn } from "./external.ts";
import { POLICY_DOUBT, POLICY_WARNING, probePodOf } from "./pod-network.ts";

/** A Service chooses at random, so one with more endpoints is called once. Each endpoint is still called directly. */
const MAX_CHOICES = 8;
/** Up to this many pairs of a pod and a Service, each pod calls each Service. */
const MAX_PAIRS = 150;
/** In a large cluster, this many nodes call each endpoint. */
const MAX_CALLERS = 4;

/** A dump in IPVS mode does not show the name of a Service. */
export const isApi = ({ service, port }: Pick<Frontend, "service" | "port">): boolean =>
  service === "default/kubernetes" || (service === "" && port === 443);

export const protocolOf = ({ protocol }: Frontend): Call["protocol"] =>
  protocol === IPPROTO_TCP ? "tcp" : "udp";

/** Describes a frontend as one node receives it. A node port is at the node's own address. */
const targetOn = (node: NodeState, frontend: Frontend): Omit<PublishedPort, "servers"> => ({
  to: node.name,
  what: `${frontend.service === "" ? "" : `Service ${frontend.service} at `}${frontendText(frontend)}`,
  protocol: protocolOf(frontend),
  address: frontend.address || node.address,
  port: frontend.port,
});

export class ClusterCalls {
  private readonly cluster: ClusterState;
  private readonly nodes: readonly NodeState[];
  private readonly hosts: readonly Attachment[];
  /** Each frontend that the nodes must have, as all of them have programmed it. */
  private readonly frontends: readonly (readonly Frontend[])[];
  /** The nodes whose rules differ from kube-proxy's, so that those of a single endpoint may be wrong. */
  private readonly altered: readonly ClusterNode[];
  /** The namespaces that may answer for each Service. */
  private readonly members: ReadonlyMap<string, readonly NetNs[]>;
  /** Without the key `control-plane`, a built cluster has its API server outside the lab, and needs no path to it. */
  private readonly hasApiServer: boolean;

  constructor(cluster: ClusterState, nodes: readonly NodeState[], altered: readonly ClusterNode[]) {
    this.cluster = cluster;
    this.nodes = nodes;
    this.altered = altered;
    this.hosts = underlayOf(cluster.lab);
    this.hasApiServer = cluster.built?.members.length !== 0;
    const all = nodes.flatMap((node) => node.frontends.filter(isProbed));
    const programmed = nodes.filter((node) => node.frontends.length > 0).length;
    // A frontend that few nodes have may be left over, so the others need not have it.
    this.frontends = groupBy(all, placeOf).filter(
      (group) => 2 * group.length >= programmed || !isLeftover(cluster, group[0]),
    );
    this.members = new Map(
      groupBy(all, ({ service }) => service).map((group) => [
        group[0].service,
        this.serversOf(group.flatMap(({ endpoints }) => endpoints)),
      ]),
    );
  }

  publishedPorts(): PublishedPort[] {
    return this.nodes.flatMap((node) => this.targetsAt(node, "node-port"));
  }

  /** Attaches a pod to each node. `failed` are the pairs between which single packets were lost. */
  list(failed: readonly LinkFault[]): Call[] {
    const clients = new Map(
      this.nodes.flatMap((node) => probePodOf(node).map((pod) => [node, pod] as const)),
    );
    return [
      ...this.controlCalls(),
      ...this.podCalls(clients, failed),
      ...this.endpointCalls(clients),
      ...this.ingressCalls(),
      ...this.externalCalls(),
      ...[...clients].flatMap(([node, { dev }]) => this.serviceCalls(node, dev.ns)),
    ];
  }

  /** Returns why a loss says nothing about the cluster, or null. */
  exemption(loss: Loss<Call>): Exemption | null {
    const { cluster } = this;
    const {
      exchange: { address, what, duty, purpose, option },
      suspicion,
      request,
      rule,
      cause,
      place,
      isReply,
    } = loss;
    const endpoint = request.at(-1)?.after.daddr ?? address;
    // The doubt about that node covers it.
    if (
      [cluster.node(suspicion.machine), cluster.nodeWith(endpoint)].some(
        (node) => node && !this.nodes.includes(node),
      )
    )
      return {};
    // The Service itself excludes this client.
    if (rule?.chain === "KUBE-SOURCE-RANGES-FIREWALL") return {};
    if (purpose !== "declared" && rule !== undefined && cluster.lab.orchestrators.enforcesPolicy(rule.chain))
      return this.policyExcuse(loss);
    const isListed = this.frontends.some(([{ endpoints }]) =>
      endpoints.some((one) => one.address === endpoint),
    );
    if (endpoint === address || option === "egress" || !isListed) return null;
    const node = isReply ? undefined : cluster.node(place.machine);
    // A built lab may omit routes.
    const isStoppedByNode =
      node !== undefined && (rule !== undefined || (cause === "IP_NOROUTE" && node.dump !== undefined));
    const isOutside =
      duty === "api"
        ? !this.hasApiServer || !(isStoppedByNode || this.isInLab(endpoint))
        : cluster.nodeWith(endpoint) === undefined &&
          interfacesWith(cluster.lab, endpoint).length === 0 &&
          suspicion.code !== "link-down" &&
          !isStoppedByNode;
    return isOutside
      ? { warning: `${what} leads to ${formatIp4(endpoint)}, which probes do not reach in this lab` }
      : null;
  }

  /** The policies of a built node come from the user's manifests, so they are intended, unless they close a node port. */
  private policyExcuse({ exchange: { from, what, purpose, duty, option }, place }: Loss<Call>): Exemption {
    if (option !== undefined) return {};
    if (purpose === "sender")
      return { warning: `a network policy keeps ${namespaceText(from)} from the ${what}` };
    if (this.cluster.node(place.machine)?.dump !== undefined) return { doubt: POLICY_DOUBT };
    if (duty !== "published-ports") return { warning: POLICY_WARNING };
    return {
      doubt: skipped(
        `a network policy rejects the probes of the ${what}`,
        "run `meshwire explain` with a request from a real client",
      ),
    };
  }

  private ownerOf(address: number): Attachment | undefined {
    return this.cluster.podWith(address) ?? this.hosts.find(({ addr }) => addr === address);
  }

  /** An address of a router, or one that no machine has, may be translated to any node. */
  private serversOf(endpoints: Frontend["endpoints"]): NetNs[] {
    return [...new Set(endpoints.map(({ address }) => address))].flatMap((address) => {
      const owner = this.ownerOf(address);
      const isFinal =
        owner === undefined
          ? this.cluster.nodeWith(address) !== undefined
          : this.cluster.node(owner.machine) !== undefined;
      return [
        ...(owner === undefined ? [] : [owner.dev.ns]),
        ...(isFinal ? [] : this.nodes.map(({ ns }) => ns)),
      ];
    });
  }

  /** Returns where the program of an endpoint would run. A built lab starts its programs, and a router only passes calls on. */
  private placesOf(frontend: Frontend, address: number): NetNs[] {
    const { cluster } = this;
    const { lab, built } = cluster;
    const all = this.serversOf([{ address, port: 0 }]);
    if (built === null)
      return all.filter(({ kernel: { name } }) => !isRouter(lab, name) || isInvented(lab, name));
    if (isApi(frontend)) return this.hasApiServer ? [] : all;
    const owner = this.ownerOf(address);
    return owner !== undefined && cluster.node(owner.machine) !== undefined ? all : [];
  }

  /** Reports whether a machine of the lab has an address, or a gateway translates it. One that an import has invented does not count. */
  private isInLab(address: number): boolean {
    const { lab } = this.cluster;
    const translates = (name: string): boolean =>
      gatewayOn(lab, name)?.settings.public.some(({ publicAddr }) => publicAddr === address) ?? false;
    return [
      ...interfacesWith(lab, address).map(({ machine }) => machine),
      ...[...lab.gateways.keys()].filter(translates),
    ].some((name) => !isInvented(lab, name));
  }

  private targetsAt(node: NodeState, kind: Frontend["kind"]): (PublishedPort & Pick<Call, "duty">)[] {
    if (unprogrammedFault(node) !== null) return [];
    return this.frontends.flatMap(([any]) => {
      const own = node.frontendAt.get(placeOf(any));
      const { service, endpoints } = own ?? any;
      if (any.kind !== kind || own?.endpoints.length === 0) return [];
      return {
        duty: isApi(any) ? "api" : "services",
        ...targetOn(node, own ?? any),
        servers: this.serversOf(endpoints),
        others: this.members.get(service)!,
        ...((endpoints.length === 1 ||
          (endpoints.length > MAX_CHOICES && !this.altered.includes(node.member))) && { maxConnections: 1 }),
      };
    });
  }

  private controlCalls(): Call[] {
    return controlPaths(this.cluster.built).map(({ from, peer, address, port }) =>
      directCall("control", `${port}/tcp`, from, peer.machine.hostNs, { protocol: "tcp", address, port }),
    );
  }

  private podCalls(clients: ReadonlyMap<NodeState, Attachment>, failed: readonly LinkFault[]): Call[] {
    const call = (from: NetNs, to: NodeState, protocol: Call["protocol"], what: string): Call => {
      const { addr: address, dev } = clients.get(to)!;
      return directCall("overlay", what, from, dev.ns, { protocol, address, port: SPARE_PORT });
    };
    const nodes = [...clients.keys()];
    return [
      // The kubelet calls the pods of its own node.
      ...nodes.map((node) => call(node.ns, node, "tcp", "node to its own pod")),
      ...partnersOf(this.cluster.lab, nodes, failed).flatMap(([from, to]) => [
        call(clients.get(from)!.dev.ns, to, "tcp", "pod to pod"),
        { ...call(clients.get(from)!.dev.ns, to, "udp", "pod to pod, over UDP"), hasFragments: true },
        call(from.ns, to, "tcp", "node to pod"),
      ]),
    ];
  }

  /** Calls each endpoint directly: from the nodes' pods, and from the pods that it treats specially, or that treat it so. */
  private endpointCalls(clients: ReadonlyMap<NodeState, Attachment>): Call[] {
    const { cluster } = this;
    const pods = this.nodes.flatMap((node) =>
      node.pods.map((pod) => ({ ...pod, isSingledOut: singledOutIn(pod.dev.ns) })),
    );
    const all = this.frontends
      .flat()
      .flatMap((frontend) =>
        frontend.endpoints.map((one) => ({ ...one, protocol: frontend.protocol, frontend })),
      );
    const stride = isLarge(cluster.lab) ? Math.ceil(clients.size / MAX_CALLERS) : 1;
    return distinct(all, placeOf).flatMap(({ address, port, frontend }, n): Call[] => {
      const owner = this.ownerOf(address);
      const isOfApi = isApi(frontend);
      // Whether an endpoint listens is an invariant of its own.
      for (const ns of this.placesOf(frontend, address)) listen(ns, protocolOf(frontend), port);
      if (owner === undefined || cluster.node(owner.machine) === undefined || (isOfApi && !this.hasApiServer))
        return [];
      const call = {
        to: owner.machine,
        protocol: protocolOf(frontend),
        address,
        port,
        servers: [owner.dev.ns],
      };
      const callers = [...clients].filter((_, i) => isOfApi || i % stride === n % stride);
      const server = pods.find(({ addr }) => addr === address);
      if (server !== undefined) {
        const special = pods.filter((pod) => pod.isSingledOut(address) || server.isSingledOut(pod.addr));
        return [...callers.map(([, pod]) => pod), ...special].map(({ dev }) => ({
          ...call,
          duty: "services",
          from: dev.ns,
          what: `pod to ${podText(server)}`,
        }));
      }
      const target = `the ${isOfApi ? "API server" : serviceText(frontend)} at ${formatIpPort(address, port)}`;
      const podDuty = isOfApi ? "api" : "services";
      const nodeDuty = isOfApi ? "control" : "services";
      return callers.flatMap(([node, pod]): Call[] => {
        const fromPod: Call = { ...call, duty: podDuty, from: pod.dev.ns, what: `pod to ${target}` };
        const fromNode: Call = { ...call, duty: nodeDuty, from: node.ns, what: `node to ${target}` };
        // A built node has its own address for the API server.
        return isOfApi && node.dump === undefined ? [fromPod] : [fromPod, fromNode];
      });
    });
  }

  /** In IPVS mode, the nodes answer for external addresses. */
  private externalFrontends(): Frontend[] {
    if (this.cluster.built?.settings.proxy !== "ipvs") return [];
    return this.frontends
      .map(([any]) => any)
      .filter(
        ({ kind, endpoints, address }) =>
          kind === "external" && endpoints.length > 0 && !this.ownerOf(address),
      );
  }

  private externalPort(frontend: Frontend, node: NodeState): PublishedPort {
    return { ...targetOn(node, frontend), servers: this.members.get(frontend.service)!, maxConnections: 1 };
  }

  floatingPorts(): FloatingPort[] {
    const { cluster, hosts } = this;
    return this.externalFrontends().flatMap((frontend) => {
      const client = spareSourceIn(cluster, sourceRangesOf(cluster, frontend));
      return this.nodes.flatMap((node) =>
        entrancesFor(hosts, node, frontend.address).map((entrance) => ({
          ...this.externalPort(frontend, node),
          entrance,
          client,
        })),
      );
    });
  }

  /** Calls each external address from the lab's hosts that are next to an entrance, or that its source ranges name. */
  private externalCalls(): Call[] {
    const { cluster, hosts } = this;
    const outsiders = hosts.filter(({ machine }) => cluster.node(machine) === undefined);
    return this.externalFrontends().flatMap((frontend) => {
      const ranges = sourceRangesOf(cluster, frontend);
      const entrances = this.nodes.flatMap((node) => entrancesFor(hosts, node, frontend.address));
      return outsiders
        .flatMap((host): Call | [] => {
          const route = matchingRoute(host.dev.ns, frontend.address);
          const near = entrances.find(({ addr }) =>
            route?.gateway ? route.gateway === addr : contains(host, addr),
          );
          const entrance = ranges.some((range) => contains(range, host.addr))
            ? (near ?? entrances.at(0))
            : ranges.length === 0 && near;
          if (route?.dev !== host.dev || !entrance) return [];
          const port = this.externalPort(frontend, cluster.node(entrance.machine)!);
          return { ...port, duty: "published-ports", isFloating: true, from: host.dev.ns };
        })
        .slice(0, MAX_CALLERS);
    });
  }

  /** Calls the backends of each Ingress from the controller's pod. */
  private ingressCalls(): Call[] {
    return ingressPaths(this.cluster).flatMap(({ from, ingress, servers }) =>
      (typeof servers === "string" ? [] : servers).flatMap(({ address, port }) => {
        const pod = this.cluster.podWith(address);
        if (pod === undefined) return [];
        const what = `Ingress ${ingress} to ${podText(pod)}`;
        const call = directCall("services", what, from, pod.dev.ns, { protocol: "tcp", address, port });
        return { ...call, purpose: "declared" };
      }),
    );
  }

  /** Calls each cluster IP from a new pod, from the node, from its own endpoints (hairpin), and from other pods. */
  private serviceCalls(node: NodeState, client: NetNs): Call[] {
    const targets = this.targetsAt(node, "cluster-ip");
    const pods = node.pods.map(({ dev: { ns } }) => ({ ns, isSingledOut: singledOutIn(ns) }));
    const isSmall = pods.length * targets.length * this.nodes.length <= MAX_PAIRS;
    const custom = isSmall ? pods : withOwnRules(pods);
    return targets.flatMap((target): Call[] => {
      const { address, port, servers, protocol } = target;
      const members = pods.filter(({ ns }) => servers.includes(ns));
      // Every pod needs the cluster's DNS, so that call tests the pod's own routes.
      const isDns = port === DNS_PORT && protocol === "udp";
      const others = pods.filter(
        (pod) => !members.includes(pod) && (isDns || custom.includes(pod) || pod.isSingledOut(address)),
      );
      // Without a default route, a node cannot call a cluster IP, but its pods can.
      const host = matchingRoute(node.ns, address) === undefined ? [] : [node.ns];
      return [
        ...[client, ...host, ...members.map(({ ns }) => ns)].map((from) => ({ ...target, from })),
        ...others.map(
          ({ ns }): Call => ({
            ...target,
            from: ns,
            purpose: "sender",
            ...(!isSmall && { maxConnections: 1 }),
          }),
        ),
      ];
    });
  }
}
