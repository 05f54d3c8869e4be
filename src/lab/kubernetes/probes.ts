/** The probes of `meshwire check`, and the pods that send them. */

import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Duty } from "../check/duty-list.ts";
import type { Probe } from "../check/probe.ts";
import { attachClient } from "../check/probe-client.ts";
import type { Attachment } from "../diagnosis/underlay.ts";
import type { NodeState } from "./causes/cluster-state.ts";
import type { Frontend } from "./proxy-rules.ts";

export interface Check extends Probe {
  readonly duty: Duty;
  /** The node that it goes to, and what it stands for. */
  readonly to: string;
  readonly what: string;
  /** The Service that it calls, or "" if that has no name. */
  readonly service?: string;
  /** True if a manifest asks for this path, so that no network policy may close it. */
  readonly isDeclared?: boolean;
  /** True if it tests only the pod network between two nodes. */
  readonly isLink?: boolean;
  /** True if it tests only the sending pod's own routes and rules. */
  readonly isAboutSender?: boolean;
}

export const isProbed = ({ protocol }: Frontend): boolean =>
  protocol === IPPROTO_TCP || protocol === IPPROTO_UDP;

/** Attaches a pod for probes to a node's bridge, as the CNI plugin would.  */
export function addProbePod({ pods, tunnel }: NodeState, bridge: Attachment): Attachment {
  const mtu = Math.max(0, ...pods.map(({ dev }) => dev.mtu)) || (tunnel ?? bridge.dev).mtu;
  return attachClient(bridge, "pod-meshwire-check", mtu);
}
