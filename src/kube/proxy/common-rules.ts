/** The iptables rules that kube-proxy writes in both iptables mode and IPVS mode. */

import { comment, type Jump } from "./chains.ts";

const MARK = "0x4000/0x4000";
export const MASQUERADE = "-j KUBE-MARK-MASQ";
export const TO_LOCAL = "-m addrtype --dst-type LOCAL";

/** `chains` are the names of built-in chains, separated by spaces. */
export const jumps = (chains: string, rule: string): Jump[] =>
  chains.split(" ").map((from) => ({ from, rule, isFirst: true }));

export const NAT_JUMPS: readonly Jump[] = [
  ...jumps("OUTPUT PREROUTING", `${comment("kubernetes service portals")} -j KUBE-SERVICES`),
  ...jumps("POSTROUTING", `${comment("kubernetes postrouting rules")} -j KUBE-POSTROUTING`),
];

export const FORWARD_JUMPS: readonly Jump[] = jumps(
  "FORWARD",
  `${comment("kubernetes forwarding rules")} -j KUBE-FORWARD`,
);

export const FORWARD_RULES: readonly string[] = [
  `${comment("kubernetes forwarding rules")} -m mark --mark ${MARK} -j ACCEPT`,
  `${comment("kubernetes forwarding conntrack rule")} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`,
];

export const MARK_RULE = "-j MARK --or-mark 0x4000";

export const POSTROUTING_RULES: readonly string[] = [
  `-m mark ! --mark ${MARK} -j RETURN`,
  "-j MARK --xor-mark 0x4000",
  `${comment("kubernetes service traffic requiring SNAT")} -j MASQUERADE --random-fully`,
];
