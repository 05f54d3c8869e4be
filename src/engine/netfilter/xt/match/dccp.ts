/** The dccp match (libxt_dccp.c, net/netfilter/xt_dccp.c) tests ports, packet types and options. */

import type { Skb } from "../../../core/skb.ts";
import { type ParsedOption, parameterProblem, withOptionBit } from "../../../libxtables/options.ts";
import { numberOption, portRangeOption } from "../../../libxtables/values.ts";
import { DCCP_HLEN, DCCP_PKT_INVALID, dccpDoff, dccpHeaderLength, dccpType } from "../../../wire/dccp.ts";
import { IPPROTO_DCCP } from "../../../wire/ipv4.ts";
import { udpDport, udpSport } from "../../../wire/udp.ts";
import { requireProtocol } from "../checks.ts";
import { MATCH_HOTDROP, MATCH_NO, type MatchResult, matchIf, type XtMatch } from "../extension.ts";
import { ANY_PORT, fragmentOffset, not, type Range, rangeText, transportOffset } from "../packet.ts";
import { PORT_OPTIONS, portInRange, printPorts } from "../ports.ts";

export interface DccpMatch {
  readonly name: "dccp";
  readonly sports: Range;
  readonly dports: Range;
  /** A bit mask indexed by packet type. */
  readonly types: number;
  readonly option: number;
  readonly flags: number;
  readonly invert: number;
}

const SPORT = 1;
const DPORT = 2;
const TYPES = 4;
const OPTION = 8;
const TYPE_NAMES = "REQUEST RESPONSE DATA ACK DATAACK CLOSEREQ CLOSE RESET SYNC SYNCACK INVALID".split(" ");
/** INVALID covers all reserved types. */
const INVALID_TYPES = 0xfc00;
/** Options below this number are one byte long. */
const FIRST_LONG_OPTION = 32;

function typeList(text: string): number {
  let bits = 0;
  for (const word of text.split(",").filter((part) => part !== "")) {
    const type = TYPE_NAMES.indexOf(word.toUpperCase());
    if (type < 0) parameterProblem(`Unknown DCCP type \`${word}'`);
    bits |= type === DCCP_PKT_INVALID ? INVALID_TYPES : 1 << type;
  }
  return bits;
}

function typeText(bits: number, numeric: boolean): string {
  const types = Array.from({ length: 16 }, (_, i) => i).filter((type) => (bits & (1 << type)) !== 0);
  if (numeric) return types.join(",");
  return types
    .filter((type) => type <= DCCP_PKT_INVALID)
    .map((type) => TYPE_NAMES[type])
    .join(",");
}

function hasOption({ view, tail }: Skb, off: number, option: number): MatchResult {
  const end = off + dccpDoff(view, off);
  const begin = off + dccpHeaderLength(view, off);
  if (end < begin || end > tail) return MATCH_HOTDROP;
  for (let i = begin; i < end;) {
    const kind = view.getUint8(i);
    if (kind === option) return matchIf(true);
    i += kind < FIRST_LONG_OPTION || i + 1 >= end ? 1 : view.getUint8(i + 1) || 1;
  }
  return MATCH_NO;
}

function matches(spec: DccpMatch, skb: Skb): MatchResult {
  const { flags, invert } = spec;
  if (fragmentOffset(skb) !== 0) return MATCH_NO;
  const off = transportOffset(skb);
  const { view } = skb;
  if (skb.tail - off < DCCP_HLEN) return MATCH_HOTDROP;
  const inverted = (bit: number): boolean => (invert & bit) !== 0;
  if ((flags & SPORT) !== 0 && !portInRange(udpSport(view, off), spec.sports, inverted(SPORT)))
    return MATCH_NO;
  if ((flags & DPORT) !== 0 && !portInRange(udpDport(view, off), spec.dports, inverted(DPORT)))
    return MATCH_NO;
  if ((flags & TYPES) !== 0 && ((spec.types >> dccpType(view, off)) & 1) === (inverted(TYPES) ? 1 : 0))
    return MATCH_NO;
  if ((flags & OPTION) === 0) return matchIf(true);
  const found = hasOption(skb, off, spec.option);
  return found === MATCH_HOTDROP ? found : matchIf((found !== MATCH_NO) !== inverted(OPTION));
}

function operand(opt: ParsedOption): readonly [number, Partial<DccpMatch>] {
  if (opt.name === "source-port") return [SPORT, { sports: portRangeOption("dccp", opt) }];
  if (opt.name === "destination-port") return [DPORT, { dports: portRangeOption("dccp", opt) }];
  if (opt.name === "dccp-types") return [TYPES, { types: typeList(opt.value) }];
  return [OPTION, { option: numberOption("dccp", opt, 1, 0xff) }];
}

export const DCCP: XtMatch<DccpMatch> = {
  name: "dccp",
  family: "both",
  options: [
    ...PORT_OPTIONS,
    { name: "dccp-types", arg: true, invert: true },
    { name: "dccp-option", arg: true, invert: true },
  ],
  init: () => ({
    name: "dccp",
    sports: ANY_PORT,
    dports: ANY_PORT,
    types: 0,
    option: 0,
    flags: 0,
    invert: 0,
  }),
  parse: (opt, spec) => {
    const [bit, change] = operand(opt);
    return { ...change, ...withOptionBit(spec, bit, opt.invert) };
  },
  pure: true,
  cacheable: true,
  reads: () => "path",
  save: ({ flags, invert, sports, dports, types, option }) => {
    const words = (bit: number, text: string): string =>
      (flags & bit) === 0 ? "" : `${not((invert & bit) !== 0)} --${text}`;
    return (
      words(SPORT, `sport ${rangeText(sports)}`) +
      words(DPORT, `dport ${rangeText(dports)}`) +
      words(TYPES, `dccp-types ${typeText(types, false)}`) +
      words(OPTION, `dccp-option ${option}`)
    );
  },
  print: ({ flags, invert, sports, dports, types, option }, numeric) =>
    " dccp" +
    printPorts("spt", sports, (invert & SPORT) !== 0, "dccp", numeric) +
    printPorts("dpt", dports, (invert & DPORT) !== 0, "dccp", numeric) +
    ((flags & TYPES) === 0 ? "" : `${not((invert & TYPES) !== 0)} ${typeText(types, numeric)}`) +
    ((flags & OPTION) === 0 ? "" : ` option=${(invert & OPTION) !== 0 ? "!" : ""}${option}`),
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_DCCP, "dccp"),
  run: (spec) => (skb) => matches(spec, skb),
};
