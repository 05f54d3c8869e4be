/** `ip address`: show, add, replace, del and flush (iproute2 6.1 ip/ipaddress.c). */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import {
  type AddressSpec,
  addressAdd,
  addressDel,
  addresses6Of,
  addressesOf,
  addressLife,
  addressReplace,
} from "../../../engine/ctl/address.ts";
import { IFA_F_NOPREFIXROUTE } from "../../../engine/ipv4/in-device.ts";
import { IFA_F_NODAD } from "../../../engine/ipv6/inet6-device.ts";
import { prefixToMask } from "../../../engine/wire/address.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, SysError, UsageError } from "../../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../../command/tool.ts";
import { deviceNamed, garbage, InetReader, isCommand, parseNumberArg, SCOPES, spelledOut } from "./args.ts";
import { withNetnsNames } from "./ip-netns.ts";
import { flushOutput, type IpOptions } from "./ip-options.ts";
import {
  type AnyIfAddr,
  addressFlagNames,
  filterAddresses,
  linksOf,
  parseLinkFilter,
} from "./link-filter.ts";
import { briefHead, briefJson, linkJson, linkText, toJson } from "./link-format.ts";
import { statsJson, statsText } from "./link-stats.ts";
import { ADDRESS_USAGE } from "./usage.ts";

/** Runs `ip address` with the arguments that follow the object name. */
export function ipAddr(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
): ToolOutput | string {
  const [command = "show", ...rest] = argv;
  if (isCommand(command, "show", "list", "lst")) return showAddresses(rest, options, context);
  if (isCommand(command, "add")) return changeAddress(rest, options, context, "add");
  if (isCommand(command, "replace", "change", "chg")) return changeAddress(rest, options, context, "replace");
  if (isCommand(command, "delete")) return changeAddress(rest, options, context, "del");
  if (isCommand(command, "flush")) return flushAddresses(rest, options, context);
  if (command === "help") return { stdout: "", stderr: ADDRESS_USAGE, status: 255 };
  throw new UsageError(`Command "${command}" is unknown, try "ip address help".`, 255);
}

function flushAddresses(argv: readonly string[], options: IpOptions, { ns }: ToolContext): string {
  if (argv.length === 0) throw new UsageError("Flush requires arguments.", 1);
  const filter = parseLinkFilter(argv, ns, options.family);
  const found = linksOf(ns, filter).flatMap((dev) =>
    filterAddresses(dev, filter).map((ifa) => ({ dev, ifa })),
  );
  const lines = found.map(({ dev, ifa }) => addressLine(dev, ifa, options));
  // Deleting a primary address also removes its secondary addresses.
  for (const { dev, ifa } of found)
    if (!("label" in ifa) || addressesOf(dev).includes(ifa)) addressDel(dev, ifa.local, ifa.prefixLen);
  return flushOutput(lines, "addresses", options);
}

function showAddresses(argv: readonly string[], options: IpOptions, context: ToolContext): string {
  const filter = parseLinkFilter(argv, context.ns, options.family);
  // A `to` filter implies a family, which hides the link-layer address.
  const { family } = filter;
  // The IPv6 dump of all links has fewer attributes than a query for one (inet6_fill_ifinfo).
  const isShort = options.family === 6 && filter.dev === null;
  const shown = linksOf(context.ns, filter)
    .map((dev) => ({ dev, addresses: filterAddresses(dev, filter) }))
    // A device without addresses passes every address filter.
    .filter(
      ({ dev, addresses }) =>
        addresses.length > 0 || (family === 0 && addressesOf(dev).length + addresses6Of(dev).length === 0),
    );
  if (options.json && options.brief) {
    const rows = shown.map(({ dev, addresses }) => ({
      ...briefJson(dev, false),
      addr_info: addresses.map(prefixJson),
    }));
    return `${toJson(rows)}\n`;
  }
  if (options.json)
    return `${toJson(shown.map(({ dev, addresses }) => addrJson(dev, addresses, options, isShort)))}\n`;
  if (options.brief)
    return shown
      .map(({ dev, addresses }) => {
        const list = addresses.map((ifa) => `${prefixText(ifa)} ${metricText(ifa)}`).join("");
        return `${filter.label === null ? briefHead(dev) : ""}${list}\n`;
      })
      .join("");
  const text = (dev: NetDevice, addresses: readonly AnyIfAddr[]): string =>
    addrText(dev, addresses, { ...options, family }, filter.label === null);
  const all = shown.map(({ dev, addresses }) => text(dev, addresses)).join("");
  return withNetnsNames(
    isShort ? all.replace(/(?<= )(?:qdisc|master|group) \S+ | link-netnsid \d+/g, "") : all,
    context,
  );
}

/** Formats a device's addresses. `withLink` adds the link lines, which a label filter suppresses. */
function addrText(
  dev: NetDevice,
  addresses: readonly AnyIfAddr[],
  options: IpOptions,
  withLink: boolean,
): string {
  if (options.oneline) return addresses.map((ifa) => addressLine(dev, ifa, options)).join("");
  const lines = addresses.map((ifa) => `    ${ifaText(dev, ifa)}\n${lifetimeText(dev, ifa)}\n`);
  const stats = options.stats ? `${statsText(dev, "\n", options)}\n` : "";
  return (withLink ? linkText(dev, options, false) : "") + lines.join("") + (withLink ? stats : "");
}

/** Formats an address as a standalone record that starts with its device. */
export function addressLine(dev: NetDevice, ifa: AnyIfAddr, { oneline }: IpOptions): string {
  const nl = oneline ? "\\" : "\n";
  return `${dev.ifindex}: ${dev.name}    ${ifaText(dev, ifa)}${nl}${lifetimeText(dev, ifa)}\n`;
}

function lifetimeText(dev: NetDevice, ifa: AnyIfAddr): string {
  const lifetime = addressLife(dev, ifa);
  const text = (seconds: number) => (Number.isFinite(seconds) ? `${seconds}sec` : "forever");
  const { valid, preferred } = lifetime ?? INFINITE_LIFETIME;
  return `       valid_lft ${text(valid)} preferred_lft ${text(preferred)}`;
}

const INFINITE_LIFETIME = { valid: Number.POSITIVE_INFINITY, preferred: Number.POSITIVE_INFINITY };
const FOREVER = 0xffffffff;

const familyName = (ifa: AnyIfAddr): string => ("label" in ifa ? "inet" : "inet6");
const metricText = ({ metric }: AnyIfAddr): string => (metric === 0 ? "" : `metric ${metric} `);

/** Formats `10.0.0.1/24` or `10.0.0.1 peer 10.0.0.2/32`. */
function prefixText({ local, address, prefixLen }: AnyIfAddr): string {
  return `${formatIp(local)}${address === local ? "" : ` peer ${formatIp(address)}`}/${prefixLen}`;
}

function prefixJson({ local, address, prefixLen, metric }: AnyIfAddr): Record<string, unknown> {
  const peer = address === local ? {} : { address: formatIp(address) };
  return { local: formatIp(local), ...peer, prefixlen: prefixLen, ...(metric === 0 ? {} : { metric }) };
}

function ifaText(dev: NetDevice, ifa: AnyIfAddr): string {
  let text = `${familyName(ifa)} ${prefixText(ifa)} ${metricText(ifa)}`;
  if ("broadcast" in ifa && ifa.broadcast !== 0) text += `brd ${formatIp(ifa.broadcast)} `;
  text += `scope ${SCOPES.text(ifa.scope)} `;
  for (const flag of addressFlagNames(dev, ifa)) text += `${flag} `;
  return "label" in ifa ? text + ifa.label : text;
}

function addrJson(
  dev: NetDevice,
  addresses: readonly AnyIfAddr[],
  options: IpOptions,
  isShort: boolean,
): Record<string, unknown> {
  const info = addresses.map((ifa) => {
    const out: Record<string, unknown> = { family: familyName(ifa), ...prefixJson(ifa) };
    if ("broadcast" in ifa && ifa.broadcast !== 0) out.broadcast = formatIp(ifa.broadcast);
    out.scope = SCOPES.text(ifa.scope);
    for (const flag of addressFlagNames(dev, ifa)) out[flag] = true;
    const { valid, preferred } = addressLife(dev, ifa) ?? INFINITE_LIFETIME;
    return {
      ...out,
      ...("label" in ifa ? { label: ifa.label } : {}),
      valid_life_time: Math.min(valid, FOREVER),
      preferred_life_time: Math.min(preferred, FOREVER),
    };
  });
  const stats = options.stats ? { stats64: statsJson(dev, options.moreStats) } : {};
  const link = linkJson(dev, options, false);
  if (options.family === 6 && !options.details)
    for (const key of ["link_type", "address", "broadcast"]) delete link[key];
  if (isShort) for (const key of ["qdisc", "master", "group", "link_netnsid"]) delete link[key];
  return { ...link, addr_info: info, ...stats };
}

type Change = "add" | "replace" | "del";

function changeAddress(
  argv: readonly string[],
  options: IpOptions,
  context: ToolContext,
  change: Change,
): string {
  const reader = new InetReader(argv, context.ns, options.family);
  const request = parseRequest(reader);
  if (request.dev === "") throw new UsageError(`Not enough information: "dev" argument is required.`, 1);
  const dev = deviceNamed(context.ns, request.dev);
  const { spec } = request;
  if (reader.family === 6 && spec.local === 0) throw new SysError("EADDRNOTAVAIL");
  if (change === "del") {
    if (request.anyLength) context.printError?.(wildcardWarning(spec.local));
    const any = addressesOf(dev).find(
      ({ local, prefixLen, label }) =>
        local === spec.local &&
        (request.anyLength || prefixLen === spec.prefixLen) &&
        label === (spec.label ?? label),
    );
    if (any === undefined && spec.label !== undefined && reader.family === 4)
      throw new SysError("EADDRNOTAVAIL");
    addressDel(dev, spec.local, any?.prefixLen ?? spec.prefixLen);
  } else if (change === "replace") addressReplace(dev, spec);
  else addressAdd(dev, spec);
  return "";
}

/** The warning for `ip addr del` without a prefix length, which deletes the address whatever its length. */
const wildcardWarning = (local: number): string =>
  `Warning: Executing wildcard deletion to stay compatible with old scripts.
         Explicitly specify the prefix length (${formatIp(local)}/32) to avoid this warning.
         This special behaviour is likely to disappear in further releases,
         fix your scripts!\n`;

function parseRequest(reader: InetReader): { dev: string; spec: AddressSpec; anyLength: boolean } {
  const spec: { -readonly [K in keyof AddressSpec]: AddressSpec[K] } = { local: 0, prefixLen: 32 };
  let dev = "";
  let seen = false;
  let broadcast = "";
  let anyLength = false;
  let flags = 0;
  while (!reader.done) {
    const arg = spelledOut(reader.next(), [
      "broadcast",
      "metric",
      "priority",
      "preference",
      "valid_lft",
      "preferred_lft",
    ]);
    if (arg === "dev") dev = reader.next();
    else if (arg === "brd" || arg === "broadcast") broadcast = reader.next();
    else if (arg === "scope") spec.scope = parseScope(reader.next());
    else if (arg === "label") spec.label = reader.next();
    else if (["metric", "priority", "preference"].includes(arg))
      spec.metric = parseNumberArg(reader.next(), '"metric" value is invalid\n');
    else if (arg === "peer" || arg === "remote") {
      const { addr, prefixLen } = prefix(reader, reader.next());
      anyLength = false;
      spec.peer = addr;
      spec.prefixLen = prefixLen;
    } else if (arg === "nodad") flags |= IFA_F_NODAD;
    else if (arg === "valid_lft") {
      spec.validSec = parseLifetime(arg, reader.next());
      if (spec.validSec === 0) throw new UsageError("valid_lft is zero", 1);
    } else if (arg === "preferred_lft") spec.preferredSec = parseLifetime(arg, reader.next());
    else if (arg === "noprefixroute") flags |= IFA_F_NOPREFIXROUTE;
    else if (["home", "anycast", "optimistic", "mngtmpaddr", "autojoin"].includes(arg))
      throw new NotModelledError(`ip address ${arg}`);
    else {
      const text = arg === "local" ? reader.next() : arg;
      const { addr, prefixLen } = prefix(reader, text);
      if (seen) throw garbage("local", arg);
      seen = true;
      anyLength = spec.peer === undefined && reader.family === 4 && !text.includes("/");
      spec.local = addr;
      spec.prefixLen = prefixLen;
    }
  }
  if (!seen && dev !== "") throw new SysError("EOPNOTSUPP", dev);
  const forever = Number.POSITIVE_INFINITY;
  if ((spec.preferredSec ?? forever) > (spec.validSec ?? forever))
    throw new UsageError("preferred_lft is greater than valid_lft", 1);
  if (broadcast !== "") spec.broadcast = parseBroadcast(reader, broadcast, spec);
  if (reader.family !== 6) flags &= ~IFA_F_NODAD;
  if (flags !== 0) spec.flags = flags;
  return { dev, spec, anyLength };
}

function parseLifetime(arg: string, text: string): number {
  if (text === "forever") return Number.POSITIVE_INFINITY;
  return parseNumberArg(text, `${arg} value`);
}

function prefix(reader: InetReader, text: string): { addr: number; prefixLen: number } {
  const { addr, len } = reader.prefix(text);
  if (!/^\d|:/.test(text))
    throw new UsageError(`Error: any valid prefix is expected rather than "${text}".`, 1);
  return { addr, prefixLen: len };
}

/** Parses a broadcast address. `+` sets all host bits and `-` clears them. */
function parseBroadcast(reader: InetReader, text: string, spec: AddressSpec): number {
  if (reader.family === 6) throw new UsageError("Broadcast can be set only for IPv4 addresses", 1);
  const mask = prefixToMask(spec.prefixLen);
  if (spec.prefixLen > 30 && (text === "+" || text === "-")) return 0;
  if (text === "+") return (spec.local & mask) | ~mask;
  if (text === "-") return spec.local & mask;
  return prefix(reader, text).addr;
}

function parseScope(text: string): number {
  const isName = SCOPES.has(text) && text !== "universe";
  return isName ? SCOPES.parse(text) : parseNumberArg(text, "invalid scope value.", 255);
}
