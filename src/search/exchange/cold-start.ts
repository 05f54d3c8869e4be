/** A cold start: the state of a lab after an outage that has outlasted all that its kernels had learned. */

import type { WgPeer } from "../../engine/drivers/wireguard/peer.ts";
import { forgetLearned } from "../../engine/forget.ts";
import { in6DevOf } from "../../engine/ipv6/inet6-device.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import { tcpReset } from "../../engine/tcp/tcp-state.ts";
import { devicesOf, ownKey, peerKey } from "../../inspect/causes/wireguard.ts";
import { type IpsecEnd, ipsecEndsOf } from "../../lab/ipsec-tunnel.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespacesOf } from "../../lab/network/underlay.ts";
import { withLinks } from "./conditions.ts";
import { inKernel, socketsIn } from "./exchange.ts";

/** Handshakes that cross are repeated after 5 s. */
const HANDSHAKES_SEC = 12;
/** A new IPv6 device has announced its addresses after this long, which it does only once. */
const AUTOCONF_SEC = 4;
/** An exchange gives up within this time, so the next keepalive cannot save it. */
const BEFORE_KEEPALIVE_SEC = 10;
/** No usual NAT mapping is shorter, so a keepalive of this interval always holds one. */
export const SHORTEST_MAPPING_SEC = 30;
/** Outlasts every usual mapping except TCP's, so a program that holds a path open sends within it. */
export const LONGEST_MAPPING_SEC = 630;

const callingPeers = (lab: Lab): WgPeer[] =>
  devicesOf(lab).flatMap(({ dev, peers }) =>
    peers.filter(({ keepaliveSec }) => dev.isUp && keepaliveSec > 0),
  );

const ipsecEnds = (lab: Lab): IpsecEnd[] => namespacesOf(lab).flatMap(ipsecEndsOf);

const sendKeepalive = (peer: WgPeer): void => void inKernel(peer.wg.dev.ns, () => peer.sendKeepalive());

/** Sends the next keepalives of all tunnels now, except those with a longer interval than `longestSec`. */
export function sendKeepalives(lab: Lab, isPeerInDoubt: boolean, longestSec = Infinity): void {
  for (const peer of callingPeers(lab)) if (peer.keepaliveSec <= longestSec) sendKeepalive(peer);
  for (const end of ipsecEnds(lab))
    if (end.tunnel.keepaliveSec <= longestSec) inKernel(end.ns, () => end.sendKeepalives(isPeerInDoubt));
}

/** Makes all kernels and tunnels forget what they have learned. Seconds pass. */
export function forgetAll(lab: Lab): void {
  if (lab.hasIpv6) lab.wait(AUTOCONF_SEC * SEC);
  // A packet in flight would open its path again.
  withLinks(
    lab,
    () => ({ loss: 1 }),
    () => lab.wait(SEC),
  );
  const isControl = ({ sport, dport }: TcpSock): boolean =>
    dport !== 0 && (lab.orchestrators.isControlPort(sport) || lab.orchestrators.isControlPort(dport));
  for (const ns of namespacesOf(lab))
    inKernel(ns, () => {
      // On an old connection, a server could speak first, and open the path for its agents.
      for (const sk of socketsIn(ns)) if (sk instanceof TcpSock && isControl(sk)) tcpReset(sk);
      // Only a new device solicits routers often enough to hold its tunnel open.
      for (const dev of ns.devices()) in6DevOf(dev)?.solicitTimer?.shutdown();
      forgetLearned(ns);
      for (const end of ipsecEndsOf(ns)) end.forget();
    });
}

/**
 * Forgets all, and repeats the tunnels' first calls. WireGuard peers that call `together` can punch holes through two NATs, but
 * their handshakes cross, and cost twice as much as those `in turn`.
 */
export function coldStart(lab: Lab, order: "together" | "in turn"): void {
  forgetAll(lab);
  for (const end of ipsecEnds(lab)) inKernel(end.ns, () => end.callAll());
  const peers = callingPeers(lab);
  if (order === "in turn" && peers.length > 0) {
    peers.filter((peer) => ownKey(peer.wg) < peerKey(peer)).forEach(sendKeepalive);
    lab.wait(SEC);
  }
  peers.forEach(sendKeepalive);
}

/** Returns the time after a keepalive at which a mapping is most likely gone, or 0 if the keepalives hold each usual one. */
function silenceSec(lab: Lab): number {
  const senders = [...callingPeers(lab), ...ipsecEnds(lab).map(({ tunnel }) => tunnel)];
  const longest = senders.reduce((most, { keepaliveSec }) => Math.max(most, keepaliveSec || Infinity), 0);
  return longest > SHORTEST_MAPPING_SEC ? Math.min(longest - BEFORE_KEEPALIVE_SEC, LONGEST_MAPPING_SEC) : 0;
}

/** Returns the time between a cold start and the exchanges that test it, in ns. */
export const restNs = (lab: Lab): number => Math.max(HANDSHAKES_SEC, silenceSec(lab)) * SEC;

/** Lets the lab run until shortly before the next of its rare keepalives. */
export function awaitSilence(lab: Lab): void {
  if (silenceSec(lab) === 0) return;
  sendKeepalives(lab, false);
  lab.wait(silenceSec(lab) * SEC);
}
