/** The conntrack match (libxt_conntrack.c, net/netfilter/xt_conntrack.c). */

import { rec } from "../../../core/flow-cache/recorder.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import { IP_CT_ESTABLISHED_REPLY, type Skb } from "../../../core/skb.ts";
import {
  ANY_IP6,
  host6MaskOption,
  host6Name,
  type Ip6Net,
  ip6NetHandles,
} from "../../../libxtables/ip6-hosts.ts";
import { protocolNumber } from "../../../libxtables/names.ts";
import { badValue, type ParsedOption, parameterProblem, withOptionBit } from "../../../libxtables/options.ts";
import {
  bitList,
  bitNames,
  hostMaskOption,
  hostName,
  numberRangeOption,
  portRangeOption,
} from "../../../libxtables/values.ts";
import { SEC } from "../../../sim/sim.ts";
import { ipMaskedEqual } from "../../address-mask.ts";
import { type Conn, IPS_ASSURED, IPS_DST_NAT, IPS_SRC_NAT } from "../../conntrack/conn.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { HOLDS_CONNTRACK } from "../../conntrack/holds.ts";
import { CT_STATE_DNAT, CT_STATE_NAMES, CT_STATE_SNAT, stateBit, stateLookupOrder } from "../ct-states.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not, type Range, rangeText } from "../packet.ts";

/** `flags` and `invert` hold XT_CONNTRACK_* bits. */
export interface ConntrackMatch {
  readonly name: "conntrack";
  readonly flags: number;
  readonly invert: number;
  readonly states: number;
  readonly status: number;
  readonly proto: number;
  /** Address and mask of origsrc, origdst, replsrc and repldst. */
  readonly addrs: readonly (readonly [number, number])[];
  /** The four addresses of an ip6tables rule, or null. */
  readonly addrs6: readonly Ip6Net[] | null;
  /** Port ranges of origsrc, origdst, replsrc and repldst. */
  readonly ports: readonly Range[];
  /** Remaining lifetime in seconds. */
  readonly expires: Range;
}

export const XT_CONNTRACK_STATE = 0x01;
const XT_CONNTRACK_PROTO = 0x02;
const XT_CONNTRACK_STATUS = 0x40;
const XT_CONNTRACK_EXPIRES = 0x80;
const XT_CONNTRACK_DIRECTION = 0x1000;

/** Option names and flag bits, in the order of `addrs` and `ports`. */
const ADDR_OPTIONS: readonly (readonly [string, number])[] = [
  ["ctorigsrc", 0x04],
  ["ctorigdst", 0x08],
  ["ctreplsrc", 0x10],
  ["ctrepldst", 0x20],
];
const PORT_OPTIONS: readonly (readonly [string, number])[] = [
  ["ctorigsrcport", 0x100],
  ["ctorigdstport", 0x200],
  ["ctreplsrcport", 0x400],
  ["ctrepldstport", 0x800],
];
/** The flags of all address, port and protocol options. */
const TUPLE_BITS = 0xf3c | XT_CONNTRACK_PROTO;

/** IPS_* bits. */
const STATUS_NAMES: ReadonlyMap<string, number> = new Map([
  ["EXPECTED", 1],
  ["SEEN_REPLY", 2],
  ["ASSURED", 4],
  ["CONFIRMED", 8],
]);
const STATUS_LOOKUP: ReadonlyMap<string, number> = new Map([["NONE", 0], ...STATUS_NAMES]);
const STATE_LOOKUP = stateLookupOrder(CT_STATE_NAMES);

const NO_PAIRS: readonly Range[] = [
  [0, 0],
  [0, 0],
  [0, 0],
  [0, 0],
];

function replaceAt<T>(list: readonly T[], index: number, value: T): T[] {
  return list.map((old, i) => (i === index ? value : old));
}

/** Parses one option and returns its flag bit and fields. */
function operandOf(spec: ConntrackMatch, opt: ParsedOption): [number, Partial<ConntrackMatch>] {
  const { name, value } = opt;
  const addr = ADDR_OPTIONS.findIndex((entry) => entry[0] === name);
  if (addr >= 0)
    return [
      ADDR_OPTIONS[addr][1],
      spec.addrs6 === null
        ? { addrs: replaceAt(spec.addrs, addr, hostMaskOption("conntrack", opt)) }
        : { addrs6: replaceAt(spec.addrs6, addr, host6MaskOption("conntrack", opt)) },
    ];
  const port = PORT_OPTIONS.findIndex((entry) => entry[0] === name);
  if (port >= 0)
    return [PORT_OPTIONS[port][1], { ports: replaceAt(spec.ports, port, portRangeOption("conntrack", opt)) }];
  if (name === "ctstate")
    return [
      XT_CONNTRACK_STATE,
      { states: bitList(value, STATE_LOOKUP, (rest) => parameterProblem(`Bad ctstate "${rest}"`)) },
    ];
  if (name === "ctproto") return [XT_CONNTRACK_PROTO, { proto: protocolOption(opt, spec.invert) }];
  if (name === "ctstatus")
    return [
      XT_CONNTRACK_STATUS,
      { status: bitList(value, STATUS_LOOKUP, (rest) => parameterProblem(`Bad ctstatus "${rest}"`)) },
    ];
  if (name === "ctexpire")
    return [XT_CONNTRACK_EXPIRES, { expires: numberRangeOption("conntrack", opt, 0xffffffff) }];
  const word = value.toUpperCase();
  if (word !== "ORIGINAL" && word !== "REPLY") badValue("conntrack", "ctdir", value);
  return [XT_CONNTRACK_DIRECTION, {}];
}

/**
 * Parses --ctproto. Protocol 0 is rejected only after `! --ctstatus`, because iptables tests XT_INV_PROTO,
 * which is that option's bit.
 */
function protocolOption({ value }: ParsedOption, inverted: number): number {
  const proto = protocolNumber(value);
  if (proto === null) parameterProblem(`unknown protocol "${value}" specified`);
  if (proto === 0 && (inverted & XT_CONNTRACK_STATUS) !== 0)
    parameterProblem("conntrack: rule would never match protocol");
  return proto;
}

/** Formats address `i` with its mask. */
function hostText({ addrs, addrs6 }: ConntrackMatch, i: number, numeric: boolean): string {
  if (addrs6 !== null) return host6Name(addrs6[i], numeric);
  const [addr, mask] = addrs[i];
  return !numeric && addr === 0 ? "anywhere" : hostName(addr, mask, numeric);
}

/** Formats the options. `prefix` is `--` for iptables-save and empty for `iptables -L`. */
function formatOptions(match: ConntrackMatch, prefix: string, numeric: boolean): string {
  const option = (bit: number, name: string, value: () => string): string =>
    (match.flags & bit) === 0 ? "" : `${not((match.invert & bit) !== 0)} ${prefix}${name} ${value()}`;
  const direction = (match.invert & XT_CONNTRACK_DIRECTION) !== 0 ? "REPLY" : "ORIGINAL";
  return [
    option(XT_CONNTRACK_STATE, "ctstate", () => bitNames(match.states, CT_STATE_NAMES)),
    option(XT_CONNTRACK_PROTO, "ctproto", () => String(match.proto)),
    ...ADDR_OPTIONS.map(([name, bit], i) => option(bit, name, () => hostText(match, i, numeric))),
    ...PORT_OPTIONS.map(([name, bit], i) => option(bit, name, () => rangeText(match.ports[i]))),
    option(XT_CONNTRACK_STATUS, "ctstatus", () =>
      match.status === 0 ? "NONE" : bitNames(match.status, STATUS_NAMES),
    ),
    option(XT_CONNTRACK_EXPIRES, "ctexpire", () => rangeText(match.expires)),
    (match.flags & XT_CONNTRACK_DIRECTION) === 0 ? "" : ` ${prefix}ctdir ${direction}`,
  ].join("");
}

function matches(spec: ConntrackMatch, ns: NetNs, skb: Skb): boolean {
  const { flags, invert } = spec;
  const ct = ctOf(skb);
  if ((flags & XT_CONNTRACK_STATE) !== 0) {
    let state = stateBit(skb, ct);
    if (ct !== null && (ct.status & IPS_SRC_NAT) !== 0) state |= CT_STATE_SNAT;
    if (ct !== null && (ct.status & IPS_DST_NAT) !== 0) state |= CT_STATE_DNAT;
    if (((spec.states & state) !== 0) === ((invert & XT_CONNTRACK_STATE) !== 0)) return false;
  }
  if (ct === null) return (flags & XT_CONNTRACK_STATE) !== 0;
  if (flags === XT_CONNTRACK_STATE) return true;
  if ((flags & XT_CONNTRACK_DIRECTION) !== 0) {
    const original = skb.ctInfo < IP_CT_ESTABLISHED_REPLY;
    if (original === ((invert & XT_CONNTRACK_DIRECTION) !== 0)) return false;
  }
  return ((flags & TUPLE_BITS) === 0 || tupleMatches(spec, ct)) && statusMatches(spec, ns, ct);
}

function tupleMatches(spec: ConntrackMatch, ct: Conn): boolean {
  const { flags, invert, proto } = spec;
  if ((flags & XT_CONNTRACK_PROTO) !== 0 && (ct.proto === proto) === ((invert & XT_CONNTRACK_PROTO) !== 0))
    return false;
  return (
    addrMatches(spec, 0, ct.origSrc) &&
    addrMatches(spec, 1, ct.origDst) &&
    addrMatches(spec, 2, ct.replSrc) &&
    addrMatches(spec, 3, ct.replDst) &&
    portMatches(spec, 0, ct.origSport) &&
    portMatches(spec, 1, ct.origDport) &&
    portMatches(spec, 2, ct.replSport) &&
    portMatches(spec, 3, ct.replDport)
  );
}

/**
 * Returns the tuple fields that a match compares. `index` counts origsrc, origdst, replsrc and repldst. An address
 * has its mask, and a port its range.
 */
export function comparedTupleFields(spec: ConntrackMatch) {
  const { flags, ports } = spec;
  const given = (options: typeof ADDR_OPTIONS, operands: readonly Range[]) =>
    options.flatMap(([option, bit], index) =>
      (flags & bit) === 0
        ? []
        : [{ index, option, operand: operands[index], isInverted: (spec.invert & bit) !== 0 }],
    );
  return { addresses: given(ADDR_OPTIONS, addressesOf(spec)), ports: given(PORT_OPTIONS, ports) };
}

const addressesOf = ({ addrs, addrs6 }: ConntrackMatch): readonly Range[] =>
  addrs6?.map(ip6NetHandles) ?? addrs;

function addrMatches({ flags, invert, addrs }: ConntrackMatch, i: number, addr: number): boolean {
  const bit = ADDR_OPTIONS[i][1];
  return (flags & bit) === 0 || ipMaskedEqual(addr, addrs[i][0], addrs[i][1]) !== ((invert & bit) !== 0);
}

function portMatches({ flags, invert, ports }: ConntrackMatch, i: number, port: number): boolean {
  const bit = PORT_OPTIONS[i][1];
  return (flags & bit) === 0 || (port >= ports[i][0] && port <= ports[i][1]) !== ((invert & bit) !== 0);
}

function statusMatches({ flags, invert, status, expires }: ConntrackMatch, ns: NetNs, ct: Conn): boolean {
  if (
    (flags & XT_CONNTRACK_STATUS) !== 0 &&
    ((status & ct.status) !== 0) === ((invert & XT_CONNTRACK_STATUS) !== 0)
  )
    return false;
  if ((flags & XT_CONNTRACK_EXPIRES) === 0) return true;
  if (rec !== null) rec.abort("a match on conntrack expiry");
  // An unconfirmed connection has no absolute expiry time yet and reads as expired.
  const left = ct.isConfirmed ? Math.floor((ct.timeoutNs - ns.kernel.sim.now) / SEC) : 0;
  return (left >= expires[0] && left <= expires[1]) !== ((invert & XT_CONNTRACK_EXPIRES) !== 0);
}

export const CONNTRACK: XtMatch<ConntrackMatch> = {
  name: "conntrack",
  family: "both",
  options: [
    "ctstate",
    "ctproto",
    ...ADDR_OPTIONS.map((entry) => entry[0]),
    "ctstatus",
    "ctexpire",
    ...PORT_OPTIONS.map((entry) => entry[0]),
    "ctdir",
  ].map((name) => ({ name, arg: true, invert: name !== "ctdir" })),
  noOptionError: "conntrack: At least one option is required",
  init: (family) => ({
    name: "conntrack",
    flags: 0,
    invert: 0,
    states: 0,
    status: 0,
    proto: 0,
    addrs: NO_PAIRS,
    addrs6: family === "ip" ? null : Array(4).fill(ANY_IP6),
    ports: NO_PAIRS,
    expires: [0, 0],
  }),
  parse: (opt, spec) => {
    const [bit, change] = operandOf(spec, opt);
    // As in the kernel, REPLY is stored as inverted ORIGINAL.
    const inverted = opt.invert || (bit === XT_CONNTRACK_DIRECTION && opt.value.toUpperCase() === "REPLY");
    return { ...change, ...withOptionBit(spec, bit, inverted) };
  },
  pure: true,
  cacheable: true,
  sharedReads: (spec) =>
    (spec.status & IPS_ASSURED) === 0 && comparedTupleFields(spec).ports.length === 0 ? {} : undefined,
  reads: () => "tuple",
  save: (spec) => formatOptions(spec, "--", true),
  print: (spec, numeric) => formatOptions(spec, "", numeric),
  holds: () => HOLDS_CONNTRACK,
  run: (spec) => {
    const resolved = { ...spec, addrs: addressesOf(spec) };
    return (skb, ns) => matchIf(matches(resolved, ns, skb));
  },
};
