/** Lists the edits of how an interface is attached: its bridge, the flags of its port, its tunnel and its subnet. */

import { bridgePortOf } from "../../engine/bridge/br-private.ts";
import type { NetDevice } from "../../engine/core/net-device.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { RT_TABLE_LOCAL } from "../../engine/inet/fib.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { formatIp, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import { bridgeLink, ipAddr, ipLink } from "../../inspect/fix/remedy.ts";
import { attachmentsIn, contains, segmentOf, underlayOf } from "../../lab/network/underlay.ts";
import { isInternet } from "../exchange/internet.ts";
import { deviceEdit, type Edit, edit, routeAddition, type Site } from "./edit.ts";

/** Returns the flags that a new bridge port has, and this one lacks. */
function portFlags(dev: NetDevice): Edit[] {
  const port = bridgePortOf(dev);
  const off = (["learning", "flood"] as const).filter((flag) => port?.[flag] === false);
  if (off.length === 0) return [];
  const text = `has ${off.map((flag) => `${flag} off`).join(" and ")} on the bridge port ${dev.name}`;
  const settings = off.map((flag) => `${flag} on`).join(" ");
  return [deviceEdit(dev, "no-neighbour", "plausible", text, bridgeLink(dev, settings))];
}

/** The bridge takes all frames of its port, so the port's own address gets no ARP replies. */
function addressedPort(dev: NetDevice): Edit[] {
  const own = attachmentsIn(dev.ns).find((one) => one.dev === dev);
  if (own === undefined || bridgePortOf(dev) === null) return [];
  const text = `has ${dev.name} with master ${dev.master!.name}, although ${dev.name} has the address ${formatIp(own.addr)}`;
  return [deviceEdit(dev, "no-neighbour", "unusual", text, ipLink(dev.ns, dev.name, "nomaster"))];
}

function fixedTtl(dev: NetDevice): Edit[] {
  const ttl = vxlanOf(dev)?.cfg.ttl ?? 0;
  if (ttl === 0) return [];
  const text = `has ttl ${ttl} on the VXLAN device ${dev.name}`;
  return [
    edit(
      objectAt(dev.ns, "tunnel", dev.name),
      "no-route",
      "unusual",
      text,
      ipLink(dev.ns, dev.name, "type vxlan ttl auto"),
    ),
  ];
}

export const attachments = ({ ns }: Site): Edit[] =>
  ns.devices().flatMap((dev) => [...portFlags(dev), ...addressedPort(dev), ...fixedTtl(dev)]);

/** Returns the addresses whose netmask no other machine on the link has. */
export function netmasks({ lab, ns }: Site): Edit[] {
  return attachmentsIn(ns).flatMap(({ dev, addr, prefixLen }) => {
    const segment = segmentOf(lab, dev);
    if (segment === undefined || prefixLen === 32) return [];
    const others = underlayOf(lab).filter(
      (one) =>
        one.dev !== dev &&
        !isInternet(one.machine) &&
        segmentOf(lab, one.dev) === segment &&
        contains(one, addr),
    );
    if (others.length === 0 || others.some((one) => one.prefixLen === prefixLen)) return [];
    const [present, usual] = [prefixLen, others[0].prefixLen].map((length) => formatIpPrefix(addr, length));
    const text = `has the address ${present} on ${dev.name}, but ${others[0].machine} has the prefix length ${others[0].prefixLen} on that link`;
    // An interface that loses its last address loses its routes too, so the new one comes first.
    const steps = [...ipAddr(ns, "add", usual, dev.name), ...ipAddr(ns, "del", present, dev.name)];
    return edit(objectAt(ns, "address", formatIp(addr)), "no-route", "plausible", text, steps);
  });
}

/** Without its route in the table `local`, a machine forwards the packets for its own address. */
export function absentLocalRoutes({ ns }: Site): Edit[] {
  const local = routeDump(ns).filter(({ table }) => table === RT_TABLE_LOCAL);
  return attachmentsIn(ns)
    .filter(({ dev, addr }) => dev.isUp && !local.some(({ dst }) => dst === addr))
    .map(({ dev, addr }) =>
      routeAddition(ns, "unusual", `local ${formatIp(addr)}`, `dev ${dev.name} table local`),
    );
}
