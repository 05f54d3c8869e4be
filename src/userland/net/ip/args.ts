/**
 * Argument parsing for `ip`: abbreviated keywords, addresses, devices and symbolic names (iproute2
 * lib/utils.c, lib/rt_names.c).
 */

import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import { parseNumber } from "../../../engine/libxtables/names.ts";
import { maskToPrefix } from "../../../engine/wire/address.ts";
import { type IpAddr, type IpFamily, parseIp6, parseIpPrefix } from "../../../engine/wire/ip-address.ts";
import { requireIp6 } from "../../../host/ipv6.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";

/** Reports whether `arg` is one of `commands` or an abbreviation of one. */
export function isCommand(arg: string, ...commands: readonly string[]): boolean {
  return arg !== "" && commands.some((command) => command.startsWith(arg));
}

/** Returns the first of `keywords` that `arg` abbreviates, or else `arg`. */
export function spelledOut(arg: string, keywords: readonly string[]): string {
  return keywords.find((keyword) => isCommand(arg, keyword)) ?? arg;
}

/** Reads command-line arguments in order. */
export class ArgReader {
  private readonly argv: readonly string[];
  /** The index of the next argument. */
  at = 0;

  constructor(argv: readonly string[]) {
    this.argv = argv;
  }

  get done(): boolean {
    return this.at >= this.argv.length;
  }

  /** Returns the next argument without consuming it, or "" at the end. */
  peek(): string {
    return this.argv[this.at] ?? "";
  }

  /** Consumes and returns the remaining arguments. */
  rest(): string[] {
    const rest = this.argv.slice(this.at);
    this.at = this.argv.length;
    return rest;
  }

  /** Consumes the next argument. Throws a UsageError if there is none. */
  next(): string {
    if (this.done) throw new UsageError('Command line is not complete. Try option "help"', 255);
    return this.argv[this.at++];
  }

  /** Consumes the next argument if it is `word`, and reports whether it was. */
  take(word: string): boolean {
    if (this.peek() !== word) return false;
    this.at++;
    return true;
  }
}

/** Looks up a device by name, ignoring an alias suffix such as `:1` (if_nametoindex, dev_ioctl). */
export function deviceNamed(ns: NetNs, name: string): NetDevice {
  const dev = devLoad(ns, name.replace(/:.*$/, ""));
  if (dev === undefined) throw new UsageError(`Cannot find device "${name}"`, 1);
  return dev;
}

export interface Prefix {
  readonly addr: number;
  readonly len: number;
}

const WILDCARDS = ["default", "any", "all"];
const IPV6 = /^[0-9a-f]*:[0-9a-f:.]*(?:\/\d+)?$/i;

/** Parses an address like iproute2, which pads missing bytes with zeros. Returns null if it is invalid. */
function looseIp4(text: string): number | null {
  const parts = text.split(".").map((part) => parseNumber(part) ?? 256);
  if (parts.length > 4 || parts.some((part) => part > 255)) return null;
  const bytes = [...parts, 0, 0, 0];
  return (bytes[0] << 24) | (bytes[1] << 16) | (bytes[2] << 8) | bytes[3];
}

/** Parses an IPv4 address or throws iproute2's error. */
export function parseIp4Arg(text: string): number {
  const addr = looseIp4(text);
  if (text === "inet6") throw new NotModelledError("an IPv6 next hop");
  if (IPV6.test(text)) throw new NotModelledError(`the IPv6 address ${text}`);
  if (addr === null) throw new UsageError(`Error: inet address is expected rather than "${text}".`, 1);
  return addr;
}

function netmaskLength(text: string): number | null {
  const mask = looseIp4(text);
  return mask !== null && maskToPrefix(mask) >= 0 ? maskToPrefix(mask) : null;
}

/** Parses a prefix such as `10.0.0.0/8`, `10.0.0.1`, `default` or `any`. */
export function parsePrefixArg(text: string, kind = "any valid"): Prefix {
  if (WILDCARDS.includes(text)) return { addr: 0, len: 0 };
  if (IPV6.test(text)) throw new NotModelledError(`the IPv6 prefix ${text}`);
  const [host, suffix, ...rest] = text.split("/");
  const addr = looseIp4(host);
  const len = suffix === undefined ? 32 : (parseNumber(suffix) ?? netmaskLength(suffix));
  const valid = addr !== null && rest.length === 0 && len !== null && len <= 32;
  if (!valid) throw new UsageError(`Error: ${kind} prefix is expected rather than "${text}".`, 1);
  return { addr, len };
}

/** Parses a prefix after `ip -6`. */
export function parsePrefix6Arg(text: string, kind = "inet6"): Prefix {
  const prefix = parseIpPrefix(WILDCARDS.includes(text) ? "::/0" : text);
  if (prefix?.family !== 6)
    throw new UsageError(`Error: ${kind} prefix is expected rather than "${text}".`, 1);
  return { addr: prefix.addr, len: prefix.prefixLen };
}

/** Returns the families that a listing covers. 0 selects all that the namespace has. */
export function familiesOf(ns: NetNs, family: IpFamily | 0): IpFamily[] {
  const present: IpFamily[] = ns.ipv6 === null ? [4] : [4, 6];
  return present.filter((one) => family === 0 || one === family);
}

/** Reads arguments whose addresses share a family: that of `-4` or `-6`, or else that of the first address. */
export class InetReader extends ArgReader {
  readonly ns: NetNs;
  family: IpFamily | 0;

  constructor(argv: readonly string[], ns: NetNs, family: IpFamily | 0) {
    super(argv);
    this.ns = ns;
    this.family = family;
  }

  prefix(text = this.next()): Prefix {
    if (WILDCARDS.includes(text)) return { addr: 0, len: 0 };
    const kind = { 0: "any valid", 4: "inet", 6: "inet6" }[this.family];
    return this.settleFamily(text, "prefix") === 6 ? parsePrefix6Arg(text, kind) : parsePrefixArg(text, kind);
  }

  address(text = this.next()): IpAddr {
    const kind = this.family === 6 ? "inet6" : "any valid";
    if (this.settleFamily(text, "address") === 4) return parseIp4Arg(text);
    const addr = parseIp6(text);
    if (addr === null) throw new UsageError(`Error: ${kind} address is expected rather than "${text}".`, 1);
    return addr;
  }

  /** Parses the address of a neighbour. The engine would take `::` for 0.0.0.0. */
  neighbour(text: string): IpAddr {
    const addr = this.address(text);
    if (addr === 0 && this.family === 6) throw new NotModelledError("the neighbour ::");
    return addr;
  }

  /** Reads `[FAMILY] ADDRESS` after `via`. */
  gateway(): IpAddr {
    if (this.peek() === "inet" || (this.peek() === "inet6" && this.family !== 4)) this.next();
    return this.address();
  }

  private settleFamily(text: string, what: string): IpFamily {
    const is6 = IPV6.test(text);
    if (is6) requireIp6(this.ns, `the IPv6 ${what} ${text}`);
    if (is6 && this.family === 4)
      throw new UsageError(`Error: inet ${what} is expected rather than "${text}".`, 1);
    this.family ||= is6 ? 6 : 4;
    return this.family;
  }
}

/**
 * Returns iproute2's error for an invalid argument. If `what` ends in a newline, an empty line follows the
 * message.
 */
export function invarg(what: string, text: string): UsageError {
  return new UsageError(`Error: argument "${text}" is wrong: ${what}\n`, 255);
}

/** Returns iproute2's error for a second value of `key`. */
export function garbage(key: string, text: string): UsageError {
  return new UsageError(`Error: either "${key}" is duplicate, or "${text}" is a garbage.`, 255);
}

/** Parses a decimal, octal or hexadecimal number up to `max`. `what` is the error text for an invalid one. */
export function parseNumberArg(text: string, what: string, max = 0xffff_ffff): number {
  const number = parseNumber(text);
  if (number === null || number > max) throw invarg(what, text);
  return number;
}

/** Returns the device that is the value of an option. `what` describes the error if there is none. */
export function parseDeviceArg(ns: NetNs, name: string, what = "Device does not exist\n"): NetDevice {
  const dev = devLoad(ns, name);
  if (dev === undefined) throw invarg(what, name);
  return dev;
}

/** Parses a TOS byte: hexadecimal even without `0x`, or a name from /etc/iproute2/rt_dsfield (rtnl_dsfield_a2n). */
export function parseTosArg(text: string, what: string): number {
  if (text === "default") return 0;
  if (text === "EF") return 0xb8;
  const [, selector, afClass, dropPrecedence = 0] = /^(?:CS([1-7])|AF([1-4])([1-3]))$/.exec(text) ?? [];
  const named = selector ?? afClass;
  if (named !== undefined) return (Number(named) << 5) | (Number(dropPrecedence) << 3);
  if (!/^(?:0x)?0*[0-9a-f]{1,2}$/i.test(text)) throw invarg(what, text);
  return Number.parseInt(text, 16);
}

/** A two-way mapping between numbers and their symbolic names. */
export class NameTable {
  private readonly byNumber: ReadonlyMap<number, string>;
  private readonly byName: ReadonlyMap<string, number>;
  private readonly what: string;

  /** Of several entries with the same name or number, the last one applies. */
  constructor(
    what: string,
    names: Record<string, number>,
    more: readonly (readonly [string, number])[] = [],
  ) {
    this.what = what;
    const entries = [...Object.entries(names), ...more];
    this.byName = new Map(entries);
    this.byNumber = new Map(entries.map(([name, number]) => [number, name]));
  }

  text(number: number): string {
    return this.byNumber.get(number) ?? String(number);
  }

  parse(arg: string, what = this.what): number {
    return this.byName.get(arg) ?? parseNumberArg(arg, what);
  }

  has(arg: string): boolean {
    return this.byName.has(arg);
  }
}

export const SCOPES = new NameTable('invalid "scope" value\n', {
  universe: 0,
  global: 0,
  site: 200,
  link: 253,
  host: 254,
  nowhere: 255,
});

export const PROTOCOLS = new NameTable('"protocol" value is invalid\n', {
  unspec: 0,
  redirect: 1,
  kernel: 2,
  boot: 3,
  static: 4,
  gated: 8,
  ra: 9,
  mrt: 10,
  zebra: 11,
  bird: 12,
  dnrouted: 13,
  xorp: 14,
  ntk: 15,
  dhcp: 16,
  keepalived: 18,
  babel: 42,
  openr: 99,
  bgp: 186,
  isis: 187,
  ospf: 188,
  rip: 189,
  eigrp: 192,
});

export const ROUTE_TYPES = new NameTable("invalid type", {
  unicast: 1,
  local: 2,
  broadcast: 3,
  anycast: 4,
  multicast: 5,
  blackhole: 6,
  unreachable: 7,
  prohibit: 8,
  throw: 9,
});
