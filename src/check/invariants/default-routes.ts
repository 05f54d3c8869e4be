/**
 * Compares the nodes' routes to the outside. A cluster may have no way out on purpose, and a lab need not have its
 * gateways, so a route is wrong only if another next hop on the node's links is better.
 */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { type FibAlias, RT_TABLE_MAIN } from "../../engine/inet/fib.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { divertingRuleText, routeFor } from "../../inspect/causes/policy-rule.ts";
import { RP_STRICT } from "../../inspect/causes/routing.ts";
import { type Fault, fault } from "../../inspect/failure/failure.ts";
import { localFinding } from "../../inspect/failure/mismatch.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { effectiveValue } from "../../inspect/fix/interface-guards.ts";
import { ipRoute, remedy, type Step } from "../../inspect/fix/remedy.ts";
import { rerouting } from "../../inspect/fix/route-edits.ts";
import { runProbes } from "../../inspect/probe/probe.ts";
import { dumpedNetns } from "../../lab/dumped-netns.ts";
import { isUnresolved, learnedMacOf } from "../../lab/import/import-routes.ts";
import type { Lab } from "../../lab/lab.ts";
import {
  type Attachment,
  attachmentsIn,
  contains,
  hopText,
  isInvented,
  matchingRoute,
  ownerOf,
  routeTo,
  segmentOf,
} from "../../lab/network/underlay.ts";
import { DISCARD_PORT } from "../../lab/network/wire-packet.ts";
import { INTERNET_ADDRESSES } from "../../search/exchange/internet.ts";
import { distinct, groupBy } from "../../util/group-by.ts";
import type { Evidence } from "../duties/duties.ts";
import type { Finding } from "../duties/finding.ts";

/** A next hop of a node toward an address outside. A multipath route has several. */
interface NextHop {
  readonly dev: NetDevice;
  /** An int32 address, or 0 on a link without ARP. */
  readonly gateway: number;
  readonly address: number;
  readonly route: FibAlias;
  readonly state: "answers" | "silent" | "unknown";
}

const nameOf = ({ dev }: NextHop): string => dev.ns.kernel.name;

function stateOf(lab: Lab, dev: NetDevice, gateway: number): NextHop["state"] {
  const owner = ownerOf(lab, gateway);
  // An invented machine only stands in for one without a dump.
  if (gateway === 0 || (owner !== undefined && !isInvented(lab, owner.machine))) return "answers";
  const dump = dumpedNetns(lab, dev.ns);
  if (dump === undefined || isUnresolved(dump, dev.name, formatIp4(gateway))) return "silent";
  return learnedMacOf(dump, dev.name, formatIp4(gateway)) === undefined ? "unknown" : "answers";
}

function nextHopsOf(lab: Lab, ns: NetNs, address: number): NextHop[] {
  const table = routeTo(ns, address)?.table;
  const route = table === undefined ? undefined : matchingRoute(ns, address, table);
  if (route === undefined) return [];
  return (route.paths.length > 0 ? route.paths : [route]).flatMap(({ dev, gateway }) =>
    dev?.isUp ? { dev, gateway, address, route, state: stateOf(lab, dev, gateway) } : [],
  );
}

/** Returns the interface by which a namespace could use a next hop. */
const linkTo = (lab: Lab, ns: NetNs, { dev, gateway }: NextHop): Attachment | undefined =>
  attachmentsIn(ns).find(
    (own) =>
      own.addr !== gateway &&
      contains(own, gateway) &&
      segmentOf(lab, dev) !== undefined &&
      segmentOf(lab, own.dev) === segmentOf(lab, dev),
  );

/** Returns the step that points a route, or a new default route, at a better next hop. */
function follow(lab: Lab, ns: NetNs, better: NextHop, route?: FibAlias): Step[] {
  const hop = hopText(linkTo(lab, ns, better)!.dev, better.gateway);
  return route === undefined ? ipRoute(ns, "replace", "default", hop) : rerouting(ns, route, hop);
}

function unroutedFault(lab: Lab, ns: NetNs, address: number, better: NextHop): Fault {
  const probe = { from: ns, address, proto: IPPROTO_TCP, port: DISCARD_PORT };
  // A route or a policy rule may discard the packets.
  const closed = matchingRoute(ns, address) && runProbes(lab, [probe])[0]?.fault;
  const message = `${ns.kernel.name} has no default route, unlike ${nameOf(better)}, so its containers cannot reach other networks`;
  return (
    closed ?? fault("no-route", objectAt(ns, "route", "default"), message, [remedy(follow(lab, ns, better))])
  );
}

/** Judges one gateway of a node. `hops` are its uses, and `near` the next hops that the node could use. */
function checkGateway(lab: Lab, hops: readonly NextHop[], near: readonly NextHop[]): Finding | string | null {
  const [{ dev, gateway, state, address }] = hops;
  const [name, text] = [nameOf(hops[0]), formatIp4(gateway)];
  const better = near.find((one) => one.state === "answers" && one.gateway !== gateway);
  if (state === "answers" || (better === undefined && (state === "unknown" || !dumpedNetns(lab, dev.ns))))
    return null;
  if (better === undefined)
    return `${name} got no ARP reply from its gateway ${text}, so its containers may not reach the outside`;
  const contrast = `${nameOf(better)} ${better.dev.ns === dev.ns ? "also " : ""}uses ${formatIp4(better.gateway)}`;
  if (state === "unknown")
    return `the dumps do not show whether the gateway ${text} of ${name} answers, and ${contrast}; test it with \`arping\``;
  const message = `${name} gets no ARP reply on ${dev.name} from its gateway ${text}, and ${contrast}${divertingRuleText(dev.ns, address)}`;
  const routes = [...new Set(hops.map(({ route }) => route))];
  // Another table belongs to a VPN or to a second uplink, whose traffic must not take the usual gateway.
  const remedies = routes.every(({ table }) => table === RT_TABLE_MAIN)
    ? [remedy(...routes.map((route) => follow(lab, dev.ns, better, route)))]
    : [];
  const cause = fault("no-neighbour", routeFor(lab, dev.ns, address), message, remedies);
  return localFinding(`container to ${formatIp4(address)}: its next hop does not answer`, cause);
}

/** No container's call follows a default route into a tunnel, so a node that leaves by another interface than its neighbours gets a warning. */
function pathWarnings(lab: Lab, own: NextHop, near: readonly NextHop[]): string[] {
  const { dev } = own;
  const name = nameOf(own);
  const usual = near.find((one) => one.state !== "silent" && one.dev.ns !== dev.ns);
  const link = usual && linkTo(lab, dev.ns, usual)!.dev;
  if (link !== undefined && link !== dev) {
    const effect =
      effectiveValue(dev.ns, link.name, "rp_filter") === RP_STRICT
        ? `its reverse path filter drops the requests of outside clients on ${link.name}`
        : `its replies to outside clients on ${link.name} may be lost`;
    return [`${name} reaches the outside through ${dev.name}, unlike ${nameOf(usual!)}, so ${effect}`];
  }
  return [];
}

function checkHost(lab: Lab, ns: NetNs, all: readonly NextHop[]): (Finding | string)[] {
  const { name } = ns.kernel;
  const own = all.filter(({ dev }) => dev.ns === ns);
  const near = all.filter((one) => linkTo(lab, ns, one) !== undefined);
  const unrouted = INTERNET_ADDRESSES.find(
    (address) => !own.some((one) => one.address === address) && all.some((one) => one.address === address),
  );
  if (unrouted !== undefined) {
    const others = near.filter(({ address }) => address === unrouted);
    const better = others.find(({ state }) => state === "answers") ?? others.at(0);
    if (better === undefined) return [`${name} has no route to the outside, unlike ${nameOf(all[0])}`];
    const problem = `container to ${formatIp4(unrouted)}: has no route`;
    return [{ ends: [name], problem, cause: unroutedFault(lab, ns, unrouted, better) }];
  }
  const results = groupBy(own, ({ dev, gateway }) => `${dev.name} ${gateway}`).flatMap(
    (hops) => checkGateway(lab, hops, near) ?? [],
  );
  return results.length > 0 || own.length === 0 ? results : pathWarnings(lab, own[0], near);
}

/** Checks the nodes that have these container bridges. */
export function checkDefaultRoutes(lab: Lab, bridges: readonly Attachment[]): Evidence {
  const hosts = [...new Set(bridges.map(({ dev }) => dev.ns))];
  const all = hosts.flatMap((ns) => INTERNET_ADDRESSES.flatMap((one) => nextHopsOf(lab, ns, one)));
  // A large cluster has few different next hops.
  const hopsFor = (ns: NetNs): NextHop[] => [
    ...all.filter(({ dev }) => dev.ns === ns),
    ...distinct(
      all.filter(({ dev }) => dev.ns !== ns),
      (one) => `${one.gateway} ${one.address} ${one.state} ${segments.get(one)}`,
    ),
  ];
  const segments = new Map(all.map((one) => [one, segmentOf(lab, one.dev)?.name]));
  const results = hosts.flatMap((ns) => checkHost(lab, ns, hopsFor(ns)));
  return {
    duty: "egress",
    scope: "unused",
    findings: results.filter((one) => typeof one !== "string"),
    warnings: results.filter((one) => typeof one === "string"),
  };
}
