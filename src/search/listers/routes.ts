/** Lists the edits of routing: policy rules, routes and addresses. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { tunnelKinds } from "../../engine/core/tunnel-kinds.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { ruleDump } from "../../engine/ctl/rule.ts";
import { type FibAlias, RT_TABLE_MAIN, RTPROT_KERNEL } from "../../engine/inet/fib.ts";
import type { FibRule } from "../../engine/inet/fib-rules.ts";
import { RTPROT_RA } from "../../engine/ipv6/fib6.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { formatIp, formatIpPrefix, ipFamily } from "../../engine/wire/ip-address.ts";
import { leaksPrivate } from "../../inspect/failure/internet.ts";
import { objectAt, policyRuleObject, routeObject } from "../../inspect/failure/object.ts";
import { ipAddr, ipRoute } from "../../inspect/fix/remedy.ts";
import {
  mtuRemoval,
  policyRuleEdit,
  policyRuleSpec,
  routeEdit,
  routeSpec,
} from "../../inspect/fix/route-edits.ts";
import { isBalancer } from "../../lab/inventory.ts";
import { nicName } from "../../lab/lab.ts";
import {
  type Attachment,
  addressesIn,
  attachmentsIn,
  attachmentsLike,
  contains,
  familiesIn,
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
import { type Edit, edit, metBy, type Rank, type Site } from "./edit.ts";

const PLAIN_TUNNELS = tunnelKinds(({ payload, isEncrypted }) => payload === "packets" && !isEncrypted);

const prefixOf = ({ dst, prefixLen }: FibAlias): string => formatIpPrefix(dst, prefixLen);
const hasRoute = (ns: NetNs, prefix: string): boolean =>
  routeDump(ns).some((route) => route.table === RT_TABLE_MAIN && prefixOf(route) === prefix);

export function policyRules({ ns, fresh }: Site): Edit[] {
  const textOf = (rule: FibRule): string => policyRuleSpec(ns, rule);
  const [own, usual] = [familiesIn(ns).flatMap((family) => ruleDump(ns, family)), ruleDump(fresh)];
  const onlyIn = (rules: readonly FibRule[], others: readonly FibRule[]): FibRule[] =>
    rules.filter((rule) => !others.some((other) => textOf(other) === textOf(rule)));
  return [
    ...onlyIn(own, usual).map((rule) => ({
      ...(!rule.invert && {
        prefix:
          rule.srcLen > 0
            ? { addr: rule.src, prefixLen: rule.srcLen }
            : { addr: rule.dst, prefixLen: rule.dstLen },
      }),
      ...edit(
        policyRuleObject(ns, rule),
        "no-route",
        "unusual",
        `has the policy rule \`${textOf(rule)}\``,
        policyRuleEdit(ns, "del", rule),
      ),
    })),
    ...onlyIn(usual, own).map((rule) =>
      edit(
        policyRuleObject(ns, rule),
        "no-route",
        "unusual",
        `lacks the policy rule \`${textOf(rule)}\``,
        policyRuleEdit(ns, "add", rule),
      ),
    ),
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
  const { dev, gateway, dst, prefixLen, table, family, metric } = route;
  const text = `has the route \`${routeSpec(ns, route)}\``;
  const object = routeObject(ns, route);
  const via = interfacesWith(lab, gateway).find((one) => one.dev.ns !== ns);
  const isForwarded =
    via !== undefined && (isRouter(lab, via.machine) || lab.orchestrators.isInternalDevice(via.dev));
  const hidesAnother =
    table !== RT_TABLE_MAIN ||
    matchingRoutes(ns, dst, table).some((one) => one !== route && one.prefixLen <= prefixLen);
  const plain = mtuRemoval(ns, route);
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
    ...(hasMtu ? [edit(object, "mtu", "unusual", text, plain)] : []),
    ...(hidesAnother ? [edit(object, "no-route", rank, text, routeEdit(ns, "del", route))] : []),
    ...others
      .filter((hop) => dev === null || route.paths.length > 0 || hop !== hopText(dev, gateway))
      .map((hop) =>
        edit(
          object,
          "no-route",
          "plausible",
          `${text}, but the path that works is ${hop}`,
          ipRoute(
            ns,
            "replace",
            prefixLen === 0 ? "default" : prefixOf(route),
            metric === 0 ? hop : `${hop} metric ${metric}`,
          ),
        ),
      ),
  ];
}

export const presentRoutes = (site: Site): Edit[] =>
  familiesIn(site.ns)
    .flatMap((family) => routeDump(site.ns, family))
    .filter(
      ({ protocol, dev, onlink }) =>
        protocol !== RTPROT_KERNEL &&
        protocol !== RTPROT_RA &&
        !(onlink && site.lab.orchestrators.isInternalDevice(dev!)),
    )
    .flatMap((route) =>
      routeEdits(site, route).map((one) => ({
        ...one,
        prefix: { addr: route.dst, prefixLen: route.prefixLen },
      })),
    );

export function absentRoutes(site: Site): Edit[] {
  const { lab, ns, peers } = site;
  const lack = (rank: Rank, prefix: string, hop: string): Edit =>
    edit(
      objectAt(ns, "route", prefix),
      "no-route",
      rank,
      `lacks the route \`${prefix} ${hop}\``,
      ipRoute(ns, "add", prefix, hop),
    );
  const connected = attachmentsIn(ns)
    .filter((own) => own.prefixLen < 32 && own.dev.isUp && !hasRoute(ns, subnetText(own)))
    .map((own) => lack("unusual", subnetText(own), `dev ${own.dev.name} src ${formatIp(own.addr)}`));
  const hasDefault = (one: NetNs): boolean => hasRoute(one, "0.0.0.0/0");
  const isOfCluster =
    ns.name !== "host" || lab.orchestrators.nodes().some(({ machine }) => machine.hostNs === ns);
  const needsDefault = isOfCluster && !hasDefault(ns) && peers.some(hasDefault);
  return [
    ...connected,
    ...(needsDefault ? gatewaysFor(site, 0).map((hop) => lack("unusual", "default", hop)) : []),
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
    const cidr = formatIpPrefix(addr, prefixLen);
    const object = objectAt(ns, "address", formatIp(addr));
    const restored = edit(object, "no-neighbour", "unusual", `lacks the address ${cidr} on ${dev.name}`, [
      ...ipAddr(ns, "add", cidr, dev.name),
      ...(hadDefault ? ipRoute(ns, "add", "default", hopText(dev, gateway)) : []),
    ]);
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
    if ((isFirst && !isSpare && hidden.length === 0) || isVirtual) return [];
    const cidr = formatIpPrefix(addr, prefixLen);
    const text = `has the address ${cidr} on ${dev.name}`;
    const object = objectAt(ns, "address", formatIp(addr));
    const removal = ipAddr(ns, "del", cidr, dev.name);
    if (hidden.length === 0) return edit(object, "subnet-overlap", "unusual", text, removal);
    const overlap = `${text}, whose subnet overlaps that of ${hidden[0].dev.name} on ${hidden[0].machine}`;
    const isTaken = ({ decisions, after }: Hop): boolean =>
      decisions.some((one) => one.kind === "route" && one.dev === dev.name) &&
      [own, ...hidden].filter((one) => contains(one, after.daddr)).length > 1;
    return metBy(edit(object, "subnet-overlap", "unusual", overlap, removal), "unusual", isTaken);
  });
}
