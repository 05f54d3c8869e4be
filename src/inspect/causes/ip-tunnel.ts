/** A GRE, IPIP or VXLAN packet reaches a machine that has no tunnel for it. */

import { ipTunnelOf } from "../../engine/drivers/ip-tunnel.ts";
import { vxlanOf } from "../../engine/vxlan/vxlan-private.ts";
import { formatIp4 } from "../../engine/wire/address.ts";
import { IPPROTO_GRE, IPPROTO_IPIP } from "../../engine/wire/ipv4.ts";
import { routeTo } from "../../lab/network/underlay.ts";
import { lastVni } from "../../lab/network/wire-packet.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { remedy, run } from "../fix/remedy.ts";
import { downLinkFault } from "./link.ts";
import { missingRouteFault } from "./routing.ts";

/** Finds that the VXLAN devices of a host have another port or VNI than its peer. Overlays keep theirs in other namespaces. */
export function vxlanFault({ reason, ns, wire, machine, packet, journey }: Failure): Fault | null {
  const vni = lastVni(packet.path);
  const devices = ns?.devices().flatMap((dev) => vxlanOf(dev) ?? []) ?? [];
  const isUnclaimed = reason === "VXLAN_UNKNOWN_VNI" || (reason === "NO_SOCKET" && wire.isTunnel);
  if (!isUnclaimed || vni === undefined || devices.length === 0) return null;
  const own = devices.find(({ cfg }) => cfg.vni === vni && cfg.dstPort === wire.dport);
  if (own !== undefined) return own.dev.isUp ? null : downLinkFault(own.dev);
  const settings = devices.map(({ dev, cfg }) => `${dev.name} has VNI ${cfg.vni} and port ${cfg.dstPort}`);
  const message = `${journey.hops[0].machine} sends VXLAN with VNI ${vni} to port ${wire.dport} of ${machine}, where ${settings.join(", ")}`;
  return fault("link-down", objectAt(machine, "tunnel", wire.dport), message);
}

export function ipTunnelFault(failure: Failure): Fault | null {
  const { reason, ns, wire, journey } = failure;
  if (reason === "IP_NOROUTE") return unroutedRemoteFault(failure);
  const place = placeText(journey.fate);
  const { proto, saddr, daddr } = wire;
  const isUnclaimed = reason === "TUNNEL_NONE" || reason === "IP_NOPROTO";
  if (ns === undefined || !isUnclaimed || (proto !== IPPROTO_GRE && proto !== IPPROTO_IPIP)) return null;
  // The kernel's fallback devices, such as gre0, have no remote address.
  const tunnels = ns
    .devices()
    .flatMap((dev) => ipTunnelOf(dev) ?? [])
    .filter(({ parms }) => parms.remote !== 0 && (parms.protocol || IPPROTO_IPIP) === proto);
  if (tunnels.length === 0) return null;
  const [remote, local] = [saddr, daddr].map(formatIp4);
  const own = tunnels.find(
    ({ parms }) => parms.remote === saddr && (parms.local === 0 || parms.local === daddr),
  );
  if (own?.dev.isUp === false) return downLinkFault(own.dev);
  const object = objectAt(ns, "tunnel", remote);
  const otherKey = own && `The tunnel ${own.dev.name} of ${place} has another key than its peer ${remote}`;
  if (otherKey) return fault("link-down", object, otherKey);
  const { name } = tunnels[0].dev;
  const change = run("interface", ns, name, "ip", "tunnel", "change", name, "remote", remote, "local", local);
  const ends = tunnels.map(
    ({ dev, parms }) => `${dev.name} has the remote address ${formatIp4(parms.remote)}`,
  );
  const message = `No ${proto === IPPROTO_GRE ? "GRE" : "IPIP"} tunnel of ${place} accepts packets from ${remote} to ${local}: ${ends.join(", ")}`;
  // With several tunnels, the change could take over one that another site uses.
  return fault("link-down", object, message, tunnels.length > 1 ? [] : [remedy(change)]);
}

/** A tunnel drops the inner packet if the outer one would have no route. */
function unroutedRemoteFault(failure: Failure): Fault | null {
  const tunnel = failure.dev && ipTunnelOf(failure.dev);
  if (!tunnel || tunnel.parms.remote === 0 || routeTo(tunnel.net, tunnel.parms.remote) !== null) return null;
  const found = missingRouteFault(failure, tunnel.net, tunnel.parms.remote);
  return {
    ...found,
    message: `${found.message}, so the tunnel ${tunnel.dev.name} cannot reach its remote end`,
  };
}
