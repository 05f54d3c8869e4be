/**
 * `arp` (net-tools 2.10): lists /proc/net/arp, and sets or deletes entries like the ioctls in net/ipv4/arp.c.
 */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { neighbourDel, neighbourDump, neighbourReplace } from "../../../engine/ctl/neighbour.ts";
import { EMPTY_ROUTE_QUERY, routeGet } from "../../../engine/ctl/route-get.ts";
import {
  type Neighbour,
  NUD_NOARP,
  NUD_NONE,
  NUD_PERMANENT,
  NUD_VALID,
} from "../../../engine/inet/neighbour.ts";
import { formatIp4, formatMac, parseIp4, parseMac } from "../../../engine/wire/address.ts";
import type { Coroutine } from "../../../host/process.ts";
import { NotModelledError, SysError, strerror, UsageError } from "../../../util/errors.ts";
import { readOptions } from "../../command/options.ts";
import type { Tool, ToolContext, ToolOutput } from "../../command/tool.ts";
import { addressTexts } from "./names.ts";

const HEAD = "Address                  HWtype  HWaddress           Flags Mask            Iface\n";
const FAILED = 255;

export interface ArpArgs {
  readonly verb: "show" | "set" | "delete";
  readonly bsd: boolean;
  readonly numeric: boolean;
  readonly device: string;
  readonly operands: readonly string[];
}

export function parseArp(argv: readonly string[]): ArpArgs {
  const longs = { numeric: "n", set: "s", delete: "d", device: "i", verbose: "v" };
  const { options, operands } = readOptions("arp", argv, { letters: "nasdei:vDfH:tA:p", longs, status: 3 });
  let verb: ArpArgs["verb"] = "show";
  let bsd = false;
  let numeric = false;
  let device = "";
  for (const { option, value } of options) {
    if (option === "n") numeric = true;
    else if (option === "a") bsd = true;
    else if (option === "e") bsd = false;
    else if (option === "s") verb = "set";
    else if (option === "d") verb = "delete";
    else if (option === "i") device = value;
    else if (option !== "v") throw new NotModelledError(`arp -${option}`);
  }
  const [host, address] = operands;
  if (verb !== "show" && host === undefined) throw new UsageError("arp: need host name", FAILED);
  if (verb === "set" && address === undefined) throw new UsageError("arp: need hardware address", FAILED);
  return { verb, bsd, numeric, device, operands };
}

/** Returns the neighbours that /proc/net/arp lists: all except those in state NUD_NOARP or NUD_NONE. */
export function arpEntries(ns: NetNs): Neighbour[] {
  return neighbourDump(ns).filter(({ nudState }) => nudState !== NUD_NONE && (nudState & NUD_NOARP) === 0);
}

export const isComplete = ({ nudState }: Neighbour): boolean => (nudState & NUD_VALID) !== 0;
export const isPermanent = ({ nudState }: Neighbour): boolean => (nudState & NUD_PERMANENT) !== 0;

/** Returns the contents of /proc/net/arp. */
export function procNetArp(ns: NetNs): string {
  const lines = arpEntries(ns).map((n) => {
    const flags = `0x${(isComplete(n) ? 2 : 0) + (isPermanent(n) ? 4 : 0)}`;
    const address = isComplete(n) ? formatMac(n.haHi, n.haLo) : "00:00:00:00:00:00";
    return `${formatIp4(n.ip).padEnd(16)} 0x1         ${flags.padEnd(12)}${address}     *        ${n.dev.name}\n`;
  });
  return `IP address       HW type     Flags       HW address            Mask     Device\n${lines.join("")}`;
}

function tableLine(n: Neighbour, name: string): string {
  const hardware = isComplete(n)
    ? "ether   " + formatMac(n.haHi, n.haLo).padEnd(20)
    : " ".repeat(8) + "(incomplete)".padEnd(20);
  const flags = (isComplete(n) ? "C" : "") + (isPermanent(n) ? "M" : "");
  return `${name.slice(0, 23).padEnd(25)}${hardware}${flags.padEnd(21)} ${n.dev.name}\n`;
}

function bsdLine(n: Neighbour, name: string, number: string): string {
  const hardware = isComplete(n) ? `${formatMac(n.haHi, n.haLo)} [ether] ` : "<incomplete> ";
  const shown = name === number ? "?" : name;
  return `${shown} (${number}) at ${hardware}${isPermanent(n) ? "PERM " : ""}on ${n.dev.name}\n`;
}

function* show(args: ArpArgs, context: ToolContext): Coroutine<string> {
  const all = arpEntries(context.ns);
  const [host] = args.operands;
  const addr = host === undefined ? null : addressOf(host);
  const shown = all.filter(
    (n) => (addr === null || n.ip === addr) && (args.device === "" || n.dev.name === args.device),
  );
  if (addr !== null && shown.length === 0) return `${host} (${host}) -- no entry\n`;
  if (args.device !== "" && shown.length === 0) return `arp: in ${all.length} entries no match found.\n`;
  const addrs = shown.map(({ ip }) => ip);
  const names = yield* addressTexts(addrs, args.numeric, context.process);
  if (args.bsd) return shown.map((n) => bsdLine(n, names.get(n.ip)!, formatIp4(n.ip))).join("");
  const lines = shown.map((n) => tableLine(n, names.get(n.ip)!)).join("");
  return lines === "" ? "" : HEAD + lines;
}

function addressOf(host: string): number {
  const addr = parseIp4(host);
  if (addr === null) throw new UsageError(`${host}: Host name lookup failure`, FAILED);
  return addr;
}

/**
 * Returns the device given with -i, or else the one that routes to `addr`. Throws ENETUNREACH if there is no
 * route.
 */
function deviceFor(addr: number, args: ArpArgs, context: ToolContext): NetDevice {
  if (args.device === "") return routeGet(context.ns, { ...EMPTY_ROUTE_QUERY, daddr: addr }).dst.dev!;
  const dev = devLoad(context.ns, args.device);
  if (dev === undefined) throw new SysError("ENODEV");
  return dev;
}

function set(args: ArpArgs, context: ToolContext): ToolOutput {
  const [host, text, ...more] = args.operands;
  if (more.length > 0) throw new NotModelledError(`arp -s ${args.operands.join(" ")}`);
  const mac = parseMac(text);
  if (mac === null) throw new UsageError("arp: invalid hardware address", FAILED);
  const addr = addressOf(host);
  neighbourReplace(deviceFor(addr, args, context), addr, mac.hi, mac.lo, NUD_PERMANENT);
  return { stdout: "", stderr: "", status: 0 };
}

function remove(args: ArpArgs, context: ToolContext): ToolOutput {
  const [host] = args.operands;
  const addr = addressOf(host);
  const found = arpEntries(context.ns).find((n) => n.ip === addr && isComplete(n));
  if (found === undefined) return { stdout: "", stderr: `No ARP entry for ${host}\n`, status: FAILED };
  neighbourDel(deviceFor(addr, args, context), addr);
  return { stdout: "", stderr: "", status: 0 };
}

export function changeArp(args: ArpArgs, context: ToolContext): ToolOutput {
  return args.verb === "set" ? set(args, context) : remove(args, context);
}

export const arp: Tool<ArpArgs> = {
  name: "arp",
  parse: parseArp,
  run: (args, context) => (args.verb === "show" ? show(args, context) : changeArp(args, context)),
  failure(error, args) {
    const call = args?.verb === "delete" ? "SIOCDARP" : "SIOCSARP";
    const where = args?.verb === "delete" ? `${call}(dontpub)` : call;
    return { stdout: "", stderr: `${where}: ${strerror(error.code)}\n`, status: FAILED };
  },
};
