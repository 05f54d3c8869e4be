/** Prints UDP (RFC 768) and dispatches to service printers by port, following tcpdump 4.99 print-udp.c. */
import { inetChecksum } from "../../engine/wire/checksum.ts";
import { IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import { VXLAN_PORT } from "../../engine/wire/vxlan.ts";
import { correctChecksum, type DissectContext, hex4, type Printer } from "./context.ts";
import { printDomain } from "./dns.ts";
import { type IpPayload, ipEnds, portsText, pseudoSumOf } from "./ip-ends.ts";
import { printMpls } from "./mpls.ts";
import { BFD_PORTS, printBfd, printHsrp, printRip } from "./routing.ts";
import {
  printDhcp,
  printDhcp6,
  printIke,
  printL2tp,
  printNatTraversal,
  printNtp,
  printRadius,
  printSyslog,
  printTftp,
} from "./services.ts";
import { printSnmp } from "./snmp.ts";
import { printSip } from "./text-protocols.ts";
import { printGeneve, printOtv, printVxlan, printVxlanGpe } from "./vxlan.ts";

/** Prints the UDP datagram at `off`. */
export function printUdp(ctx: DissectContext, off: number, lenBytes: number, packet: IpPayload): void {
  const { ipOff, fragmented } = packet;
  ctx.protocol = "udp";
  const { from, to } = ipEnds(ctx, ipOff);
  if (!ctx.has(off, 4)) {
    ctx.put(`${from} > ${to}:  [|udp]`);
    return;
  }
  const sport = ctx.u16(off);
  const dport = ctx.u16(off + 2);
  const ends = portsText(ctx, ipOff, IPPROTO_UDP, sport, dport);
  if (lenBytes < UDP_HLEN) {
    ctx.put(`${ends}truncated-udp ${lenBytes}`);
    return;
  }
  if (!ctx.has(off + 4, 2)) {
    ctx.put(`${ends} [|udp]`);
    return;
  }
  const udpLen = ctx.u16(off + 4);
  if (udpLen < UDP_HLEN) {
    ctx.put(`${ends}truncated-udplength ${udpLen}`);
    return;
  }
  const stated = udpLen - UDP_HLEN;
  const payload = Math.min(stated, lenBytes - UDP_HLEN);
  if (off + UDP_HLEN > ctx.snapEnd) {
    ctx.put(`${ends} [|udp]`);
    return;
  }
  ctx.put(ends);
  const checked = ctx.options.verbose > (from.includes(":") ? 0 : 1);
  if (checked && ctx.options.unchecked !== true && !fragmented)
    printChecksum(ctx, ipOff, off, payload + UDP_HLEN);
  if (!ctx.options.quiet && printService(ctx, off + UDP_HLEN, payload, sport, dport, ipOff)) return;
  if (stated > payload && !fragmented) ctx.put(`UDP, bad length ${stated} > ${payload}`);
  else ctx.put(`UDP, length ${stated}`);
}

/** Service printers by port. The first match on either port wins (print-udp.c). */
const SERVICES: readonly (readonly [number, Printer])[] = [
  [53, (ctx, off, lenBytes) => printDomain(ctx, off, lenBytes, false)],
  [5353, (ctx, off, lenBytes) => printDomain(ctx, off, lenBytes, true)],
  [69, printTftp],
  [67, printDhcp],
  [68, printDhcp],
  [520, printRip],
  [161, printSnmp],
  [162, printSnmp],
  [123, printNtp],
  [1701, printL2tp],
  [546, printDhcp6],
  [547, printDhcp6],
  [1645, printRadius],
  [1646, printRadius],
  [1700, printRadius],
  [1812, printRadius],
  [1813, printRadius],
  [3799, printRadius],
  [5060, printSip],
  [514, printSyslog],
  [8472, printOtv],
  [VXLAN_PORT, printVxlan],
  [6081, printGeneve],
  [4790, printVxlanGpe],
  [6635, printMpls],
];
const IKE_PORTS = [500, 7500, 8500] as const;
const NAT_TRAVERSAL_PORT = 4500;
const HSRP_PORT = 1985;

/** Prints the payload of a well-known port. Returns false if neither port has a printer. */
function printService(
  ctx: DissectContext,
  off: number,
  lenBytes: number,
  sport: number,
  dport: number,
  ipOff: number,
): boolean {
  const service = SERVICES.find((entry) => entry[0] === sport || entry[0] === dport);
  if (service !== undefined) service[1](ctx, off, lenBytes);
  else if (IKE_PORTS.some((port) => port === sport || port === dport)) printIke(ctx, off, ipOff);
  else if (sport === NAT_TRAVERSAL_PORT || dport === NAT_TRAVERSAL_PORT)
    printNatTraversal(ctx, off, lenBytes, ipOff);
  else if (dport === HSRP_PORT) printHsrp(ctx, off, lenBytes);
  else if (BFD_PORTS.has(dport)) printBfd(ctx, off, lenBytes, dport);
  else return false;
  return true;
}

function printChecksum(ctx: DissectContext, ipOff: number, off: number, lenBytes: number): void {
  const field = ctx.u16(off + 6);
  if (field === 0) {
    ctx.put("[no cksum] ");
    return;
  }
  if (!ctx.has(off, lenBytes)) return;
  const pseudo = pseudoSumOf(ctx, ipOff, IPPROTO_UDP, lenBytes);
  const sum = inetChecksum(ctx.view, off, lenBytes, pseudo);
  if (sum === 0) ctx.put("[udp sum ok] ");
  else ctx.put(`[bad udp cksum 0x${hex4(field)} -> 0x${hex4(correctChecksum(field, sum))}!] `);
}
