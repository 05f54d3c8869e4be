/** The device and address filter of `ip link show` and `ip addr show` (iproute2 6.1 ip/ipaddress.c). */
import type { NetDevice } from "../../../engine/core/net-device.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import { addresses6Of, addressesOf, addressLife } from "../../../engine/ctl/address.ts";
import { devLoad } from "../../../engine/ctl/module.ts";
import {
  IFA_F_NOPREFIXROUTE,
  IFA_F_PERMANENT,
  IFA_F_SECONDARY,
  type IfAddr,
} from "../../../engine/ipv4/in-device.ts";
import {
  IFA_F_DADFAILED,
  IFA_F_DEPRECATED,
  IFA_F_NODAD,
  IFA_F_TENTATIVE,
  type Inet6Addr,
} from "../../../engine/ipv6/inet6-device.ts";
import type { Cidr } from "../../../engine/wire/address.ts";
import { type IpFamily, ipInPrefix } from "../../../engine/wire/ip-address.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import { fnmatch } from "../../../util/fnmatch.ts";
import { garbage, InetReader, invarg, isCommand, parseDeviceArg, SCOPES } from "./args.ts";
import { parseGroup } from "./link-args.ts";

class LinkFilter {
  family: IpFamily | 0 = 0;
  dev: NetDevice | null = null;
  up: boolean = false;
  master: NetDevice | null = null;
  noMaster: boolean = false;
  kind: string | null = null;
  slaveKind: string | null = null;
  group: number | null = null;
  scope: number | null = null;
  label: string | null = null;
  to: Cidr | null = null;
  /** Flags that an address must have (true) or lack (false). */
  readonly flags: Map<string, boolean> = new Map();
}

export type AnyIfAddr = IfAddr | Inet6Addr;

/** The flags of addresses, in output order. `dynamic` is the absence of IFA_F_PERMANENT. */
const ADDRESS_FLAGS: ReadonlyMap<string, number> = new Map([
  ["secondary", IFA_F_SECONDARY],
  ["nodad", IFA_F_NODAD],
  ["optimistic", 0x04],
  ["dadfailed", IFA_F_DADFAILED],
  ["home", 0x10],
  ["deprecated", IFA_F_DEPRECATED],
  ["tentative", IFA_F_TENTATIVE],
  ["dynamic", IFA_F_PERMANENT],
  ["mngtmpaddr", 0x100],
  ["noprefixroute", IFA_F_NOPREFIXROUTE],
  ["autojoin", 0x400],
  ["stable-privacy", 0x800],
]);

const FLAG_FILTERS = new Map<string, readonly [string, boolean]>([
  ...[...ADDRESS_FLAGS.keys()].map((name) => [name, [name, true]] as const),
  ["temporary", ["secondary", true]],
  ["primary", ["secondary", false]],
  ["permanent", ["dynamic", false]],
]);

export function addressFlagNames(dev: NetDevice, ifa: AnyIfAddr): string[] {
  let flags = ifa.flags ^ IFA_F_PERMANENT;
  if ("label" in ifa) {
    const lifetime = addressLife(dev, ifa);
    flags = lifetime === null ? flags & ~IFA_F_PERMANENT : flags | IFA_F_PERMANENT;
    if (lifetime?.preferred === 0) flags |= IFA_F_DEPRECATED;
  }
  return [...ADDRESS_FLAGS].flatMap(([name, bit]) => ((flags & bit) === 0 ? [] : name));
}

/**
 * Parses `[dev] NAME | up | master NAME | type KIND | ...`. Throws a UsageError if a named device does not
 * exist.
 */
export function parseLinkFilter(argv: readonly string[], ns: NetNs, family: IpFamily | 0 = 0): LinkFilter {
  const filter = new LinkFilter();
  filter.family = family;
  const reader = new InetReader(argv, ns, family);
  let dev: string | null = null;
  while (!reader.done) {
    const arg = reader.next();
    if (parseFilterOption(arg, reader, filter, ns)) continue;
    const name = arg === "dev" ? reader.next() : arg;
    if (dev !== null) throw garbage("dev", name);
    dev = name;
  }
  if (dev === null) return filter;
  filter.dev = devLoad(ns, dev) ?? null;
  if (filter.dev === null) throw new UsageError(`Device "${dev}" does not exist.`, 1);
  return filter;
}

function parseFilterOption(arg: string, reader: InetReader, filter: LinkFilter, ns: NetNs): boolean {
  const flag = FLAG_FILTERS.get(arg.replace(/^-/, ""));
  if (flag !== undefined) filter.flags.set(flag[0], flag[1] !== arg.startsWith("-"));
  else if (arg === "up") filter.up = true;
  else if (arg === "nomaster") filter.noMaster = true;
  else if (arg === "master") filter.master = parseDeviceArg(ns, reader.next());
  else if (arg === "vrf") throw invarg(NO_VRF, parseDeviceArg(ns, reader.next(), NO_VRF).name);
  else if (arg === "group") filter.group = parseGroup(reader.next());
  else if (arg === "type") {
    const kind = reader.next();
    if (kind.endsWith("_slave")) filter.slaveKind = kind.slice(0, -6);
    else filter.kind = kind;
  } else if (arg === "scope") filter.scope = parseScope(reader.next());
  else if (arg === "label") filter.label = reader.next();
  else if (arg === "to") {
    const { addr, len } = reader.prefix();
    filter.family = reader.family;
    filter.to = { addr, prefixLen: len };
  } else if (isCommand(arg, "help")) throw new NotModelledError("ip show help");
  else return false;
  return true;
}

const NO_VRF = "Not a valid VRF name\n";

function parseScope(text: string): number | null {
  return text === "all" ? null : SCOPES.parse(text, 'invalid "scope"\n');
}

export function linksOf(ns: NetNs, filter: LinkFilter): NetDevice[] {
  return ns.devices().filter((dev) => {
    if (filter.dev !== null && dev !== filter.dev) return false;
    if (filter.up && !dev.isUp) return false;
    if (filter.master !== null && dev.master !== filter.master) return false;
    if (filter.noMaster && dev.master !== null) return false;
    if (filter.group !== null && dev.group !== filter.group) return false;
    if (filter.slaveKind !== null && dev.master?.ops.kind !== filter.slaveKind) return false;
    return filter.kind === null || dev.ops.kind === filter.kind;
  });
}

export function filterAddresses(dev: NetDevice, filter: LinkFilter): AnyIfAddr[] {
  const all = [
    ...(filter.family === 6 ? [] : addressesOf(dev)),
    ...(filter.family === 4 ? [] : addresses6Of(dev)),
  ];
  return all.filter((ifa) => {
    if (filter.scope !== null && ifa.scope !== filter.scope) return false;
    if (filter.label !== null && !fnmatch(filter.label, "label" in ifa ? ifa.label : dev.name)) return false;
    const actual = addressFlagNames(dev, ifa);
    for (const [flag, wanted] of filter.flags) if (actual.includes(flag) !== wanted) return false;
    return filter.to === null || ipInPrefix(ifa.local, filter.to.addr, filter.to.prefixLen);
  });
}
