/** A packet reaches a machine whose host does not have, or cannot reach, the address in it. */

import { isMacvlan } from "../../engine/drivers/macvlan.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { attachmentsIn, contains, isTunnelDevice, namespaceOf, routeTo } from "../../lab/network/underlay.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { hasDecision } from "../failure/nat-rules.ts";
import { objectAt } from "../failure/object.ts";
import { ipAddr, ipLink, ipRoute, remedy, run, sysctl } from "../fix/remedy.ts";
import { wordsOf } from "../fix/shell-line.ts";

const SHIM = "macvlan-host";

const hasTunnelEnd = ({ decisions }: Hop, action: "encap" | "decap"): boolean =>
  decisions.some((one) => one.kind === "tunnel" && one.action === action);

/** Finds a real server of IPVS's direct routing or tunnelling that does not accept the virtual IP. */
export function missingVipFault({ lab, request: { hops }, connection }: Failure): Fault | null {
  const index = hops.findIndex((hop) => hasDecision(hop, "ipvs") && hop.before.dst === hop.after.dst);
  if (index < 0) return null;
  const [director, ...later] = hops.slice(index);
  const isTunnelled = hasTunnelEnd(director, "encap");
  const server = later.find((hop) => !isTunnelled || hasTunnelEnd(hop, "decap"));
  if (server === undefined || server.machine === director.machine) return null;
  const ns = namespaceOf(lab, server.machine, "host");
  if (ns === undefined || server.before.dst !== server.after.dst) return null;
  // Direct routing hands the packet to the next hop, which is a router if the real server is on another link.
  const chosen = director.decisions.flatMap((one) => (one.kind === "ipvs" ? one.to.split(":")[0] : []));
  if (!isTunnelled && !attachmentsIn(ns).some(({ addr }) => chosen.includes(formatIp4(addr)))) return null;
  if (routeTo(ns, connection.address)?.dst.dev.name === "lo") return null;
  const vip = formatIp4(connection.address);
  const tunnel = ns.devices().find((dev) => isTunnelDevice(dev) && server.interfaces.includes(dev.name));
  const steps = ipAddr(ns, "add", `${vip}/32`, tunnel?.name ?? "lo");
  // On the director's link, the real server would otherwise answer ARP requests for the director's address.
  if (!isTunnelled || attachmentsIn(ns).some((own) => contains(own, connection.address)))
    steps.unshift(
      ...sysctl(ns, "net.ipv4.conf.all.arp_ignore", 1),
      ...sysctl(ns, "net.ipv4.conf.all.arp_announce", 2),
    );
  const method = isTunnelled ? "through a tunnel" : "by direct routing";
  const message = `${director.machine} forwards the request to ${server.machine} ${method}, but that real server does not have the virtual IP ${vip}`;
  return fault("no-route", objectAt(server, "address", vip), message, [remedy(steps)]);
}

/** Finds traffic between a host and a macvlan device of its own interface, in either direction. */
export function macvlanFault({ lab, machine, ns, wire, journey, reason }: Failure): Fault | null {
  const dev = ns?.device(journey.fate.interface ?? "");
  const parent = dev?.ops.kind === "macvlan" ? dev.link : dev;
  if (!parent?.uppers.some(isMacvlan) || !(reason === "" || reason.startsWith("NEIGH_"))) return null;
  const [own, other] = dev === parent ? [wire.daddr, wire.saddr] : [wire.saddr, wire.daddr];
  if (dev !== parent && !attachmentsIn(parent.ns).some(({ addr }) => addr === other)) return null;
  const owner = lab
    .machine(machine)
    .kernel.namespaces.flatMap(attachmentsIn)
    .find(({ dev, addr }) => addr === own && isMacvlan(dev) && dev.lower === parent);
  const source = routeTo(parent.ns, own)?.source;
  if (owner === undefined || source === undefined) return null;
  const address = formatIp4(own);
  const message = `${placeText({ machine, netns: owner.dev.ns.name })} has ${address} on a macvlan device of ${parent.name}, and Linux passes nothing between a macvlan device and its parent`;
  const creation = wordsOf(`ip link add ${SHIM} link ${parent.name} type macvlan mode bridge`);
  return fault("no-neighbour", objectAt(machine, "interface", parent.name), message, [
    remedy(
      run("interface", machine, SHIM, ...creation),
      ipAddr(machine, "add", `${formatIp4(source)}/32`, SHIM),
      ipLink(machine, SHIM, "up"),
      ipRoute(machine, "add", `${address}/32`, `dev ${SHIM}`),
    ),
  ]);
}
