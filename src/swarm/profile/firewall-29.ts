/**
 * Docker's iptables rules in the host namespace since version 29. They are those of 28 without the rules that
 * isolate bridges from each other, so another bridge has the same access to a network as any other interface.
 */
import { formatIp } from "../../engine/wire/ip-address.ts";
import {
  bridgeErrorIn,
  changeFilterRules,
  changeSourceNat,
  FIREWALL_28,
  FORWARD,
  filterBridgedPackets,
  startChains,
} from "./firewall-28.ts";
import {
  appendOnce,
  DOCKER,
  deleteIfExists,
  INGRESS,
  insertOnce,
  moveToTop,
  TABLES,
} from "./iptables-ops.ts";
import type { HostFirewall } from "./profile.ts";

const INTERNAL = "DOCKER-INTERNAL";

export const FIREWALL_29: HostFirewall = {
  ...FIREWALL_28,

  start(ns, hairpin, family = 4) {
    startChains(ns, INTERNAL, hairpin, family);
    // A restarted daemon jumps to the routing mesh only when it publishes a port again.
    if (family === 4) deleteIfExists(ns, "filter", FORWARD, `-j ${INGRESS}`);
  },

  addBridge(ns, rules) {
    filterBridgedPackets(ns, rules);
    changeSourceNat(ns, rules, insertOnce);
    changeFilterRules(ns, rules, INTERNAL, appendOnce, insertOnce);
  },

  removeBridge(ns, rules) {
    changeSourceNat(ns, rules, deleteIfExists);
    changeFilterRules(ns, rules, INTERNAL, deleteIfExists, deleteIfExists);
  },

  bridgeError: (ns, rules) => bridgeErrorIn(ns, rules, INTERNAL),

  hookIngress: (ns) => moveToTop(ns, "filter", FORWARD, `-j ${INGRESS}`),

  placeIngressJump: moveToTop,
};

/**
 * Since 29.9, a container reaches a neighbour's published port in spite of `icc=false` (moby#53723). That
 * needs a rule only without docker-proxy. The rule's effect is documented, and its text is assumed.
 */
export const FIREWALL_29_9: HostFirewall = {
  ...FIREWALL_29,

  programPort(ns, rules, port, addr, add) {
    FIREWALL_29.programPort(ns, rules, port, addr, add);
    const { bridge, family, gatewayMode, hairpin, icc } = rules;
    if (icc || !hairpin || gatewayMode === "routed") return;
    const ip = formatIp(addr);
    const match = `-d ${ip} -i ${bridge} -o ${bridge} -p ${port.protocol} --dport ${port.targetPort}`;
    const rule = `${match} -m conntrack ! --ctorigdst ${ip} -j ACCEPT`;
    (add ? insertOnce : deleteIfExists)(ns, TABLES[family].filter, DOCKER, rule);
  },
};
