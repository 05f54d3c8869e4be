/** Numbers, builds and sends the packets of probes. */

import type { DropReasonName } from "../../engine/core/drop-reason.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { ip, ip6, tcp, udp, vxlan } from "../../engine/packet/build.ts";
import { encode } from "../../engine/packet/encode.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { RawSock } from "../../engine/socket/raw-sock.ts";
import { skRouteOutput } from "../../engine/socket/sock-route.ts";
import { formatIp, type IpAddr, isIp6 } from "../../engine/wire/ip-address.ts";
import { IP_HLEN, IPPROTO_ESP, IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { IP6_HLEN } from "../../engine/wire/ipv6.ts";
import { TCP_HLEN } from "../../engine/wire/tcp.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import { SysError } from "../../util/errors.ts";
import type { Lab } from "../lab.ts";

/** A TCP SYN, a UDP datagram or an ESP packet. A closed port answers a SYN too, so no server is needed. */
export interface ProbePacket {
  readonly from: NetNs;
  /** Destination address, as an int32. */
  readonly address: number;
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

/** The fields by which the SYN of a probe differs from others. */
export const PROBE_SEQ = 1;
export const PROBE_WINDOW = 1024;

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
const MAX_IP_BYTES = 0xffff;

export const headerBytes = (address: IpAddr): number => (isIp6(address) ? IP6_HLEN : IP_HLEN);

function packetOf(
  { proto, address, port, vni = 0, lengthBytes = 0 }: ProbePacket,
  source: number,
  id: number,
): Uint8Array {
  const ends = { src: formatIp(source), dst: formatIp(address), protocol: proto };
  // TCP sets DF, and VXLAN devices by default do not.
  const inIp = (payload: Parameters<typeof ip>[1]): Uint8Array =>
    encode(isIp6(address) ? ip6(ends, payload) : ip({ ...ends, id, df: proto === IPPROTO_TCP }, payload));
  const ports = { sport: id, dport: port };
  const data = new Uint8Array(
    Math.max(Math.min(lengthBytes, MAX_IP_BYTES) - headerBytes(address), MIN_PAYLOAD_BYTES),
  );
  if (proto === IPPROTO_TCP)
    return inIp(tcp({ ...ports, seq: PROBE_SEQ, window: PROBE_WINDOW }, data.subarray(TCP_HLEN)));
  if (proto === IPPROTO_ESP) {
    // The ID is also the SPI.
    new DataView(data.buffer).setUint32(0, id);
    return inIp(data);
  }
  // Send only the VXLAN header, so that no frame enters the overlay.
  return inIp(udp(ports, vni !== 0 && lengthBytes === 0 ? vxlan({ vni }) : data.subarray(UDP_HLEN)));
}

/** Sends a probe whose source port and IP ID are `number`. Returns the error if the kernel rejects it, or null. */
export function sendProbe(probe: ProbePacket, number: number): SysError | null {
  const { kernel } = probe.from;
  kernel.enter();
  const sock = new RawSock(probe.from, probe.proto);
  try {
    const { source, dst } = skRouteOutput(sock, probe.address);
    const packet = packetOf(probe, source, number);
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
