/**
 * Docker's iptables rules in the host namespace since version 29. They are those of 28 without the rules that
 * isolate bridges from each other, so another bridge has the same access to a network as any other interface.
 */
import type { NetNs } from "../../engine/core/net-ns.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import {
  bridgeErrorIn,
  bridgeOperations,
  changeFilterRules,
  changeSourceNat,
  encryptionWith,
  FIREWALL_28,
  FORWARD,
  startChains,
} from "./firewall-28.ts";
import {
  DOCKER,
  deleteIfExists,
  INGRESS,
  insertOnce,
  moveToTop,
  type RuleChange,
  TABLES,
} from "./iptables-ops.ts";
import type { BridgeRules, HostFirewall } from "./profile.ts";

const INTERNAL = "DOCKER-INTERNAL";

function changeBridge(ns: NetNs, rules: BridgeRules, append: RuleChange, insert: RuleChange): void {
  changeSourceNat(ns, rules, insert);
  changeFilterRules(ns, rules, INTERNAL, append, insert);
}

export const FIREWALL_29: HostFirewall = {
  ...FIREWALL_28,

  start(ns, hairpin, family = 4) {
    startChains(ns, INTERNAL, hairpin, family);
    // A restarted daemon jumps to the routing mesh only when it publishes a port again.
    if (family === 4) deleteIfExists(ns, "filter", FORWARD, `-j ${INGRESS}`);
  },

  ...bridgeOperations(changeBridge),

  bridgeError: (ns, rules) => bridgeErrorIn(ns, rules, INTERNAL),

  hookIngress: (ns) => moveToTop(ns, "filter", FORWARD, `-j ${INGRESS}`),

  placeIngressJump: moveToTop,
};

/** Lets isolated containers resolve each other's IPv6 addresses, which their published ports need (setICMPv6ND). */
function changeNeighbourRules(
  ns: NetNs,
  { bridge, family, gatewayMode, icc, internal }: BridgeRules,
  change: RuleChange,
): void {
  if (family === 4 || icc || internal || gatewayMode === "routed") return;
  for (const type of [135, 136])
    change(
      ns,
      TABLES[6].filter,
      DOCKER,
      `-i ${bridge} -o ${bridge} -p icmpv6 --icmpv6-type ${type} -j ACCEPT`,
    );
}

/**
 * Since 29.9, a container reaches a neighbour's published port in spite of `icc=false` (moby#53723), and
 * only the kernel's own VXLAN packets are encrypted.
 */
export const FIREWALL_29_9: HostFirewall = {
  ...FIREWALL_29,

  ...bridgeOperations((ns, rules, append, insert) => {
    changeBridge(ns, rules, append, insert);
    changeNeighbourRules(ns, rules, append);
  }),

  programEncryption: encryptionWith(["-m", "owner", "!", "--socket-exists"]),

  programPort(ns, rules, port, addr, add) {
    FIREWALL_29.programPort(ns, rules, port, addr, add);
    const { bridge, family, gatewayMode, icc } = rules;
    if (icc || gatewayMode === "routed") return;
    const ip = formatIp(addr);
    const match = `-d ${ip} -i ${bridge} -o ${bridge} -p ${port.protocol} --dport ${port.targetPort}`;
    const rule = `${match} -m conntrack ! --ctorigdst ${ip} -j ACCEPT`;
    (add ? insertOnce : deleteIfExists)(ns, TABLES[family].filter, DOCKER, rule);
  },
};
