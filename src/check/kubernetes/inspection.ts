/** Finds the faults of a Kubernetes node that show in its settings and tables, without a probe. */

import { routeDump } from "../../engine/ctl/route.ts";
import { formatCidr, formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import {
  bridgeNetfilterFault,
  hairpinModeFault,
  portMtuFault,
} from "../../inspect/kubernetes/causes/bridge.ts";
import {
  type ClusterState,
  frontendText,
  type NodeState,
  podText,
} from "../../inspect/kubernetes/causes/cluster-state.ts";
import { divertedPodsFault, misledEntryFaults } from "../../inspect/kubernetes/causes/flannel.ts";
import {
  emptyFault,
  endpointFault,
  missingServiceFault,
  servedPort,
  staleEntryFault,
} from "../../inspect/kubernetes/causes/services.ts";
import { unprogrammedFault } from "../../inspect/kubernetes/intent.ts";
import { type Endpoint, type Frontend, isProbed, proxyModeOf } from "../../lab/kubernetes/proxy-rules.ts";
import { ownerOf } from "../../lab/network/underlay.ts";
import { skipped } from "../../lab/verdict.ts";
import type { Doubt } from "../../util/doubt.ts";
import { groupBy } from "../../util/group-by.ts";
import { type Evidence, faultOn, leftOpen, PROBED, warningOn } from "../duties/duties.ts";
import { listenersFor, listensOn, refusal } from "../invariants/servers.ts";
import { conntrackFlows, unknownFlowWarnings } from "../invariants/udp-flows.ts";
import { isApi, protocolOf } from "./calls.ts";

/** The ports of kubelet and of kube-proxy's health check, which no built node opens. */
const DAEMON_PORTS = [10250, 10256];

/** Reports whether the nodes' sockets show if the API server runs. The dumps of a built cluster may never have had one. */
const showsDaemons = ({ lab, nodes }: ClusterState): boolean =>
  nodes.some(
    ({ dump, ns }) =>
      dump !== undefined && listenersFor(lab, ns, 4).some(({ port }) => DAEMON_PORTS.includes(port)),
  );

/** Returns the fault of the server at an endpoint, which may be a pod or a machine, or why the lab cannot tell. */
function serverFault(node: NodeState, frontend: Frontend, endpoint: Endpoint): Fault | Doubt | null {
  const { cluster } = node;
  const found = endpointFault(node, frontend, endpoint);
  const owner = cluster.podWith(endpoint.address) ?? ownerOf(cluster.lab, endpoint.address);
  if (owner === undefined || !isProbed(frontend)) return found;
  if (isApi(frontend) && !(cluster.node(owner.machine)?.dump && showsDaemons(cluster))) return found;
  const protocol = protocolOf(frontend);
  const port = servedPort(owner, frontend.protocol, endpoint.port);
  const listens = listensOn(cluster.lab, owner.dev.ns, protocol, port);
  if (listens === true) return found;
  if (listens === false) return found ?? refusal(owner.dev.ns, protocol, port, frontendText(frontend)).cause;
  return listens;
}

/** A node port without local endpoints is normal, as long as another node serves it. */
export function* inspectNodePorts(frontends: readonly Frontend[]): Generator<Evidence> {
  const nodePorts = frontends.filter(({ kind }) => kind === "node-port");
  for (const group of groupBy(nodePorts, ({ protocol, port }) => `${protocol} ${port}`))
    if (group.every(({ endpoints }) => endpoints.length === 0))
      yield* leftOpen(
        ["published-ports"],
        skipped(
          `${frontendText(group[0])} has no endpoint on any node`,
          "start a ready pod, or remove the Service",
        ),
      );
}

/** Reads what probes would find only by chance, because a Service picks its endpoint at random. */
export function* inspectNode(node: NodeState): Generator<Evidence> {
  yield* faultOn("services", node.name, "kube-proxy needs bridge netfilter", bridgeNetfilterFault(node));
  const unprogrammed = unprogrammedFault(node);
  yield* faultOn("services", node.name, "no Service works", unprogrammed);
  if (unprogrammed !== null) yield* leftOpen(["tables", "api", "published-ports"]);
  const absent = routeDump(node.ns).filter(
    ({ dev, dst, gateway }) =>
      dev === node.tunnel && gateway !== 0 && node.cluster.nodeWith(dst) === undefined,
  );
  // The lab knows that a node of its own is powered off.
  for (const { dst, prefixLen } of node.dump === undefined ? [] : absent)
    yield* leftOpen(
      PROBED,
      skipped(
        `the node with the pod subnet ${formatCidr(dst, prefixLen)} has no dump, so it was not checked`,
        "add its dump, or start it",
      ),
    );
  for (const pod of node.pods)
    yield* faultOn("full-size", node.name, `large packets of ${podText(pod)}`, portMtuFault(pod));
  for (const found of misledEntryFaults(node))
    yield* faultOn("tables", node.name, "flannel's entries", found);
  yield* faultOn("subnets", node.name, "the routes to other nodes' pods", divertedPodsFault(node));
  yield* inspectFlows(node);
  for (const lost of node.lostFrontends)
    yield* faultOn(
      "tables",
      node.name,
      `${frontendText(lost)} has no virtual server`,
      missingServiceFault(node),
    );
  for (const frontend of node.frontends) {
    if (frontend.endpoints.length === 0) {
      const found = emptyFault(node, frontend);
      if (found.warning === undefined)
        yield* faultOn("services", node.name, `${frontendText(frontend)} has no endpoints`, found);
      else yield warningOn("services", found.warning);
    }
    for (const endpoint of frontend.kind === "cluster-ip" ? frontend.endpoints : []) {
      const target = `${frontendText(frontend)} leads to ${formatIp4(endpoint.address)}:${endpoint.port}`;
      const found = serverFault(node, frontend, endpoint);
      yield* found !== null && "remedy" in found
        ? leftOpen(["services"], found)
        : faultOn("workloads", node.name, target, found);
      const pod = node.pods.find(({ addr }) => addr === endpoint.address);
      if (pod !== undefined) yield* faultOn("services", node.name, target, hairpinModeFault(pod));
    }
  }
}

/** Finds UDP flows that conntrack sends to a former endpoint. */
function* inspectFlows(node: NodeState): Generator<Evidence> {
  const { lab } = node.cluster;
  const frontends = node.frontends.filter(
    ({ protocol, endpoints }) => protocol === IPPROTO_UDP && endpoints.length > 0,
  );
  if (frontends.length === 0 || proxyModeOf(node.ns) === "ipvs") return;
  for (const warning of unknownFlowWarnings(lab, node.ns)) yield warningOn("services", warning);
  for (const { address, port, server, client } of conntrackFlows(lab, node.ns)) {
    const frontend = frontends.find(
      (one) => one.port === port && (one.address === 0 ? node.owns(address) : one.address === address),
    );
    const leadsThere = ({ service, endpoints }: Frontend): boolean =>
      service === frontend?.service && endpoints.some((one) => one.address === server);
    if (frontend === undefined || node.frontends.some(leadsThere)) continue;
    const sender = client === undefined ? "a UDP flow" : `${formatIp4(client.address)}:${client.port}`;
    yield* faultOn(
      "tables",
      node.name,
      `${sender} -> ${frontendText(frontend)}`,
      staleEntryFault(node.name, frontend, formatIp4(server)),
    );
  }
}
