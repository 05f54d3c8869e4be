/** Gives a request the finding of `check` that lies on its path, so that all commands name the same cause. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { fdbDump } from "../../../engine/ctl/fdb.ts";
import type { Hop } from "../../../engine/trace/journey.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { attachmentsIn, contains, namespaceOf } from "../../../lab/network/underlay.ts";
import { CONVENTIONS } from "../../../lab/swarm/conventions.ts";
import { firstResult } from "../../../util/first-result.ts";
import { type Failure, type Fault, fault, perDiagnosis } from "../../failure/failure.ts";
import { hasDecision } from "../../failure/nat-rules.ts";
import { isIn, objectAt } from "../../failure/object.ts";
import { CONVERGE_S, remedy, wait } from "../../fix/remedy.ts";
import { Coverage } from "../intent/coverage.ts";
import { checkEntries, checkPortMtus } from "../intent/entries.ts";
import { wrongDnatFault } from "../intent/host-ports.ts";
import { type IntendedNetwork, intendedNetworks } from "../intent/intent.ts";
import { overlayDeviceFault, overlayNamespacesOf } from "../intent/overlay-devices.ts";
import { type Endpoint, endpointText, type OverlayNode, overlaysOf } from "../intent/overlays.ts";
import { checkOffer, isDirect, type Offer, offersOf } from "../intent/real-servers.ts";
import { balancerRulesFault, resolverRulesFault, taskRulesFault } from "../intent/sandbox-rules.ts";
import { staleNodeFault } from "./backend.ts";

const networksOf = perDiagnosis(({ lab, nodes }): IntendedNetwork[] => {
  const coverage = new Coverage(lab, nodes);
  const forwarding = coverage.nodesFor("forwarding");
  const complete = coverage.nodesFor("backends").filter((node) => forwarding.includes(node));
  return intendedNetworks(lab, overlaysOf(complete));
});

/** Returns what a request called, and its hop in the load balancer if it got there. */
function calledOffer(failure: Failure): { offer: Offer; hop: Hop | undefined } | null {
  const { request, connection } = failure;
  for (const hop of request.hops.filter(({ netns }) => netns !== "host"))
    for (const network of networksOf(failure)) {
      const balancer = network.balancers.find(({ endpoint }) => endpoint.node.name === hop.machine);
      const senders = network.isIngress && balancer ? [balancer.endpoint] : network.overlay.endpoints;
      if (balancer === undefined || !senders.some((one) => isIn(hop, one.ns))) continue;
      const offer = offersOf(network, balancer).find(({ frontend }) =>
        typeof frontend === "number"
          ? frontend === hop.before.daddr
          : frontend.publishedPort === hop.before.dport && frontend.protocol === connection.protocol,
      );
      if (offer) return { offer, hop: request.hops.find((one) => isIn(one, balancer.endpoint.ns)) };
    }
  return null;
}

/** Examines the load balancer that a request met, and the rules of the task that it chose. */
function offerFault(failure: Failure): Fault | null {
  const { lab, request, reason } = failure;
  const { offer, hop } = calledOffer(failure) ?? {};
  if (offer === undefined || (hop === undefined && !reason.startsWith("NEIGH_"))) return null;
  const { balancer, service, frontend } = offer;
  const finding = checkOffer(lab, offer);
  const server = hop && hasDecision(hop, "ipvs") && hop.after.dst !== hop.before.dst ? hop.after.daddr : null;
  // A node that has nothing of a service has not learned of it, and `backendFault` finds out why.
  const isUnknown = finding?.cause.code === "no-backend" && balancer.markOf(frontend) === undefined;
  if (finding !== null && !isUnknown && (server === null || finding.wrongServers.includes(server)))
    return finding.needsFailure ? finding.cause : staleNodeFault(failure, finding.ends[0], finding.cause);
  if (hop === undefined || server === null || isDirect(service)) return null;
  if (hop.after.saddr !== balancer.endpoint.ip) return balancerRulesFault(lab, balancer.endpoint);
  const task = service.tasks.find((one) => isIn(request.hops.at(-1)!, one.ns) && one.ns === failure.ns);
  const port = service.ports.find((one) => one === frontend && one.targetPort !== 0);
  return task && port ? taskRulesFault(lab, task, port) : null;
}

/** Finds that gossip has delivered the entries for an endpoint only after a request was sent. */
function lateEntryFault({ node, ns, tunnel }: OverlayNode, endpoint: Endpoint, sentNs: number): Fault | null {
  const { addrHi, addrLo } = endpoint.dev;
  const entry = fdbDump(ns, { dev: tunnel }).find(
    ({ dst, macHi, macLo }) => dst !== null && macHi === addrHi && macLo === addrLo,
  );
  if (entry === undefined || entry.updatedNs <= sentNs) return null;
  const message = `${node.name} learned of ${endpointText(endpoint)} by gossip only after the request`;
  return fault("overlay-state", objectAt(ns, "fdb", formatIp4(endpoint.ip)), message, [
    remedy(wait(2 * CONVERGE_S)),
  ]);
}

/** Examines the entries of both nodes for the last step of a packet in an overlay network. */
function entryFault(failure: Failure): Fault | null {
  const { lab, journey, reason } = failure;
  for (const hop of journey.hops.filter(({ netns }) => netns !== "host"))
    for (const { overlay } of networksOf(failure)) {
      const sender = overlay.endpoints.find((one) => isIn(hop, one.ns));
      const receiver = sender && overlay.endpoints.find(({ ip }) => ip === hop.after.daddr);
      if (!sender || !receiver || sender.node === receiver.node) continue;
      if (journey.hops.some((one) => isIn(one, receiver.ns)) && reason !== "OTHERHOST") continue;
      // A VXLAN device also rejects a frame whose source it expects at another VTEP.
      const [from, to] = reason === "VXLAN_WRONG_VTEP" ? [receiver, sender] : [sender, receiver];
      const part = overlay.parts.find(({ node }) => node === from.node)!;
      const finding = checkEntries(lab, overlay, part).find(
        ({ endpoints, isLatent }) => !isLatent && endpoints.includes(to),
      );
      const found =
        finding?.cause ??
        (reason.startsWith("NEIGH_") ? lateEntryFault(part, to, failure.request.hops[0].timeNs) : null);
      if (found) return staleNodeFault(failure, found.machine, found);
    }
  return null;
}

export function portMtuFault(failure: Failure): Fault | null {
  if (failure.reason !== "PKT_TOO_BIG" || failure.ns?.name === "host") return null;
  const findings = networksOf(failure).flatMap(({ overlay }) =>
    overlay.parts.flatMap((part) => (part.ns === failure.ns ? checkPortMtus(overlay, part) : [])),
  );
  return findings[0]?.cause ?? null;
}

function resolverFault({ lab, request: { hops } }: Failure): Fault | null {
  const ns = namespaceOf(lab, hops[0].machine, hops[0].netns);
  const isQuery = hops[0].before.daddr === CONVENTIONS.embeddedDns;
  return ns && isQuery ? resolverRulesFault(lab, ns, hops.at(-1)!) : null;
}

function dnatFault({ lab, nodes, request, connection }: Failure): Fault | null {
  const hops = request.hops.filter(({ machine }) => nodes.some(({ name }) => name === machine));
  return firstResult(hops, (hop) => wrongDnatFault(lab, hop, connection.protocol));
}

/** Examines the overlay networks that have a destination of the packet, on the nodes that it passed. */
function deviceFault({ lab, nodes, journey: { hops } }: Failure): Fault | null {
  const isNeeded = (ns: NetNs): boolean =>
    attachmentsIn(ns).some((bridge) => hops.some(({ after }) => contains(bridge, after.daddr)));
  const passed = nodes.filter(({ name }) => hops.some(({ machine }) => machine === name));
  const overlays = passed.flatMap((node) => overlayNamespacesOf(lab, node)).filter(isNeeded);
  return overlays.flatMap((ns) => overlayDeviceFault(ns) ?? []).at(0) ?? null;
}

export function intendedStateFault(failure: Failure): Fault | null {
  const found =
    resolverFault(failure) ??
    dnatFault(failure) ??
    deviceFault(failure) ??
    offerFault(failure) ??
    entryFault(failure);
  // Blocked gossip is a cause in the network, and has the trails of its own packets.
  return found === null || found.trails !== undefined ? found : { ...found, isFromCluster: true };
}

/** Finds that the port or the VIP of a request, which may have worked, leads to another service. */
export function strangerFault(failure: Failure): Fault | null {
  const called = calledOffer(failure);
  const finding = called && checkOffer(failure.lab, called.offer);
  const found = dnatFault(failure) ?? (finding?.hasStranger ? finding.cause : null);
  return found && { ...found, isFromCluster: true };
}
