/**
 * Docker's iptables rules in the host namespace since version 28 (libnetwork
 * drivers/bridge/internal/iptabler). FORWARD has two jumps, and all other chains are reached from
 * DOCKER-FORWARD. The raw table ensures that containers are reachable only through published ports.
 */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { iptAppend, iptDelete, iptInsert } from "../../engine/ctl/iptables.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { formatIp, type IpFamily } from "../../engine/wire/ip-address.ts";
import type { PortConfig } from "../api/objects.ts";
import {
  encryptionRules,
  hairpinRule,
  hookPublishedPorts,
  internalRules,
  MISSING_CHAIN_ERROR,
  masqueradeRule,
  portArguments,
  portRules,
  REPLIES,
  SETUP_FAILED,
  unableTo,
} from "./firewall-rules.ts";
import {
  appendOnce,
  chainExists,
  DOCKER,
  deleteIfExists,
  ensureChain,
  ensureJumpRule,
  INGRESS,
  ISOLATION_1,
  ISOLATION_2,
  insertOnce,
  type RuleChange,
  TABLES,
  USER,
} from "./iptables-ops.ts";
import type { BridgeRules, HostFirewall } from "./profile.ts";

export const FORWARD = "DOCKER-FORWARD";
const BRIDGE = "DOCKER-BRIDGE";
const CT = "DOCKER-CT";

export const FIREWALL_28: HostFirewall = {
  gatewayModes: true,

  start(ns, hairpin, family = 4) {
    const { filter } = TABLES[family];
    startChains(ns, ISOLATION_1, hairpin, family);
    ensureChain(ns, filter, ISOLATION_2);
    // The routing mesh comes before the bridges, also after a daemon restart (arrangeIngressFilterRule).
    if (chainExists(ns, filter, INGRESS)) ensureJumpRule(ns, FORWARD, INGRESS, family);
  },

  dropsForwarded: (wasForwarding) => !wasForwarding,

  ...bridgeOperations(changeIsolatedBridge),

  bridgeError(ns, rules) {
    const { bridge, internal, masquerade } = rules;
    return !internal && masquerade && !chainExists(ns, "nat", DOCKER)
      ? SETUP_FAILED + unableTo("SKIP DNAT", `-t nat -I ${DOCKER} -i ${bridge} -j RETURN`)
      : bridgeErrorIn(ns, rules, ISOLATION_1);
  },

  portError(ns, { bridge }, port, addr) {
    const { dnat, accept } = portArguments(bridge, port, addr);
    return chainExists(ns, "nat", DOCKER)
      ? unableTo("OPEN PORT", `-t filter -I ${DOCKER} ${accept}`)
      : unableTo("DNAT", `-t nat -A ${DOCKER} ${dnat}`);
  },

  programEndpoint(ns, { bridge, internal, gatewayMode, trusted, family }, addr, add) {
    const { raw } = TABLES[family];
    if (internal || gatewayMode !== "nat") return;
    const change = add ? appendOnce : deleteIfExists;
    for (const dev of trusted) change(ns, raw, "PREROUTING", `-d ${formatIp(addr)} -i ${dev} -j ACCEPT`);
    change(ns, raw, "PREROUTING", `-d ${formatIp(addr)} ! -i ${bridge} -j DROP`);
  },

  programPort(ns, rules, port, addr, add) {
    const { filter, nat } = TABLES[rules.family];
    const { gatewayMode, hairpin } = rules;
    const { dnat, accept, masquerade } = portRules(rules, port, addr);
    if (hairpin && gatewayMode !== "routed")
      (add ? iptAppend : iptDelete)(ns, nat, "POSTROUTING", masquerade);
    if (gatewayMode !== "routed") (add ? iptAppend : iptDelete)(ns, nat, DOCKER, dnat);
    if (gatewayMode !== "nat-unprotected") (add ? iptInsert : iptDelete)(ns, filter, DOCKER, accept);
    const isLocal = (port.hostIp ?? 0) >>> 24 === LOOPBACK_NET;
    if (isLocal && gatewayMode !== "routed") filterLoopbackPort(ns, port, add);
  },

  hookIngress: (ns) => insertOnce(ns, "filter", FORWARD, `-j ${INGRESS}`),
  placeIngressJump: insertOnce,

  ingressReply: ({ protocol, publishedPort }) =>
    `-p ${protocol} --sport ${publishedPort} -m conntrack --ctstate RELATED,ESTABLISHED`,

  programEncryption: encryptionWith([]),
};

/** `sender` are further matches of the rule that marks packets for IPsec. */
export function encryptionWith(sender: readonly string[]): HostFirewall["programEncryption"] {
  return (ns, vni, dataPathPort, add, family) => {
    const { filter, mangle } = TABLES[family];
    const match = [...`-p udp --dport ${dataPathPort} -m bpf --bytecode`.split(" "), vniProgram(vni)];
    const { mark, refuse } = encryptionRules(match);
    (add ? appendOnce : deleteIfExists)(ns, mangle, "OUTPUT", [...sender, ...mark]);
    (add ? insertOnce : deleteIfExists)(ns, filter, "INPUT", refuse);
  };
}

const LOOPBACK_NET = 127;

/**
 * Drops external packets to a port that is published on a loopback address. Hosts on the same link could
 * otherwise reach it.
 */
function filterLoopbackPort(ns: NetNs, { protocol, publishedPort, hostIp = 0 }: PortConfig, add: boolean) {
  const rule = `-p ${protocol} -d ${formatIp4(hostIp)} --dport ${publishedPort} ! -i lo -j DROP`;
  (add ? appendOnce : deleteIfExists)(ns, "raw", "PREROUTING", rule);
}

/** Creates the chains and their jumps. `internalChain` will hold the rules of internal networks. */
export function startChains(ns: NetNs, internalChain: string, hairpin: boolean, family: IpFamily): void {
  const { filter, nat } = TABLES[family];
  for (const chain of [DOCKER, FORWARD, BRIDGE, CT, internalChain]) ensureChain(ns, filter, chain);
  ensureChain(ns, nat, DOCKER);
  hookPublishedPorts(ns, hairpin, family);
  for (const chain of [BRIDGE, internalChain, CT]) ensureJumpRule(ns, FORWARD, chain, family);
  ensureJumpRule(ns, "FORWARD", FORWARD, family);
  ensureChain(ns, filter, USER);
  ensureJumpRule(ns, "FORWARD", USER, family);
}

/** Adds and removes a network's rules with one function. For removal, both of its operations delete. */
export function bridgeOperations(
  change: (ns: NetNs, rules: BridgeRules, append: RuleChange, insert: RuleChange) => void,
): Pick<HostFirewall, "addBridge" | "removeBridge"> {
  return {
    addBridge(ns, rules) {
      // br_netfilter is needed for hairpin NAT, and to block traffic between containers.
      if (!rules.icc || rules.hairpin) ns.kernel.bridgeNetfilter = true;
      change(ns, rules, appendOnce, insertOnce);
    },
    removeBridge: (ns, rules) => change(ns, rules, deleteIfExists, deleteIfExists),
  };
}

/** Applies `insert`, or the delete operation, to the source NAT rules of a bridge network. */
export function changeSourceNat(ns: NetNs, rules: BridgeRules, insert: RuleChange): void {
  const { nat } = TABLES[rules.family];
  const { internal, masquerade, gatewayMode, hairpin } = rules;
  if (internal) return;
  if (masquerade && gatewayMode !== "routed") insert(ns, nat, "POSTROUTING", masqueradeRule(rules));
  if (hairpin) insert(ns, nat, "POSTROUTING", hairpinRule(rules));
}

/**
 * Applies `append` and `insert` to the filter rules of a bridge network in creation order. For removal, both
 * are the delete operation.
 */
export function changeFilterRules(
  ns: NetNs,
  rules: BridgeRules,
  internalChain: string,
  append: RuleChange,
  insert: RuleChange,
): void {
  const { filter } = TABLES[rules.family];
  const { bridge, icc, internal, gatewayMode } = rules;
  if (internal) {
    for (const rule of internalRules(rules)) insert(ns, filter, internalChain, rule);
    append(ns, filter, FORWARD, `-i ${bridge} -o ${bridge} -j ${icc ? "ACCEPT" : "DROP"}`);
    return;
  }
  if (gatewayMode === "routed")
    append(ns, filter, DOCKER, `-o ${bridge} -p ${rules.family === 6 ? "icmpv6" : "icmp"} -j ACCEPT`);
  const others = gatewayMode === "nat-unprotected" ? "ACCEPT" : "DROP";
  append(ns, filter, DOCKER, `! -i ${bridge} -o ${bridge} -j ${others}`);
  append(ns, filter, CT, `-o ${bridge} ${REPLIES}`);
  append(ns, filter, BRIDGE, `-o ${bridge} -j ${DOCKER}`);
  if (icc) append(ns, filter, FORWARD, `-i ${bridge} -j ACCEPT`);
  else {
    append(ns, filter, FORWARD, `-i ${bridge} -o ${bridge} -j DROP`);
    append(ns, filter, FORWARD, `-i ${bridge} ! -o ${bridge} -j ACCEPT`);
  }
}

/** Returns dockerd's error after {@link changeFilterRules} failed because a chain is missing. */
export function bridgeErrorIn(ns: NetNs, rules: BridgeRules, internalChain: string): string {
  if (rules.internal && !chainExists(ns, "filter", internalChain))
    return (
      SETUP_FAILED + unableTo("DROP INCOMING", `-t filter -I ${internalChain} ${internalRules(rules)[0]}`)
    );
  if (chainExists(ns, "filter", FORWARD)) return MISSING_CHAIN_ERROR;
  return SETUP_FAILED + unableTo("ACCEPT OUTGOING", `-t filter -A ${FORWARD} -i ${rules.bridge} -j ACCEPT`);
}

/**
 * Changes all rules of a network, including those that keep bridges apart. A container reaches the published
 * ports of another bridge only through docker-proxy, so its packets skip DNAT.
 */
function changeIsolatedBridge(ns: NetNs, rules: BridgeRules, append: RuleChange, insert: RuleChange): void {
  const { filter, nat } = TABLES[rules.family];
  const { bridge, internal, masquerade, gatewayMode, hairpin } = rules;
  changeSourceNat(ns, rules, insert);
  if (!internal && masquerade && !hairpin) insert(ns, nat, DOCKER, `-i ${bridge} -j RETURN`);
  changeFilterRules(ns, rules, ISOLATION_1, append, insert);
  if (internal) return;
  append(ns, filter, ISOLATION_1, `-i ${bridge} ! -o ${bridge} -j ${ISOLATION_2}`);
  insert(ns, filter, ISOLATION_2, `-o ${bridge} -j DROP`);
  if (gatewayMode !== "routed") return;
  // A routed network is also reachable from other bridges.
  insert(ns, filter, ISOLATION_1, `-o ${bridge} -j RETURN`);
  insert(ns, filter, ISOLATION_1, `-i ${bridge} ${REPLIES}`);
}

/**
 * Returns a BPF program that matches one VNI: X is the transport payload offset, and A is the word at X + 4
 * shifted right by 8.
 */
function vniProgram(vni: number): string {
  return `7,32 0 0 4294963252,7 0 0 0,64 0 0 4,116 0 0 8,21 1 0 ${vni},6 0 0 0,6 0 0 4294967295`;
}
