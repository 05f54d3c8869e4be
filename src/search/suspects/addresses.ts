/** The addresses that decide a packet's way: the choice of a source, and IPsec's selectors. */

import { formatIp, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import { policyFor } from "../../inspect/causes/ipsec.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { ipRoute, step } from "../../inspect/fix/remedy.ts";
import {
  attachmentsIn,
  attachmentsLike,
  contains,
  hopText,
  interfacesWith,
  matchingRoute,
  ownerOf,
  subnetText,
} from "../../lab/network/underlay.ts";
import { routeOf } from "./routes.ts";
import { packetNoun, type Suspect, suspect, type Visit } from "./visit.ts";

/** Suspects the source address that the sender's route chose, if the sender has others. */
function source(visit: Visit): Suspect[] {
  const { lab, ns, hop, trail } = visit;
  const address = hop.before.daddr;
  const route = matchingRoute(ns, address);
  if (
    hop !== trail.request.hops[0] ||
    route?.dev == null ||
    route.dev.name !== (routeOf(hop) ?? { dev: route.dev.name }).dev
  )
    return [];
  const selects = (saddr: number) => policyFor(ns, { saddr, daddr: address }, true) !== undefined;
  if (selects(hop.before.saddr)) return [];
  const owner = ownerOf(lab, address);
  const prefix = owner === undefined || route.gateway === 0 ? hop.before.dst : subnetText(owner);
  return attachmentsLike(ns, address).flatMap(({ addr, dev }) => {
    const src = formatIp(addr);
    if (src === hop.before.src || !dev.isUp || lab.orchestrators.isContainerBridge(dev)) return [];
    const isIpsec = selects(addr);
    const predicate = `chooses the source ${hop.before.src} for ${hop.before.dst}, ${isIpsec ? "but its IPsec policy selects only sources such as" : "and not its address"} ${src}`;
    const undo = ipRoute(ns, "replace", prefix, `${hopText(route.dev!, route.gateway)} src ${src}`);
    const doubt = isIpsec ? undefined : `the fault may be that the network does not serve ${hop.before.src}`;
    const found = suspect(objectAt(ns, "route", prefix), "no-route", isIpsec, predicate, undo);
    return { ...found, doubt, isRoutine: true };
  });
}

/** Suspects an IPsec policy that sends into its tunnel what is meant for a network of the gateway itself. */
function wideSelector(visit: Visit): Suspect[] {
  const { lab, ns, hop } = visit;
  const address = hop.before.daddr;
  const policy = policyFor(ns, hop.before, true);
  const local = attachmentsIn(ns).find((own) => contains(own, address));
  if (policy === undefined || local === undefined || contains(local, policy.tmpl!.daddr)) return [];
  if (interfacesWith(lab, address).some(({ dev }) => dev.ns === ns)) return [];
  const subnet = subnetText(local);
  const predicate = `has an IPsec policy for ${formatIpPrefix(policy.sel.daddr, policy.sel.prefixLenD)}, which also takes the ${packetNoun(visit)} for its own network ${subnet} into the tunnel`;
  const bypass = (dir: string) =>
    `ip xfrm policy add src ${formatIpPrefix(policy.sel.saddr, policy.sel.prefixLenS)} dst ${subnet} dir ${dir} priority ${Math.max(0, policy.priority - 1)}`;
  const undo = (...dirs: string[]) => step("ipsec", ns, subnet, ...dirs.map(bypass));
  return [
    suspect(
      objectAt(ns, "ipsec", subnet),
      "no-route",
      true,
      predicate,
      undo("out"),
      undo("out", "in", "fwd"),
    ),
  ];
}

export const ADDRESS_FINDERS = [wideSelector, source];
