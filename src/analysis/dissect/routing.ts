/**
 * Prints routing protocols without -v details: VRRP (RFC 3768, RFC 5798), OSPF, PIM, EIGRP, RIP, HSRP and
 * BFD. Follows tcpdump 4.99 print-vrrp.c, print-ospf.c, print-pim.c, print-eigrp.c, print-rip.c, print-hsrp.c
 * and print-bfd.c.
 */
import { formatIp4 } from "../../engine/wire/address.ts";
import { bitNames, type DissectContext, putTruncated } from "./context.ts";
import type { IpPayload } from "./ip-ends.ts";

const VRRP_AUTH = ["none", "simple", "ah"] as const;

export function printVrrp(ctx: DissectContext, off: number, lenBytes: number, { ttl }: IpPayload): void {
  ctx.protocol = "vrrp";
  const version = ctx.u8(off) >> 4;
  const type = ctx.u8(off) & 15;
  ctx.put(`VRRPv${version}, ${type === 1 ? "Advertisement" : `unknown type (${type})`}`);
  if (ttl !== 255) ctx.put(`, (ttl ${ttl})`);
  if (version < 2 || version > 3 || type !== 1) return;
  ctx.put(`, vrid ${ctx.u8(off + 1)}, prio ${ctx.u8(off + 2)}`);
  const auth = ctx.u8(off + 4);
  if (version === 2) {
    ctx.put(`, authtype ${VRRP_AUTH[auth] ?? `#${auth}`}, intvl ${ctx.u8(off + 5)}s, length ${lenBytes}`);
  } else ctx.put(`, intvl ${ctx.u16(off + 4) & 0xfff}cs, length ${lenBytes}`);
}

const OSPF_TYPES = ["", "Hello", "Database Description", "LS-Request", "LS-Update", "LS-Ack"] as const;
const OSPF_AUTH_MD5 = 2;
const OSPF_DIGEST_BYTES = 16;

export function printOspf(ctx: DissectContext, off: number, lenBytes: number, { version }: IpPayload): void {
  ctx.protocol = version === 4 ? "ospf2" : "ospf3";
  const digest = version === 4 && ctx.u16(off + 14) === OSPF_AUTH_MD5 ? OSPF_DIGEST_BYTES : 0;
  const type = ctx.u8(off + 1);
  const unknown = version === 4 ? `unknown LS-type ${type}` : `unknown packet type (${type})`;
  const name = type === 0 ? unknown : (OSPF_TYPES[type] ?? unknown);
  ctx.put(`OSPFv${ctx.u8(off)}, ${name}, length ${lenBytes - digest}`);
}

const PIM_TYPES = [
  "Hello",
  "Register",
  "Register Stop",
  "Join / Prune",
  "Bootstrap",
  "Assert",
  "Graft",
  "Graft Acknowledgement",
  "Candidate RP Advertisement",
  "Prune Refresh",
  "DF Election",
  "ECMP Redirect",
] as const;

export function printPim(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "pim";
  const version = ctx.u8(off) >> 4;
  const type = version === 2 ? `, ${PIM_TYPES[ctx.u8(off) & 15] ?? "Unknown Type"}` : "";
  ctx.put(`PIMv${version}${type}, length ${lenBytes}`);
}

const EIGRP_HLEN = 20;
const EIGRP_OPCODES: ReadonlyMap<number, string> = new Map([
  [1, "Update"],
  [3, "Query"],
  [4, "Reply"],
  [5, "Hello"],
  [6, "IPX SAP"],
  [7, "Probe"],
]);

export function printEigrp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "eigrp";
  ctx.need(off, EIGRP_HLEN);
  const version = ctx.u8(off);
  const opcode = ctx.u8(off + 1);
  if (version !== 2) ctx.put(`EIGRP version ${version} packet not supported`);
  else ctx.put(`EIGRP ${EIGRP_OPCODES.get(opcode) ?? `unknown (${opcode})`}, length: ${lenBytes}`);
}

const RIP_COMMANDS = ["", "Request", "Response", "Trace on", "Trace off", "Poll", "Poll Entry"] as const;

export function printRip(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "rip";
  if (lenBytes < 4) {
    putTruncated(ctx);
    return;
  }
  ctx.need(off, 4);
  const command = ctx.u8(off);
  const name = command === 0 ? undefined : RIP_COMMANDS[command];
  ctx.put(`RIPv${ctx.u8(off + 1)}, ${name ?? `unknown command (${command})`}, length: ${lenBytes}`);
}

const HSRP_OPCODES = ["hello", "coup", "resign"] as const;
const HSRP_STATES: ReadonlyMap<number, string> = new Map([
  [0, "initial"],
  [1, "learn"],
  [2, "listen"],
  [4, "speak"],
  [8, "standby"],
  [16, "active"],
]);

export function printHsrp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "hsrp";
  const version = ctx.u8(off);
  ctx.put(`HSRPv${version}`);
  if (version !== 0) return;
  const opcode = ctx.u8(off + 1);
  const state = ctx.u8(off + 2);
  ctx.put(`-${HSRP_OPCODES[opcode] ?? `unknown (${opcode})`} ${lenBytes}: `);
  ctx.put(`state=${HSRP_STATES.get(state) ?? `Unknown (${state})`} group=${ctx.u8(off + 6)} `);
  const reserved = ctx.u8(off + 7);
  if (reserved !== 0) ctx.put(`[reserved=${reserved}!] `);
  ctx.put(`addr=${formatIp4(ctx.i32(off + 16))}`);
}

const BFD_BYTES = 24;
const BFD_STATES = ["AdminDown", "Down", "Init", "Up"] as const;
const BFD_FLAGS = [
  [0x20, "Poll"],
  [0x10, "Final"],
  [0x08, "Control Plane Independent"],
  [0x04, "Authentication Present"],
  [0x02, "Demand"],
  [0x01, "Multipoint"],
] as const;
export const BFD_PORTS: ReadonlyMap<number, string> = new Map([
  [3784, "Control"],
  [4784, "Multihop"],
  [6784, "Lag"],
]);

export function printBfd(ctx: DissectContext, off: number, lenBytes: number, port: number): void {
  ctx.protocol = "bfd";
  ctx.need(off, BFD_BYTES);
  const version = ctx.u8(off) >> 5;
  const flags = ctx.u8(off + 1);
  if (version !== 1) {
    ctx.put(`BFDv${version}, Control, length: ${lenBytes}`);
    return;
  }
  ctx.put(`BFDv1, ${BFD_PORTS.get(port)}, State ${BFD_STATES[flags >> 6]}`);
  ctx.put(`, Flags: [${bitNames(flags & 0x3f, BFD_FLAGS, "none", ", ")}], length: ${lenBytes}`);
}
