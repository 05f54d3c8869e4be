/** Formats a device for `wg show` and `wg showconf` (wireguard-tools 1.0.20210914 show.c, showconf.c). */

import { wgAllowedIps } from "../../../engine/ctl/wireguard.ts";
import type { WgDevice } from "../../../engine/drivers/wireguard/device.ts";
import type { WgPeer } from "../../../engine/drivers/wireguard/peer.ts";
import { SEC } from "../../../engine/sim/sim.ts";
import { EPOCH_SECONDS } from "../../../engine/sim/wall-clock.ts";
import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import { plural } from "../../../util/plural.ts";
import { keyText } from "./keys.ts";

const HIDDEN = "(hidden)";
const NONE = "(none)";

const endpointText = ({ endpoint: { addr, port } }: WgPeer): string =>
  addr === 0 ? NONE : formatIpPort(addr, port);

const ipsText = (peer: WgPeer, separator: string): string =>
  wgAllowedIps(peer)
    .map(({ addr, bits, family }) => `${formatIp(addr, family)}/${bits}`)
    .join(separator) || NONE;

const shownKey = ({ keys }: WgDevice, key: Uint8Array): string => keyText(keys.substitutes.shown(key));

const hasPresharedKey = ({ keys }: WgPeer): boolean => keys.presharedKey.some((byte) => byte !== 0);

const markText = (mark: number): string => (mark === 0 ? "off" : `0x${(mark >>> 0).toString(16)}`);

const handshakeSeconds = ({ lastHandshakeNs }: WgPeer): number =>
  lastHandshakeNs < 0 ? 0 : EPOCH_SECONDS + Math.floor(lastHandshakeNs / SEC);

/** Sorts peers by most recent handshake first. */
const byHandshake = (a: WgPeer, b: WgPeer): number => b.lastHandshakeNs - a.lastHandshakeNs;

export function deviceText(wg: WgDevice): string {
  const { identity, port, fwmark, peers, sim } = wg;
  const lines = [`interface: ${wg.dev.name}`];
  if (identity !== null)
    lines.push(`  public key: ${shownKey(wg, identity.publicKey)}`, `  private key: ${HIDDEN}`);
  if (port !== 0) lines.push(`  listening port: ${port}`);
  if (fwmark !== 0) lines.push(`  fwmark: ${markText(fwmark)}`);
  for (const peer of [...peers].sort(byHandshake)) {
    lines.push("", `peer: ${shownKey(peer.wg, peer.keys.publicKey)}`);
    if (hasPresharedKey(peer)) lines.push(`  preshared key: ${HIDDEN}`);
    if (peer.endpoint.addr !== 0) lines.push(`  endpoint: ${endpointText(peer)}`);
    lines.push(`  allowed ips: ${ipsText(peer, ", ")}`);
    if (peer.lastHandshakeNs >= 0)
      lines.push(`  latest handshake: ${agoText(sim.now, peer.lastHandshakeNs)}`);
    if (peer.rxBytes + peer.txBytes > 0)
      lines.push(`  transfer: ${bytesText(peer.rxBytes)} received, ${bytesText(peer.txBytes)} sent`);
    if (peer.keepaliveSec > 0) lines.push(`  persistent keepalive: every ${timeText(peer.keepaliveSec)}`);
  }
  return `${lines.join("\n")}\n`;
}

function agoText(now: number, thenNs: number): string {
  const seconds = Math.floor(now / SEC) - Math.floor(thenNs / SEC);
  return seconds === 0 ? "Now" : `${timeText(seconds)} ago`;
}

const UNITS: readonly (readonly [string, number])[] = [
  ["year", 365 * 86400],
  ["day", 86400],
  ["hour", 3600],
  ["minute", 60],
  ["second", 1],
];

function timeText(seconds: number): string {
  let left = seconds;
  const parts: string[] = [];
  for (const [unit, size] of UNITS) {
    const count = Math.floor(left / size);
    left %= size;
    if (count > 0) parts.push(plural(count, unit));
  }
  return parts.join(", ");
}

function bytesText(bytes: number): string {
  if (bytes < 1024) return `${bytes} B`;
  let value = bytes / 1024;
  let unit = 0;
  for (; value >= 1024 && unit < 3; unit++) value /= 1024;
  return `${value.toFixed(2)} ${["KiB", "MiB", "GiB", "TiB"][unit]}`;
}

/** Per-peer properties, each printed after the peer's public key. */
const PEER_PROPERTIES: Readonly<Record<string, (peer: WgPeer) => string>> = {
  endpoints: endpointText,
  "allowed-ips": (peer) => ipsText(peer, " "),
  "latest-handshakes": (peer) => String(handshakeSeconds(peer)),
  transfer: ({ rxBytes, txBytes }) => `${rxBytes}\t${txBytes}`,
  "persistent-keepalive": ({ keepaliveSec }) => (keepaliveSec === 0 ? "off" : String(keepaliveSec)),
  "preshared-keys": (peer) => (hasPresharedKey(peer) ? shownKey(peer.wg, peer.keys.presharedKey) : NONE),
};

const DEVICE_PROPERTIES: Readonly<Record<string, (wg: WgDevice) => string>> = {
  "public-key": (wg) => (wg.identity === null ? NONE : shownKey(wg, wg.identity.publicKey)),
  "private-key": (wg) => (wg.identity === null ? NONE : shownKey(wg, wg.identity.privateKey)),
  "listen-port": ({ port }) => String(port),
  fwmark: ({ fwmark }) => markText(fwmark),
};

export const PROPERTY_NAMES: readonly string[] = [
  ...Object.keys(DEVICE_PROPERTIES),
  "peers",
  ...Object.keys(PEER_PROPERTIES),
  "dump",
];

/** Returns the lines of one property in machine-readable form, or null if the name is unknown. */
export function propertyLines(wg: WgDevice, name: string): string[] | null {
  if (Object.hasOwn(DEVICE_PROPERTIES, name)) return [DEVICE_PROPERTIES[name](wg)];
  if (Object.hasOwn(PEER_PROPERTIES, name))
    return wg.peers.map(
      (peer) => `${shownKey(peer.wg, peer.keys.publicKey)}\t${PEER_PROPERTIES[name](peer)}`,
    );
  if (name === "peers") return wg.peers.map(({ keys }) => shownKey(wg, keys.publicKey));
  if (name !== "dump") return null;
  const device = ["private-key", "public-key", "listen-port", "fwmark"].map((key) =>
    DEVICE_PROPERTIES[key](wg),
  );
  return [device.join("\t"), ...wg.peers.map(dumpLine)];
}

function dumpLine(peer: WgPeer): string {
  const columns = [
    "preshared-keys",
    "endpoints",
    "",
    "latest-handshakes",
    "transfer",
    "persistent-keepalive",
  ];
  const values = columns.map((name) => (name === "" ? ipsText(peer, ",") : PEER_PROPERTIES[name](peer)));
  return [shownKey(peer.wg, peer.keys.publicKey), ...values].join("\t");
}

export function configText(wg: WgDevice): string {
  const { identity, port, fwmark, peers } = wg;
  const lines = ["[Interface]"];
  if (port !== 0) lines.push(`ListenPort = ${port}`);
  if (fwmark !== 0) lines.push(`FwMark = ${markText(fwmark)}`);
  if (identity !== null) lines.push(`PrivateKey = ${shownKey(wg, identity.privateKey)}`);
  for (const peer of peers) {
    lines.push("", "[Peer]", `PublicKey = ${shownKey(peer.wg, peer.keys.publicKey)}`);
    if (hasPresharedKey(peer)) lines.push(`PresharedKey = ${shownKey(peer.wg, peer.keys.presharedKey)}`);
    if (wgAllowedIps(peer).length > 0) lines.push(`AllowedIPs = ${ipsText(peer, ", ")}`);
    if (peer.endpoint.addr !== 0) lines.push(`Endpoint = ${endpointText(peer)}`);
    if (peer.keepaliveSec > 0) lines.push(`PersistentKeepalive = ${peer.keepaliveSec}`);
  }
  return `${lines.join("\n")}\n`;
}
