/**
 * The addrtype match (libxt_addrtype.c, net/netfilter/xt_addrtype.c) tests an address's type in the routing
 * tables.
 */

import { RTN_ANYCAST, RTN_MULTICAST, RTN_UNICAST, RTN_UNREACHABLE, RTN_UNSPEC } from "../../../core/dst.ts";
import type { NetDevice } from "../../../core/net-device.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { inetAddrType, inetDevAddrType } from "../../../ipv4/route/route.ts";
import { ipv6Of } from "../../../ipv6/ipv6-net.ts";
import { ip6AddrType, ip6IsAnycast, ip6RouteOutput } from "../../../ipv6/route.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { bitList } from "../../../libxtables/values.ts";
import { ipDaddr, ipSaddr, isIp6Header } from "../../../wire/inet.ts";
import { type IpAddr, ipIsMulticast } from "../../../wire/ip-address.ts";
import { forbidHooks, IN, OUT, POST, PRE, rejectRule } from "../checks.ts";
import { MATCH_NO, matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface AddrtypeMatch {
  readonly name: "addrtype";
  /** A bit mask indexed by RTN_*, or 0 to match any type. */
  readonly source: number;
  readonly dest: number;
  readonly invertSource: boolean;
  readonly invertDest: boolean;
  readonly limitIfaceIn: boolean;
  readonly limitIfaceOut: boolean;
}

/** Route type names, indexed by RTN_*. */
const NAMES: readonly string[] = [
  "UNSPEC",
  "UNICAST",
  "LOCAL",
  "BROADCAST",
  "ANYCAST",
  "MULTICAST",
  "BLACKHOLE",
  "UNREACHABLE",
  "PROHIBIT",
  "THROW",
  "NAT",
  "XRESOLVE",
];

const BITS: ReadonlyMap<string, number> = new Map(NAMES.map((name, type) => [name, 1 << type]));

/** The types that xt_addrtype.c rejects for IPv6: BROADCAST, BLACKHOLE, and PROHIBIT and above. */
const NOT_IP6 = 0xf48;
const LIMITATION = "xt_addrtype: input interface limitation not valid in";

function types(text: string): number {
  return bitList(text, BITS, (rest, last) =>
    parameterProblem(last ? `addrtype: bad type "${rest}"` : `addrtype: bad type \`${rest}'`),
  );
}

function typesText(bits: number): string {
  return NAMES.filter((_, type) => (bits & (1 << type)) !== 0).join(",");
}

/** The types that follow from an IPv6 address itself. The others need a route lookup. */
const INHERENT = (1 << RTN_UNSPEC) | (1 << RTN_UNICAST) | (1 << RTN_MULTICAST);

/** An IPv6 address must have all inherent types of the list, and one of the others. A local one is also UNICAST. */
function hasType6(ns: NetNs, dev: NetDevice | null, addr: IpAddr, wanted: number): boolean {
  const own = addr === 0 ? RTN_UNSPEC : ipIsMulticast(addr) ? RTN_MULTICAST : RTN_UNICAST;
  if ((wanted & INHERENT & ~(1 << own)) !== 0) return false;
  if ((wanted & ~INHERENT) === 0) return true;
  const dst = ip6RouteOutput(ns, ipv6Of(ns).fl.initOutput(addr, 0, dev?.ifindex ?? 0, 0, 0));
  const type =
    dst === null ? RTN_UNREACHABLE : ip6IsAnycast(ns, addr) ? RTN_ANYCAST : ip6AddrType(ns, dev, addr);
  return (wanted & ~INHERENT & (1 << type)) !== 0;
}

function hasType(ns: NetNs, dev: NetDevice | null, addr: IpAddr, wanted: number): boolean {
  return (wanted & (1 << (dev === null ? inetAddrType(ns, addr) : inetDevAddrType(ns, dev, addr)))) !== 0;
}

export const ADDRTYPE: XtMatch<AddrtypeMatch> = {
  name: "addrtype",
  family: "both",
  options: [
    { name: "src-type", arg: true, invert: true },
    { name: "dst-type", arg: true, invert: true },
    { name: "limit-iface-in", arg: false, excludes: ["limit-iface-out"] },
    { name: "limit-iface-out", arg: false, excludes: ["limit-iface-in"] },
  ],
  init: () => ({
    name: "addrtype",
    source: 0,
    dest: 0,
    invertSource: false,
    invertDest: false,
    limitIfaceIn: false,
    limitIfaceOut: false,
  }),
  parse: ({ name, value, invert }) => {
    if (name === "src-type") return { source: types(value), invertSource: invert };
    if (name === "dst-type") return { dest: types(value), invertDest: invert };
    return name === "limit-iface-in" ? { limitIfaceIn: true } : { limitIfaceOut: true };
  },
  finish: (spec) =>
    (spec.source | spec.dest) === 0
      ? parameterProblem("addrtype: you must specify --src-type or --dst-type")
      : spec,
  pure: true,
  cacheable: true,
  sharedReads: pathOnly,
  reads: () => "path",
  save: (spec) =>
    (spec.source === 0 ? "" : `${not(spec.invertSource)} --src-type ${typesText(spec.source)}`) +
    (spec.dest === 0 ? "" : `${not(spec.invertDest)} --dst-type ${typesText(spec.dest)}`) +
    (spec.limitIfaceIn ? " --limit-iface-in" : "") +
    (spec.limitIfaceOut ? " --limit-iface-out" : ""),
  print: (spec) => {
    const side = (name: string, bits: number, invert: boolean): string =>
      bits === 0 ? "" : ` ${name}-type ${invert ? "!" : ""}${typesText(bits)}`;
    const limit = (spec.limitIfaceIn ? " limit-in" : "") + (spec.limitIfaceOut ? " limit-out" : "");
    const sides = side("src", spec.source, spec.invertSource) + side("dst", spec.dest, spec.invertDest);
    return ` ADDRTYPE match${sides}${limit}`;
  },
  check: ({ source, dest, limitIfaceIn, limitIfaceOut }, ctx) => {
    if (ctx.spec.ip.hosts6 !== null && ((source | dest) & NOT_IP6) !== 0) rejectRule("addrtype");
    if (limitIfaceOut)
      forbidHooks(ctx, PRE | IN, "addrtype", `${LIMITATION.replace("input", "output")} PREROUTING and INPUT`);
    if (limitIfaceIn) forbidHooks(ctx, POST | OUT, "addrtype", `${LIMITATION} POSTROUTING and OUTPUT`);
  },
  run:
    ({ source, dest, invertSource, invertDest, limitIfaceIn, limitIfaceOut }) =>
    ({ view, data }, ns, inDev, outDev) => {
      const dev = limitIfaceIn ? inDev : limitIfaceOut ? outDev : null;
      const has = isIp6Header(view, data) ? hasType6 : hasType;
      if (source !== 0 && has(ns, dev, ipSaddr(view, data), source) === invertSource) return MATCH_NO;
      return matchIf(dest === 0 || has(ns, dev, ipDaddr(view, data), dest) !== invertDest);
    },
};
