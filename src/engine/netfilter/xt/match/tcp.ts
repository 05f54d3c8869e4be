/** The tcp match (libxt_tcp.c, net/netfilter/xt_tcpudp.c). */

import { rec } from "../../../core/flow-cache/recorder.ts";
import type { Skb } from "../../../core/skb.ts";
import { parseNumber } from "../../../libxtables/names.ts";
import { type ParsedOption, parameterProblem, type SeenOptions } from "../../../libxtables/options.ts";
import { bitNames } from "../../../libxtables/values.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { TCP_PSH, tcpDoff, tcpDport, tcpFlags, tcpSport } from "../../../wire/tcp.ts";
import { requireProtocol } from "../checks.ts";
import { MATCH_HOTDROP, MATCH_NO, MATCH_YES, type MatchResult, type XtMatch } from "../extension.ts";
import { ANY_PORT, fragmentOffset, not, type Range, transportOffset } from "../packet.ts";
import {
  INV_DPORT,
  INV_SPORT,
  PORT_OPTIONS,
  parsePortRange,
  portInRange,
  printPorts,
  savePorts,
} from "../ports.ts";
import { findTcpOption } from "../tcp-option.ts";

export interface TcpMatch {
  readonly name: "tcp";
  readonly sports: Range;
  readonly dports: Range;
  /** TCP option kind, or 0 for none. */
  readonly option: number;
  readonly flagMask: number;
  readonly flagCmp: number;
  /** XT_TCP_INV_*: {@link INV_SPORT}, {@link INV_DPORT}, {@link INV_FLAGS}, {@link INV_OPTION}. */
  readonly invert: number;
}

export const INV_FLAGS = 4;
const INV_OPTION = 8;

const FLAG_NAMES: ReadonlyMap<string, number> = new Map([
  ["FIN", 0x01],
  ["SYN", 0x02],
  ["RST", 0x04],
  ["PSH", 0x08],
  ["ACK", 0x10],
  ["URG", 0x20],
]);

function flagBits(text: string): number {
  let bits = 0;
  for (const word of text.split(",").filter((part) => part !== "")) {
    const name = word.toUpperCase();
    const bit = name === "ALL" ? 0x3f : name === "NONE" ? 0 : FLAG_NAMES.get(name);
    if (bit === undefined) parameterProblem(`Unknown TCP flag \`${word}'`);
    bits |= bit;
  }
  return bits;
}

function parse(opt: ParsedOption, { invert }: TcpMatch, seen: SeenOptions): Partial<TcpMatch> {
  const { name, value } = opt;
  const inverted = (bit: number): number => invert | (opt.invert ? bit : 0);
  if (name === "syn" || name === "tcp-flags") {
    if (seen.has("syn") || seen.has("tcp-flags"))
      parameterProblem("Only one of `--syn' or `--tcp-flags'  allowed");
    return { ...flagOperands(opt), invert: inverted(INV_FLAGS) };
  }
  if (seen.has(name)) parameterProblem(`Only one \`--${name}' allowed`);
  if (name === "source-port") return { sports: parsePortRange(value, "tcp"), invert: inverted(INV_SPORT) };
  if (name === "destination-port")
    return { dports: parsePortRange(value, "tcp"), invert: inverted(INV_DPORT) };
  return { option: optionNumber(value), invert: inverted(INV_OPTION) };
}

function optionNumber(text: string): number {
  const value = parseNumber(text);
  if (value === null || value < 1 || value > 255) parameterProblem(`Bad TCP option "${text}"`);
  return value;
}

function flagOperands(opt: ParsedOption): { flagMask: number; flagCmp: number } {
  if (opt.name === "syn") return { flagMask: 0x17, flagCmp: 0x02 };
  const compare = opt.nextArg();
  if (compare === null) parameterProblem("--tcp-flags requires two args.");
  return { flagMask: flagBits(opt.value), flagCmp: flagBits(compare) };
}

/** Formats flags as `SYN,ACK`, or as NONE. */
function flagText(bits: number): string {
  return bits === 0 ? "NONE" : bitNames(bits, FLAG_NAMES);
}

function matches(spec: TcpMatch, skb: Skb): MatchResult {
  const fragment = fragmentOffset(skb);
  // A fragment at offset 1 could overwrite the TCP flags, so it is dropped (RFC 1858).
  if (fragment !== 0) return fragment === 1 ? MATCH_HOTDROP : MATCH_NO;
  const { view } = skb;
  const off = transportOffset(skb);
  if (skb.tail - off < 20) return MATCH_HOTDROP;
  const { option, flagMask, flagCmp, invert } = spec;
  if (!portInRange(tcpSport(view, off), spec.sports, (invert & INV_SPORT) !== 0)) return MATCH_NO;
  if (!portInRange(tcpDport(view, off), spec.dports, (invert & INV_DPORT) !== 0)) return MATCH_NO;
  if (rec?.shared === null && (option !== 0 || (flagMask & TCP_PSH) !== 0)) rec.abort("a match on flags");
  const flagsMatch = (tcpFlags(view, off) & flagMask) === flagCmp;
  if (flagsMatch === ((invert & INV_FLAGS) !== 0)) return MATCH_NO;
  return option === 0 ? MATCH_YES : optionMatches(skb, off, option, (invert & INV_OPTION) !== 0);
}

function optionMatches(skb: Skb, off: number, option: number, inverted: boolean): MatchResult {
  const headerLen = tcpDoff(skb.view, off);
  if (headerLen < 20 || skb.tail - off < headerLen) return MATCH_HOTDROP;
  return findTcpOption(skb.view, off, headerLen, option) >= 0 !== inverted ? MATCH_YES : MATCH_NO;
}

export const TCP: XtMatch<TcpMatch> = {
  name: "tcp",
  family: "both",
  options: [
    ...PORT_OPTIONS.map((def) => ({ ...def, multi: true })),
    { name: "syn", arg: false, invert: true, multi: true },
    { name: "tcp-flags", arg: true, invert: true, multi: true },
    { name: "tcp-option", arg: true, invert: true, multi: true },
  ],
  init: () => ({
    name: "tcp",
    sports: ANY_PORT,
    dports: ANY_PORT,
    option: 0,
    flagMask: 0,
    flagCmp: 0,
    invert: 0,
  }),
  parse,
  cacheable: true,
  sharedReads: ({ sports, dports, flagMask, option }) =>
    option === 0 ? { sports: [sports], dports: [dports], tcpFlags: flagMask } : undefined,
  reads: ({ option }) => (option === 0 ? "tuple" : "content"),
  save: ({ sports, dports, option, flagMask, flagCmp, invert }) => {
    const flags =
      flagMask === 0 && (invert & INV_FLAGS) === 0
        ? ""
        : `${not((invert & INV_FLAGS) !== 0)} --tcp-flags ${flagText(flagMask)} ${flagText(flagCmp)}`;
    const withOption =
      option === 0 && (invert & INV_OPTION) === 0
        ? ""
        : `${not((invert & INV_OPTION) !== 0)} --tcp-option ${option}`;
    return (
      savePorts("sport", sports, (invert & INV_SPORT) !== 0) +
      savePorts("dport", dports, (invert & INV_DPORT) !== 0) +
      withOption +
      flags
    );
  },
  print: ({ sports, dports, option, flagMask, flagCmp, invert }, numeric) => {
    const bang = (bit: number): string => ((invert & bit) !== 0 ? "!" : "");
    const flag = (bits: number): string =>
      numeric ? `0x${bits.toString(16).toUpperCase().padStart(2, "0")}` : flagText(bits);
    return (
      " tcp" +
      printPorts("spt", sports, (invert & INV_SPORT) !== 0, "tcp", numeric) +
      printPorts("dpt", dports, (invert & INV_DPORT) !== 0, "tcp", numeric) +
      (option === 0 ? "" : ` option=${bang(INV_OPTION)}${option}`) +
      (flagMask === 0 && (invert & INV_FLAGS) === 0
        ? ""
        : ` flags:${bang(INV_FLAGS)}${flag(flagMask)}/${flag(flagCmp)}`)
    );
  },
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_TCP, "tcp"),
  run: (spec) => (skb) => matches(spec, skb),
};
