/** Lists the edits of routing: policy rules, routes and addresses. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { tunnelKinds } from "../../engine/core/tunnel-kinds.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { type FibAlias, RT_TABLE_MAIN } from "../../engine/inet/fib.ts";
import type { FibRule } from "../../engine/inet/fib-rules.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import type { Cidr } from "../../engine/wire/address.ts";
import { formatIp, formatIpPrefix, ipFamily } from "../../engine/wire/ip-address.ts";
import { isRealServersVip } from "../../inspect/causes/address-owner.ts";
import { leaksPrivate } from "../../inspect/failure/internet.ts";
import { ipRoute, type Step } from "../../inspect/fix/remedy.ts";
import { mtuRemoval, policyRuleSpec, rerouting } from "../../inspect/fix/route-edits.ts";
import type { CauseCode } from "../../inspect/types.ts";
import { isBalancer } from "../../lab/inventory.ts";
import { nicName } from "../../lab/lab.ts";
import { joinsLinks } from "../../lab/network/named-hosts.ts";
import {
  type Attachment,
  addressesIn,
  attachmentsIn,
  attachmentsLike,
  contains,
  hopText,
  interfacesWith,
  isPrivate,
  isRouter,
  isTunnelDevice,
  matchingRoutes,
  overlaps,
  segmentOf,
  subnetText,
  underlayOf,
} from "../../lab/network/underlay.ts";
import {
  addedRoutes,
  allPolicyRules,
  listedAddress,
  listedPolicyRule,
  listedRoute,
} from "../settings/network-settings.ts";
import { addressAddition, type Edit, edit, metBy, type Rank, routeAddition, type Site } from "./edit.ts";

const PLAIN_TUNNELS = tunnelKinds(({ payload, isEncrypted }) => payload === "packets" && !isEncrypted);

const prefixOf = ({ dst, prefixLen }: FibAlias): string => formatIpPrefix(dst, prefixLen);
const hasRoute = (ns: NetNs, prefix: string): boolean =>
  routeDump(ns).some((route) => route.table === RT_TABLE_MAIN && prefixOf(route) === prefix);

export function policyRules({ ns, fresh }: Site): Edit[] {
  const [own, usual] = [allPolicyRules(ns), ruleDump(fresh)];
  const onlyIn = (rules: readonly FibRule[], others: readonly FibRule[]): FibRule[] =>
    rules.filter((rule) => !others.some((other) => policyRuleSpec(ns, other) === policyRuleSpec(ns, rule)));
  const change = (rule: FibRule, verb: "has" | "lacks"): Edit => {
    const { object, code, phrase, set, unset } = listedPolicyRule(ns, rule);
    return edit(object, code, "unusual", `${verb} ${phrase}`, verb === "has" ? unset! : set!);
  };
  const selected = ({ src, srcLen, dst, dstLen }: FibRule): Cidr =>
    srcLen > 0 ? { addr: src, prefixLen: srcLen } : { addr: dst, prefixLen: dstLen };
  return [
    ...onlyIn(own, usual).map((rule) => ({
      ...change(rule, "has"),
      ...(!rule.invert && { prefix: selected(rule) }),
    })),
    ...onlyIn(usual, own).map((rule) => change(rule, "lacks")),
  ];
}

/** Returns the next hops that a namespace could use for an address: the routers on its links, or a container's bridge. */
function gatewaysFor({ lab, ns }: Site, address: number): string[] {
  const candidates =
    ns.name === "host"
      ? underlayOf(lab).filter(({ machine, dev }) => dev.ns !== ns && isRouter(lab, machine))
      : attachmentsIn(ns.kernel.initNs).filter(({ dev }) => lab.orchestrators.isContainerBridge(dev));
  return attachmentsIn(ns).flatMap((own) =>
    candidates
      .filter(({ addr }) => contains(own, addr) && !leaksPrivate(lab, address, own.dev, addr))
      .map(({ addr }) => hopText(own.dev, addr)),
  );
}

function routeEdits(site: Site, route: FibAlias): Edit[] {
  const { lab, ns } = site;
  const { dev, gateway, dst, prefixLen, table, family } = route;
  const { object, phrase, prefix, unset } = listedRoute(ns, route);
  const change = (code: CauseCode, rank: Rank, steps: Step[], why = ""): Edit => ({
    ...edit(object, code, rank, `has ${phrase}${why}`, steps),
    prefix: prefix!,
  });
  const via = interfacesWith(lab, gateway).find((one) => one.dev.ns !== ns);
  const isForwarded =
    via !== undefined &&
    (joinsLinks(lab, via.dev.ns.kernel.initNs) || lab.orchestrators.isInternalDevice(via.dev));
  const hidesAnother =
    table !== RT_TABLE_MAIN ||
    matchingRoutes(ns, dst, table).some((one) => one !== route && one.prefixLen <= prefixLen);
  const hasMtu = route.metrics.mtu !== 0;
  const isOfOwnLink = attachmentsIn(ns).some(
    (own) => own.dev !== dev && own.prefixLen < prefixLen && contains(own, dst),
  );
  // Without its route into a tunnel, traffic may still arrive, but in cleartext.
  const isTunnelled =
    dev !== null && isTunnelDevice(dev) && !(isOfOwnLink && PLAIN_TUNNELS.includes(dev.ops.kind));
  const rank = isTunnelled ? "ordinary" : isForwarded || hasMtu ? "plausible" : "unusual";
  // Another site's router is no way to the internet. The gateway of a segment exists, even if the lab lacks it.
  const isDeclared = lab.spec.segments.some((segment) => segment.gateway === gateway);
  const isUplink = prefixLen === 0 && (via !== undefined || isDeclared) && !isPrivate(gateway);
  const others =
    !isUplink && table === RT_TABLE_MAIN && family !== 6 && rank !== "ordinary" ? gatewaysFor(site, dst) : [];
  return [
    ...(hasMtu ? [change("mtu", "unusual", mtuRemoval(ns, route))] : []),
    ...(hidesAnother ? [change("no-route", rank, unset!)] : []),
    ...others
      .filter((hop) => dev === null || route.paths.length > 0 || hop !== hopText(dev, gateway))
      .map((hop) =>
        change("no-route", "plausible", rerouting(ns, route, hop), `, but the path that works is ${hop}`),
      ),
  ];
}

export const presentRoutes = (site: Site): Edit[] =>
  addedRoutes(site.ns)
    .filter(({ dev, onlink }) => !(onlink && site.lab.orchestrators.isInternalDevice(dev!)))
    .flatMap((route) => routeEdits(site, route));

export function absentRoutes(site: Site): Edit[] {
  const { lab, ns, peers } = site;
  const connected = attachmentsIn(ns)
    .filter((own) => own.prefixLen < 32 && own.dev.isUp && !hasRoute(ns, subnetText(own)))
    .map((own) =>
      routeAddition(ns, "unusual", subnetText(own), `dev ${own.dev.name} src ${formatIp(own.addr)}`),
    );
  const hasDefault = (one: NetNs): boolean => hasRoute(one, "0.0.0.0/0");
  const isOfCluster =
    ns.name !== "host" || lab.orchestrators.nodes().some(({ machine }) => machine.hostNs === ns);
  const needsDefault = isOfCluster && !hasDefault(ns) && peers.some(hasDefault);
  return [
    ...connected,
    ...(needsDefault ? gatewaysFor(site, 0).map((hop) => routeAddition(ns, "unusual", "default", hop)) : []),
  ];
}

/** Returns the addresses that the lab file gives to NICs which now have none. The default route went with its address. */
export function absentAddresses({ lab, ns }: Site): Edit[] {
  const spec = lab.spec.machines.find(({ name }) => name === ns.kernel.name);
  if (ns.name !== "host" || spec === undefined || spec.imported !== undefined) return [];
  return spec.nics.flatMap(({ address: addr, segment }, i) => {
    const dev = ns.device(nicName(spec.nics[i], i));
    if (addr === 0 || dev === undefined || dev.master !== null) return [];
    if (interfacesWith(lab, addr).length > 0 || attachmentsIn(ns).some((one) => one.dev === dev)) return [];
    const subnet = lab.spec.segments.find(({ name }) => name === segment)!;
    const { prefixLen } = subnet;
    const { gateway = i === 0 && !spec.forward ? subnet.gateway : null } = spec;
    const hadDefault =
      gateway !== null &&
      gateway !== addr &&
      contains({ addr, prefixLen }, gateway) &&
      !hasRoute(ns, "0.0.0.0/0");
    const route = hadDefault ? ipRoute(ns, "add", "default", hopText(dev, gateway)) : [];
    const restored = addressAddition({ machine: spec.name, dev, addr, prefixLen }, "no-neighbour", route);
    return { ...restored, device: dev.name };
  });
}

/** Returns the interfaces, of this host or on a segment, whose subnets overlap that of a virtual device without an uplink. */
function overlappedBy({ lab, ns }: Site, own: Attachment): Attachment[] {
  const { dev, addr } = own;
  const hasUplink = ns.devices().some(({ master, ops }) => master === dev && ops.kind !== "veth");
  const isLocal = ns.name === "host" && /^(bridge|dummy|veth)$/.test(dev.ops.kind) && !hasUplink;
  // A single address, such as a virtual IP, takes no subnet.
  const isSingle = formatIpPrefix(addr, own.prefixLen) === formatIpPrefix(addr);
  if (!isLocal || isSingle || lab.orchestrators.isContainerBridge(dev)) return [];
  const nics = underlayOf(lab, addr).filter((one) => segmentOf(lab, one.dev) !== undefined);
  return [...attachmentsLike(ns, addr), ...nics].filter((one) => one.dev !== dev && overlaps(one, own));
}

/** The first address of a NIC, a tunnel or a container's link is its purpose. Any other may hide a host or a network. */
export function addresses(site: Site): Edit[] {
  const { lab, ns } = site;
  const all = addressesIn(ns);
  return all.flatMap((own) => {
    const { dev, addr, prefixLen } = own;
    const isFirst =
      all.find((one) => one.dev === dev && ipFamily(one.addr) === ipFamily(addr))!.addr === addr;
    const isInternal = lab.orchestrators.isInternalDevice(dev);
    const isSpare =
      dev.name === "lo" ||
      (!isInternal &&
        /^(dummy|bridge)$/.test(dev.ops.kind) &&
        !ns.devices().some(({ master }) => master === dev));
    // Each node's load balancer has all virtual IPs.
    const isVirtual =
      prefixLen === 32 && !isSpare && (isInternal || isBalancer(lab.orchestrators.roleOf(ns.name)));
    const hidden = overlappedBy(site, own);
    if ((isFirst && !isSpare && hidden.length === 0) || isVirtual || isRealServersVip(lab, own)) return [];
    const { object, phrase, unset = [] } = listedAddress(own);
    if (hidden.length === 0) return edit(object, "subnet-overlap", "unusual", `has ${phrase}`, unset);
    const overlap = `has ${phrase}, whose subnet overlaps that of ${hidden[0].dev.name} on ${hidden[0].machine}`;
    const isTaken = ({ decisions, after }: Hop): boolean =>
      decisions.some((one) => one.kind === "route" && one.dev === dev.name) &&
      [own, ...hidden].filter((one) => contains(one, after.daddr)).length > 1;
    return metBy(edit(object, "subnet-overlap", "unusual", overlap, unset), "unusual", isTaken);
  });
}
