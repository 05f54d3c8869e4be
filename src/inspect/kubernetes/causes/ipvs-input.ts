/** In IPVS mode, the addresses of Services are a node's own, so their requests meet its INPUT chain. */

import { NF_INET_LOCAL_IN } from "../../../engine/core/hooks.ts";
import { cidrHas, cidrText } from "../../../kube/api/settings.ts";
import { dropText } from "../../../lab/rules/view.ts";
import { acceptBeforeDrop } from "../../causes/firewall.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { ruleObject } from "../../failure/object.ts";
import { restoration } from "../../fix/remedy.ts";
import type { ClusterState } from "./cluster-state.ts";

/** Finds a default that drops the pods' requests for all cluster IPs. One rule also admits those of later Services. */
export function inputPolicyFault(
  cluster: ClusterState,
  { packet, wire, machine, ns, rule }: Failure,
): Fault | null {
  const [settings, node] = [cluster.built?.settings, cluster.node(machine)];
  if (settings?.proxy !== "ipvs" || node === undefined || ns !== node.ns) return null;
  if (rule?.hook !== NF_INET_LOCAL_IN || rule.conditions.length > 0) return null;
  if (!cidrHas(settings.pods, wire.saddr) || !cidrHas(settings.services, wire.daddr)) return null;
  const message = `The firewall of ${machine} does not admit its pods to the cluster IPs, whose requests pass INPUT in IPVS mode: ${dropText(packet.path)}`;
  const traffic = { sources: [cidrText(settings.pods)], destinations: [cidrText(settings.services)] };
  return fault(
    "firewall",
    ruleObject(rule),
    message,
    acceptBeforeDrop(packet.path, traffic).map(({ steps }) => restoration(steps)),
  );
}
