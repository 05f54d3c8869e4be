/** The nodes through which outside clients reach the external addresses of a built cluster in IPVS mode. */

import { type Cidr, parseCidr } from "../../engine/wire/address.ts";
import type { ClusterState, NodeState } from "../../inspect/kubernetes/causes/cluster-state.ts";
import { cidrText } from "../../kube/api/settings.ts";
import type { Frontend } from "../../lab/kubernetes/proxy-rules.ts";
import { type Attachment, contains, interfacesWith, matchingRoute } from "../../lab/network/underlay.ts";
import { rangesOf, spansOf, subtract } from "../../lab/rules/ranges.ts";
import { strangerIn } from "../calls/admitted-clients.ts";

/** Returns the node's interfaces that can win ARP for an int32 address, or to which a machine routes it. `hosts` is the underlay. */
export function entrancesFor(hosts: readonly Attachment[], node: NodeState, address: number): Attachment[] {
  const gateways = hosts
    .filter(({ machine }) => node.cluster.node(machine) === undefined)
    .map(({ dev }) => matchingRoute(dev.ns, address)?.gateway);
  return hosts.filter(
    (own) => own.machine === node.name && (contains(own, address) || gateways.includes(own.addr)),
  );
}

export const sourceRangesOf = ({ built }: ClusterState, { service }: Frontend): Cidr[] => {
  const [namespace, name] = service.split("/");
  const { loadBalancerSourceRanges = [] } = built?.store.get("Service", namespace, name)?.spec ?? {};
  const ranges = loadBalancerSourceRanges.flatMap((text) => parseCidr(text.trim()) ?? []);
  return ranges.some(({ prefixLen }) => prefixLen === 0) ? [] : ranges;
};

/** Returns the prefixes of pods and Services. */
export function innerPrefixes(cluster: ClusterState): string[] {
  const services = cluster.built?.settings.services;
  return [...cluster.podNetworks(), ...(services === undefined ? [] : [cidrText(services)])];
}

/** Returns an int32 address inside a range that no machine has. A probe can pose as it without disturbing others. */
export function spareSourceIn(cluster: ClusterState, ranges: readonly Cidr[]): number | undefined {
  const set = subtract(
    rangesOf(spansOf(...ranges.map(cidrText))),
    rangesOf(spansOf(...innerPrefixes(cluster))),
  );
  const address = set.length === 0 ? undefined : strangerIn(cluster.lab, set);
  return address !== undefined && interfacesWith(cluster.lab, address).length === 0 ? address : undefined;
}
