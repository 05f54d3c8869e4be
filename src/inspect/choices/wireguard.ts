/** The allowed IPs choose the WireGuard peer that receives a packet. */

import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import type { WgPeer } from "../../engine/drivers/wireguard/peer.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { actsAsRouter } from "../../lab/network/named-hosts.ts";
import { addressesIn, contains, isPrivate, matchingRoute } from "../../lab/network/underlay.ts";
import { allow, allowedOf, devicesOf, nameOf, ownKey, peerFor, peerKey } from "../causes/wireguard.ts";
import { fault } from "../failure/failure.ts";
import { isIn, objectAt } from "../failure/object.ts";
import { type Choice, type ChoiceAt, usesWireguard } from "./choice.ts";

export const wireguardPeer: ChoiceAt = ({ lab, packet }, hop, ns, later): Choice<WgPeer> | null => {
  const [wg] = hop.interfaces
    .flatMap((name) => ns.device(name) ?? [])
    .flatMap((dev) => wgOf(dev) ?? [])
    .slice(-1);
  if (wg === undefined || wg.peers.length < 2) return null;
  const stop = packet.path.stops.find(
    ({ at, outgoing }) => outgoing && isIn(at, ns) && at.name === wg.dev.name,
  );
  const daddr = stop && (stop.tunnel ?? stop.ends).daddr;
  const chosen = daddr && wg.allowedIps.find(daddr);
  if (!chosen) return null;
  const devices = new Map(devicesOf(lab).map((one) => [ownKey(one), one]));
  const remoteOf = (peer: WgPeer) => devices.get(peerKey(peer))!;
  const isInLab = (peer: WgPeer): boolean => devices.has(peerKey(peer));
  const others = wg.peers
    .filter((peer) => peer !== chosen && isInLab(peer) && peerFor(remoteOf(peer), wg))
    // A peer that the packet has reached through a hub has had its chance.
    .filter((peer) => !later.some((one) => isIn(one, remoteOf(peer).dev.ns) && usesWireguard(one)));
  const isEnd = (peer: WgPeer): boolean =>
    addressesIn(remoteOf(peer).dev.ns).some(({ addr, dev }) => addr === daddr && wgOf(dev) !== null);
  return {
    chosen,
    others,
    delivers(peer) {
      if (!isInLab(peer)) return others.some(isEnd) ? false : undefined;
      const remote = remoteOf(peer);
      const far = remote.dev.ns;
      const links = addressesIn(far).filter((own) => own.dev !== remote.dev && contains(own, daddr));
      if (isEnd(peer) || (peer === chosen && links.length > 0)) return true;
      // The chosen peer may be meant as an exit to the internet, or as a hub for the networks behind the others.
      if (peer !== chosen)
        return isPrivate(daddr) && links.some(({ addr }) => addr === daddr || actsAsRouter(lab, far));
      const route = matchingRoute(far, daddr);
      const isBack = route?.dev === remote.dev && remote.allowedIps.find(daddr) === peerFor(remote, wg);
      return actsAsRouter(lab, far) && route?.prefixLen && !isBack && !others.some(isEnd) ? undefined : false;
    },
    fault(peer) {
      const address = formatIp(daddr);
      const [wrong, right] = [chosen, peer].map(
        (one) =>
          `${isInLab(one) ? remoteOf(one).dev.ns.kernel.name : formatIp(one.endpoint.addr)}, whose allowed IPs are ${allowedOf(one).join(", ") || "(none)"}`,
      );
      const why =
        allowedOf(peer).length === 0 ? ". If several peers list one prefix, only the last gets it" : "";
      const message = `${nameOf(wg)} sends the packets for ${address} to the WireGuard peer ${wrong}. That address is at the peer ${right}${why}`;
      return fault("no-route", objectAt(ns, "allowed-ips", address), message, [allow(lab, peer, daddr)]);
    },
  };
};
