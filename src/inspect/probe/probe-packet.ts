/** Numbers, builds and sends the packets of probes. Their headers and sizes are those of the real programs. */

import type { DropReasonName } from "../../engine/core/drop-reason.ts";
import type { Dst } from "../../engine/core/dst.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { SkbPool } from "../../engine/core/skb-pool.ts";
import {
  HANDSHAKE_TOS,
  INITIATION_LEN,
  MESSAGE_DATA,
  MESSAGE_HANDSHAKE_INITIATION,
} from "../../engine/drivers/wireguard/messages.ts";
import { ipBuildHeader, ipDefaultTtl } from "../../engine/ipv4/ip-output.ts";
import { ipv4Of } from "../../engine/ipv4/ipv4-net.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { RawSock } from "../../engine/socket/raw-sock.ts";
import { skRouteOutput } from "../../engine/socket/sock-route.ts";
import { dstAdvmss } from "../../engine/tcp/tcp-window.ts";
import { ETH_HLEN, ETH_P_IP, setEthDst, setEthType } from "../../engine/wire/ethernet.ts";
import { ipBaseHeaderLen, ipHeaderLen, ipProtocol, l4ChecksumSet } from "../../engine/wire/inet.ts";
import type { IpAddr } from "../../engine/wire/ip-address.ts";
import { IP_HLEN, IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { TCP_HLEN, TCP_SYN, writeTcp } from "../../engine/wire/tcp.ts";
import { UDP_HLEN, writeUdp } from "../../engine/wire/udp.ts";
import { VXLAN_HLEN, vxlanWrite } from "../../engine/wire/vxlan.ts";
import type { Lab } from "../../lab/lab.ts";
import { SysError } from "../../util/errors.ts";
import { SYN_OPTIONS, SYN_WINDOW } from "../reach/probe-packet.ts";

/** A TCP SYN, a UDP datagram or an ESP packet. A closed port answers a SYN too, so no server is needed. */
export interface ProbePacket {
  readonly from: NetNs;
  /** Destination address, as an int32. */
  readonly address: number;
  /** An int32 address of the sender. Default: that of the route. */
  readonly source?: number | undefined;
  /** The `Skb.daemon` of a probe that nobody has asked for. */
  readonly daemon?: string;
  /** IPPROTO_* */
  readonly proto: number;
  /** Destination port, or 0 for ESP. */
  readonly port: number;
  /** The source port of a program that sends from its own. Default: one of the sender's local ports. */
  readonly sport?: number | undefined;
  /** VNI of the only overlay network that the probe stands for. */
  readonly vni?: number;
  /** The tunnel whose datagram it is: VXLAN with this VNI, or WireGuard. */
  readonly tunnel?: number | "wireguard" | undefined;
  /** IP length of a full-size probe, in bytes. It must arrive without being fragmented. */
  readonly lengthBytes?: number;
}

/** Each probe has an ID, which selects its source port. IDs move on so that no old conntrack entry applies. */
const FIRST_ID = 11_000;
const IDS = 16_000;

/** The number of IDs that each lab has used. */
const usedIds = new WeakMap<Lab, number>();

/** Returns the first of `count` consecutive IDs, for at most 2,000 probes. */
export function takeIds(lab: Lab, count: number): number {
  const used = (usedIds.get(lab) ?? 0) % IDS;
  usedIds.set(lab, used + count);
  return FIRST_ID + used;
}

/** Time to wait for replies and for ARP resolution to fail. */
export const ANSWER_NS = 4 * SEC;

/** A probe has its ID in the high half of a word, and this in the low half. */
const TAG = 0x77;
/** The word is the SPI or the sequence number. In a datagram, it is a part of the inner MAC address or of the ciphertext. */
const tagOffset = (proto: number): number =>
  proto === IPPROTO_UDP ? UDP_HLEN + VXLAN_HLEN + 2 : proto === IPPROTO_TCP ? 4 : 0;

/** Returns the ID of the probe whose IP header is at `ip`, or -1 for another packet. */
export function idOf(packet: DataView, ip: number, end: number = packet.byteLength): number {
  const at = ip + ipHeaderLen(packet, ip) + tagOffset(ipProtocol(packet, ip));
  return at + 4 <= end && packet.getUint16(at + 2) === TAG ? packet.getUint16(at) : -1;
}

const SYN_HLEN = TCP_HLEN + SYN_OPTIONS.length;

/** Drops that show that the probe arrived. Probes carry no valid payload, so the receiver discards them. */
export const RECEIVED: ReadonlySet<DropReasonName> = new Set<DropReasonName>([
  "NO_SOCKET",
  "TCP_INVALID",
  "TCP_CLOSED",
  "TCP_RESET",
  "VXLAN_BAD_HEADER",
  "VXLAN_UNKNOWN_VNI",
  "VXLAN_WRONG_VTEP",
  "XFRM_STATE",
  "IP_NOPROTO",
  // IPVS matched the reused source port to an earlier connection.
  "IPVS_DEST_GONE",
]);

/** The offset of the inner IP header in the datagram of VXLAN. */
const INNER_IP = UDP_HLEN + VXLAN_HLEN + ETH_HLEN;
/** The IP payload of a ping of gossip, and of a SYN in an encrypted overlay, in bytes. */
const [GOSSIP_BYTES, ESP_BYTES] = [130, 116];
const MAX_IP_BYTES = 0xffff;
/** The ends of the inner SYN: 10.0.0.2 and 10.0.0.3:80. */
const INNER = { source: 0x0a00_0002, address: 0x0a00_0003, port: 80, ttl: 64 };

/** A check of a large cluster sends 100,000 probes. The kernel copies each, so they share one buffer. */
const scratch = new SkbPool().alloc(MAX_IP_BYTES);
const { bytes, view } = scratch;

function payloadBytes({ proto, tunnel }: ProbePacket): number {
  if (proto !== IPPROTO_UDP) return proto === IPPROTO_TCP ? SYN_HLEN : ESP_BYTES;
  if (tunnel === undefined) return GOSSIP_BYTES;
  return tunnel === "wireguard" ? UDP_HLEN + INITIATION_LEN : INNER_IP + IP_HLEN + SYN_HLEN;
}

/** connect() takes the even offsets of the range first, so an odd one meets no connection. */
export function sourcePortOf({ from, sport }: ProbePacket, id: number): number {
  const [low, high] = ipv4Of(from).localPortRange;
  return sport ?? Math.min(high, low + (((2 * id) % (high - low + 1)) | 1));
}

function writeSyn(at: number, sport: number, port: number): void {
  writeTcp(view, at, sport, port, 0, 0, SYN_HLEN, TCP_SYN, SYN_WINDOW);
  bytes.set(SYN_OPTIONS, at + TCP_HLEN);
}

/** The frame has no source MAC address, so the overlay discards it, and learns nothing from it. */
function writeVxlan(udp: number, vni: number, sport: number, id: number): void {
  const ip = udp + INNER_IP;
  vxlanWrite(view, udp + UDP_HLEN, vni);
  setEthDst(view, ip - ETH_HLEN, 0x0242, 0);
  setEthType(view, ip - ETH_HLEN, ETH_P_IP);
  scratch.data = ip + IP_HLEN;
  ipBuildHeader(scratch, INNER.source, INNER.address, IPPROTO_TCP, 0, INNER.ttl, true, id);
  writeSyn(ip + IP_HLEN, sport, INNER.port);
  l4ChecksumSet(view, ip);
}

/** The result is valid until the next call. */
function packetOf(probe: ProbePacket, source: IpAddr, sport: number, dst: Dst, id: number): Uint8Array {
  const { from, proto, address, port, tunnel, lengthBytes } = probe;
  const at = ipBaseHeaderLen(address);
  const end = Math.max(Math.min(lengthBytes ?? 0, MAX_IP_BYTES), at + payloadBytes(probe));
  const isHandshake = tunnel === "wireguard" && lengthBytes === undefined;
  // Sockets set DF, and tunnels do not. A full-size datagram always stands for that of a tunnel.
  const hasDf = proto === IPPROTO_TCP || (proto === IPPROTO_UDP && (tunnel ?? lengthBytes) === undefined);
  const [ttl, tos] = [ipDefaultTtl(dst, address), isHandshake ? HANDSHAKE_TOS : 0];
  bytes.fill(0, 0, end);
  scratch.data = at;
  scratch.tail = end;
  ipBuildHeader(scratch, source, address, proto, tos, ttl, hasDf, id);
  if (proto === IPPROTO_UDP) writeUdp(view, at, sport, port, end - at);
  if (proto === IPPROTO_TCP) {
    writeSyn(at, sport, port);
    view.setUint16(at + TCP_HLEN + 2, dstAdvmss(from, dst, address));
  } else if (typeof tunnel === "number") writeVxlan(at, tunnel, sport, id);
  else if (tunnel) bytes[at + UDP_HLEN] = isHandshake ? MESSAGE_HANDSHAKE_INITIATION : MESSAGE_DATA;
  view.setInt32(at + tagOffset(proto), (id << 16) | TAG);
  l4ChecksumSet(view, 0);
  return bytes.subarray(0, end);
}

/** Sends the probe with an ID. Returns the error if the kernel rejects it, or null. */
export function sendProbe(probe: ProbePacket, id: number): SysError | null {
  const { from, proto, address, tunnel } = probe;
  from.kernel.enter();
  const sock = new RawSock(from, proto);
  sock.daemon = probe.daemon ?? null;
  // Policy routes can select ports.
  sock.sport = probe.port && sourcePortOf(probe, id);
  sock.dport = probe.port;
  try {
    const { source, dst } = skRouteOutput(sock, address);
    const packet = packetOf(probe, probe.source ?? source, sock.sport, dst, id);
    // The kernel fragments only the packets whose IP header it builds itself.
    if (packet.length > dst.dev.mtu) sock.send(packet.subarray(ipBaseHeaderLen(address)), address);
    else sock.sendHeaderIncluded(packet, address, tunnel === undefined && probe.port !== 0);
    return null;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return error;
  } finally {
    sock.close();
    from.kernel.leave();
  }
}
