/** Two sites have the same subnet, so a host takes an address of the other site for a neighbour's. */

import { routeDump } from "../../engine/ctl/route.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { formatIp, ipAdd, ipNetwork, isIp6 } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../../lab/lab.ts";
import { listensAt } from "../../lab/listeners.ts";
import {
  type Attachment,
  applianceOn,
  contains,
  entryOf,
  interfacesWith,
  isRouter,
  isTunnelDevice,
  matchingRoute,
  overlaps,
  segmentOf,
  subnetText,
  underlayOf,
} from "../../lab/network/underlay.ts";
import { lists } from "../../lab/rules/conditions.ts";
import { rulesOf } from "../../lab/rules/view.ts";
import { firstResult } from "../../util/first-result.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { isIn, objectAt, withNamespaces } from "../failure/object.ts";
import { newNatRule } from "../fix/new-nat-rule.ts";
import { disruptive, type Remedy, remedy } from "../fix/remedy.ts";
import { entryRemoval } from "./source-nat.ts";

/** Reports whether two interfaces are on different segments whose declared subnets overlap. A wrong netmask changes neither. */
function areTwins(lab: Lab, a: Attachment, b: Attachment): boolean {
  const [own, other] = [a, b].map(({ dev }) =>
    lab.spec.segments.find(({ name }) => name === segmentOf(lab, dev)?.name),
  );
  if (own === undefined || other === undefined || own === other || isIp6(a.addr)) return false;
  return overlaps({ ...own, addr: own.network }, { ...other, addr: other.network }) && overlaps(a, b);
}

function overlapText(lab: Lab, a: Attachment, b: Attachment): string {
  const [own, other] = [a, b].map(({ dev }) => segmentOf(lab, dev)!.name);
  const shared = subnetText(a.prefixLen > b.prefixLen ? a : b);
  return `Overlapping subnets: the segments ${own} and ${other} both use ${shared}`;
}

/** Explains a call of the real address of a host at the other site. No rule can cure it, because the caller needs another address. */
export function hiddenHostFault(lab: Lab, caller: Attachment, host: Attachment): Fault | null {
  if (!areTwins(lab, caller, host)) return null;
  const [near, far] = [caller, host].map(({ dev }) => segmentOf(lab, dev)!.ports.map((port) => port.dev));
  // A bridge, or a router with proxy ARP, is meant to make one link of both.
  const isJoined =
    [...near, ...far].some(({ master }) => master !== null) ||
    near.some(({ ns }) => far.some((dev) => dev.ns === ns));
  if (isJoined) return null;
  const message = `${overlapText(lab, caller, host)}, so ${caller.machine} looks for ${formatIp(host.addr)} on its own link`;
  return {
    ...fault("subnet-overlap", objectAt(caller.dev.ns, "network", subnetText(caller)), message),
    advice: "renumber one site, or give each an alias prefix with NETMAP on its gateway and call the alias",
  };
}

/** A request between two sites. `later` are the hosts after the client's gateway. */
interface Crossing {
  readonly client: Attachment;
  readonly gateway: Hop;
  readonly later: readonly Hop[];
  /** An interface of one of them at the other site. */
  readonly twin: Attachment;
}

/** Returns the prefixes that the later routers send back to the client's site, and that no host has. */
function aliasesOf({ lab }: Failure, client: Attachment, later: readonly Hop[]): string[] {
  const hosts = underlayOf(lab);
  return withNamespaces(lab, later).flatMap(([hop, ns]) =>
    routeDump(ns)
      .filter(
        ({ dev, prefixLen }) => prefixLen === client.prefixLen && hop.interfaces.includes(dev?.name ?? ""),
      )
      .map(({ dst, prefixLen }) => ({ addr: dst, prefixLen }))
      .filter(
        (prefix) => !contains(prefix, hop.before.daddr) && !hosts.some(({ addr }) => contains(prefix, addr)),
      )
      .map(subnetText),
  );
}

/** Returns the rules with which the client's gateway can translate its site. NETMAP keeps the clients apart. */
function translations(failure: Failure, { client, gateway, later }: Crossing): Remedy[] {
  const { lab, connection } = failure;
  const { hostNs } = lab.machine(gateway.machine);
  const route = gateway.decisions.find((one) => one.kind === "route");
  const dev = route && hostNs.device(route.dev);
  if (!dev || applianceOn(lab, gateway.machine) !== null) return [];
  // Any other interface may also lead to the internet.
  const destinations = isTunnelDevice(dev) ? [] : [subnetText({ ...client, addr: gateway.after.daddr })];
  const traffic = { sources: [subnetText(client)], destinations, output: dev.name };
  const forget = entryRemoval(hostNs, gateway.before, connection.protocol);
  return [
    ...aliasesOf(failure, client, later).map((to) =>
      remedy(newNatRule(lab, hostNs, { traffic, action: "snat", to }), forget),
    ),
    disruptive(
      "hides the clients' addresses from the other site",
      newNatRule(lab, hostNs, { traffic, action: "masquerade" }),
      forget,
    ),
  ];
}

/** Finds a request for an alias of the other site, which that site's gateway does not translate. */
function unmappedAliasFault(failure: Failure, { client, later, twin }: Crossing): Fault | null {
  const { lab, packet, connection } = failure;
  const [{ ns }, hop] = [twin.dev, later.find((one) => isIn(one, twin.dev.ns))!];
  const { daddr } = hop.before;
  if (packet.isReply || daddr !== hop.after.daddr || interfacesWith(lab, daddr).length > 0) return null;
  const [alias, subnet] = [daddr, twin.addr].map((addr) => ipNetwork(addr, twin.prefixLen));
  const server = underlayOf(lab).find(
    ({ addr, dev }) =>
      addr === ipAdd(subnet, daddr - alias) && segmentOf(lab, dev) === segmentOf(lab, twin.dev),
  );
  const isServed = server && listensAt(lab, server, connection.protocol, connection.dport);
  const input = entryOf(ns, hop);
  const hasRule = rulesOf(ns, "nat").some((rule) => lists(rule, { dst: daddr }));
  if (!isServed || hasRule || alias === subnet || matchingRoute(ns, daddr)?.prefixLen) return null;
  const [from, to] = [subnetText({ ...twin, addr: alias }), subnetText(twin)];
  const message = `${overlapText(lab, client, twin)}, and ${twin.machine} does not translate the alias ${from} to its own site`;
  const rule = newNatRule(lab, ns, { traffic: { destinations: [from], input }, action: "dnat", to });
  return fault("subnet-overlap", objectAt(ns, "forward", from), message, [
    remedy(rule, entryRemoval(ns, hop.before, connection.protocol)),
  ]);
}

/** Finds a request that reaches the other site with its own source, where that address seems to be local. */
function unmappedSourceFault(failure: Failure, crossing: Crossing): Fault | null {
  const { lab, journey, packet, reason } = failure;
  const { client, gateway, later, twin } = crossing;
  const { ns, name } = twin.dev;
  const keepsReply = (hop: Hop): boolean =>
    isIn(hop, ns) &&
    hop.after.daddr === client.addr &&
    hop.decisions.some((one) => one.kind === "route" && [name, "lo"].includes(one.dev));
  const isMisled = packet.isReply
    ? journey.hops.some(keepsReply)
    : isIn(journey.fate, ns) && (reason === "IP_RPFILTER" || reason === "IP_MARTIAN");
  const seesClient = later.some((hop) => isIn(hop, ns) && hop.before.saddr === client.addr);
  if (!isMisled || !seesClient || !contains(twin, client.addr)) return null;
  const subnet = subnetText(client);
  const message = `${overlapText(lab, client, twin)}, and ${gateway.machine} does not translate the source ${formatIp(client.addr)}, which ${twin.machine} takes for a neighbour`;
  return {
    ...fault(
      "subnet-overlap",
      objectAt(gateway, "source-nat", subnet),
      message,
      translations(failure, crossing),
    ),
    advice: `translate ${subnet} to an alias prefix with NETMAP on ${gateway.machine}`,
  };
}

export function overlappingSitesFault(failure: Failure): Fault | null {
  const { lab, request } = failure;
  const [first, gateway, ...later] = request.hops.filter(({ netns }) => netns === "host");
  if (later.length === 0 || !isRouter(lab, gateway.machine)) return null;
  const hosts = underlayOf(lab);
  const client = hosts.find(({ addr, dev }) => addr === first.after.saddr && isIn(first, dev.ns));
  if (client === undefined) return null;
  const crossings = hosts
    .filter((twin) => later.some((hop) => isIn(hop, twin.dev.ns)) && areTwins(lab, client, twin))
    .map((twin) => ({ client, gateway, later, twin }));
  return firstResult(
    crossings,
    (one) => unmappedSourceFault(failure, one) ?? unmappedAliasFault(failure, one),
  );
}
