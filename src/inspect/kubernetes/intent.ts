/** Compares the endpoints in each node's rules with the intended ones: from the API objects, or else from the other nodes. */

import { protoName } from "../../engine/trace/comment.ts";
import { formatIp4, parseIp4 } from "../../engine/wire/address.ts";
import type { Cluster } from "../../kube/cluster.ts";
import { type Endpoint as SliceEndpoint, servicePorts } from "../../kube/proxy/service-ports.ts";
import { type Frontend, placeOf } from "../../lab/kubernetes/proxy-rules.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import type { Failure, Fault } from "../failure/failure.ts";
import { causeKey, type Mismatch } from "../failure/mismatch.ts";
import {
  type ClusterState,
  frontendText,
  type NodeState,
  podText,
  serviceText,
} from "./causes/cluster-state.ts";
import { frontendOf, outdated } from "./causes/services.ts";

/** The int32 addresses that a frontend of one node must lead to, and those that it may lead to. */
interface IntendedEndpoints {
  readonly required: readonly number[];
  readonly allowed: readonly number[];
}

const addressesOf = ({ endpoints }: Frontend): number[] => endpoints.map(({ address }) => address);
const parsed = (endpoints: readonly SliceEndpoint[]): number[] =>
  endpoints.flatMap(({ ip }) => parseIp4(ip) ?? []);

function declared(
  cluster: Cluster,
  { name, address }: NodeState,
  frontend: Frontend,
): IntendedEndpoints | null {
  const isNodePort = frontend.kind === "node-port";
  const port = cluster.services
    .flatMap((state) => servicePorts(state, { name, address }))
    .find(
      (one) =>
        one.protocol === protoName(frontend.protocol) &&
        (isNodePort
          ? one.nodePort === frontend.port
          : one.port === frontend.port && one.clusterIp === formatIp4(frontend.address)),
    );
  if (port === undefined) return null;
  const isLocal = isNodePort ? port.isExternalLocal : port.isInternalLocal;
  // Hints let each zone use its own endpoints.
  const hasHints = port.endpoints.some(({ hints }) => hints !== undefined);
  return {
    required: hasHints ? [] : parsed(isLocal ? port.local : port.cluster),
    allowed: parsed(port.endpoints),
  };
}

/** Returns the endpoints on which most nodes agree, "split" if there is no majority, or null if a node may differ. */
function voted(nodes: readonly NodeState[], own: Frontend): IntendedEndpoints | "split" | null {
  const [addresses, { labels = [] }, place] = [addressesOf(own), own, placeOf(own)];
  if (labels.length > 0 && !addresses.every((address) => labels.includes(address)))
    return { required: labels, allowed: labels };
  // With a traffic policy `Local`, and between zones with hints, nodes have no endpoint in common.
  const voters = nodes
    .flatMap(({ frontendAt }) => frontendAt.get(place) ?? [])
    .map(addressesOf)
    .filter((view) => view.some((address) => addresses.includes(address)));
  if (voters.length < 2) return null;
  const [largest] = groupBy(voters, (view) => view.toSorted().join()).sort((a, b) => b.length - a.length);
  if (2 * largest.length <= voters.length) return "split";
  return { required: largest[0], allowed: largest[0] };
}

function intendedFor(
  nodes: readonly NodeState[],
  node: NodeState,
  frontend: Frontend,
): ReturnType<typeof voted> {
  if (frontend.kind === "external" || frontend.endpoints.length === 0) return null;
  return node.built === null ? voted(nodes, frontend) : declared(node.built, node, frontend);
}

/** An address that no pod has is the subject of another check. */
function findingOf(
  node: NodeState,
  frontend: Frontend,
  { required, allowed }: IntendedEndpoints,
): Mismatch[] {
  const actual = addressesOf(frontend);
  const pods = (addresses: readonly number[]): string =>
    addresses
      .flatMap((address) => node.cluster.podWith(address) ?? [])
      .map(podText)
      .join(", ");
  const wrong = pods(actual.filter((address) => !allowed.includes(address)));
  const missing = pods(required.filter((address) => !actual.includes(address)));
  const subject = `the ${serviceText(frontend)}`;
  const problems = [
    wrong !== "" && `sends requests for ${subject} to ${wrong}, outside that Service`,
    missing !== "" && `sends no request for ${subject} to ${missing}`,
  ].filter((one) => one !== false);
  if (problems.length === 0) return [];
  const cause = outdated(node, `${node.name} ${problems.join(", and ")}`);
  return [{ ends: [node.name], problem: `${frontendText(frontend)} has the wrong endpoints`, cause }];
}

/** A pod that has just left its Service is an endpoint of no other. */
const servesOther = ({ frontends }: NodeState, own: Frontend, address: number): boolean =>
  frontends.some(
    (other) =>
      (own.service === "" ? other !== own : other.service !== own.service) &&
      addressesOf(other).includes(address),
  );

/** Finds that the frontend of a request leads to a pod of another Service. With `mustMeet`, the request went there. */
export function strangerFault(
  cluster: ClusterState,
  { request, connection }: Failure,
  mustMeet = false,
): Fault | null {
  for (const { hop, node } of cluster.visits(request)) {
    const frontend = frontendOf(node, hop, connection.protocol);
    const intended = frontend && intendedFor(cluster.nodes, node, frontend);
    if (!frontend || !intended || intended === "split") continue;
    const isStranger = (address: number): boolean =>
      !intended.allowed.includes(address) &&
      (!mustMeet || address === hop.after.daddr) &&
      servesOther(node, frontend, address);
    if (addressesOf(frontend).some(isStranger))
      return findingOf(node, frontend, intended).at(0)?.cause ?? null;
  }
  return null;
}

/** Checks that the cluster IPs and node ports of some nodes lead to all endpoints of their Services, and to no others. */
export function checkEndpoints(nodes: readonly NodeState[]): { findings: Mismatch[]; doubts: Doubt[] } {
  const findings: Mismatch[] = [];
  const doubts = new Map<string, Doubt>();
  for (const node of nodes)
    for (const frontend of node.frontends) {
      const intended = intendedFor(nodes, node, frontend);
      if (intended === "split") {
        const what = `the nodes disagree about the endpoints of the ${serviceText(frontend)}`;
        doubts.set(what, skipped(what, "compare their rules with `kubectl get endpointslices`"));
      } else if (intended !== null) findings.push(...findingOf(node, frontend, intended));
    }
  return {
    findings: distinct(findings, causeKey),
    doubts: [...doubts.values()],
  };
}

/** Finds a dumped node without any of the Services that others have. */
export function unprogrammedFault(node: NodeState): Fault | null {
  if (node.dump === undefined || node.frontends.length > 0) return null;
  const other = node.peers.find(({ frontends }) => frontends.length > 0);
  return other ? outdated(node, `${node.name} has no rules for the Services that ${other.name} has`) : null;
}

/** Reports whether the API lacks a frontend or, in dumps, another node has its Service without it. */
export function isLeftover({ built, nodes }: ClusterState, frontend: Frontend): boolean {
  if (built !== null) return declared(built, nodes[0], frontend) === null;
  const isSamePort = ({ service, portName, kind }: Frontend): boolean =>
    service !== "" &&
    service === frontend.service &&
    portName === frontend.portName &&
    kind === frontend.kind;
  return nodes.some((node) => !node.frontendAt.has(placeOf(frontend)) && node.frontends.some(isSamePort));
}
