/** The advertisement of VRRP version 2 (RFC 3768 section 5), with RFC 2338's cleartext password. */

import type { RawPacket } from "../../../engine/socket/raw-sock.ts";
import { inetChecksum } from "../../../engine/wire/checksum.ts";
import {
  IP_HLEN,
  ipDaddr,
  ipHeaderLen,
  ipSaddr,
  ipTtl,
  setIpDaddr,
  setIpSaddr,
} from "../../../engine/wire/ipv4.ts";
import { asciiBytes } from "../../../host/ascii.ts";
import type { InstanceConfig } from "./config.ts";

export const IPPROTO_VRRP = 112;
/** 224.0.0.18 as an int32. */
export const VRRP_GROUP = 0xe0000012 | 0;

const VERSION_AND_TYPE = 0x21;
const HEADER_LEN = 8;
const PASSWORD_LEN = 8;
/** Offsets in the header. */
const VRID = 1;
const PRIORITY = 2;
const CHECKSUM = 6;
/** Only a neighbour's packet can arrive with this TTL. */
const TTL = 255;
const TOS_INTERNETWORK_CONTROL = 0xc0;

function encode(
  { vrid, advertised: addresses, password, intervalSec }: InstanceConfig,
  priority: number,
): Uint8Array {
  const bytes = new Uint8Array(HEADER_LEN + 4 * addresses.length + PASSWORD_LEN);
  const view = new DataView(bytes.buffer);
  bytes.set([VERSION_AND_TYPE, vrid, priority, addresses.length, password === null ? 0 : 1, intervalSec]);
  for (const [i, local] of addresses.entries()) view.setInt32(HEADER_LEN + 4 * i, local);
  bytes.set(asciiBytes((password ?? "").slice(0, PASSWORD_LEN)), bytes.length - PASSWORD_LEN);
  view.setUint16(CHECKSUM, inetChecksum(view, 0, bytes.length));
  return bytes;
}

/** Returns an advertisement with its IP header, whose length and checksum the raw socket fills in. */
export function advertisement(
  config: InstanceConfig,
  priority: number,
  saddr: number,
  daddr: number,
  id: number,
): Uint8Array {
  const message = encode(config, priority);
  const packet = new Uint8Array(IP_HLEN + message.length);
  const view = new DataView(packet.buffer);
  packet.set([0x45, TOS_INTERNETWORK_CONTROL, 0, 0, id >> 8, id, 0, 0, TTL, IPPROTO_VRRP]);
  setIpSaddr(view, 0, saddr);
  setIpDaddr(view, 0, daddr);
  packet.set(message, IP_HLEN);
  return packet;
}

/** Returns a message's fields, except the priority and checksum, in a form that ignores the order of addresses. */
function settingsOf(message: Uint8Array): string {
  const addresses: string[] = [];
  for (let at = HEADER_LEN; at < message.length - PASSWORD_LEN; at += 4)
    addresses.push(message.subarray(at, at + 4).join());
  const header = [message[0], ...message.subarray(PRIORITY + 1, CHECKSUM)];
  return [header, addresses.sort(), message.subarray(-PASSWORD_LEN)].join(" ");
}

/**
 * Returns the priority in a received advertisement. The result is "foreign" if it is for another virtual
 * router, and "invalid" if it is damaged or disagrees with the configuration.
 */
export function priorityOf(
  config: InstanceConfig,
  { packet, view, iif }: RawPacket,
): number | "foreign" | "invalid" {
  const start = ipHeaderLen(view, 0);
  const message = packet.subarray(start);
  if (iif !== config.dev.ifindex || message[VRID] !== config.vrid) return "foreign";
  if (config.peers.length === 0 && ipDaddr(view, 0) !== VRRP_GROUP) return "foreign";
  if (config.peers.length === 0 && ipTtl(view, 0) !== TTL) return "invalid";
  if (config.checksSource && config.peers.length > 0 && !config.peers.includes(ipSaddr(view, 0)))
    return "invalid";
  if (inetChecksum(view, start, message.length) !== 0) return "invalid";
  return settingsOf(message) === settingsOf(encode(config, 0)) ? message[PRIORITY] : "invalid";
}
