/** A tunnel keeps its UDP ports and never falls silent, so a conntrack entry from before a NAT rule never expires. */

import { NF_INET_POST_ROUTING, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import {
  type ConntrackEntry,
  type ConntrackFilter,
  conntrackList,
  type Masked,
} from "../../engine/ctl/conntrack.ts";
import type { WgPeer } from "../../engine/drivers/wireguard/peer.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import type { Headers, Hop } from "../../engine/trace/journey.ts";
import { formatIp, type IpAddr, parseIp } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import type { Lab } from "../../lab/lab.ts";
import { actsAsHost, actsAsRouter } from "../../lab/network/named-hosts.ts";
import {
  type Attachment,
  addressesIn,
  contains,
  interfacesWith,
  namespaceOf,
  routeTo,
} from "../../lab/network/underlay.ts";
import { isSourceNat, type RuleView, specText } from "../../lab/rules/view.ts";
import { firstResult } from "../../util/first-result.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { decidingRule, deleteEntryCommand, usesOldEntry } from "../failure/nat-rules.ts";
import { objectAt, ruleObject } from "../failure/object.ts";
import { isTunnelMessage } from "../failure/trail.ts";
import { remedy, type Step, step, wait } from "../fix/remedy.ts";
import { natReplacement } from "../fix/rule-edits.ts";
import { lostAddressFault } from "./link.ts";
import { RECALL_S, UNROUTABLE } from "./source-nat.ts";

const exactly = (value: IpAddr): Masked => ({ value, mask: -1 });

/** Returns 0 unless a NAT rule names exactly one address. */
const onlyTarget = ({ nat }: RuleView): IpAddr =>
  nat !== null && nat.minAddr === nat.maxAddr ? nat.minAddr : 0;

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
  const target = rule?.action === "DNAT" && onlyTarget(rule);
  if (!target || formatIp(target) === after.dst || conntrackList(ns, filter).length === 0) return null;
  return faultOf(rule, before, `sends the datagrams of ${before.src} to ${after.dst}`);
}

/** The flow has had replies at an address that nobody has now, so the router's address has changed. */
function formerAddressFault(rule: RuleView, before: Partial<Headers>, { addr, dev }: Attachment): Fault {
  const object = ruleObject(rule);
  const message = `${placeText(object)} has ${formatIp(addr)} on ${dev.name}, but translates the source to a former address: \`${specText(rule)}\``;
  const replacement = natReplacement(rule, { minAddr: addr, maxAddr: addr });
  return {
    ...fault("nat-no-mapping", object, message, [remedy(replacement, flowRenewal(rule.ns, before))]),
    isOldEntry: true,
  };
}

function entryFault(lab: Lab, ns: NetNs, { conn, seenReply }: ConntrackEntry): Fault | null {
  const { origSrc: src, origSport: sport, replSrc: dst, replSport: dport, replDst: seen } = conn;
  const own = addressesIn(ns);
  const out = routeTo(ns, dst)?.dst.dev.name;
  if (out === undefined || own.some(({ addr }) => addr === seen)) return null;
  const rule = decidingRule(ns, NF_INET_POST_ROUTING, { protocol: IPPROTO_UDP, src, dst, sport, dport, out });
  if (rule === undefined || !isSourceNat(rule)) return null;
  const before = { src: formatIp(src), dport: conn.origDport };
  const target = onlyTarget(rule);
  if (target !== seen)
    return target || rule.action === "MASQUERADE"
      ? faultOf(rule, before, `keeps the source ${formatIp(seen)}`)
      : null;
  const present = own.find((one) => one.dev.name === out && contains(one, seen));
  // A router that the lab file has given that address has lost it, which is a fault of its own.
  const isFormer =
    seenReply && interfacesWith(lab, seen).length === 0 && lostAddressFault(lab, seen) === null;
  return present && isFormer ? formerAddressFault(rule, before, present) : null;
}

/** The peer answers to the old source, so the lost packet need not have passed the router. */
function oldSourceFault(lab: Lab, filter: ConntrackFilter): Fault | null {
  const routers = [...lab.machines.values()]
    .flatMap(({ kernel }) => kernel.namespaces)
    .filter((ns) => actsAsHost(lab, ns) && actsAsRouter(lab, ns));
  return firstResult(routers, (ns) =>
    firstResult(conntrackList(ns, { ...filter, proto: IPPROTO_UDP }), (entry) => entryFault(lab, ns, entry)),
  );
}

/** Examines the calls of a WireGuard peer, whose responses can still be waiting for ARP. */
export const oldCallFault = (lab: Lab, { wg, endpoint }: WgPeer): Fault | null =>
  firstResult(addressesIn(wg.net), ({ addr }) =>
    oldSourceFault(lab, {
      origSrc: exactly(addr),
      origSport: wg.port,
      origDst: exactly(endpoint.addr),
      origDport: endpoint.port,
    }),
  );

export function oldTunnelFlowFault(failure: Failure): Fault | null {
  const { lab, wire, reason, journey } = failure;
  if (wire.proto !== IPPROTO_UDP || !(wire.isTunnel || isTunnelMessage(journey))) return null;
  const found = firstResult(journey.hops.slice(1), (hop) => oldDestinationFault(failure, hop));
  const isFiltered = reason === "IP_RPFILTER";
  if (found !== null || !(isFiltered || UNROUTABLE.test(reason))) return found;
  const [address, port] = isFiltered ? [wire.saddr, wire.sport] : [wire.daddr, wire.dport];
  return oldSourceFault(lab, { replDst: exactly(address), replDport: port });
}
