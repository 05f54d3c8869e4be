/** Compares what NAT and conntrack did with a packet to what the rules would do. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import type { Headers, Hop, Journey } from "../../engine/trace/journey.ts";
import { formatIp, ipFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { entryOf } from "../../lab/network/underlay.ts";
import { mayMatch, tests } from "../../lab/rules/conditions.ts";
import { ruleAt, rulesOf } from "../../lab/rules/view.ts";

export const hasDecision = ({ decisions }: Hop, kind: Hop["decisions"][number]["kind"]): boolean =>
  decisions.some((one) => one.kind === kind);

/** Returns the hops at which a packet was inside a tunnel, with the outer headers. */
export const outerHops = ({ hops }: Journey): Hop[] =>
  hops.filter((hop) => transitOf(hop)).map((hop) => ({ ...hop, ...transitOf(hop) }));

/** Returns the addresses to which the DNAT rules for its port would send the packet that entered `hop`. */
export function dnatTargets(ns: NetNs, hop: Hop, protocol: string): string[] {
  const { saddr: src, daddr: dst } = hop.before;
  const number = protocol === "udp" ? IPPROTO_UDP : IPPROTO_TCP;
  const packet = { src, dst, dport: hop.before.dport ?? 0, protocol: number, in: entryOf(ns, hop) };
  return rulesOf(ns, "nat", ipFamily(dst))
    .filter((rule) => rule.action === "DNAT" && tests(rule, "dport") && mayMatch(rule, packet))
    .flatMap(({ nat }) => (nat?.minAddr ? formatIp(nat.minAddr) : []));
}

/** Reports whether the packet that entered `hop` belongs to a conntrack entry that an earlier packet created. */
export const usesOldEntry = (hop: Hop): boolean =>
  !hasDecision(hop, "conntrack") && ruleAt(hop, "NOTRACK") === undefined;

/** Returns the command that deletes the conntrack entry of a datagram. */
export const deleteEntryCommand = ({ src, dport }: Partial<Headers>): string =>
  `conntrack -D -p udp --orig-src ${src} --orig-port-dst ${dport}`;
