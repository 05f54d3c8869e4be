/**
 * Examines the daemons' own datagrams. They always go from 7946 to 7946, so they can meet a conntrack entry or a rule
 * that no probe meets. TCP then keeps the member alive, but its updates arrive only with the next bulk sync.
 */

import { NetworkCapture } from "../../engine/network-capture.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { Diagnoser } from "../../inspect/diagnosis/diagnoser.ts";
import { WaitBudget } from "../../lab/experiment-wait.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import type { Finding } from "../duties/finding.ts";

/** A single miss may be random loss. */
const MISSES = 2;

const missesAcks = ({ machine }: ClusterNode): boolean =>
  dockerdOf(machine)
    ?.membership?.db.members.others()
    .some(({ missedPings }) => missedPings >= MISSES) ?? false;

export function checkGossipFlows(lab: Lab, nodes: readonly ClusterNode[]): Finding[] {
  const suspects = nodes.filter(missesAcks);
  if (suspects.length === 0) return [];
  const capture = new NetworkCapture(lab, "check", { promiscuous: false, traces: true });
  try {
    // A daemon pings one member a second, in rounds of random order.
    new WaitBudget(lab, "gossip").spend(() => lab.wait(2 * MISSES * nodes.length * SEC));
  } finally {
    capture.stop();
  }
  const diagnoser = new Diagnoser(lab, capture.recorder);
  return suspects.filter(missesAcks).flatMap(({ name }): Finding | [] => {
    const cause = diagnoser.controlFault(name);
    return cause === null ? [] : { ends: [name], problem: "its gossip gets no replies over UDP", cause };
  });
}
