/** The pods that send the probes of `meshwire check`. */

import { attachClient } from "../check/probe-client.ts";
import type { Attachment } from "../diagnosis/underlay.ts";
import type { NodeState } from "./causes/cluster-state.ts";

/** Attaches a pod for probes to a node's bridge, as the CNI plugin would.  */
export function addProbePod({ pods, tunnel }: NodeState, bridge: Attachment): Attachment {
  const mtu = Math.max(0, ...pods.map(({ dev }) => dev.mtu)) || (tunnel ?? bridge.dev).mtu;
  return attachClient(bridge, "pod-meshwire-check", mtu);
}
