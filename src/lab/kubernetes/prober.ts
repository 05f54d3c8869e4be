/** Sends the probes of a Kubernetes cluster, and decides whether a loss is a fault, a doubt or a warning. */

import { protoName } from "../../engine/trace/comment.ts";
import { hopsOf } from "../../engine/trace/hops.ts";
import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { admittedClients, asAdmitted, unadmittedDoubt } from "../check/admitted-clients.ts";
import type { LinkFault } from "../check/finding.ts";
import { type Focus, involves } from "../check/focus.ts";
import { checkOutbound } from "../check/outbound.ts";
import { type Probe, type ProbeLoss, runProbes } from "../check/probe.ts";
import { arrivalTest, deviationOf, sidecarDeviation } from "../check/service-probe.ts";
import { isFragmentationNeeded } from "../diagnosis/causes/mtu.ts";
import { placeText } from "../diagnosis/failure.ts";
import { interfacesWith } from "../diagnosis/underlay.ts";
import { shortList } from "../reach/wording.ts";
import type { ClusterState, NodeState } from "./causes/cluster-state.ts";
import { hasApiServer, isApi, isStoppedByNode } from "./host-endpoints.ts";
import type { Ledger } from "./ledger.ts";
import type { Check, Probed } from "./probes.ts";

/** Matches the chains in which kube-router and Calico enforce network policies. */
const NETWORK_POLICY = /^(KUBE-(POD-FW|NWPLCY)|cali-)/;

const linkOf = ({ isLink, from, to }: Check, { cause }: ProbeLoss): LinkFault[] =>
  isLink ? [{ from: from.kernel.name, to, state: cause === "FRAGMENTED" ? "fragments" : "fails" }] : [];

export class Prober {
  private readonly cluster: ClusterState;
  private readonly nodes: readonly NodeState[];
  private readonly focus: Focus;
  private readonly ledger: Ledger;
  /** The results of `admittedClients`, which a repeated probe need not search for again. */
  private readonly allowLists = new Map<string, string[] | null>();

  constructor({ cluster, nodes }: Probed, focus: Focus, ledger: Ledger) {
    this.cluster = cluster;
    this.nodes = nodes;
    this.focus = focus;
    this.ledger = ledger;
  }

  /** Calls a node port of another node from the pod of each node. */
  callNodePorts(clients: Probed["clients"]): void {
    const ports = this.nodes.flatMap(({ name, address, frontends }) =>
      frontends
        .filter((one) => one.kind === "node-port" && one.protocol === IPPROTO_TCP && one.endpoints.length > 0)
        .slice(0, 1)
        .map(({ port }) => ({ node: name, address, proto: IPPROTO_TCP, port })),
    );
    const calls = [...clients].flatMap(([{ name }, { dev }]) => {
      const port = involves(this.focus, name) && ports.find(({ node }) => node !== name);
      return port ? { ...port, client: dev.ns } : [];
    });
    const { findings, warnings } = checkOutbound(this.cluster.lab, calls);
    for (const { where, problem, cause } of findings)
      this.ledger.report("published-ports", where, problem, cause);
    for (const warning of warnings) this.ledger.warnings.add(warning);
  }

  /** Returns true if all probes pass. With `isBroken`, the pod network has faults, which explain the unspecific losses. */
  probe(all: readonly Check[], isBroken: boolean): boolean {
    const checks = all.filter(({ from, to }) => involves(this.focus, from.kernel.name, to));
    const probes = checks.map(
      (check): Probe => ({
        ...check,
        passes: check.passes ?? arrivalTest(check, check.service !== undefined),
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
      this.ledger.skip(
        "network policies drop some probes, so the paths behind them were not checked",
        "test them with `meshwire reach` from a pod that is admitted",
        duty,
      );
    else if (duty === "published-ports")
      this.ledger.skip(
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
