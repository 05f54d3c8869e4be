/**
 * The HMARK target (libxt_HMARK.c, net/netfilter/xt_HMARK.c) marks packets with a symmetric hash of their
 * flow.
 */

import type { Skb } from "../../../core/skb.ts";
import { type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { hex, maskOption, numberOption } from "../../../libxtables/values.ts";
import { icmpIsError, icmpType } from "../../../wire/icmp.ts";
import { ipDaddr, ipHeaderLen, ipIsFragment, ipProtocol, ipSaddr } from "../../../wire/inet.ts";
import { IPPROTO_ICMP } from "../../../wire/ipv4.ts";
import { ctOf } from "../../conntrack/conntrack.ts";
import { protoHasPorts } from "../../conntrack/tuple.ts";
import { jhash3Words, reciprocalScale } from "../../nat/jhash.ts";
import { rejectRule } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface HmarkTarget {
  readonly name: "HMARK";
  /** The options that were given, for printing. `src` and `dst` in --hmark-tuple imply the prefix options. */
  readonly options: readonly string[];
  readonly srcMask: number;
  readonly dstMask: number;
  /** The AND mask and OR mask for the word that holds both ports or an SPI. */
  readonly portMask: number;
  readonly portSet: number;
  readonly protoMask: number;
  readonly rnd: number;
  readonly mod: number;
  readonly offset: number;
}

/** The keywords of --hmark-tuple and the option that each implies. */
const TUPLE_KEYWORDS: readonly (readonly [string, string])[] = [
  ["ct", "ct"],
  ["src", "src-prefix"],
  ["dst", "dst-prefix"],
  ["sport", "sport-mask"],
  ["dport", "dport-mask"],
  ["proto", "proto-mask"],
  ["spi", "spi-mask"],
];
const NUMBERS: Readonly<Record<string, number>> = {
  "sport-mask": 0xffff,
  "dport-mask": 0xffff,
  "spi-mask": 0xffffffff,
  sport: 0xffff,
  dport: 0xffff,
  spi: 0xffffffff,
  "proto-mask": 0xffff,
  rnd: 0xffffffff,
  mod: 0xffffffff,
  offset: 0xffffffff,
};
const MASKS = ["src-prefix", "dst-prefix", "spi-mask", "sport-mask", "dport-mask", "proto-mask"];
const HASHED = [...MASKS, "sport", "dport", "spi", "ct"];

/** The value of each option that was given, by its name without `hmark-`. */
type Values = Record<string, number>;

function parse(opt: ParsedOption): Values {
  const name = opt.name.slice("hmark-".length);
  if (name === "tuple") return tupleValues(opt.value);
  if (name.endsWith("-prefix")) return { [name]: maskOption("HMARK", opt) };
  return { [name]: numberOption("HMARK", opt, name === "mod" ? 1 : 0, NUMBERS[name]) };
}

function finish(values: Values): HmarkTarget {
  if (!("mod" in values)) parameterProblem("--hmark-mod is mandatory");
  if (!("rnd" in values)) parameterProblem("--hmark-rnd is mandatory");
  if ("spi-mask" in values && ("sport-mask" in values || "dport-mask" in values))
    parameterProblem("you cannot use --hmark-spi-mask and --hmark-?port-mask,at the same time");
  if (!HASHED.some((name) => name in values)) parameterProblem("you have to specify --hmark-tuple at least");
  const of = (name: string): number => values[name] ?? 0;
  return {
    name: "HMARK",
    options: Object.keys(values),
    srcMask: of("src-prefix"),
    dstMask: of("dst-prefix"),
    portMask: (of("sport-mask") << 16) | of("dport-mask") | of("spi-mask"),
    portSet: (of("sport") << 16) | of("dport") | of("spi"),
    protoMask: of("proto-mask"),
    rnd: of("rnd"),
    mod: of("mod"),
    offset: of("offset"),
  };
}

function tupleValues(text: string): Values {
  if (text === "" || text.endsWith(","))
    parameterProblem(
      '"--hmark-tuple" requires a list of types with no spaces, e.g. src,dst,sport,dport,proto',
    );
  const values: Values = {};
  let rest = text;
  for (const word of text.split(",")) {
    const known =
      word === "" ? undefined : TUPLE_KEYWORDS.find(([name]) => name.startsWith(word.toLowerCase()));
    if (known === undefined) parameterProblem(`Bad type "${rest}"`);
    values[known[1]] = known[1].endsWith("-prefix") ? -1 : (NUMBERS[known[1]] ?? 0);
    rest = rest.slice(word.length + 1);
  }
  return values;
}

/** Hashes both endpoints in sorted order, so that replies get the same mark. */
function markOf(spec: HmarkTarget, src: number, dst: number, ports: number, proto: number): number {
  const from = (src & spec.srcMask) >>> 0;
  const to = (dst & spec.dstMask) >>> 0;
  const hash =
    jhash3Words(Math.min(from, to), Math.max(from, to), ports, spec.rnd) ^ (proto & spec.protoMask);
  return (reciprocalScale(hash, spec.mod) + spec.offset) | 0;
}

function orderedPorts({ portMask, portSet }: HmarkTarget, ports: number): number {
  const wanted = (ports & portMask) | portSet;
  const sport = wanted >>> 16;
  const dport = wanted & 0xffff;
  return dport > sport ? (dport << 16) | sport : (sport << 16) | dport;
}

/** Marks a packet by its headers. An ICMP error is hashed by the packet that it quotes. */
function markPacket(spec: HmarkTarget, skb: Skb): void {
  const { view, tail } = skb;
  let ip = skb.data;
  const icmp = ip + ipHeaderLen(view, ip);
  if (ipProtocol(view, ip) === IPPROTO_ICMP && tail - icmp >= 8 && icmpIsError(icmpType(view, icmp))) {
    if (tail - icmp < 28) return;
    ip = icmp + 8;
  }
  const proto = ipProtocol(view, ip);
  const off = ip + ipHeaderLen(view, ip);
  const hasPorts = protoHasPorts(proto) && !ipIsFragment(view, ip) && tail - off >= 4;
  const ports = hasPorts ? orderedPorts(spec, view.getInt32(off)) : 0;
  skb.mark = markOf(spec, ipSaddr(view, ip), ipDaddr(view, ip), ports, proto);
}

function markConnection(spec: HmarkTarget, skb: Skb): void {
  const ct = ctOf(skb);
  if (ct === null) return;
  const ports = ct.proto === IPPROTO_ICMP ? 0 : orderedPorts(spec, (ct.origSport << 16) | ct.replSport);
  skb.mark = markOf(spec, ct.origSrc, ct.replSrc, ports, ct.proto);
}

const digits = (value: number, count: number): string =>
  `0x${(value >>> 0).toString(16).padStart(count, "0")}`;

/** Returns the name, value and digit count of each hexadecimal option, in print order. */
function parts(spec: HmarkTarget): readonly (readonly [string, number, number])[] {
  const { portMask, portSet } = spec;
  const all: readonly (readonly [string, number, number])[] = [
    ["sport-mask", portMask >>> 16, 4],
    ["dport-mask", portMask & 0xffff, 4],
    ["spi-mask", portMask, 8],
    ["sport", portSet >>> 16, 4],
    ["dport", portSet & 0xffff, 4],
    ["spi", portSet, 8],
    ["proto-mask", spec.protoMask, 2],
    ["rnd", spec.rnd, 8],
  ];
  return all.filter(([name]) => spec.options.includes(name));
}

export const HMARK: XtTarget<HmarkTarget, Values> = {
  name: "HMARK",
  options: [
    { name: "hmark-tuple", arg: true },
    ...["src-prefix", "dst-prefix", ...Object.keys(NUMBERS)].map((name) => ({
      name: `hmark-${name}`,
      arg: true,
      mandatory: name === "mod",
    })),
  ],
  init: () => ({}),
  parse,
  finish,
  save: (spec) => {
    const has = (name: string): boolean => spec.options.includes(name);
    return (
      (has("src-prefix") ? ` --hmark-src-prefix ${Math.clz32(~spec.srcMask)}` : "") +
      (has("dst-prefix") ? ` --hmark-dst-prefix ${Math.clz32(~spec.dstMask)}` : "") +
      parts(spec)
        .map(([name, value, count]) => ` --hmark-${name} ${digits(value, count)}`)
        .join("") +
      ` --hmark-mod ${spec.mod}` +
      (has("offset") ? ` --hmark-offset ${spec.offset}` : "") +
      (has("ct") ? " --hmark-tuple ct" : "")
    );
  },
  print: (spec) => {
    const has = (name: string): boolean => spec.options.includes(name);
    return (
      ` HMARK mod ${spec.mod} ` +
      (has("offset") ? `+ ${hex(spec.offset)} ` : "") +
      (has("ct") ? "ct, " : "") +
      (has("src-prefix") ? `src-prefix ${Math.clz32(~spec.srcMask)} ` : "") +
      (has("dst-prefix") ? `dst-prefix ${Math.clz32(~spec.dstMask)} ` : "") +
      parts(spec)
        .map(([name, value]) => `${name} ${hex(value)} `)
        .join("")
    );
  },
  check: ({ options }) => {
    if (options.includes("spi") && (options.includes("sport") || options.includes("dport")))
      rejectRule("HMARK");
  },
  run: (spec) => {
    const byConnection = spec.options.includes("ct");
    return (skb) => {
      if (byConnection) markConnection(spec, skb);
      else markPacket(spec, skb);
      return XT_CONTINUE;
    };
  },
};
