/** The pods' bridge keeps kube-proxy's translation from working between pods of one node. */

import { bridgePortOf } from "../../../engine/bridge/br-private.ts";
import { vethPeer } from "../../../engine/drivers/veth.ts";
import { formatCidr, formatIp4 } from "../../../engine/wire/address.ts";
import { type Attachment, contains, matchingRoute } from "../../../lab/network/underlay.ts";
import { type Failure, type Fault, fault } from "../../failure/failure.ts";
import { objectAt, parameterObject } from "../../failure/object.ts";
import { bridgeNetfilterOn, NF_CALL, parameterCode } from "../../fix/parameters.ts";
import { bridgeLink, ipAddr, ipLink, restoration, run, wait } from "../../fix/remedy.ts";
import { type ClusterState, type NodeState, podText } from "./cluster-state.ts";

export function bridgeNetfilterFault({ name, ns, bridge }: NodeState): Fault | null {
  const isLoaded = ns.sysctl.has(NF_CALL);
  const steps = bridgeNetfilterOn(ns);
  if (bridge === undefined || steps.length === 0) return null;
  const persistence = `A restart of ${name} undoes this. Make it permanent with br_netfilter in a file in /etc/modules-load.d, and the kernel parameter in a file in /etc/sysctl.d.`;
  const message = `Bridge netfilter is off on ${name}: ${isLoaded ? `${NF_CALL} is 0` : `br_netfilter is not loaded, so ${NF_CALL} is absent`}. When a pod calls a Service whose endpoint is on the same node, ${bridge.dev.name} bridges the reply without translating it back, and the client discards it`;
  return fault(parameterCode(NF_CALL), parameterObject(ns, NF_CALL), message, [{ steps, persistence }]);
}

/** Finds that a pod's bridge port does not return frames to it. A promiscuous bridge does so instead. */
export function hairpinModeFault(pod: Attachment): Fault | null {
  const dev = vethPeer(pod.dev);
  if (dev === null || bridgePortOf(dev)?.hairpin !== false || dev.master!.promiscuity > 0) return null;
  const persistence = `A new pod gets a new port. Make it permanent with "hairpinMode": true in the CNI configuration in /etc/cni/net.d, which flannel copies from cni-conf.json in its ConfigMap.`;
  const message = `Hairpin mode is off on the bridge port ${dev.name}, so ${podText(pod)} cannot reach itself through a Service`;
  return fault("hairpin", objectAt(pod.machine, "interface", dev.name), message, [
    { steps: bridgeLink(dev, "hairpin on"), persistence },
  ]);
}

/** Finds a pod whose veth has a smaller MTU on the node's side. That end drops larger frames, and sends no ICMP error. */
export function portMtuFault(pod: Attachment): Fault | null {
  const port = vethPeer(pod.dev);
  if (port === null || port.mtu >= pod.dev.mtu) return null;
  const message = `${port.name} on ${pod.machine} has MTU ${port.mtu}, but ${podText(pod)} behind it sends up to ${pod.dev.mtu} bytes, so its large packets are lost`;
  return fault("mtu", objectAt(port.ns, "mtu", port.name), message, [
    restoration(ipLink(port.ns, port.name, `mtu ${pod.dev.mtu}`)),
  ]);
}

/** The bridge that flannel's CNI configuration names. */
const POD_BRIDGE = "cni0";
/** The pods take this long to give up the MAC address of the old bridge, in seconds. */
const RELEARN_S = 60;

/** Finds that the bridge of a node with flannel is gone, so that its pods are attached to nothing. */
export function lostBridgeFault(cluster: ClusterState, { request, journey }: Failure): Fault | null {
  const ends = [request.hops[0].before.src, request.hops.at(-1)!.after.dst];
  for (const { name, ns, bridge, tunnel, subnet, pods } of cluster.nodes) {
    const isOnPath = [...request.hops, ...journey.hops].some(({ machine }) => machine === name);
    const pod = pods.find(({ addr }) => ends.includes(formatIp4(addr)));
    if (bridge !== undefined || tunnel === undefined || pod === undefined || !isOnPath) continue;
    const gateway = matchingRoute(pod.dev.ns, 0)?.gateway ?? 0;
    const ports = pods.flatMap(({ dev }) => vethPeer(dev) ?? []);
    // Other network plugins route to their pods.
    if (!contains(subnet ?? pod, gateway) || ns.device(POD_BRIDGE) || ports.some(({ master }) => master))
      continue;
    const steps = [
      run("interface", ns, POD_BRIDGE, "ip", "link", "add", POD_BRIDGE, "mtu", pod.dev.mtu, "type", "bridge"),
      ipAddr(ns, "add", formatCidr(gateway, pod.prefixLen), POD_BRIDGE),
      ipLink(ns, POD_BRIDGE, "up"),
      ...ports.flatMap((port) => [
        ipLink(ns, port.name, `master ${POD_BRIDGE}`),
        bridgeLink(port, "hairpin on"),
      ]),
      wait(RELEARN_S),
    ];
    const persistence = `Creating the pods of ${name} again has the same effect.`;
    const message = `${name} has lost the bridge ${POD_BRIDGE}, so its pods are connected to nothing`;
    return fault("link-down", objectAt(ns, "interface", POD_BRIDGE), message, [
      { ...restoration(...steps), persistence },
    ]);
  }
  return null;
}

export function bridgeFault(
  cluster: ClusterState,
  { request, journey, packet, reason }: Failure,
): Fault | null {
  const [visit] = cluster.visits(request);
  if (visit === undefined || reason === "NETFILTER_DROP" || visit.hop.before.dst === visit.hop.after.dst)
    return null;
  const { hop, node } = visit;
  const [client, server] = [hop.before.saddr, hop.after.daddr];
  if (cluster.nodeWith(client) !== node || cluster.nodeWith(server) !== node) return null;
  if (client !== server) return packet.isReply ? bridgeNetfilterFault(node) : null;
  const pod = cluster.podWith(client);
  return pod === undefined || journey.hops.at(-1)!.netns !== "host" ? null : hairpinModeFault(pod);
}
