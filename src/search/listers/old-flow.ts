/** Finds the old entry of any UDP request, as old-entries.ts does for tunnels: it repeats the datagram without the entry. */

import { NF_ACCEPT, NF_DROP, NF_INET_LOCAL_IN, NF_INET_POST_ROUTING } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import type { Skb } from "../../engine/core/skb.ts";
import { conntrackFlush } from "../../engine/ctl/conntrack.ts";
import { type ConnInfo, connList, getTimeouts } from "../../engine/ctl/ipvs.ts";
import { natGatewayOf } from "../../engine/nat-gateway/gateway.ts";
import { transitOf } from "../../engine/trace/hops.ts";
import { endpointsAt } from "../../engine/trace/inner-packet.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { formatIp, formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { connectionExpiry, EXPIRE_CONNECTIONS } from "../../inspect/causes/real-server.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { deleteEntryCommand, hasDecision } from "../../inspect/failure/nat-rules.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { remedy, step } from "../../inspect/fix/remedy.ts";
import { registerHooks } from "../../inspect/reach/watch/namespace.ts";
import { inSnapshot } from "../../inspect/snapshot/in-snapshot.ts";
import { isBalancer } from "../../lab/inventory.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceOf, routeTo } from "../../lab/network/underlay.ts";
import { virtualServersIn } from "../../lab/network/virtual-servers.ts";
import { firstResult } from "../../util/first-result.ts";
import { placeText } from "../../util/place-text.ts";
import { differenceOf, type Ends, inject } from "./old-entries.ts";

/** Enough for a random choice among dozens of servers to repeat that of the entry. */
const NEW_FLOWS = 256;
/** After all translations, also those of a NAT gateway. */
const PRIORITY = 2 ** 31;

/** A datagram as it leaves a namespace, or reaches its socket; null if it is dropped. */
type Exit = (Ends & { readonly via: string; readonly mark: number }) | null;

/** Returns a function that repeats the datagram which entered `hop`, from any source port. Call it inside `inSnapshot`. */
function repeater(lab: Lab, ns: NetNs, { before, interfaces, tunnel }: Hop): (sport: number) => Exit {
  const [route, port] = [routeTo(ns, before.saddr)?.dst.dev, ns.device(interfaces[0])];
  const dev = route?.ops.kind === "loopback" || tunnel?.edge === "exit" ? route : (port?.master ?? port);
  let [probe, exit]: [Skb | null, Exit] = [null, null];
  registerHooks(ns, [NF_INET_LOCAL_IN, NF_INET_POST_ROUTING], PRIORITY, (_, skb) => {
    if (skb !== probe) return NF_ACCEPT;
    const { saddr, daddr, dport } = endpointsAt(skb.view, skb.netOff);
    exit = {
      source: saddr,
      target: formatIpPort(daddr, dport),
      via: formatIp(skb.nextHop || daddr),
      mark: skb.mark >>> 0,
    };
    return NF_DROP;
  });
  return (sport) => {
    [probe, exit] = [lab.pool.alloc(0), null];
    if (dev !== undefined) inject(probe, dev, [before.saddr, before.daddr, sport, before.dport!]);
    return exit;
  };
}

const balancesTasks = (lab: Lab, { name }: NetNs): boolean => isBalancer(lab.orchestrators.roleOf(name));

/** IPVS cannot delete one connection, but can end those whose destination is gone. Its address may be in use again. */
function removedServerFault(lab: Lab, ns: NetNs, { daddr, dport }: ConnInfo, flow: string): Fault | null {
  if (ns.sysctl.get(EXPIRE_CONNECTIONS) !== "0") return null;
  const server = formatIpPort(daddr, dport);
  const message = `A stale IPVS connection ${flow} keeps a deleted entry of the real server ${server}, until it times out after ${getTimeouts(ns).udp} s`;
  return fault("no-backend", objectAt(ns, "ipvs", server), message, [
    connectionExpiry(ns, balancesTasks(lab, ns)),
  ]);
}

/** It has no remedy, because a server that is removed by hand stays removed. */
function keptServerFault(lab: Lab, ns: NetNs, { daddr, dport }: ConnInfo, flow: string): Fault | null {
  // Docker drains a task only for a moment, and then removes it.
  if (balancesTasks(lab, ns)) return null;
  const server = formatIpPort(daddr, dport);
  const isInhibited = virtualServersIn(lab)
    .filter((one) => one.ns === ns)
    .some(({ config, failed }) =>
      config.servers.some(
        ({ dest, inhibits, checks }) =>
          inhibits && dest.addr === daddr && dest.port === dport && checks.some((one) => failed.has(one)),
      ),
    );
  const reason = isInhibited ? ", and keepalived sets that weight because of inhibit_on_failure" : "";
  const message = `A stale IPVS connection ${flow} keeps the real server ${server}, which a new flow would not get. UDP flows stay on a server with weight 0${reason}`;
  return fault("no-backend", objectAt(ns, "ipvs", server), message);
}

/** A mark that changes neither the route nor the addresses does no harm. */
const pathOf = (exit: Exit): string => JSON.stringify(exit && [exit.source, exit.target, exit.via]);

/** Names the first decision that differs: the destination and the mark select the route, and the route the source. */
function differenceText(old: Exit, fresh: NonNullable<Exit>): string {
  if (old === null) return "leads to a drop, where a new one would pass";
  const route = `the next hop ${old.via}, where a new one would get`;
  if (old.target === fresh.target && old.via !== fresh.via && old.mark !== fresh.mark)
    return `keeps the mark ${old.mark}, which selects ${route} the mark ${fresh.mark} and ${fresh.via}`;
  return differenceOf(old, fresh) ?? `keeps ${route} ${fresh.via}`;
}

function entryFaultAt(lab: Lab, ns: NetNs, hop: Hop): Fault | null {
  const { saddr, src, sport = 0, dport } = hop.before;
  const repeat = repeater(lab, ns, hop);
  // Some entries end at their first wrong datagram, as those of MASQUERADE do after a change of route.
  repeat(sport);
  const old = repeat(sport);
  const isAsOld = (one: Exit): boolean => pathOf(one) === pathOf(old);
  conntrackFlush(ns, 0);
  natGatewayOf(ns)?.flush();
  const connections = connList(ns).filter(
    ({ caddr, protocol }) => caddr === saddr && protocol === IPPROTO_UDP,
  );
  let fresh: Exit = null;
  for (let i = 0; i < NEW_FLOWS; i++) {
    if (connections.some(({ cport }) => cport === (sport ^ i))) continue;
    const one = repeat(sport ^ i);
    if (isAsOld(one)) return null;
    // Among a load balancer's choices, that of the entry shows what else differs.
    if (fresh === null || (one !== null && one.target === old?.target)) fresh = one;
  }
  if (fresh === null) return null;
  const flow = `on ${placeText(hop)} for ${dport}/udp from ${src}`;
  const connection = connections.find(({ cport }) => cport === sport);
  if (connection !== undefined && isAsOld(repeat(sport)))
    return old === null
      ? removedServerFault(lab, ns, connection, flow)
      : keptServerFault(lab, ns, connection, flow);
  const [entry, object, steps] = hasDecision(hop, "gateway")
    ? [
        "NAT mapping",
        objectAt(ns, "gateway", "mappings"),
        step("gateway", ns, "mappings", `nat ${hop.machine} flush`),
      ]
    : [
        "conntrack entry",
        objectAt(ns, "conntrack", dport),
        step("entry", ns, "conntrack", deleteEntryCommand(hop.before)),
      ];
  const message = `A stale ${entry} ${flow} ${differenceText(old, fresh)}. Each datagram refreshes it`;
  return fault("nat-no-mapping", object, message, [remedy(steps)]);
}

/** Returns the first entry on the path of a failed datagram that treats it as no new flow would be treated. */
export function oldFlowFault(lab: Lab, { trails = [] }: Fault): Fault | null {
  if (trails[0]?.connection.protocol !== "udp") return null;
  return inSnapshot(lab, () =>
    firstResult(trails[0].request.hops, (hop) => {
      const ns = transitOf(hop) === undefined ? namespaceOf(lab, hop.machine, hop.netns) : undefined;
      const found = ns === undefined ? null : entryFaultAt(lab, ns, hop);
      return found && { ...found, trails };
    }),
  );
}
