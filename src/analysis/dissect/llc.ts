/** Prints IEEE 802.2 LLC and SNAP headers, following tcpdump 4.99 print-llc.c and oui.c. */
import {
  type DissectContext,
  hex4,
  hexDigits,
  type Printer,
  printHexAscii,
  putTruncated,
} from "./context.ts";
import { ETHERTYPES } from "./ethertype.ts";
import { printCdp, printDtp, printUdld } from "./neighbours.ts";
import { printStp } from "./stp.ts";

const SAPS: ReadonlyMap<number, string> = new Map([
  [0x00, "Null"],
  [0x02, "802.1B I"],
  [0x03, "802.1B G"],
  [0x04, "SNA"],
  [0x06, "IP"],
  [0x0e, "ProWay NM"],
  [0x42, "STP"],
  [0x4e, "RS511"],
  [0x7e, "ISO8208"],
  [0x8e, "ProWay"],
  [0xaa, "SNAP"],
  [0xe0, "IPX"],
  [0xf0, "NetBeui"],
  [0xfe, "OSI"],
  [0xff, "Global"],
]);
const SAP_IP = 0x06;
const SAP_STP = 0x42;
const SAP_SNAP = 0xaa;
const UNNUMBERED_INFORMATION = 0x03;
const POLL = 0x10;
const XID = 0xaf;

const COMMANDS: ReadonlyMap<number, string> = new Map([
  [0x03, "ui"],
  [0xe3, "test"],
  [XID, "xid"],
  [0x63, "ua"],
  [0x43, "disc"],
  [0x0f, "dm"],
  [0x6f, "sabme"],
  [0x87, "frmr"],
]);
const SUPERVISORY = ["Receiver Ready", "Receiver not Ready", "Reject", "?"] as const;

const OUIS: ReadonlyMap<number, string> = new Map([
  [0x000000, "Ethernet"],
  [0x00000c, "Cisco"],
  [0x00005e, "IANA"],
  [0x000081, "Nortel Networks SONMP"],
  [0x0000f8, "Cisco bridged"],
  [0x0080c2, "Ethernet bridged"],
  [0x00a03e, "ATM Forum"],
  [0x00e02f, "DOCSIS Spanning Tree"],
  [0x080007, "Appletalk"],
  [0x009069, "Juniper"],
  [0x080009, "Hewlett-Packard"],
  [0x00120f, "IEEE 802.3 Private"],
  [0x0012bb, "ANSI/TIA"],
  [0x001b21, "DCBX"],
  [0x002320, "Nicira Networks"],
  [0x001018, "Broadcom"],
]);
const OUI_ETHER = 0x000000;
const OUI_CISCO = 0x00000c;
const OUI_CISCO_90 = 0x0000f8;
const OUI_APPLETALK = 0x080007;

const CISCO_PROTOCOLS: ReadonlyMap<number, string> = new Map([
  [0x2000, "CDP"],
  [0x2003, "VTP"],
  [0x2004, "DTP"],
  [0x0111, "UDLD"],
  [0x010b, "PVST"],
  [0x010c, "VLAN Bridge"],
]);

const CISCO_PRINTERS: ReadonlyMap<number, Printer> = new Map([
  [0x2000, printCdp],
  [0x2004, printDtp],
  [0x0111, printUdld],
  [0x010b, printStp],
  [0x010c, printStp],
]);

/**
 * Prints an LLC frame. `ends` holds the formatted MAC addresses. Returns false if the caller should hex-dump
 * the payload.
 */
export function printLlc(ctx: DissectContext, off: number, lenBytes: number, ends: string): boolean {
  ctx.protocol = "llc";
  const unnumbered = ctx.has(off, 3) && (ctx.u8(off + 2) & 3) === 3;
  const headerLen = unnumbered ? 3 : 4;
  if (lenBytes < headerLen || !ctx.has(off, headerLen)) {
    putTruncated(ctx);
    return false;
  }
  const dsap = ctx.u8(off);
  const ssap = ctx.u8(off + 1);
  const control = unnumbered ? ctx.u8(off + 2) : ctx.view.getUint16(off + 2, true);
  if (ctx.options.link) ctx.put(headerText(dsap, ssap, control, unnumbered));
  const inner = off + headerLen;
  const left = lenBytes - headerLen;
  const same = (dsap & 0xfe) === (ssap & 0xfe) ? dsap & 0xfe : -1;
  if (control === UNNUMBERED_INFORMATION) {
    if (same === SAP_SNAP) return printSnap(ctx, inner, left, ends);
    if (same === SAP_STP) {
      printStp(ctx, inner, left);
      return true;
    }
    if (same === SAP_IP) {
      ctx.print.ip4(ctx, inner, left);
      return true;
    }
  }
  if (!ctx.options.link) ctx.put(shortEnds(dsap & 0xfe, ssap & 0xfe, ends));
  return unnumbered
    ? printUnnumbered(ctx, inner, left, ssap, control)
    : printNumbered(ctx, inner, left, ssap, control);
}

function headerText(dsap: number, ssap: number, control: number, unnumbered: boolean): string {
  const sap = (value: number): string =>
    `${SAPS.get(value & 0xfe) ?? "Unknown"} (0x${hexDigits(value & 0xfe, 2)})`;
  const group = (dsap & 1) === 0 ? "Individual" : "Group";
  const kind = (ssap & 1) === 0 ? "Command" : "Response";
  const digits = unnumbered ? hexDigits(control, 2) : hex4(control);
  return `LLC, dsap ${sap(dsap)} ${group}, ssap ${sap(ssap)} ${kind}, ctrl 0x${digits}: `;
}

function shortEnds(dsap: number, ssap: number, ends: string): string {
  const [from, to] = ends.replace(/, $/, "").split(" > ");
  const name = (sap: number, which: string): string =>
    SAPS.get(sap) ?? `Unknown ${which} 0x${sap.toString(16).padStart(2, "0")}`;
  if (dsap === ssap) return `${from} > ${to} ${name(dsap, "DSAP")} `;
  return `${from} ${name(ssap, "SSAP")} > ${to} ${name(dsap, "DSAP")} `;
}

function flagText(response: boolean, poll: boolean): string {
  if (poll) return response ? "Final" : "Poll";
  return response ? "Response" : "Command";
}

function printUnnumbered(
  ctx: DissectContext,
  off: number,
  left: number,
  ssap: number,
  control: number,
): boolean {
  const command = control & ~POLL;
  const name = COMMANDS.get(command) ?? command.toString(16).padStart(2, "0");
  const flags = flagText((ssap & 1) !== 0, (control & POLL) !== 0);
  ctx.put(`Unnumbered, ${name}, Flags [${flags}], length ${left + 3}`);
  if (command !== XID) return false;
  if (left === 0) return true;
  if (ctx.u8(off) !== 0x81) return false;
  ctx.put(
    `: ${ctx.bytes.subarray(off + 1, off + 2).toHex()} ${ctx.bytes.subarray(off + 2, off + 3).toHex()}`,
  );
  return true;
}

function printNumbered(
  ctx: DissectContext,
  off: number,
  left: number,
  ssap: number,
  control: number,
): boolean {
  const flags = flagText((ssap & 1) !== 0, (control & 0x0100) !== 0);
  const received = control >> 9;
  const tail = `rcv seq ${received}, Flags [${flags}], length ${left + 4}`;
  if ((control & 3) === 1) {
    ctx.put(`Supervisory, ${SUPERVISORY[(control >> 2) & 3]}, ${tail}`);
    return true;
  }
  ctx.put(`Information, send seq ${(control >> 1) & 0x7f}, ${tail}`);
  printHexAscii(ctx, off, ctx.snapEnd);
  return true;
}

/** Prints a SNAP header: an OUI and a protocol ID, which is an EtherType if the OUI is 0 (RFC 1042). */
function printSnap(ctx: DissectContext, off: number, lenBytes: number, ends: string): boolean {
  ctx.protocol = "snap";
  ctx.need(off, 5);
  const oui = ctx.u24(off);
  const type = ctx.u16(off + 3);
  const inner = off + 5;
  const left = lenBytes - 5;
  const names = oui === OUI_CISCO ? CISCO_PROTOCOLS : ETHERTYPES;
  const organisation = `oui ${OUIS.get(oui) ?? "Unknown"} (0x${oui.toString(16).padStart(6, "0")})`;
  const protocol = `${names.get(type) ?? "Unknown"} (0x${hex4(type)}), length ${left}: `;
  if (ctx.options.link) ctx.put(`${organisation}, ${oui === OUI_ETHER ? "ethertype" : "pid"} ${protocol}`);
  if (oui === OUI_ETHER || oui === OUI_CISCO_90 || oui === OUI_APPLETALK) {
    if (ctx.print.ethertype(ctx, type, inner, left)) return true;
  } else if (oui === OUI_CISCO) {
    const printer = CISCO_PRINTERS.get(type);
    printer?.(ctx, inner, left);
    if (printer !== undefined) return true;
  }
  if (!ctx.options.link) {
    const where = oui === OUI_ETHER ? "ethertype" : `${organisation}, pid`;
    ctx.put(`${ends.replace(/, $/, " ")}SNAP, ${where} ${protocol}`);
  }
  return false;
}
