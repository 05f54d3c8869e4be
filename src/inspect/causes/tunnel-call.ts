/** One end of a declared tunnel cannot send, because the calls of a peer without an endpoint do not reach it. */

import { syscall } from "../../engine/api/context.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import { formatIpPort } from "../../engine/wire/ip-address.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { type IpsecEnd, ipsecEndsOf } from "../../lab/ipsec-tunnel.ts";
import type { Lab } from "../../lab/lab.ts";
import { contains, namespaceOf } from "../../lab/network/underlay.ts";
import {
  callsOf,
  prefixesVia,
  startPorts,
  type TunnelLink,
  type TunnelPeer,
  type TunnelSpec,
  tunnelLinks,
} from "../../lab/tunnel-spec.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { thenWait } from "../fix/remedy.ts";

function ipsecEndOf(lab: Lab, { name }: TunnelSpec, { machine }: TunnelPeer): IpsecEnd | undefined {
  const ns = namespaceOf(lab, machine, "host");
  return ns && ipsecEndsOf(ns).find(({ tunnel }) => tunnel.name === name);
}

function isUnheard(lab: Lab, { tunnel, caller, callee }: TunnelLink): boolean {
  if (tunnel.type === "ipsec") return ipsecEndOf(lab, tunnel, callee)?.hasHeard(caller) === false;
  const dev = namespaceOf(lab, callee.machine, "host")?.device(tunnel.name);
  return dev !== undefined && wgOf(dev)?.allowedIps.find(caller.address)?.endpoint.addr === 0;
}

/** Returns the links whose callee does not know where its caller is. */
const unheardLinks = (lab: Lab): TunnelLink[] =>
  (lab.spec.tunnels ?? [])
    .flatMap(tunnelLinks)
    .filter((link) => callsOf(link).length === 1 && isUnheard(lab, link));

/** Sends the next keepalives of such IPsec callers now, so that a running capture shows their fate. WireGuard retries by itself. */
export function repeatLostCalls(lab: Lab): void {
  for (const { tunnel, caller } of unheardLinks(lab)) {
    const end = ipsecEndOf(lab, tunnel, caller);
    if (end && lab.sim.enter(end.ns.kernel.owner)) syscall(end.ns, () => end.sendKeepalives(true));
  }
}

/** Reports whether a packet calls a port of IKE on a peer of a declared tunnel. The lab has no socket for those. */
export const startsTunnelOn = ({ lab, wire }: Failure, machine: string): boolean =>
  wire.proto === IPPROTO_UDP &&
  (lab.spec.tunnels ?? []).some(({ type, peers }) => {
    const endpoint = peers.find((one) => one.machine === machine)?.endpoint;
    return type === "ipsec" && endpoint !== undefined && startPorts(type, endpoint.port).includes(wire.dport);
  });

export function lostCallFault(failure: Failure): Fault | null {
  const { lab, machine, reason, wire } = failure;
  if (reason !== "XFRM_STATE" && reason !== "WIREGUARD_NO_PEER") return null;
  const link = unheardLinks(lab).find(
    ({ tunnel, caller, callee }) =>
      callee.machine === machine &&
      prefixesVia(tunnel, callee, caller).some((prefix) => contains(prefix, wire.daddr)),
  );
  if (link === undefined) return null;
  const { tunnel, caller } = link;
  // WireGuard's own detector proposes the missing keepalives.
  if (tunnel.type === "wireguard" && tunnel.keepaliveSec === 0) return null;
  const { addr, port } = link.endpoint;
  const message = `${tunnel.name} on ${machine} has no endpoint for ${caller.machine}, and no call of ${caller.machine} has arrived at ${formatIpPort(addr, port)}`;
  const root = failure.underlayFault(caller.machine, addr, port);
  if (root === null)
    return { ...fault("link-down", objectAt(machine, "tunnel", tunnel.name), message), needsProbes: true };
  const remedies = thenWait(root.remedies, tunnel.keepaliveSec + 1);
  return { ...root, evidence: [message, ...root.evidence], remedies };
}
