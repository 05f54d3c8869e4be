/** Lists what a router lacks to connect the sites of a cluster: a route to another site, or source NAT for its own. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { groupBy } from "../../util/group-by.ts";
import { hasPrivateRoutes, isPublicLink, leaksPrivate } from "../diagnosis/internet.ts";
import { newNatRule } from "../diagnosis/new-nat-rule.ts";
import { ipRoute } from "../diagnosis/remedy.ts";
import {
  type Attachment,
  attachmentsIn,
  contains,
  hopText,
  isNatGateway,
  isPrivate,
  isRouter,
  isTunnelDevice,
  matchingRoute,
  ownerOf,
  pathsTo,
  subnetText,
  underlayOf,
} from "../diagnosis/underlay.ts";
import type { Lab } from "../lab.ts";
import { type Edit, edit, type Site } from "./edit.ts";

const isLinuxRouter = ({ lab, ns: { name, kernel } }: Site): boolean =>
  name === "host" &&
  isRouter(lab, kernel.name) &&
  !lab.gateways.has(kernel.name) &&
  !lab.orchestrators.nodes().some((node) => node.name === kernel.name);

/** Returns the NIC of one node in each subnet. */
function sitesOf(lab: Lab): Attachment[] {
  const nodes = lab.orchestrators.nodes().map(({ name }) => name);
  const nics = underlayOf(lab).filter(({ machine, dev }) => nodes.includes(machine) && !isTunnelDevice(dev));
  return groupBy(nics, subnetText).map(([first]) => first);
}

export function absentSiteRoutes(site: Site): Edit[] {
  const { lab, ns } = site;
  return (isLinuxRouter(site) ? sitesOf(lab) : []).flatMap((node) => {
    const present = matchingRoute(ns, node.addr);
    if (present !== undefined && present.prefixLen > 0) return [];
    const next = pathsTo(lab, node).get(ns.kernel.name);
    if (next === undefined || next.to === node || next.to.addr === present?.gateway) return [];
    if (isNatGateway(lab, next.to.machine) || leaksPrivate(lab, node.addr, next.from.dev, next.to.addr))
      return [];
    const [prefix, hop] = [subnetText(node), hopText(next.from.dev, next.to.addr)];
    return edit(
      ns,
      "no-route",
      "plausible",
      `lacks the route \`${prefix} ${hop}\``,
      ipRoute(ns, "add", prefix, hop),
    );
  });
}

export function absentSourceNat(site: Site): Edit[] {
  const { lab, ns } = site;
  const { name } = ns.kernel;
  const uplink = isLinuxRouter(site) && !isNatGateway(lab, name) ? matchingRoute(ns, 0)?.dev : null;
  if (!uplink || !isPublicLink(uplink, 0) || hasPrivateRoutes(lab, uplink, 0)) return [];
  return sitesOf(lab)
    .filter(({ addr }) => isPrivate(addr) && attachmentsIn(ns).some((own) => contains(own, addr)))
    .map((node) => {
      // The other nodes expect packets from the address that this one advertises.
      const { dataPath } = lab.orchestrators.nodes().find((one) => one.name === node.machine)!;
      const target =
        ownerOf(lab, dataPath)?.dev === uplink
          ? ({ action: "snat", to: formatIp(dataPath) } as const)
          : ({ action: "masquerade" } as const);
      const traffic = { sources: [subnetText(node)], output: uplink.name };
      const text = `has no ${target.action.toUpperCase()} rule in nat POSTROUTING for ${subnetText(node)} on ${uplink.name}`;
      return edit(
        ns,
        target.action === "snat" ? "node-address" : "nat-no-mapping",
        "unusual",
        text,
        newNatRule(lab, name, { traffic, ...target, isLast: true }),
      );
    });
}
