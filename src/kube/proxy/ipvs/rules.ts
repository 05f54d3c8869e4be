/** The iptables rules of kube-proxy in IPVS mode (writeIptablesRules in pkg/proxy/ipvs/proxier.go). */

import type { ServiceKey } from "../../../engine/ctl/ipvs.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { type Chains, comment, type Jump } from "../chains.ts";
import {
  FORWARD_JUMPS,
  FORWARD_RULES,
  jumps,
  MARK_RULE,
  MASQUERADE,
  POSTROUTING_RULES,
  TO_LOCAL,
} from "../common-rules.ts";
import type { Members, SetName } from "./sets.ts";

export const FILTER_JUMPS: readonly Jump[] = [
  ...FORWARD_JUMPS,
  ...jumps("INPUT", `${comment("kubernetes health check rules")} -j KUBE-NODE-PORT`),
  ...jumps("INPUT FORWARD", `${comment("kube-proxy firewall rules")} -j KUBE-PROXY-FIREWALL`),
  ...jumps("INPUT", `${comment("kubernetes ipvs access filter")} -j KUBE-IPVS-FILTER`),
  ...jumps("OUTPUT", `${comment("kubernetes ipvs access filter")} -j KUBE-IPVS-OUT-FILTER`),
];

const BALANCER = "service load balancer ip + port";
const IS_LOCAL = "with externalTrafficPolicy=local";

/** The comments of the rules that test a set, after the word `Kubernetes`. */
const COMMENTS = {
  "LOOP-BACK": "endpoints dst ip:port, source ip for solving hairpin purpose",
  "CLUSTER-IP": "service cluster ip + port for masquerade purpose",
  "EXTERNAL-IP": "service external ip + port for masquerade and filter purpose",
  "EXTERNAL-IP-LOCAL": `service external ip + port ${IS_LOCAL}`,
  "LOAD-BALANCER": "service lb portal",
  "LOAD-BALANCER-FW": `${BALANCER} for load balancer with sourceRange`,
  "LOAD-BALANCER-LOCAL": `${BALANCER} ${IS_LOCAL}`,
  "LOAD-BALANCER-SOURCE-IP": `${BALANCER} + source IP for packet filter purpose`,
  "LOAD-BALANCER-SOURCE-CIDR": `${BALANCER} + source cidr for packet filter purpose`,
  "NODE-PORT-TCP": "nodeport TCP port for masquerade purpose",
  "NODE-PORT-LOCAL-TCP": `nodeport TCP port ${IS_LOCAL}`,
  "NODE-PORT-UDP": "nodeport UDP port for masquerade purpose",
  "NODE-PORT-LOCAL-UDP": `nodeport UDP port ${IS_LOCAL}`,
  "HEALTH-CHECK-NODE-PORT": "health check node port",
} as const;

type CommentedSet = keyof typeof COMMENTS;

const inSet = (set: SetName): string => `-m set --match-set KUBE-${set}`;
const commented = (set: CommentedSet): string => `${comment(`Kubernetes ${COMMENTS[set]}`)} ${inSet(set)}`;

/** Most rules exist only while their set has members. Each of `rests` starts with the directions of the match. */
const ifUsed = (members: Members, set: CommentedSet, ...rests: string[]): string[] =>
  members.has(set) ? rests.map((rest) => `${commented(set)} ${rest}`) : [];

const ACCEPT_EXTERNAL = [
  "dst,dst -m physdev ! --physdev-is-in -m addrtype ! --src-type LOCAL -j ACCEPT",
  `dst,dst ${TO_LOCAL} -j ACCEPT`,
];

/** `pods` is the prefix of all pods. */
export function natChains(members: Members, pods: string): Chains {
  const accepted = (["CLUSTER-IP", "LOAD-BALANCER"] as const).filter((set) => members.has(set));
  return new Map(
    Object.entries({
      "KUBE-SERVICES": [
        "-s 127.0.0.0/8 -j RETURN",
        ...ifUsed(members, "LOAD-BALANCER", "dst,dst -j KUBE-LOAD-BALANCER"),
        ...ifUsed(members, "CLUSTER-IP", `dst,dst ! -s ${pods} ${MASQUERADE}`),
        ...ifUsed(members, "EXTERNAL-IP", `dst,dst ${MASQUERADE}`, ...ACCEPT_EXTERNAL),
        ...ifUsed(members, "EXTERNAL-IP-LOCAL", ...ACCEPT_EXTERNAL),
        `${TO_LOCAL} -j KUBE-NODE-PORT`,
        ...accepted.map((set) => `${inSet(set)} dst,dst -j ACCEPT`),
      ],
      "KUBE-POSTROUTING": [
        ...ifUsed(members, "LOOP-BACK", "dst,dst,src -j MASQUERADE"),
        ...POSTROUTING_RULES,
      ],
      "KUBE-NODE-PORT": [
        ...ifUsed(members, "NODE-PORT-LOCAL-TCP", "dst -p tcp -j RETURN"),
        ...ifUsed(members, "NODE-PORT-TCP", `dst -p tcp ${MASQUERADE}`),
        ...ifUsed(members, "NODE-PORT-LOCAL-UDP", "dst -p udp -j RETURN"),
        ...ifUsed(members, "NODE-PORT-UDP", `dst -p udp ${MASQUERADE}`),
      ],
      "KUBE-LOAD-BALANCER": [...ifUsed(members, "LOAD-BALANCER-LOCAL", "dst,dst -j RETURN"), MASQUERADE],
      "KUBE-MARK-MASQ": [MARK_RULE],
    }),
  );
}

/** A node calls an address of kube-ipvs0 from that address, and IPVS takes the packet before INPUT could filter it. */
function ownRequestDrop({ addr, protocol, port }: ServiceKey): string {
  const ip = formatIp4(addr);
  return `-s ${ip} -m ipvs --vaddr ${ip} --vproto ${protocol} --vport ${port} -j DROP`;
}

/** `closedToNode` are the virtual servers that the node itself must not call. */
export function filterChains(members: Members, closedToNode: readonly ServiceKey[]): Chains {
  const served = ["LOAD-BALANCER", "CLUSTER-IP", "EXTERNAL-IP", "EXTERNAL-IP-LOCAL"] as const;
  return new Map(
    Object.entries({
      "KUBE-FORWARD": [...FORWARD_RULES],
      "KUBE-NODE-PORT": [`${commented("HEALTH-CHECK-NODE-PORT")} dst -j ACCEPT`],
      "KUBE-PROXY-FIREWALL": ifUsed(members, "LOAD-BALANCER-FW", "dst,dst -j KUBE-SOURCE-RANGES-FIREWALL"),
      "KUBE-SOURCE-RANGES-FIREWALL": [
        ...ifUsed(members, "LOAD-BALANCER-SOURCE-CIDR", "dst,dst,src -j RETURN"),
        ...ifUsed(members, "LOAD-BALANCER-SOURCE-IP", "dst,dst,src -j RETURN"),
        "-j DROP",
      ],
      "KUBE-IPVS-FILTER": [
        ...served.map((set) => `${inSet(set)} dst,dst -j RETURN`),
        `${inSet("HEALTH-CHECK-NODE-PORT")} dst -j RETURN`,
        `-m conntrack --ctstate NEW ${inSet("IPVS-IPS")} dst -j REJECT`,
      ],
      "KUBE-IPVS-OUT-FILTER": closedToNode.map(ownRequestDrop),
    }),
  );
}
