/** Numbers, builds and sends the packets of probes. */

import type { DropReasonName } from "../../engine/core/drop-reason.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { viewOf } from "../../engine/packet/decode.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { RawSock } from "../../engine/socket/raw-sock.ts";
import { skRouteOutput } from "../../engine/socket/sock-route.ts";
import { l4ChecksumSet } from "../../engine/wire/inet.ts";
import { type IpAddr, isIp6 } from "../../engine/wire/ip-address.ts";
import {
  IP_DF,
  IP_HLEN,
  IPPROTO_TCP,
  IPPROTO_UDP,
  setIpDaddr,
  setIpFragOff,
  setIpId,
  setIpSaddr,
  setIpTotLen,
  setIpTtlProto,
  setIpVersionIhl,
} from "../../engine/wire/ipv4.ts";
import { IP6_FRAG_HLEN, IP6_HLEN, ip6HasFragmentHeader, writeIp6Header } from "../../engine/wire/ipv6.ts";
import { TCP_HLEN, TCP_SYN, writeTcp } from "../../engine/wire/tcp.ts";
import { UDP_HLEN, writeUdp } from "../../engine/wire/udp.ts";
import { vxlanWrite } from "../../engine/wire/vxlan.ts";
import type { Lab } from "../../lab/lab.ts";
import { SysError } from "../../util/errors.ts";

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
  /** VNI of the overlay network that the probe stands for. A minimal probe has it in a VXLAN header. */
  readonly vni?: number;
  /** IP length of a full-size probe, in bytes. It must arrive without being fragmented. */
  readonly lengthBytes?: number;
}

/**
 * Each probe has an ID, used as source port and IP ID. IDs lie between the ports of control planes and the node ports,
 * and move on so that no old conntrack entry applies.
 */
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

/** The sequence number by which the SYN of a probe differs from others. */
export const PROBE_SEQ = 0x6d77_0001;

/** Firewalls drop a SYN that looks forged, so a probe has the window and the options of Linux: MSS, SACK, timestamps and scaling. */
const SYN_WINDOW = 64_240;
const SYN_OPTIONS = [2, 4, 0x05, 0xb4, 4, 2, 8, 10, 0, 0, 0, 1, 0, 0, 0, 0, 1, 3, 3, 7];
const SYN_HLEN = TCP_HLEN + SYN_OPTIONS.length;

/** Drops that show that the probe arrived. Probes carry no valid payload, so the receiver discards them. */
export const RECEIVED: ReadonlySet<DropReasonName> = new Set<DropReasonName>([
  "NO_SOCKET",
  "TCP_INVALID",
  "TCP_CLOSED",
  "TCP_RESET",
  "VXLAN_BAD_HEADER",
  "VXLAN_UNKNOWN_VNI",
  "XFRM_STATE",
  "IP_NOPROTO",
  // IPVS matched the reused source port to an earlier connection.
  "IPVS_DEST_GONE",
]);

/** The IP payload of a minimal UDP or ESP probe, in bytes. */
const MIN_PAYLOAD_BYTES = 16;
export const MAX_IP_BYTES = 0xffff;
const TTL = 64;

const headerBytes = (address: IpAddr): number => (isIp6(address) ? IP6_HLEN : IP_HLEN);

/** Returns the ID of an ESP probe, or of its first fragment. */
export function spiOf(packet: Uint8Array, address: IpAddr): number {
  const fields = viewOf(packet);
  const isFragment6 = isIp6(address) && ip6HasFragmentHeader(fields, 0);
  return fields.getUint32(headerBytes(address) + (isFragment6 ? IP6_FRAG_HLEN : 0));
}

/** A check of a large cluster sends 100,000 probes. The kernel copies each, so they share one buffer. */
const scratch = new Uint8Array(MAX_IP_BYTES);
const view = viewOf(scratch);

function writeIpHeader({ proto, address }: ProbePacket, source: IpAddr, id: number, length: number): void {
  if (isIp6(address)) {
    writeIp6Header(view, 0, source, address, proto, 0, TTL, length - IP6_HLEN);
    return;
  }
  setIpVersionIhl(view, 0, IP_HLEN);
  setIpTotLen(view, 0, length);
  setIpId(view, 0, id);
  // TCP sets DF, and VXLAN devices by default do not.
  setIpFragOff(view, 0, proto === IPPROTO_TCP ? IP_DF : 0);
  setIpTtlProto(view, 0, (TTL << 8) | proto);
  setIpSaddr(view, 0, source);
  setIpDaddr(view, 0, address);
}

/** The result is valid until the next call. */
function packetOf(probe: ProbePacket, source: IpAddr, id: number): Uint8Array {
  const { proto, address, port, vni = 0, lengthBytes = 0 } = probe;
  const at = headerBytes(address);
  const length = Math.max(
    Math.min(lengthBytes, MAX_IP_BYTES),
    at + (proto === IPPROTO_TCP ? SYN_HLEN : MIN_PAYLOAD_BYTES),
  );
  scratch.fill(0, 0, length);
  writeIpHeader(probe, source, id, length);
  if (proto === IPPROTO_TCP) {
    writeTcp(view, at, id, port, PROBE_SEQ, 0, SYN_HLEN, TCP_SYN, SYN_WINDOW);
    scratch.set(SYN_OPTIONS, at + TCP_HLEN);
  } else if (proto === IPPROTO_UDP) writeUdp(view, at, id, port, length - at);
  // The ID of an ESP probe is also its SPI.
  else view.setUint32(at, id);
  // Send only the VXLAN header, so that no frame enters the overlay.
  if (proto === IPPROTO_UDP && vni !== 0 && lengthBytes === 0) vxlanWrite(view, at + UDP_HLEN, vni);
  l4ChecksumSet(view, 0);
  return scratch.subarray(0, length);
}

/** Sends a probe whose source port and IP ID are `number`. Returns the error if the kernel rejects it, or null. */
export function sendProbe(probe: ProbePacket, number: number): SysError | null {
  const { kernel } = probe.from;
  kernel.enter();
  const sock = new RawSock(probe.from, probe.proto);
  sock.daemon = probe.daemon ?? null;
  try {
    const { source, dst } = skRouteOutput(sock, probe.address);
    const packet = packetOf(probe, probe.source ?? source, number);
    // The kernel fragments only the packets whose IP header it builds itself.
    if (packet.length > dst.dev.mtu) sock.send(packet.subarray(headerBytes(probe.address)), probe.address);
    else sock.sendHeaderIncluded(packet, probe.address);
    return null;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return error;
  } finally {
    sock.close();
    kernel.leave();
  }
}
