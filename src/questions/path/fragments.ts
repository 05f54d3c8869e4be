/**
 * Tells when a transfer must go on, because lost fragments do their harm only later. The other fragments of their datagrams
 * wait for `ipfrag_time`, and once those have used up the memory for reassembly, Linux drops every fragment.
 */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { MIB } from "../../engine/core/snmp.ts";
import { inetOf } from "../../engine/inet/inet-net.ts";
import {
  type FragmentQueues,
  IP_DEFRAG_CONNTRACK_IN,
  IP_DEFRAG_LOCAL_DELIVER,
} from "../../engine/inet/ip-fragment.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import { shortNamespaceName } from "../ends.ts";
import { MAX_EXTRA_BYTES } from "./meters.ts";

/** After this many datagrams, IPv4 reuses an ID, which ends the wait of its old fragments. */
const IPV4_IDS = 65_536;
/** The memory fills and empties once in each `ipfrag_time`. */
const PERIODS = 2;

interface Reading {
  readonly queues: FragmentQueues;
  readonly memBytes: number;
  readonly datagrams: number;
}

const read = (queues: FragmentQueues): Reading => ({
  queues,
  memBytes: queues.memBytes,
  datagrams: queues.net.mibCells[MIB.IpReasmOKs],
});

function queuesOf({ ns }: NetDevice): FragmentQueues[] {
  const families = ns.ipv6 === null ? ([4] as const) : ([4, 6] as const);
  return families.flatMap((family) =>
    [IP_DEFRAG_LOCAL_DELIVER, IP_DEFRAG_CONNTRACK_IN].map((user) => inetOf(ns, family).fragments.of(user)),
  );
}

/** Reports whether the fragments that have been left since the reading `first` would, at that pace, harm other datagrams. */
function mayHarm(first: Reading, elapsedNs: number): boolean {
  const { queues } = first;
  const now = read(queues);
  const [bytes, datagrams] = [now.memBytes - first.memBytes, now.datagrams - first.datagrams];
  // A path that completes no datagram cannot get worse.
  if (bytes <= 0 || datagrams === 0) return false;
  // Without this limit, an old fragment spoils the next datagram with its ID.
  if (inetOf(queues.ns, queues.family).sysctls.ipfragMaxDist === 0) return true;
  const { ipfragTime, ipfragHighThresh } = queues.net.sysctls;
  const factor = Math.min(
    (ipfragTime * SEC) / elapsedNs,
    queues.family === 4 ? IPV4_IDS / datagrams : Infinity,
  );
  return queues.full || factor * bytes > ipfragHighThresh;
}

export class FragmentWatch {
  private readonly lab: Lab;
  private readonly startNs: number;
  private readonly first: readonly Reading[];
  private harmed: FragmentQueues | undefined;

  /** Create it when the count starts. `devices` are those of the path. */
  constructor(lab: Lab, devices: readonly NetDevice[]) {
    this.lab = lab;
    this.startNs = lab.sim.now;
    this.first = [...new Set(devices.flatMap(queuesOf))].map(read);
  }

  /** Call it when the count could end. A count that it has prolonged gets a note at its end. */
  needsMore(countedBytes: number): boolean {
    const { sim, notes } = this.lab;
    const elapsedNs = sim.now - this.startNs;
    this.harmed ??= this.first.find((one) => mayHarm(one, elapsedNs))?.queues;
    if (this.harmed === undefined) return false;
    const { ns, net } = this.harmed;
    if (elapsedNs < PERIODS * net.sysctls.ipfragTime * SEC && countedBytes < MAX_EXTRA_BYTES) return true;
    notes.add(
      `incomplete datagrams pile up on ${shortNamespaceName(ns)}, which can stall reassembly; the goodput is the average of ${Math.round(elapsedNs / SEC)} s, and can be lower later`,
    );
    return false;
  }
}
