/** Lists the outer flows of the tunnels that the lab already has, and that a layout depends on. */

import type { Flow, Layout } from "../../check/deployment/deployment.ts";
import type { WgDevice } from "../../engine/drivers/wireguard/device.ts";
import type { WgPeer } from "../../engine/drivers/wireguard/peer.ts";
import { isIp6 } from "../../engine/wire/ip-address.ts";
import { devicesOf, machineOf, peerFor } from "../../inspect/causes/wireguard.ts";
import type { Step } from "../../inspect/fix/remedy.ts";
import type { Lab } from "../../lab/lab.ts";
import { attachmentsIn, contains, routeTo } from "../../lab/network/underlay.ts";
import {
  callsOf,
  prefixesVia,
  startPorts,
  type TunnelLink,
  type TunnelPeer,
  tunnelLinks,
} from "../../lab/tunnel-spec.ts";
import { groupBy } from "../../util/group-by.ts";
import { pingSteps } from "../shell/wg-quick.ts";

/** Returns the flow that starts a session; none if the caller knows no endpoint that would outlast a restart. */
function callOf(lab: Lab, { wg, endpoint: { addr, port } }: WgPeer, callee: WgDevice): Flow[] {
  const [from, to] = [machineOf(wg), machineOf(callee)];
  const tunnel = lab.spec.tunnels?.find(({ name }) => name === callee.dev.name);
  const declared = tunnel?.peers.find(({ machine }) => machine === to);
  const hasRandomPort = declared !== undefined && (declared.endpoint ?? tunnel!.port) === undefined;
  if (addr === 0 || isIp6(addr) || hasRandomPort) return [];
  const flow = { from, to, address: addr, protocol: "udp", port, use: "WireGuard" } as const;
  return [{ ...flow, isEitherWay: true }];
}

/** Of the flows between two peers, the one that the operator most likely meant comes first. */
export function wireguardFlows(lab: Lab, { addresses }: Pick<Layout, "addresses">): Flow[] {
  const devices = devicesOf(lab).filter(({ dev }) => dev.isUp && dev.ns.name === "host");
  const used = [...addresses.values()].flatMap(({ address, dataPath }) => [address, dataPath]);
  const leadsToNode = (peer: WgPeer) => used.some((addr) => peer.wg.allowedIps.find(addr) === peer);
  return devices.flatMap((one, i) =>
    devices.slice(0, i).flatMap((other) => {
      const [forth, back] = [peerFor(one, other), peerFor(other, one)];
      if (forth === undefined || back === undefined) return [];
      const calls = [
        { peer: forth, callee: other },
        { peer: back, callee: one },
      ];
      // Another port is a mapping of a NAT gateway, or a mistake that no open port mends.
      const rankOf = ({ peer, callee }: (typeof calls)[number]): number =>
        peer.endpoint.port !== callee.port ? 0 : peer.keepaliveSec > 0 ? 2 : 1;
      const isNeeded =
        calls.some(({ peer }) => leadsToNode(peer)) &&
        calls.every(({ peer, callee }) => leadsToNode(peer) || addresses.has(machineOf(callee)));
      if (!isNeeded || calls.every((call) => rankOf(call) === 0)) return [];
      return calls
        .sort((a, b) => rankOf(b) - rankOf(a))
        .flatMap(({ peer, callee }) => callOf(lab, peer, callee));
    }),
  );
}

function flowsOfIpsec({ caller, callee }: TunnelLink): Flow[] {
  const { addr: address, port } = callee.endpoint!;
  const ends = { from: caller.machine, to: callee.machine, address };
  const ike = startPorts("ipsec", port).map(
    (one): Flow => ({ ...ends, protocol: "udp", port: one, use: "IKE", isEitherWay: true }),
  );
  return port === 0 ? [...ike, { ...ends, protocol: "esp", port, use: "IPsec" }] : ike;
}

function ipsecFlows(lab: Lab, { addresses }: Layout): Flow[] {
  const used = [...addresses.values()].flatMap(({ address, dataPath }) => [address, dataPath]);
  const isNeeded = ({ tunnel, caller, callee }: TunnelLink): boolean => {
    const leadsToNode = (own: TunnelPeer, peer: TunnelPeer): boolean =>
      lab.machine(peer.machine).isOn &&
      prefixesVia(tunnel, own, peer).some((prefix) => used.some((addr) => contains(prefix, addr)));
    return tunnel.type === "ipsec" && leadsToNode(caller, callee) && leadsToNode(callee, caller);
  };
  return (lab.spec.tunnels ?? [])
    .flatMap(tunnelLinks)
    .filter(isNeeded)
    .flatMap(callsOf)
    .flatMap(flowsOfIpsec);
}

export const outerFlows = (lab: Lab, layout: Layout): Flow[] => [
  ...wireguardFlows(lab, layout),
  ...ipsecFlows(lab, layout),
];

/** The smallest MTU of IPv4 in practice. The plan may have yet to correct that of a present tunnel. */
const SMALL_BYTES = 576;

/** Returns the steps that wait until the sessions of some outer flows carry packets. They fail where pings are dropped. */
export const sessionSteps = (lab: Lab, flows: readonly Flow[]): Step[] =>
  groupBy(flows, ({ from }) => from).flatMap((group) => {
    const { name, hostNs } = lab.machine(group[0].from);
    const inside = group
      .flatMap(({ to }) => attachmentsIn(lab.machine(to).hostNs))
      .filter(({ dev, addr }) =>
        [dev, routeTo(hostNs, addr)?.dst.dev].every((one) => one?.ops.kind === "wireguard"),
      );
    return pingSteps(name, [...new Set(inside.map(({ addr }) => addr))], SMALL_BYTES);
  });
