/** Gives transport printers the addresses and pseudo-header of the enclosing IPv4 or IPv6 packet. */
import { formatIp4, formatIp6 } from "../../engine/wire/address.ts";
import { csumPartial, pseudoHeaderSum } from "../../engine/wire/checksum.ts";
import type { DissectContext } from "./context.ts";
import { finalDestination } from "./ip-options.ts";

/** Properties of the enclosing IP packet that payload printers need. */
export interface IpPayload {
  /** Offset of the IPv4 or IPv6 header. */
  readonly ipOff: number;
  readonly version: 4 | 6;
  /** TTL or hop limit. */
  readonly ttl: number;
  readonly fragmented: boolean;
}

export interface IpEnds {
  readonly from: string;
  readonly to: string;
}

/** Returns the addresses of the packet whose header is at `ipOff`. */
export function ipEnds(ctx: DissectContext, ipOff: number): IpEnds {
  if (ctx.u8(ipOff) >> 4 === 6) {
    ctx.need(ipOff, 40);
    return { from: formatIp6(ctx.view, ipOff + 8), to: formatIp6(ctx.view, ipOff + 24) };
  }
  return { from: formatIp4(ctx.i32(ipOff + 12)), to: formatIp4(ctx.i32(ipOff + 16)) };
}

/**
 * Formats the endpoints, such as `10.0.0.1.80 > 10.0.0.2.4000: `. After an extension header the addresses
 * have already been printed, so only the ports are returned.
 */
export function portsText(
  ctx: DissectContext,
  ipOff: number,
  protocol: number,
  sport: number,
  dport: number,
): string {
  const isIp6 = ctx.u8(ipOff) >> 4 === 6;
  if (ctx.u8(ipOff + (isIp6 ? 6 : 9)) !== protocol) return `${sport} > ${dport}: `;
  const { from, to } = ipEnds(ctx, ipOff);
  return `${from}.${sport} > ${to}.${dport}: `;
}

/** Returns the pseudo-header sum for a transport checksum. */
export function pseudoSumOf(ctx: DissectContext, ipOff: number, protocol: number, lenBytes: number): number {
  if (ctx.u8(ipOff) >> 4 === 6) return csumPartial(ctx.view, ipOff + 8, 32, lenBytes + protocol);
  return pseudoHeaderSum(ctx.i32(ipOff + 12), finalDestination(ctx, ipOff), protocol, lenBytes);
}
