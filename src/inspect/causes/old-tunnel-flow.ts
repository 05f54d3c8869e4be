/** A tunnel keeps its UDP ports and never falls silent, so a conntrack entry from before a NAT rule never expires. */

import { NF_INET_POST_ROUTING, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { conntrackList, type Masked } from "../../engine/ctl/conntrack.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import type { Headers, Hop } from "../../engine/trace/journey.ts";
import { formatIp, type IpAddr, parseIp } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { actsAsHost, actsAsRouter } from "../../lab/network/named-hosts.ts";
import { addressesIn, namespaceOf, routeTo } from "../../lab/network/underlay.ts";
import { isSourceNat, type RuleView, specText } from "../../lab/rules/view.ts";
import { firstResult } from "../../util/first-result.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { decidingRule, deleteEntryCommand, hasDecision, usesOldEntry } from "../failure/nat-rules.ts";
import { objectAt } from "../failure/object.ts";
import { type Step, step, wait } from "../fix/remedy.ts";
import { RECALL_S, UNROUTABLE } from "./source-nat.ts";

const exactly = (value: IpAddr): Masked => ({ value, mask: -1 });

/** Deletes the entry of a tunnel's datagram if there is one, and waits for the next keepalive. */
export const flowRenewal = (ns: NetNs, before: Partial<Headers>): Step[] => [
  ...step("entry", ns, "conntrack", `${deleteEntryCommand({ before }, "udp")} || true`),
  ...wait(RECALL_S),
];

function faultOf(rule: RuleView, before: Partial<Headers>, effect: string): Fault {
  const { ns } = rule;
  const object = objectAt(ns, "conntrack", before.dport);
  const message = `A conntrack entry of ${placeText(object)} for ${before.dport}/udp ${effect}, despite the rule \`${specText(rule)}\`. NAT rules apply only to the first packet of a flow, and the tunnel keeps the old entry alive`;
  const persistence = "Delete the entry again whenever the NAT rules load after the tunnel's first packet.";
  return {
    ...fault("nat-no-mapping", object, message, [{ steps: flowRenewal(ns, before), persistence }]),
    isOldEntry: true,
  };
}

function oldDestinationFault({ lab, wire }: Failure, hop: Hop): Fault | null {
  const [ns, outer] = [namespaceOf(lab, hop.machine, hop.netns), wire.isTunnel ? transitOf(hop) : hop];
  if (ns === undefined || outer?.before.dport === undefined || !usesOldEntry(hop)) return null;
  const { before, after } = outer;
  const [src, dst] = [parseIp(before.src)!, parseIp(before.dst)!];
  const { sport, dport } = before;
  // The reply to a flow from inside meets no rule.
  const filter = { proto: IPPROTO_UDP, origSrc: exactly(src), origSport: sport!, origDport: dport! };
  const input = ns.device(hop.interfaces[0])?.master?.name ?? hop.interfaces[0];
  const rule = decidingRule(ns, NF_INET_PRE_ROUTING, {
    protocol: IPPROTO_UDP,
    src,
    dst,
    sport,
    dport,
    in: input,
  });
  const target = rule?.action === "DNAT" && rule.nat?.minAddr === rule.nat?.maxAddr && rule.nat?.minAddr;
  if (!target || formatIp(target) === after.dst || conntrackList(ns, filter).length === 0) return null;
  return faultOf(rule, before, `sends the datagrams of ${before.src} to ${after.dst}`);
}

/** The peer answers to the untranslated source, so the lost packet need not have passed `ns`. */
function oldSourceFault(ns: NetNs, src: IpAddr, sport: number): Fault | null {
  if (addressesIn(ns).some(({ addr }) => addr === src)) return null;
  const filter = { proto: IPPROTO_UDP, origSrc: exactly(src), replDst: exactly(src), origSport: sport };
  return firstResult(conntrackList(ns, filter), ({ conn: { replSrc: dst, replSport: dport, origDport } }) => {
    const out = routeTo(ns, dst)?.dst.dev.name;
    const rule =
      out && decidingRule(ns, NF_INET_POST_ROUTING, { protocol: IPPROTO_UDP, src, dst, sport, dport, out });
    if (!rule || !isSourceNat(rule)) return null;
    return faultOf(rule, { src: formatIp(src), dport: origDport }, `keeps the source ${formatIp(src)}`);
  });
}

export function oldTunnelFlowFault(failure: Failure): Fault | null {
  const { lab, wire, reason, journey } = failure;
  // A handshake or a keepalive has no inner packet.
  const isOwnMessage = hasDecision(journey.hops[0], "tunnel") && journey.hops.every(({ tunnel }) => !tunnel);
  if (wire.proto !== IPPROTO_UDP || !(wire.isTunnel || isOwnMessage)) return null;
  const found = firstResult(journey.hops.slice(1), (hop) => oldDestinationFault(failure, hop));
  const isFiltered = reason === "IP_RPFILTER";
  if (found !== null || !(isFiltered || UNROUTABLE.test(reason))) return found;
  const [address, port] = isFiltered ? [wire.saddr, wire.sport] : [wire.daddr, wire.dport];
  return firstResult(
    [...lab.machines.values()]
      .flatMap(({ kernel }) => kernel.namespaces)
      .filter((ns) => actsAsHost(lab, ns) && actsAsRouter(lab, ns)),
    (ns) => oldSourceFault(ns, address, port),
  );
}
