/** The rules that kube-proxy and flanneld would write on a node now. */

import { cidrText } from "../../kube/api/settings.ts";
import { writeFlannelRules } from "../../kube/node/flannel.ts";
import { iptablesProxy } from "../../kube/proxy/iptables.ts";
import { proxyModeOf } from "../../lab/kubernetes/proxy-rules.ts";
import { subnetText } from "../../lab/network/underlay.ts";
import { discards } from "../../lab/rules/action.ts";
import type { RuleView } from "../../lab/rules/view.ts";
import type { Reference } from "../causes/lost-rules.ts";
import { chainsOf, hasChains, writtenAfresh } from "../state/missing-rules.ts";
import type { ClusterState, NodeState } from "./causes/cluster-state.ts";

/** Matches the iptables chains of kube-proxy that are equal on all nodes, and the chains for a policy `Local`. */
const SHARED_CHAIN =
  /^KUBE-(SERVICES|NODE-?PORTS?|POSTROUTING|MARK-MASQ|FORWARD|LOAD-BALANCER|(SVC|SEP|EXT)-\w+)$/;
const LOCAL_CHAIN = /^(KUBE-(SVL|XLB)-|local-)/;

/** Reports whether a dumped node must have a rule of kube-proxy that another has. Refusals depend on the node. */
function isShared(rule: RuleView): boolean {
  const chains = chainsOf(rule);
  const isProxys = rule.table === "kube-proxy" || chains.some((name) => SHARED_CHAIN.test(name));
  return (
    isProxys && !discards(rule.action) && !chains.some((name) => LOCAL_CHAIN.test(name)) && hasChains(rule)
  );
}

/** A dump has no Services. It is compared with the fixed rules, and with the node that has the most Services. */
function dumpedProxy(node: NodeState): Reference[] {
  const mode = proxyModeOf(node.ns);
  const peers = node.peers
    .filter((other) => proxyModeOf(other.ns) === mode)
    .sort((a, b) => b.frontends.length - a.frontends.length);
  const fixed = mode === "iptables" ? [writtenAfresh((ns) => iptablesProxy(ns, "").program([], true))] : [];
  return [...fixed, ...peers.slice(0, 1).map(({ ns }) => ns)].map((ns) => ({
    program: "kube-proxy",
    ns,
    applies: isShared,
    restart: [],
  }));
}

export function kubernetesReferences(cluster: ClusterState, name: string): Reference[] {
  const node = cluster.node(name);
  if (node === undefined) return [];
  const { subnet, tunnel, built } = node;
  const [pods, ...others] = built ? [cidrText(built.settings.pods)] : cluster.podNetworks();
  const references = built
    ? [
        {
          program: "kube-proxy",
          ns: writtenAfresh((ns) => built.nodeOf(name)?.proxy.writeRules(ns)),
          restart: node.restart("kube-proxy"),
        },
      ]
    : dumpedProxy(node);
  if (
    (tunnel === undefined && built?.settings.flannel !== "wireguard") ||
    subnet === undefined ||
    others.length > 0
  )
    return references;
  const ns = writtenAfresh((fresh) => writeFlannelRules(fresh, pods, subnetText(subnet)));
  // Options turn each of flannel's chains off.
  const applies = (rule: RuleView): boolean => built !== null || hasChains(rule);
  return [...references, { program: "flanneld", ns, applies, restart: node.restart("flanneld") }];
}
