/** The kernel modules that flannel and kube-proxy need on a node, and the requests that fail without them. */

import { addressesOf } from "../../engine/ctl/address.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import { ipInPrefix } from "../../engine/wire/ip-address.ts";
import { clusterOf } from "../../kube/cluster.ts";
import { dumpOf } from "../../lab/dumped-netns.ts";
import type { NodeDump } from "../../lab/import/dump.ts";
import { frontendsOf } from "../../lab/kubernetes/proxy-rules.ts";
import type { Lab } from "../../lab/lab.ts";
import type { ClusterNode } from "../../lab/orchestrator.ts";
import { calledServices, waitsForNode } from "../causes/kernel-module.ts";
import type { Failure } from "../failure/failure.ts";
import type { ModuleNeed } from "../failure/orchestrator.ts";
import { CONVERGE_S, type Remedy, remedy, step, wait } from "../fix/remedy.ts";

const hasDevice = ({ machine }: ClusterNode, name: RegExp): boolean =>
  machine.hostNs.devices().some((dev) => name.test(dev.name));

/** A dump does not show whether a daemon is a unit, a pod or a part of k3s, so it gets no command. */
const restartOf = (name: string, unit: string, dump: NodeDump | undefined): Remedy =>
  dump === undefined
    ? remedy(step("daemon", name, unit, `systemctl restart ${unit}`), wait(CONVERGE_S))
    : remedy();

/** flanneld writes its rules once its backend works. VXLAN is the default backend. */
const hasFailedFlannel = ({ runtime, namespaces: [{ sections }] }: NodeDump): boolean =>
  / kube-flannel/.test(runtime.get("pods")?.text ?? "") &&
  sections.has("iptables") &&
  ![...sections.values()].some(({ text }) => /flannel|"cni0"/i.test(text));

/** Reports whether a request had to pass between a node and the pods of another, in either direction. */
function needsTunnel({ request: { hops }, nodes }: Failure, name: string): boolean {
  return hops.some(({ machine, after }) => {
    const owner = nodes.find((node) => {
      const bridge = node.machine.hostNs.device("cni0");
      return bridge && addressesOf(bridge).some((own) => ipInPrefix(after.daddr, own.local, own.prefixLen));
    });
    const isFromNode = nodes.some((node) => node.name === machine);
    return isFromNode && owner !== undefined && (machine === name) !== (owner.name === name);
  });
}

function flannelNeeds(
  node: ClusterNode,
  nodes: readonly ClusterNode[],
  dump: NodeDump | undefined,
): ModuleNeed[] {
  const { name } = node;
  const usesVxlan =
    dump === undefined
      ? node.wireguardPort === undefined
      : !hasDevice(node, /^flannel-wg$/) &&
        (nodes.some((one) => hasDevice(one, /^flannel\.\d+$/)) || hasFailedFlannel(dump));
  const need: ModuleNeed = {
    modules: ["vxlan"],
    effect: "flannel cannot connect it to the pod network",
    daemon: "flanneld",
    restart: restartOf(name, "flanneld", dump),
    wasRequested: true,
    explains: (failure) =>
      (failure.wire.isTunnel && failure.machine === name && failure.reason === "NO_SOCKET") ||
      needsTunnel(failure, name) ||
      calledServices(failure).some((service) => waitsForNode(service, name)),
  };
  return usesVxlan ? [need] : [];
}

function proxyNeeds(
  { name, machine }: ClusterNode,
  nodes: readonly ClusterNode[],
  dump: NodeDump | undefined,
): ModuleNeed[] {
  const peers = nodes.filter((node) => node.machine.hostNs.device("kube-ipvs0") !== undefined);
  const usesIpvs = peers.length > 0 || clusterOf(machine)?.settings.proxy === "ipvs";
  // Older releases fall back to iptables mode, which works.
  if (!usesIpvs || frontendsOf(machine.hostNs).some(({ endpoints }) => endpoints.length > 0)) return [];
  const scheduler = peers.flatMap((peer) => serviceList(peer.machine.hostNs))[0]?.options.scheduler ?? "rr";
  return [
    {
      modules: ["ip_vs", `ip_vs_${scheduler}`],
      effect: "kube-proxy serves no Service there in IPVS mode",
      daemon: "kube-proxy",
      restart: restartOf(name, "kube-proxy", dump),
      wasRequested: true,
      explains: (failure) =>
        failure.request.hops.find((hop) => nodes.some((node) => node.name === hop.machine))?.machine ===
          name && calledServices(failure).length > 0,
    },
  ];
}

export function kubernetesModuleNeeds(
  lab: Lab,
  node: ClusterNode,
  nodes: readonly ClusterNode[],
): ModuleNeed[] {
  const dump = dumpOf(lab, node.name);
  return [...flannelNeeds(node, nodes, dump), ...proxyNeeds(node, nodes, dump)];
}
