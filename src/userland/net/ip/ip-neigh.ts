/** `ip neigh`: show, add, change, replace, del, flush and get (iproute2 6.1 ip/ipneigh.c). */

import { IFF_NOARP, type NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import {
  neighbourAdd,
  neighbourChange,
  neighbourDel,
  neighbourDump,
  neighbourFlush,
  neighbourHasAddress,
  neighbourReplace,
} from "../../../engine/ctl/neighbour.ts";
import {
  type Neighbour,
  NUD_DELAY,
  NUD_FAILED,
  NUD_IN_TIMER,
  NUD_INCOMPLETE,
  NUD_NOARP,
  NUD_NONE,
  NUD_PERMANENT,
  NUD_PROBE,
  NUD_REACHABLE,
  NUD_STALE,
} from "../../../engine/inet/neighbour.ts";
import { formatMac, type Mac, parseMac } from "../../../engine/wire/address.ts";
import { formatIp, ipInPrefix } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { deviceNamed, familiesOf, InetReader, invarg, isCommand, PROTOCOLS, type Prefix } from "./args.ts";
import { flushOutput, type IpOptions } from "./ip-options.ts";
import { toJson } from "./link-format.ts";
import { changeProxy, getProxy, showProxies } from "./neigh-proxy.ts";
import { NEIGH_USAGE } from "./usage.ts";

const NTF_ROUTER = 0x80;

const STATES: readonly (readonly [string, number])[] = [
  ["INCOMPLETE", NUD_INCOMPLETE],
  ["REACHABLE", NUD_REACHABLE],
  ["STALE", NUD_STALE],
  ["DELAY", NUD_DELAY],
  ["PROBE", NUD_PROBE],
  ["FAILED", NUD_FAILED],
  ["NOARP", NUD_NOARP],
  ["PERMANENT", NUD_PERMANENT],
];

/** Runs `ip neigh` with the arguments that follow the object name. */
export function ipNeigh(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): ToolOutput | string {
  const [command = "show", ...rest] = argv;
  const { ns } = context;
  const reader = new InetReader(rest, ns, options.family);
  if (rest.includes("proxy")) {
    if (isCommand(command, "show", "list", "lst")) return showProxies(reader, options, ns);
    if (isCommand(command, "get")) return getProxy(reader, ns);
    if (isCommand(command, "add", "replace", "delete"))
      return changeProxy(reader, ns, !isCommand(command, "delete"));
  }
  if (isCommand(command, "show", "list", "lst")) return showNeighbours(reader, options, ns);
  if (isCommand(command, "add")) return change(reader, ns, neighbourAdd);
  if (isCommand(command, "change", "chg")) return change(reader, ns, neighbourChange);
  if (isCommand(command, "replace")) return change(reader, ns, neighbourReplace);
  if (isCommand(command, "delete")) {
    const entry = parseEntry(reader, ns);
    neighbourDel(entry.dev, entry.ip);
    return "";
  }
  if (isCommand(command, "get")) return getNeighbour(reader, options, ns);
  if (isCommand(command, "flush")) return flushNeighbours(reader, options, ns);
  if (isCommand(command, "help")) return { stdout: "", stderr: NEIGH_USAGE, status: 255 };
  throw new UsageError(`Command "${command}" is unknown, try "ip neigh help".`, 255);
}

interface NeighFilter {
  dev: NetDevice | null;
  prefix: Prefix | null;
  /** Mask of the NUD_* states to show; 0 shows all except NUD_NONE and NUD_NOARP. */
  states: number;
  isUnusedOnly: boolean;
}

function parseFilter(reader: InetReader, ns: NetNs): NeighFilter {
  const filter: NeighFilter = { dev: null, prefix: null, states: 0, isUnusedOnly: false };
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "dev") filter.dev = deviceNamed(ns, reader.next());
    else if (arg === "nud") filter.states |= parseNudState(reader.next());
    else if (arg === "unused") filter.isUnusedOnly = true;
    else if (["proxy", "master", "vrf", "nomaster", "proto"].includes(arg)) {
      throw new NotModelledError(`ip neigh show ${arg}`);
    } else filter.prefix = reader.prefix(arg === "to" ? reader.next() : arg);
  }
  return filter;
}

function parseNudState(arg: string): number {
  if (arg === "all") return 0xffff;
  if (arg === "none") return 0x10000;
  const found = STATES.find(([name]) =>
    /^(?:PERMANENT|REACHABLE|FAILED)$/.test(name)
      ? isCommand(arg, name.toLowerCase())
      : arg === name.toLowerCase(),
  );
  if (found === undefined) throw invarg("nud state is bad", arg);
  return found[1];
}

function selected(filter: NeighFilter, n: Neighbour): boolean {
  const shownByDefault = n.nudState !== NUD_NONE && (n.nudState & NUD_NOARP) === 0;
  if (filter.states === 0 ? !shownByDefault : (n.nudState & filter.states) === 0) return false;
  if (filter.dev !== null && n.dev !== filter.dev) return false;
  if (filter.isUnusedOnly && hasTimer(n)) return false;
  const { prefix } = filter;
  return prefix === null || ipInPrefix(n.ip, prefix.addr, prefix.len);
}

function showNeighbours(reader: InetReader, options: IpOptions, ns: NetNs): string {
  const filter = parseFilter(reader, ns);
  const shown = familiesOf(ns, reader.family)
    .flatMap((family) => neighbourDump(ns, family))
    .filter((n) => selected(filter, n));
  const withDev = filter.dev === null;
  if (options.json) return `${toJson(shown.map((n) => neighJson(n, withDev, options)))}\n`;
  return shown.map((n) => neighText(n, withDev, options)).join("");
}

function stateNames(n: Neighbour): string[] {
  return STATES.filter(([, bit]) => (n.nudState & bit) !== 0).map(([name]) => name);
}

/** Returns the seconds since the entry was last used, confirmed and updated. */
function ages(n: Neighbour): [number, number, number] {
  const now = n.dev.ns.kernel.sim.now;
  const seconds = (atNs: number) => Math.floor((now - atNs) / 1e9);
  return [seconds(n.usedNs), seconds(n.confirmedNs), seconds(n.updatedNs)];
}

/** Reports whether the entry's timer is pending and therefore holds a reference. */
const hasTimer = (n: Neighbour): boolean => (n.nudState & NUD_IN_TIMER) !== 0;

export function neighText(n: Neighbour, withDev: boolean, options: IpOptions): string {
  let text = `${formatIp(n.ip)} `;
  if (withDev) text += `dev ${n.dev.name} `;
  if (neighbourHasAddress(n)) text += `lladdr ${formatMac(n.haHi, n.haLo)} `;
  if ((n.flags & NTF_ROUTER) !== 0) text += "router ";
  if (options.stats && hasTimer(n)) text += " ref 1";
  if (options.stats) text += ` used ${ages(n).join("/")}probes ${n.probes} `;
  for (const state of stateNames(n)) text += `${state} `;
  if (n.protocol !== 0) text += `proto ${PROTOCOLS.text(n.protocol)} `;
  return `${text}\n`;
}

function neighJson(n: Neighbour, withDev: boolean, options: IpOptions): Record<string, unknown> {
  const out: Record<string, unknown> = { dst: formatIp(n.ip) };
  if (withDev) out.dev = n.dev.name;
  if (neighbourHasAddress(n)) out.lladdr = formatMac(n.haHi, n.haLo);
  if ((n.flags & NTF_ROUTER) !== 0) out.router = null;
  if (options.stats) {
    const [used, confirmed, updated] = ages(n);
    if (hasTimer(n)) out.refcnt = 1;
    Object.assign(out, { used, confirmed, updated, probes: n.probes });
  }
  out.state = stateNames(n);
  return out;
}

interface Entry {
  readonly dev: NetDevice;
  readonly ip: number;
  readonly mac: Mac | null;
  readonly state: number;
  readonly flags: number;
}

function parseEntry(reader: InetReader, ns: NetNs): Entry {
  let dev: NetDevice | null = null;
  let ip: number | null = null;
  let mac: Mac | null = null;
  let state = NUD_PERMANENT;
  let flags = 0;
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "dev") dev = deviceNamed(ns, reader.next());
    else if (isCommand(arg, "lladdr")) {
      const text = reader.next();
      mac = parseMac(text);
      if (mac === null) throw new UsageError(`"${text}" is invalid lladdr.`, 255);
    } else if (arg === "nud") state = parseNudState(reader.next());
    else if (arg === "router") flags |= NTF_ROUTER;
    else if (["proxy", "extern_learn", "use", "managed", "proto"].includes(arg)) {
      throw new NotModelledError(`ip neigh ${arg}`);
    } else ip = reader.neighbour(arg === "to" ? reader.next() : arg);
  }
  if (dev === null || ip === null)
    throw new UsageError("Device and destination are required arguments.", 255);
  return { dev, ip, mac, state, flags };
}

function change(reader: InetReader, ns: NetNs, apply: typeof neighbourAdd): string {
  const { dev, ip, mac, state, flags } = parseEntry(reader, ns);
  const needsMac = (state & (NUD_FAILED | NUD_INCOMPLETE)) === 0 && mac === null;
  if (needsMac && (dev.flags & IFF_NOARP) === 0)
    throw new SysError("EINVAL", "Error: No link layer address given.");
  // On a NOARP device, every neighbour has the device's own link-layer address.
  if (needsMac) apply(dev, ip, dev.addrHi, dev.addrLo, state, flags);
  else apply(dev, ip, mac?.hi ?? 0, mac?.lo ?? 0, state, flags);
  return "";
}

function getNeighbour(reader: InetReader, options: IpOptions, ns: NetNs): string {
  let dev: NetDevice | null = null;
  let ip: number | null = null;
  while (!reader.done) {
    const arg = reader.next();
    if (arg === "dev") dev = deviceNamed(ns, reader.next());
    else ip = reader.neighbour(arg === "to" ? reader.next() : arg);
  }
  if (dev === null || ip === null) throw new UsageError("Device and address are required arguments.", 1);
  const found = neighbourDump(ns, reader.family || 4).find((n) => n.dev === dev && n.ip === ip);
  if (found === undefined) throw new SysError("ENOENT", "Error: Neighbour entry not found.");
  return neighText(found, true, options);
}

function flushNeighbours(reader: InetReader, options: IpOptions, ns: NetNs): string {
  if (reader.done) throw new UsageError("Flush requires arguments.", 1);
  const filter = parseFilter(reader, ns);
  const keptStates = NUD_PERMANENT | NUD_NOARP;
  const lines: string[] = [];
  const shouldDelete = (n: Neighbour): boolean => {
    if ((filter.states === 0 && (n.nudState & keptStates) !== 0) || !selected(filter, n)) return false;
    lines.push(neighText(n, filter.dev === null, options));
    return true;
  };
  for (const family of familiesOf(ns, reader.family)) neighbourFlush(ns, shouldDelete, family);
  return flushOutput(lines, "entries", options);
}
