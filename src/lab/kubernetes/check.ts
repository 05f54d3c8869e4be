/** The checks of `meshwire check` on nodes of Kubernetes: settings, the pod network, and then the Services. */

import { routeDump } from "../../engine/ctl/route.ts";
import { protoName } from "../../engine/trace/comment.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { formatCidr, formatIp4 } from "../../engine/wire/address.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { groupBy } from "../../util/group-by.ts";
import { admittedClients, asAdmitted, unadmittedDoubt } from "../check/admitted-clients.ts";
import { combine, type Evidence } from "../check/duties.ts";
import type { Duty } from "../check/duty-list.ts";
import { checkEgress } from "../check/egress.ts";
import { type CheckResult, type Finding, type LinkFault, RECOLLECT, skipped } from "../check/finding.ts";
import { type Focus, involves } from "../check/focus.ts";
import { checkLostRules, lacksRules, type Reference } from "../check/lost-rules.ts";
import { checkOutbound } from "../check/outbound.ts";
import { DISCARD_PORT, type Probe, type ProbeLoss, runProbes } from "../check/probe.ts";
import { removeClient } from "../check/probe-client.ts";
import { listensOn, refusal } from "../check/servers.ts";
import { arrivalTest, deviationOf, sidecarDeviation } from "../check/service-probe.ts";
import { singledOutIn, withOwnRules } from "../check/singled-out.ts";
import { checkTunnelRate } from "../check/tunnel-rate.ts";
import { conntrackFlows, unknownFlowWarnings } from "../check/udp-flows.ts";
import { isMisaddressed } from "../check/unseen-gateways.ts";
import { DNS_PORT } from "../diagnosis/causes/dns.ts";
import { downLinkFault } from "../diagnosis/causes/link.ts";
import { isFragmentationNeeded } from "../diagnosis/causes/mtu.ts";
import { matchingRoute } from "../diagnosis/causes/routing.ts";
import { type Fault, placeText } from "../diagnosis/failure.ts";
import {
  type Attachment,
  contains,
  interfacesWith,
  isPrivate,
  segmentOf,
  underlayOf,
} from "../diagnosis/underlay.ts";
import { gapsOf, gapText } from "../import/gaps.ts";
import type { Lab } from "../lab.ts";
import type { ClusterNode } from "../orchestrator.ts";
import { shortList } from "../reach/wording.ts";
import type { Doubt } from "../verdict.ts";
import { builtCluster } from "./built.ts";
import { bridgeNetfilterFault, hairpinModeFault, portMtuFault } from "./causes/bridge.ts";
import { ClusterState, frontendText, type NodeState, podText } from "./causes/cluster-state.ts";
import { divertedPodsFault, misledEntryFaults } from "./causes/flannel.ts";
import { ingressPaths } from "./causes/ingress.ts";
import { emptyFault, endpointFault, servedPort, staleEntryFault } from "./causes/services.ts";
import { checkControlPlane, etcdAddressWarnings, optionalPortWarnings } from "./control-check.ts";
import { checkDumpedPaths } from "./dumped-paths.ts";
import { hasApiServer, hostEndpointChecks, isApi, isStoppedByNode, showsDaemons } from "./host-endpoints.ts";
import { checkEndpoints, isLeftover, unprogrammedFault } from "./intent.ts";
import { Ledger, PROBED } from "./ledger.ts";
import { withNatFindings } from "./nat-check.ts";
import { addProbePod, type Check, isProbed } from "./probes.ts";
import { type Endpoint, type Frontend, placeOf, proxyModeOf } from "./proxy-rules.ts";
import { kubernetesReferences } from "./reference-rules.ts";
import { checkSubnets } from "./subnets.ts";

/** A random choice misses a given endpoint in this many probes for each other one with a probability below 0.1%. */
const REPEATS_PER_ENDPOINT = 10;
const MAX_REPEATS = 200;
/** Matches the chains in which kube-router and Calico enforce network policies. */
const NETWORK_POLICY = /^(KUBE-(POD-FW|NWPLCY)|cali-)/;

const linkOf = ({ isLink, from, to }: Check, { cause }: ProbeLoss): LinkFault[] =>
  isLink ? [{ from: from.kernel.name, to, state: cause === "FRAGMENTED" ? "fragments" : "fails" }] : [];

/** Returns the reason why a node cannot be probed, or null. */
function obstacleOf({ name, dump, ns }: NodeState): Doubt | null {
  const gaps = (dump === undefined ? [] : gapsOf(dump)).filter(
    ({ section }) => section !== "xfrm" && (section !== "ipvs" || ns.device("kube-ipvs0") !== undefined),
  );
  if (gaps.length === 0) return null;
  return skipped(`${name} was not checked: its dump lacks its ${gaps.map(gapText).join(", ")}`, RECOLLECT);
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

class ClusterCheck {
  private readonly ledger: Ledger;
  private readonly cluster: ClusterState;
  private readonly focus: Focus;
  /** The nodes that can be probed. */
  readonly nodes: readonly NodeState[];
  /** The TCP and UDP frontends of all those nodes. */
  private readonly frontends: readonly Frontend[];
  /** The pod that sends the probes of each node. */
  private readonly clients = new Map<NodeState, Attachment>();
  /** The results of `admittedClients`, which a repeated probe need not search for again. */
  private readonly allowLists = new Map<string, string[] | null>();

  constructor(cluster: ClusterState, focus: Focus, ledger: Ledger) {
    this.ledger = ledger;
    this.focus = focus;
    this.cluster = cluster;
    this.nodes = cluster.nodes.filter((node) => {
      const obstacle = obstacleOf(node);
      if (obstacle !== null) ledger.doubt(obstacle, ...PROBED, "tables", "subnets");
      return obstacle === null && !(node.member.isTranslated && !isPrivate(node.member.dataPath));
    });
    this.frontends = this.nodes.flatMap(({ frontends }) => frontends.filter(isProbed));
    if (this.frontends.length === 0)
      this.skip(
        "no node has rules of kube-proxy, so no Service was checked",
        "use nodes that run kube-proxy",
        "services",
        "api",
        "published-ports",
        "tables",
      );
  }

  run(): void {
    const { cluster, ledger } = this;
    const names = this.nodes.map(({ name }) => name);
    const endpoints = checkEndpoints(cluster, names);
    const members = this.nodes.map(({ member }) => member);
    const referencesOf = (name: string): Reference[] => kubernetesReferences(cluster, name);
    const altered = members.filter(
      ({ name }) => involves(this.focus, name) && lacksRules(cluster.lab, name, referencesOf),
    );
    for (const { where, problem, cause } of checkLostRules(cluster.lab, altered, referencesOf))
      ledger.report("tables", where, problem, cause);
    for (const node of this.nodes) {
      this.inspect(node);
      checkSubnets(cluster, node, ledger);
      if (node.bridge?.dev.isUp === false) {
        ledger.report("overlay", node.name, "no pod can send or receive", downLinkFault(node.bridge.dev));
        for (const duty of PROBED) ledger.cover(duty, false);
        continue;
      }
      const client = node.bridge === undefined ? node.pods[0] : addProbePod(node, node.bridge);
      if (client === undefined)
        this.skip(`${node.name} has no pod to send probes from`, "start a pod on it", ...PROBED);
      else this.clients.set(node, client);
    }
    // Real clusters often keep idle Services, and a dump does not show whether a pod is due.
    if (this.nodes.every(({ dump }) => dump === undefined)) this.inspectNodePorts();
    const isBroken =
      !this.probe(this.nodeChecks(false), false) ||
      ledger.findings.some(({ cause }) => cause.code === "link-down");
    // A frontend that few nodes have may be left over, so the others need not have it.
    const programmed = this.nodes.filter(({ frontends }) => frontends.length > 0).length;
    const distinct = groupBy(this.frontends, placeOf)
      .filter((group) => 2 * group.length >= programmed || !isLeftover(cluster, group[0]))
      .map(([first]) => first);
    this.probe(
      [
        ...this.endpointChecks(),
        ...hostEndpointChecks(cluster, this.clients),
        ...this.ingressChecks(),
        ...this.nodes
          .filter((node) => involves(this.focus, node.name) && unprogrammedFault(cluster, node) === null)
          .flatMap((node) => this.serviceChecks(node, distinct, altered.includes(node.member))),
      ],
      isBroken,
    );
    if (!isBroken) this.callNodePorts();
    // A full-size probe makes the nodes learn a path MTU, so those come last.
    this.probe(this.nodeChecks(true), isBroken);
    for (const [{ bridge }, pod] of this.clients) if (bridge !== undefined) removeClient(pod);
    for (const doubt of endpoints.doubts) ledger.doubt(doubt, "tables");
    ledger.cover("tables");
    ledger.cover("subnets");
    // A single node has no overlay, a cluster may have no node port, and its API server may be outside the lab.
    for (const duty of PROBED) ledger.waive(duty);
    if (endpoints.findings.length === 0) return;
    // kube-proxy may have been about to apply a change, for which the probes have left it time.
    const { findings } = checkEndpoints(new ClusterState(cluster.lab, members), names);
    for (const { where, problem, cause } of findings)
      if (endpoints.findings.some((earlier) => earlier.cause.message === cause.message))
        ledger.report("tables", where, problem, cause);
  }

  private skip(what: string, remedy: string, ...duties: readonly Duty[]): void {
    this.ledger.doubt(skipped(what, remedy), ...duties);
  }

  /** Returns the fault of the server at an endpoint, which may be a pod or a machine. */
  private serverFault(node: NodeState, frontend: Frontend, endpoint: Endpoint): Fault | null {
    const { cluster } = this;
    const found = endpointFault(cluster, node, frontend, endpoint);
    const owner =
      cluster.podWith(endpoint.address) ??
      underlayOf(cluster.lab).find(({ addr }) => addr === endpoint.address);
    if (owner === undefined || !isProbed(frontend)) return found;
    if (isApi(frontend) && !(cluster.node(owner.machine)?.dump && showsDaemons(cluster))) return found;
    const protocol = frontend.protocol === IPPROTO_TCP ? "tcp" : "udp";
    const port = servedPort(owner, frontend.protocol, endpoint.port);
    const listens = listensOn(cluster.lab, owner.dev.ns, protocol, port);
    if (listens === true) return found;
    if (listens === false)
      return found ?? refusal(owner.dev.ns, protocol, port, frontendText(frontend)).cause;
    this.ledger.doubt(listens, "services");
    return null;
  }

  /** A node port without local endpoints is normal, as long as another node serves it. */
  private inspectNodePorts(): void {
    const nodePorts = this.frontends.filter(({ kind }) => kind === "node-port");
    for (const group of groupBy(nodePorts, ({ protocol, port }) => `${protocol} ${port}`))
      if (group.every(({ endpoints }) => endpoints.length === 0))
        this.skip(
          `${frontendText(group[0])} has no endpoint on any node`,
          "start a ready pod, or remove the Service",
          "published-ports",
        );
  }

  /** Reads what probes would find only by chance, because a Service picks its endpoint at random. */
  private inspect(node: NodeState): void {
    const { cluster, ledger } = this;
    ledger.report("services", node.name, "kube-proxy needs bridge netfilter", bridgeNetfilterFault(node));
    const unprogrammed = unprogrammedFault(cluster, node);
    ledger.report("services", node.name, "no Service works", unprogrammed);
    if (unprogrammed !== null)
      for (const duty of ["tables", "api", "published-ports"] as const) ledger.cover(duty, false);
    const absent = routeDump(node.ns).filter(
      ({ dev, dst, gateway }) => dev === node.tunnel && gateway !== 0 && cluster.nodeWith(dst) === undefined,
    );
    for (const { dst, prefixLen } of absent)
      this.skip(
        `the node with the pod subnet ${formatCidr(dst, prefixLen)} ${node.dump === undefined ? "is not running" : "has no dump"}, so it was not checked`,
        "add its dump, or start it",
        ...PROBED,
      );
    for (const pod of node.pods)
      ledger.report("full-size", node.name, `large packets of ${podText(pod)}`, portMtuFault(pod));
    for (const found of misledEntryFaults(cluster, node))
      ledger.report("tables", node.name, "flannel's entries", found);
    ledger.report("subnets", node.name, "the routes to other nodes' pods", divertedPodsFault(cluster, node));
    this.inspectFlows(node);
    for (const frontend of node.frontends) {
      if (frontend.endpoints.length === 0) {
        const found = emptyFault(cluster, node, frontend);
        if (found.warning === undefined)
          ledger.report("services", node.name, `${frontendText(frontend)} has no endpoints`, found);
        else this.ledger.warnings.add(found.warning);
      }
      for (const endpoint of frontend.kind === "cluster-ip" ? frontend.endpoints : []) {
        const target = `${frontendText(frontend)} leads to ${formatIp4(endpoint.address)}:${endpoint.port}`;
        ledger.report("workloads", node.name, target, this.serverFault(node, frontend, endpoint));
        const pod = node.pods.find(({ addr }) => addr === endpoint.address);
        if (pod !== undefined) ledger.report("services", node.name, target, hairpinModeFault(pod));
      }
    }
  }

  /** Finds UDP flows that conntrack sends to a former endpoint. */
  private inspectFlows(node: NodeState): void {
    const frontends = node.frontends.filter(
      ({ protocol, endpoints }) => protocol === IPPROTO_UDP && endpoints.length > 0,
    );
    if (frontends.length === 0 || proxyModeOf(node.ns) === "ipvs") return;
    const { lab } = this.cluster;
    for (const warning of unknownFlowWarnings(lab, node.ns)) this.ledger.warnings.add(warning);
    for (const { address, port, server, client } of conntrackFlows(lab, node.ns)) {
      const frontend = frontends.find(
        (one) => one.port === port && (one.address === 0 ? node.owns(address) : one.address === address),
      );
      const leadsThere = ({ service, endpoints }: Frontend): boolean =>
        service === frontend?.service && endpoints.some((one) => one.address === server);
      if (frontend === undefined || node.frontends.some(leadsThere)) continue;
      const sender = client === undefined ? "a UDP flow" : `${formatIp4(client.address)}:${client.port}`;
      this.ledger.report(
        "tables",
        node.name,
        `${sender} -> ${frontendText(frontend)}`,
        staleEntryFault(node.name, frontend, formatIp4(server)),
      );
    }
  }

  /** Probes from the pod of each node to that of each other node. Small probes also start from the node itself. */
  private nodeChecks(isFullSize: boolean): Check[] {
    return [...this.clients].flatMap(([from, { dev }]) =>
      [...this.clients].flatMap(([to, { addr: address }]): Check | Check[] => {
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
        ];
      }),
    );
  }

  /** Probes each endpoint from every node, and from the pods that treat its address specially. */
  private endpointChecks(): Check[] {
    const all = this.frontends.flatMap(({ protocol, endpoints }) =>
      endpoints.map((one) => ({ ...one, protocol })),
    );
    const clients = [...this.clients.values()].map(({ dev }) => dev.ns);
    const pods = this.nodes.flatMap((node) =>
      node.pods.map(({ dev: { ns } }) => ({ ns, isSingledOut: singledOutIn(ns) })),
    );
    return groupBy(all, placeOf).flatMap(([{ protocol: proto, address, port }]) => {
      const pod = this.cluster.podWith(address);
      if (pod === undefined) return [];
      const special = pods.flatMap(({ ns, isSingledOut }) => (isSingledOut(address) ? ns : []));
      // The endpoint's replies meet its own entries.
      const isSingledOut = singledOutIn(pod.dev.ns);
      const callers = this.nodes.flatMap((node) =>
        node.pods.flatMap(({ addr, dev }) => (isSingledOut(addr) ? dev.ns : [])),
      );
      const check = { to: pod.machine, proto, address, port, what: `pod to ${podText(pod)}` };
      return [...clients, ...special, ...callers].map(
        (from): Check => ({ ...check, from, duty: "services" }),
      );
    });
  }

  /** Probes the backends of each Ingress from the controller's pod. */
  private ingressChecks(): Check[] {
    return ingressPaths(this.cluster).flatMap(({ from, ingress, servers }) => {
      if (typeof servers === "string") {
        this.ledger.warnings.add(`Traefik skips a rule of the Ingress ${ingress}: ${servers}`);
        return [];
      }
      return servers.flatMap((server) => {
        const pod = this.cluster.podWith(server.address);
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
  private serviceChecks(node: NodeState, distinct: readonly Frontend[], isAltered: boolean): Check[] {
    const pods = node.pods.map(({ addr, dev: { ns } }) => ({ addr, ns, isSingledOut: singledOutIn(ns) }));
    const custom = withOwnRules(pods);
    // Every pod needs the cluster's DNS, so that call tests the pod's own routes.
    const dns = distinct.find(({ kind, port }) => kind === "cluster-ip" && port === DNS_PORT);
    const client = this.clients.get(node)?.dev.ns ?? node.ns;
    // A firewall further away may be intended.
    const neighbour = neighbourOf(this.cluster.lab, node);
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

  /** Calls a node port of another node from the pod of each node. */
  private callNodePorts(): void {
    const ports = this.nodes.flatMap(({ name, address, frontends }) =>
      frontends
        .filter((one) => one.kind === "node-port" && one.protocol === IPPROTO_TCP && one.endpoints.length > 0)
        .slice(0, 1)
        .map(({ port }) => ({ node: name, address, proto: IPPROTO_TCP, port })),
    );
    const calls = [...this.clients].flatMap(([{ name }, { dev }]) => {
      const port = involves(this.focus, name) && ports.find(({ node }) => node !== name);
      return port ? { ...port, client: dev.ns } : [];
    });
    const { findings, warnings } = checkOutbound(this.cluster.lab, calls);
    for (const { where, problem, cause } of findings)
      this.ledger.report("published-ports", where, problem, cause);
    for (const warning of warnings) this.ledger.warnings.add(warning);
  }

  /** Returns true if all probes pass. With `isBroken`, the pod network has faults, which explain the unspecific losses. */
  private probe(all: readonly Check[], isBroken: boolean): boolean {
    const checks = all.filter(({ from, to }) => involves(this.focus, from.kernel.name, to));
    const probes = checks.map(
      (check): Probe => ({
        ...check,
        passes: arrivalTest(check, check.service !== undefined),
        expect: (observed) => {
          const intercepted = sidecarDeviation(this.cluster.lab, check, observed);
          return intercepted === undefined
            ? deviationOf(check, check.service !== undefined, observed)
            : intercepted;
        },
      }),
    );
    const failures = runProbes(this.cluster.lab, probes).flatMap((first, i) => {
      const failure = first && this.behindAllowList(checks[i], probes[i], first);
      if (failure !== null && this.isExcused(checks[i], failure)) return [];
      this.ledger.cover(checks[i].duty, failure === null);
      if (failure === null) return [];
      const { fault, cause } = failure;
      this.ledger.links.push(...linkOf(checks[i], failure));
      const isSpecific =
        fault.isFromCluster ||
        fault.code === "mtu" ||
        (fault.code === "firewall" && cause === "NETFILTER_DROP");
      return isBroken && !isSpecific ? [] : [{ check: checks[i], failure }];
    });
    for (const { check, failure } of failures) this.reportProbe(check, failure);
    return failures.length === 0;
  }

  /** Reports whether a failure says nothing about the cluster, and notes what therefore remains unknown. */
  private isExcused(check: Check, loss: ProbeLoss): boolean {
    const { fault, packets, keyPacket, cause } = loss;
    const packet = packets.at(keyPacket);
    const endpoint = packet === undefined ? check.address : hopsOf(packets[0].path).at(-1)!.after.daddr;
    const isSignalled =
      cause !== "FRAGMENTED" &&
      packets.some((one) => isFragmentationNeeded(one) && (one.path.arrived || one.path.end?.byReceiver));
    const { cluster } = this;
    const involved = [cluster.node(fault.machine), cluster.nodeWith(endpoint)];
    // The doubt about that node covers it.
    if (involved.some((node) => node !== undefined && !this.nodes.includes(node))) return true;
    const isAbsent = (): boolean =>
      cluster.nodeWith(endpoint) === undefined && interfacesWith(cluster.lab, endpoint).length === 0;
    const isOutside = (): boolean => {
      if (!isApi(check)) return isAbsent() && fault.code !== "link-down" && !isStoppedByNode(cluster, loss);
      const isOnNode = this.nodes.some((node) => node.owns(endpoint));
      return !hasApiServer(cluster) || !(isOnNode || isStoppedByNode(cluster, loss));
    };
    const isPolicy =
      check.isDeclared !== true && NETWORK_POLICY.test(packet?.path.end?.verdict?.chain.name ?? "");
    if (endpoint !== check.address && endpoint >>> 24 !== 127 && isOutside())
      this.ledger.warnings.add(
        `${check.what} leads to ${formatIp4(endpoint)}, which probes do not reach in this lab`,
      );
    else if (isPolicy) this.notePolicy(check, cluster.node(fault.machine)?.dump !== undefined);
    else if (isSignalled)
      this.ledger.warnings.add(`${check.what} needs path MTU discovery to reach ${check.to}`);
    else return false;
    return true;
  }

  /** A node's firewall may admit only some clients to a node port, such as an office. Returns the loss that they meet. */
  private behindAllowList(check: Check, probe: Probe, loss: ProbeLoss): ProbeLoss | null {
    const { duty, from, to, proto, port, address } = check;
    const { cause, place, isReply, reason } = loss;
    const { lab } = this.cluster;
    if (duty !== "published-ports" || from.name !== "host" || isReply) return loss;
    if (cause !== "NETFILTER_DROP" || place?.machine !== to) return loss;
    const key = `${to} ${proto} ${port} ${reason}`;
    if (!this.allowLists.has(key))
      this.allowLists.set(key, admittedClients(lab, check, this.cluster.podNetworks()));
    const clients = this.allowLists.get(key);
    if (!clients) return loss;
    const label = `the node port ${port}/${protoName(proto)}`;
    this.ledger.warnings.add(
      `the firewall of ${to} admits only some clients to ${label}: ${shortList(clients)}`,
    );
    const repeated = asAdmitted(lab, address, clients, ({ hostNs }, source) =>
      runProbes(lab, [{ ...probe, from: hostNs, source }]),
    );
    if (repeated === undefined) this.ledger.doubt(unadmittedDoubt(to, label), duty);
    return repeated?.[0] ?? null;
  }

  /** The policies of a built node come from the user's manifests, so they are intended, unless they close a node port. */
  private notePolicy({ from, what, isAboutSender, duty }: Check, isDumped: boolean): void {
    if (isAboutSender)
      this.ledger.warnings.add(
        `a network policy keeps ${placeText({ machine: from.kernel.name, netns: from.name })} from the ${what}`,
      );
    else if (isDumped)
      this.skip(
        "network policies drop some probes, so the paths behind them were not checked",
        "test them with `meshwire reach` from a pod that is admitted",
        duty,
      );
    else if (duty === "published-ports")
      this.skip(
        `a network policy rejects the probes of the ${what}`,
        "run `meshwire explain` with a request from a real client",
        duty,
      );
    else
      this.ledger.warnings.add(
        "network policies reject some probes; `meshwire reach` from a pod lists what they allow",
      );
  }

  private reportProbe(check: Check, loss: ProbeLoss): void {
    const { from, to, what } = check;
    const { fault, packets, keyPacket } = loss;
    const packet = packets.at(keyPacket);
    const end = packet?.path.end ?? null;
    const fate =
      packet === undefined
        ? "has no route"
        : end !== null && !(end.byReceiver && fault.code === "mtu")
          ? `${packet.isReply ? "reply dropped" : "dropped"}${end.place === null ? "" : ` at ${interfaceLabel(end.place)}`}: ${end.reason}`
          : fault.code === "mtu"
            ? "arrives, but is fragmented"
            : `${packet.isReply ? "reply " : ""}ends at ${placeText(packet.path.stops.at(-1)!.at)}`;
    const sender = from.kernel.name;
    // The message of a general cause names the probe's addresses. A rule may need a fix for each port of a Service.
    const traffic = check.isLink ? "" : (fault.drop?.traffic ?? "");
    const general = `${fault.code} ${fault.machine} ${end?.verdict ? end.reason : ""} `;
    const key =
      fault.isFromCluster || fault.code === "link-down"
        ? fault.message
        : this.ledger.hasCause(general)
          ? general
          : general + traffic;
    this.ledger.report(
      check.duty,
      sender === to ? to : `${sender} -> ${to}`,
      `${what}: ${fate}`,
      fault,
      key,
      linkOf(check, loss)[0],
    );
  }
}

export function checkCluster(
  lab: Lab,
  members: readonly ClusterNode[],
  family?: IpFamily,
  focus: Focus = null,
): CheckResult {
  const built = builtCluster(lab);
  const control = built === null ? [] : checkControlPlane(lab, built);
  const cluster = new ClusterState(lab, members);
  const ledger = new Ledger(cluster, control);
  const check = new ClusterCheck(cluster, focus, ledger);
  check.run();
  if (built?.members.length) ledger.cover("control");
  const dumped = checkDumpedPaths(cluster);
  for (const doubt of dumped.doubts) ledger.doubt(doubt, ...PROBED);
  for (const warning of dumped.warnings) ledger.warnings.add(warning);
  if (built !== null && control.length === 0)
    for (const warning of [...etcdAddressWarnings(lab, built), ...optionalPortWarnings(lab, built)])
      ledger.warnings.add(warning);
  if (family === 6)
    ledger.doubt(skipped("pods and Services were checked over IPv4 only", "leave out --family"), ...PROBED);
  // A loss without a cause usually follows from one of the others.
  const known = ledger.findings.filter(({ cause }) => cause.code !== "unknown");
  const pods = known.length > 0 ? known : ledger.findings;
  const isIndependent = ({ link }: Finding): boolean =>
    ![link?.from, link?.to].some((name) => isMisaddressed(dumped.findings, name));
  const findings =
    built === null
      ? [...dumped.findings, ...pods.filter(isIndependent)]
      : withNatFindings(lab, built, control, pods);
  const names = members.map(({ name }) => name);
  const links = [...ledger.links, ...findings.flatMap(({ link }) => link ?? [])];
  const unprobed = names.filter(
    (name) => dumped.unprobed.includes(name) || !check.nodes.some((node) => node.name === name),
  );
  if (unprobed.length > 0) for (const duty of PROBED) ledger.cover(duty, false);
  const probed = check.nodes.filter(({ name }) => involves(focus, name));
  const bridges = probed.flatMap(({ bridge }) => bridge ?? []);
  const evidence: Evidence[] = [
    ...ledger.evidence(findings),
    { duty: "encryption", scope: "unused" },
    checkEgress(lab, bridges, (name) => kubernetesReferences(cluster, name), findings),
    links.length > 0
      ? { duty: "rate", scope: "part" }
      : checkTunnelRate(
          lab,
          check.nodes.map(({ member }) => member),
        ),
  ];
  return { nodes: names, ...combine(evidence), links, unprobed };
}
