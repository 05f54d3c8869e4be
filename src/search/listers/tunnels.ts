/** Lists the edits of IPsec policies and WireGuard devices. None of them takes traffic out of a tunnel. */

import { xfrmPolicyDump } from "../../engine/ctl/xfrm.ts";
import type { WgDevice } from "../../engine/drivers/wireguard/device.ts";
import { formatIpPort, formatIpPrefix } from "../../engine/wire/ip-address.ts";
import { blockingPolicyFault } from "../../inspect/causes/ipsec.ts";
import { devicesOf, KEEPALIVE_S, ownKey, peerFor, peerKey } from "../../inspect/causes/wireguard.ts";
import { objectAt } from "../../inspect/failure/object.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, ownerOf, routeTo, subnetText } from "../../lab/network/underlay.ts";
import { wgSet } from "../settings/tunnel-settings.ts";
import { addressAddition, type Edit, edit, editFor, type Site } from "./edit.ts";

export const blockingPolicies = ({ ns }: Site): Edit[] =>
  xfrmPolicyDump(ns)
    .filter(({ spec }) => spec.action === "block")
    .map((policy) => editFor(blockingPolicyFault(ns, policy), "unusual"));

/** Returns the addresses that the lab file gives to tunnel devices which now have none. */
export const absentTunnelAddresses = ({ lab, ns }: Site): Edit[] =>
  (lab.spec.tunnels ?? []).flatMap(({ name, peers, prefixLen }) => {
    const own = peers.find(({ machine }) => machine === ns.kernel.name);
    const dev = ns.device(name);
    if (own === undefined || dev === undefined || addressesIn(ns).some((one) => one.dev === dev)) return [];
    return addressAddition({ machine: own.machine, dev, addr: own.address, prefixLen }, "no-route");
  });

/** Returns the address and the networks of the other end that are routed into a tunnel. */
const prefixesBehind = (wg: WgDevice, remote: WgDevice): string[] =>
  addressesIn(remote.dev.ns)
    .filter(({ addr }) => routeTo(wg.dev.ns, addr)?.dst.dev === wg.dev)
    .map((one) => (one.dev === remote.dev ? formatIpPrefix(one.addr) : subnetText(one)));

/** Returns the settings with which `wg` calls `remote`. They are empty if only `remote` can call. */
function callSettings(lab: Lab, wg: WgDevice, remote: WgDevice): string[] {
  const { addr } = peerFor(remote, wg)!.endpoint;
  const source = addr === 0 ? undefined : routeTo(remote.net, addr, remote.fwmark)?.source;
  if (remote.hasRandomPort || source === undefined) return [];
  const isBehindNat = ownerOf(lab, addr)?.dev.ns !== wg.net;
  return [
    ...["endpoint", formatIpPort(source, remote.port)],
    ...(isBehindNat ? ["persistent-keepalive", `${KEEPALIVE_S}`] : []),
  ];
}

/** Returns the peers that know a device, and that it lacks. A peer with an unknown key may be one of them, mistyped. */
export function absentPeers({ lab, ns }: Site): Edit[] {
  if (!ns.devices().some(({ ops }) => ops.kind === "wireguard")) return [];
  const all = devicesOf(lab);
  const keys = all.map(ownKey);
  return all
    .filter((wg) => wg.dev.ns === ns && wg.peers.every((peer) => keys.includes(peerKey(peer))))
    .flatMap((wg) =>
      all
        .filter((remote) => peerFor(remote, wg) !== undefined && peerFor(wg, remote) === undefined)
        .flatMap((remote) => {
          const { name } = wg.dev;
          const allowed = prefixesBehind(wg, remote).join();
          if (allowed === "") return [];
          const peer = ["peer", ownKey(remote), "allowed-ips", allowed, ...callSettings(lab, wg, remote)];
          const text = `lacks the WireGuard peer ${remote.dev.ns.kernel.name} on ${name}, with the allowed IPs ${allowed}`;
          return edit(objectAt(ns, "tunnel", name), "no-route", "unusual", text, wgSet(wg, null, ...peer));
        }),
    );
}
