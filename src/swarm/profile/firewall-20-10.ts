/**
 * Docker's iptables rules in the host namespace up to version 27 (libnetwork
 * drivers/bridge/setup_ip_tables.go, firewall_linux.go). The operations run in Docker's order, so the rules
 * end up in the same positions.
 */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { iptAppend, iptChains, iptDelete, iptHas } from "../../engine/ctl/iptables.ts";
import {
  encryptionRules,
  hairpinRule,
  hookPublishedPorts,
  internalRules,
  MISSING_CHAIN_ERROR,
  masqueradeRule,
  noChain,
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
  USER,
} from "./iptables-ops.ts";
import type { BridgeRules, HostFirewall } from "./profile.ts";

export const FIREWALL_20_10: HostFirewall = {
  gatewayModes: false,

  start(ns) {
    ns.kernel.bridgeNetfilter = true;
    iptChains(ns, "filter");
    ensureChain(ns, "nat", DOCKER);
    ensureChain(ns, "filter", DOCKER);
    ensureChain(ns, "filter", ISOLATION_1);
    ensureChain(ns, "filter", ISOLATION_2);
    appendOnce(ns, "filter", ISOLATION_1, "-j RETURN");
    appendOnce(ns, "filter", ISOLATION_2, "-j RETURN");
  },

  dropsForwarded: () => true,

  addBridge,

  removeBridge(ns, rules) {
    const { bridge, icc } = rules;
    for (const rule of internalRules(rules)) deleteIfExists(ns, "filter", ISOLATION_1, rule);
    deleteIfExists(ns, "nat", "POSTROUTING", masqueradeRule(rules));
    if (rules.hairpin) deleteIfExists(ns, "nat", "POSTROUTING", hairpinRule(rules));
    deleteIfExists(ns, "nat", DOCKER, `-i ${bridge} -j RETURN`);
    deleteIfExists(ns, "filter", "FORWARD", `-i ${bridge} -o ${bridge} -j ${icc ? "ACCEPT" : "DROP"}`);
    deleteIfExists(ns, "filter", "FORWARD", `-i ${bridge} ! -o ${bridge} -j ACCEPT`);
    deleteIfExists(ns, "filter", "FORWARD", `-o ${bridge} -j ${DOCKER}`);
    deleteIfExists(ns, "filter", "FORWARD", `-o ${bridge} ${REPLIES}`);
    deleteIfExists(ns, "filter", ISOLATION_1, `-i ${bridge} ! -o ${bridge} -j ${ISOLATION_2}`);
    deleteIfExists(ns, "filter", ISOLATION_2, `-o ${bridge} -j DROP`);
  },

  bridgeError(ns, rules) {
    const { bridge, internal, masquerade } = rules;
    if (internal && !chainExists(ns, "filter", ISOLATION_1))
      return SETUP_FAILED + unableTo("DROP INCOMING", `-I ${ISOLATION_1} ${internalRules(rules)[0]}`);
    if (masquerade && !chainExists(ns, "nat", DOCKER))
      return SETUP_FAILED + unableTo("SKIP DNAT", `-t nat -I ${DOCKER} -i ${bridge} -j RETURN`);
    if (chainExists(ns, "filter", DOCKER)) return MISSING_CHAIN_ERROR;
    return (
      `Failed to program FILTER chain: iptables failed: iptables --wait -I FORWARD -o ${bridge} -j ${DOCKER}: iptables v1.8.9 (legacy): ` +
      `Couldn't load target \`${DOCKER}':No such file or directory\n\nTry \`iptables -h' or 'iptables --help' for more information.\n (exit status 2)`
    );
  },

  portError(ns, { bridge }, port, addr) {
    const { dnat, accept } = portArguments(bridge, port, addr);
    return noChain(
      chainExists(ns, "nat", DOCKER) ? `-t filter -A ${DOCKER} ${accept}` : `-t nat -A ${DOCKER} ${dnat}`,
    );
  },

  programEndpoint() {},

  programPort(ns, rules, port, addr, add) {
    const { dnat, accept, masquerade } = portRules(rules, port, addr);
    const change = add ? iptAppend : iptDelete;
    change(ns, "nat", DOCKER, dnat);
    change(ns, "filter", DOCKER, accept);
    change(ns, "nat", "POSTROUTING", masquerade);
  },

  hookIngress(ns) {
    if (!iptHas(ns, "filter", "FORWARD", `-j ${INGRESS}`)) arrangeUserFilterRule(ns);
  },

  placeIngressJump: insertOnce,

  ingressReply: ({ protocol, publishedPort }) =>
    `-p ${protocol} -m state --state RELATED,ESTABLISHED -m ${protocol} --sport ${publishedPort}`,

  programEncryption(ns, vni, dataPathPort, add) {
    const match = `-p udp --dport ${dataPathPort} -m u32 --u32 0>>22&0x3C@12&0xFFFFFF00=${vni * 256}`;
    const { mark, refuse, accept } = encryptionRules(match.split(" "));
    const append = add ? appendOnce : deleteIfExists;
    const insert = add ? insertOnce : deleteIfExists;
    append(ns, "mangle", "OUTPUT", mark);
    insert(ns, "filter", "INPUT", refuse);
    append(ns, "filter", "INPUT", accept);
  },
};

/** Adds the rules of a bridge network (setupIPTables). */
function addBridge(ns: NetNs, rules: BridgeRules): void {
  const { bridge, masquerade, internal, hairpin } = rules;
  if (internal) {
    for (const rule of internalRules(rules)) insertOnce(ns, "filter", ISOLATION_1, rule);
    programIcc(ns, rules);
    ensureJumpRule(ns, "FORWARD", ISOLATION_1);
    arrangeUserFilterRule(ns);
    return;
  }
  if (masquerade) insertOnce(ns, "nat", "POSTROUTING", masqueradeRule(rules));
  if (hairpin) insertOnce(ns, "nat", "POSTROUTING", hairpinRule(rules));
  else if (masquerade) insertOnce(ns, "nat", DOCKER, `-i ${bridge} -j RETURN`);
  programIcc(ns, rules);
  insertOnce(ns, "filter", "FORWARD", `-i ${bridge} ! -o ${bridge} -j ACCEPT`);
  hookPublishedPorts(ns, hairpin);
  insertOnce(ns, "filter", "FORWARD", `-o ${bridge} -j ${DOCKER}`);
  insertOnce(ns, "filter", "FORWARD", `-o ${bridge} ${REPLIES}`);
  ensureJumpRule(ns, "FORWARD", ISOLATION_1);
  insertOnce(ns, "filter", ISOLATION_1, `-i ${bridge} ! -o ${bridge} -j ${ISOLATION_2}`);
  insertOnce(ns, "filter", ISOLATION_2, `-o ${bridge} -j DROP`);
  arrangeUserFilterRule(ns);
}

/** Allows or blocks traffic between the containers of a bridge (setIcc). */
function programIcc(ns: NetNs, { bridge, icc }: BridgeRules): void {
  if (icc) insertOnce(ns, "filter", "FORWARD", `-i ${bridge} -o ${bridge} -j ACCEPT`);
  else appendOnce(ns, "filter", "FORWARD", `-i ${bridge} -o ${bridge} -j DROP`);
}

/**
 * Keeps DOCKER-USER first and DOCKER-INGRESS second in FORWARD. Runs after every change
 * (arrangeUserFilterRule).
 */
function arrangeUserFilterRule(ns: NetNs): void {
  if (chainExists(ns, "filter", INGRESS)) ensureJumpRule(ns, "FORWARD", INGRESS);
  ensureChain(ns, "filter", USER);
  appendOnce(ns, "filter", USER, "-j RETURN");
  ensureJumpRule(ns, "FORWARD", USER);
}
