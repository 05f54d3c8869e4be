/** Finds the tunnels of a lab from its devices, however they were created. */

import type { NetDevice } from "../engine/core/net-device.ts";
import { xfrmStateDump } from "../engine/ctl/xfrm.ts";
import { ipTunnelOf } from "../engine/drivers/ip-tunnel.ts";
import { wgOf } from "../engine/drivers/wireguard/device.ts";
import { xfrmiOf } from "../engine/drivers/xfrm-interface.ts";
import type { Lab } from "../lab/lab.ts";
import { underlayOf } from "../lab/network/underlay.ts";
import type { MapTunnel } from "./model.ts";

/** Pairs each WireGuard device with the devices whose public keys it has as peers. */
function wireguardEnds(devices: readonly NetDevice[]): number[][] {
  const all = devices.map(wgOf);
  const byKey = new Map(
    all.flatMap((wg, index) => (wg?.identity ? [[wg.identity.publicKey.join(), index]] : [])),
  );
  return all.flatMap((wg, index) =>
    (wg?.peers ?? []).map(({ keys }) => [index, byKey.get(keys.publicKey.join()) ?? -1]),
  );
}

/** Pairs the IPIP and GRE devices whose remote addresses belong to each other's machines. */
function ipTunnelEnds(lab: Lab, devices: readonly NetDevice[]): number[][] {
  const tunnels = [...devices.keys()].filter(
    (index) => (ipTunnelOf(devices[index])?.parms.remote ?? 0) !== 0,
  );
  if (tunnels.length === 0) return [];
  const underlay = underlayOf(lab);
  const oneToOnes = [...lab.gateways.values()].flatMap(({ settings }) => settings.public);
  const calls = (from: NetDevice, to: NetDevice) => {
    const { remote } = ipTunnelOf(from)!.parms;
    const address = oneToOnes.find(({ publicAddr }) => publicAddr === remote)?.insideAddr ?? remote;
    const isOwner = underlay.some(({ addr, machine }) => addr === address && machine === to.ns.kernel.name);
    return isOwner && from.ops.kind === to.ops.kind;
  };
  return tunnels.map((index) => [
    index,
    tunnels.find((other) => calls(devices[index], devices[other]) && calls(devices[other], devices[index])) ??
      -1,
  ]);
}

/** Pairs the xfrm interfaces that share a security association. NAT may give its ends different addresses. */
function ipsecEnds(devices: readonly NetDevice[]): number[][] {
  const uses = devices.flatMap((dev, index) => {
    const xi = xfrmiOf(dev);
    const states = xi === null ? [] : xfrmStateDump(xi.net).filter(({ ifId }) => ifId === xi.ifId);
    return states.map(({ spec }) => ({ id: `${spec.spi} ${spec.key.join()}`, index }));
  });
  return [...Map.groupBy(uses, ({ id }) => id).values()]
    .map((group) => [...new Set(group.map(({ index }) => index))])
    .filter((ends) => ends.length === 2);
}

/** Returns each tunnel between two machines once. Its ends are indexes in `devices`. */
export function tunnelsOf(lab: Lab, devices: readonly NetDevice[]): MapTunnel[] {
  const tunnels = new Map<string, MapTunnel>();
  for (const pair of [...wireguardEnds(devices), ...ipTunnelEnds(lab, devices), ...ipsecEnds(devices)]) {
    const [first, second] = pair.sort((a, b) => a - b);
    if (first >= 0 && devices[first].ns.kernel !== devices[second].ns.kernel)
      tunnels.set(pair.join(), {
        type: xfrmiOf(devices[first]) === null ? devices[first].ops.kind : "esp",
        ends: [first, second],
      });
  }
  return [...tunnels.values()];
}
