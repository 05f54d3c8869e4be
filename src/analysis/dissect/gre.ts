/** Prints GRE (RFC 2784, RFC 2890, RFC 2637), following tcpdump 4.99 print-gre.c. */
import { ETH_P_IP, ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import { ETH_P_TEB, GRE_CSUM, GRE_KEY, GRE_ROUTING, GRE_SEQ } from "../../engine/wire/gre.ts";
import { bitNames, type DissectContext, hex4, putTruncated } from "./context.ts";
import { printMpls } from "./mpls.ts";
import { printPpp } from "./ppp.ts";

const GRE_ACK = 0x0080;
const FLAGS: readonly (readonly [number, string])[] = [
  [GRE_CSUM, "checksum present"],
  [GRE_ROUTING, "routing present"],
  [GRE_KEY, "key present"],
  [GRE_SEQ, "sequence# present"],
  [0x0800, "source routing present"],
  [GRE_ACK, "ack present"],
];

const ETHERTYPE_PPP = 0x880b;
const ETHERTYPE_MPLS = 0x8847;
const PROTOCOLS: ReadonlyMap<number, string> = new Map([
  [ETH_P_IP, "IPv4"],
  [ETH_P_IPV6, "IPv6"],
  [ETH_P_TEB, "TEB"],
  [ETHERTYPE_PPP, "PPP"],
  [ETHERTYPE_MPLS, "MPLS unicast"],
]);

export function printGre(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "gre";
  const end = off + lenBytes;
  if (lenBytes < 4) {
    putTruncated(ctx);
    return;
  }
  const flags = ctx.u16(off);
  const version = flags & 7;
  ctx.put(`GREv${version}`);
  if (version > 1) {
    ctx.put(" ERROR: unknown-version");
    return;
  }
  if (ctx.options.verbose > 0) ctx.put(`, Flags [${bitNames(flags, FLAGS, "none", ", ")}]`);
  const type = ctx.u16(off + 2);
  const payload = version === 0 ? printFields(ctx, off + 4, flags) : printPptpFields(ctx, off + 4, flags);
  if (payload < 0) return;
  if (version === 1 && (flags & GRE_SEQ) === 0) ctx.put(", no-payload");
  if (ctx.options.link) ctx.put(`, proto ${PROTOCOLS.get(type) ?? "unknown"} (0x${hex4(type)})`);
  ctx.put(`, length ${lenBytes}`);
  if (version === 1 && (flags & GRE_SEQ) === 0) return;
  ctx.put(ctx.options.verbose === 0 ? ": " : "\n\t");
  printPayload(ctx, version, type, payload, end - payload);
}

/**
 * Prints the optional fields of a version 0 header. Returns the payload offset, or -1 if the header has a
 * source route, which is not decoded.
 */
function printFields(ctx: DissectContext, off: number, flags: number): number {
  let at = off;
  if ((flags & (GRE_CSUM | GRE_ROUTING)) !== 0) {
    if (ctx.options.verbose > 0) ctx.put(`, sum 0x${ctx.u16(at).toString(16)}`);
    ctx.put(`, off 0x${ctx.u16(at + 2).toString(16)}`);
    at += 4;
  }
  if ((flags & GRE_KEY) !== 0) {
    ctx.put(`, key=0x${ctx.u32(at).toString(16)}`);
    at += 4;
  }
  if ((flags & GRE_SEQ) !== 0) {
    ctx.put(`, seq ${ctx.u32(at)}`);
    at += 4;
  }
  if ((flags & GRE_ROUTING) === 0) return at;
  ctx.put(" [source route not decoded]");
  return -1;
}

/** Prints the optional fields of a version 1 (PPTP) header and returns the payload offset. */
function printPptpFields(ctx: DissectContext, off: number, flags: number): number {
  let at = off;
  if ((flags & GRE_KEY) !== 0) {
    ctx.put(`, call ${ctx.u32(at) & 0xffff}`);
    at += 4;
  }
  if ((flags & GRE_SEQ) !== 0) {
    ctx.put(`, seq ${ctx.u32(at)}`);
    at += 4;
  }
  if ((flags & GRE_ACK) !== 0) {
    ctx.put(`, ack ${ctx.u32(at)}`);
    at += 4;
  }
  return at;
}

function printPayload(
  ctx: DissectContext,
  version: number,
  type: number,
  off: number,
  lenBytes: number,
): void {
  if (version === 1 && type === ETHERTYPE_PPP) printPpp(ctx, off, lenBytes);
  else if (version === 0 && type === ETH_P_IP) ctx.print.ip4(ctx, off, lenBytes);
  else if (version === 0 && type === ETH_P_IPV6) ctx.print.ip6(ctx, off, lenBytes);
  else if (version === 0 && type === ETHERTYPE_MPLS) printMpls(ctx, off, lenBytes);
  else if (version === 0 && type === ETH_P_TEB) ctx.print.ether(ctx, off, lenBytes);
  else ctx.put(`gre-proto-0x${type.toString(16)}`);
}
