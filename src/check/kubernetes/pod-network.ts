/** Sends single packets between the pods of each pair of nodes. They fill the table of links, and show fragmentation. */

import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { isFragmentationNeeded } from "../../inspect/causes/mtu.ts";
import type { LinkFault } from "../../inspect/failure/mismatch.ts";
import type { ClusterState, NodeState } from "../../inspect/kubernetes/causes/cluster-state.ts";
import { type Probe, type ProbeLoss, runProbes, unanswered } from "../../inspect/probe/probe.ts";
import { attachClient, removeClient } from "../../inspect/snapshot/probe-client.ts";
import type { Attachment } from "../../lab/network/underlay.ts";
import { DISCARD_PORT } from "../../lab/network/wire-packet.ts";
import { skipped } from "../../lab/verdict.ts";
import { type Evidence, leftOpen, warningOn } from "../duties/duties.ts";
import { type Focus, involves, orderedPairs } from "../duties/focus.ts";

export const POLICY_DOUBT = skipped(
  "network policies drop some probes, so the paths behind them were not checked",
  "test them with `meshwire reach` from a pod that is admitted",
);
export const POLICY_WARNING =
  "network policies reject some probes; `meshwire reach` from a pod lists what they allow";

/** Attaches a pod for probes to a node's bridge, as the CNI plugin would. A node without a bridge lends one of its own. */
export function probePodOf({ pods, tunnel, bridge }: NodeState): Attachment[] {
  if (bridge === undefined) return pods.slice(0, 1);
  const mtu = Math.max(0, ...pods.map(({ dev }) => dev.mtu)) || (tunnel ?? bridge.dev).mtu;
  return bridge.dev.isUp ? [attachClient(bridge, "pod-meshwire-check", mtu)] : [];
}

interface PodProbe extends Probe {
  readonly to: string;
}

/** `isBroken` says that small packets are lost too, which explains the unspecific losses. */
function* report(
  cluster: ClusterState,

  { from, to, lengthBytes }: PodProbe,
  loss: ProbeLoss,
  isBroken: boolean,
): Generator<Evidence> {
  const { fault, cause, packets, keyPacket, place, reason, isReply } = loss;
  const [duty, what] =
    lengthBytes === undefined
      ? (["overlay", "pod to pod"] as const)
      : (["full-size", `a full-size packet (${lengthBytes} bytes)`] as const);
  const verdict = packets.at(keyPacket)?.path.end?.verdict;
  const isFragmented = cause === "FRAGMENTED";
  if (cluster.lab.orchestrators.enforcesPolicy(verdict?.chain.name ?? "")) {
    if (cluster.node(fault.machine)?.dump === undefined) yield warningOn("overlay", POLICY_WARNING);
    else yield* leftOpen([duty], POLICY_DOUBT);
    return;
  }
  if (
    !isFragmented &&
    packets.some((one) => isFragmentationNeeded(one) && (one.path.arrived || one.path.end?.byReceiver))
  ) {
    yield warningOn("overlay", `${what} needs path MTU discovery to reach ${to}`);
    return;
  }
  const link: LinkFault = { from: from.kernel.name, to, state: isFragmented ? "fragments" : "fails" };
  yield { duty, scope: "part", links: [link] };
  if (isBroken && !fault.isFromCluster && fault.code !== "mtu" && cause !== "NETFILTER_DROP") return;
  const fate = isFragmented
    ? "arrives, but is fragmented"
    : `${isReply ? "reply " : ""}dropped${place === null ? "" : ` at ${interfaceLabel(place)}`}: ${reason}`;
  yield {
    duty,
    scope: "part",
    findings: [{ ends: [link.from, to], problem: `${what}: ${fate}`, cause: fault, link }],
  };
}

/** Virtual time passes. */
export function checkPodNetwork(
  cluster: ClusterState,
  nodes: readonly NodeState[],
  focus: Focus,
): Evidence[] {
  const evidence: Evidence[] = [];
  const pods = nodes.flatMap(probePodOf);
  const pairs = orderedPairs(pods).filter(([from, to]) => involves(focus, from.machine, to.machine));
  // A full-size probe makes the nodes learn a path MTU, so those come last.
  for (const isFullSize of [false, true]) {
    const probes = pairs.map(([{ dev }, to]): PodProbe => {
      const probe: PodProbe = {
        from: dev.ns,
        address: to.addr,
        proto: IPPROTO_TCP,
        port: DISCARD_PORT,
        ...(isFullSize && { lengthBytes: dev.mtu }),
        to: to.machine,
        passes: ({ ns }) => ns === to.dev.ns,
        expect: (observed) => unanswered(probe, observed),
      };
      return probe;
    });
    const isBroken = evidence.some(({ links }) => links !== undefined);
    const passed: Evidence = { duty: isFullSize ? "full-size" : "overlay", scope: "whole" };
    for (const [i, loss] of runProbes(cluster.lab, probes).entries())
      evidence.push(...(loss === null ? [passed] : report(cluster, probes[i], loss, isBroken)));
  }
  for (const pod of pods) if (cluster.node(pod.machine)!.bridge !== undefined) removeClient(pod);
  return evidence;
}
