/**
 * The multiport match (libxt_multiport.c, net/netfilter/xt_multiport.c) tests up to 15 ports. A range counts
 * as two.
 */

import type { Skb } from "../../../core/skb.ts";
import { protocolName } from "../../../libxtables/names.ts";
import { type OptionDef, parameterProblem } from "../../../libxtables/options.ts";
import type { ServiceProto } from "../../../libxtables/services.ts";
import { udpDport, udpSport } from "../../../wire/udp.ts";
import { MATCH_HOTDROP, MATCH_NO, type MatchResult, matchIf, type XtMatch } from "../extension.ts";
import { fragmentOffset, not, type Range, rangeText, transportOffset } from "../packet.ts";
import { parsePort, portText } from "../ports.ts";

export interface MultiportMatch {
  readonly name: "multiport";
  readonly which: "sports" | "dports" | "ports";
  readonly ranges: readonly Range[];
  readonly invert: boolean;
}

const PROTOS: ReadonlySet<number> = new Set([6, 17, 33, 132, 136]);
const SLOTS = 15;

function portRanges(text: string, proto: number): Range[] {
  const name = protocolName(proto) as ServiceProto;
  const ranges: Range[] = [];
  let slots = 0;
  for (const word of text.split(",")) {
    if (slots >= SLOTS) parameterProblem("too many ports specified");
    const colon = word.indexOf(":");
    if (colon >= 0 && slots === SLOTS - 1) parameterProblem("too many ports specified");
    const low = parsePort(colon < 0 ? word : word.slice(0, colon), name);
    const high = colon < 0 ? low : parsePort(word.slice(colon + 1), name);
    if (colon >= 0 && low >= high) parameterProblem("invalid portrange specified");
    ranges.push([low, high]);
    slots += colon < 0 ? 1 : 2;
  }
  return ranges;
}

function matches({ which, ranges, invert }: MultiportMatch, skb: Skb): MatchResult {
  if (fragmentOffset(skb) !== 0) return MATCH_NO;
  const off = transportOffset(skb);
  if (skb.tail - off < 4) return MATCH_HOTDROP;
  const sport = udpSport(skb.view, off);
  const dport = udpDport(skb.view, off);
  let found = false;
  for (let i = 0; i < ranges.length && !found; i++) {
    const low = ranges[i][0];
    const high = ranges[i][1];
    if (which !== "dports" && sport >= low && sport <= high) found = true;
    if (which !== "sports" && dport >= low && dport <= high) found = true;
  }
  return matchIf(found !== invert);
}

/** Defines one of the three mutually exclusive options. `short` is its alias. */
function portsOption(name: string, others: readonly string[], short: string | null): OptionDef[] {
  const def = { arg: true, invert: true, excludes: others };
  return short === null
    ? [{ name, ...def }]
    : [
        { name, ...def },
        { name: short, alias: name, ...def },
      ];
}

export const MULTIPORT: XtMatch<MultiportMatch> = {
  name: "multiport",
  family: "both",
  options: [
    ...portsOption("source-ports", ["destination-ports", "ports"], "sports"),
    ...portsOption("destination-ports", ["source-ports", "ports"], "dports"),
    ...portsOption("ports", ["source-ports", "destination-ports"], null),
  ],
  noOptionError: "multiport expection an option",
  init: () => ({ name: "multiport", which: "ports", ranges: [], invert: false }),
  parse: ({ name, value, invert, proto, protoInverted }) => {
    if (protoInverted || (proto !== 0 && !PROTOS.has(proto)))
      parameterProblem("multiport only works with TCP, UDP, UDPLITE, SCTP and DCCP");
    if (proto === 0)
      parameterProblem("multiport needs `-p tcp', `-p udp', `-p udplite', `-p sctp' or `-p dccp'");
    const which = name === "ports" ? "ports" : name === "source-ports" ? "sports" : "dports";
    return { which, ranges: portRanges(value, proto), invert };
  },
  cacheable: true,
  sharedReads: ({ which, ranges }) => ({
    sports: which === "dports" ? [] : ranges,
    dports: which === "sports" ? [] : ranges,
  }),
  reads: () => "tuple",
  save: ({ which, ranges, invert }) => `${not(invert)} --${which} ${ranges.map(rangeText).join(",")}`,
  print: ({ which, ranges, invert }, numeric, { proto }) => {
    const port = (value: number): string => portText(value, protocolName(proto) as ServiceProto, numeric);
    const list = ranges.map(([low, high]) => (low === high ? port(low) : `${port(low)}:${port(high)}`));
    return ` multiport ${which} ${not(invert)}${list.join(",")}`;
  },
  run: (spec) => (skb) => matches(spec, skb),
};
