/** The ip6tables frag match (libip6t_frag.c) for the IPv6 fragment header. */

import type { Skb } from "../../../core/skb.ts";
import { numberOption, numberRangeOption } from "../../../libxtables/values.ts";
import { ipFragOff, ipId } from "../../../wire/inet.ts";
import { IP_MF, IP_OFFSET } from "../../../wire/ipv4.ts";
import { IP6_HLEN, ip6HasFragmentHeader } from "../../../wire/ipv6.ts";
import type { XtMatch } from "../extension.ts";
import { matchIf } from "../extension.ts";
import { not, type Range, rangeText } from "../packet.ts";

export interface FragMatch {
  readonly name: "frag";
  readonly ids: Range;
  readonly invertIds: boolean;
  /** Header length, or null to match any. */
  readonly length: number | null;
  readonly invertLength: boolean;
  /** The options from {@link FLAGS} that were given. */
  readonly flags: readonly string[];
}

const UINT32_MAX = 0xffffffff;
/** In the first word of the header. */
const RESERVED_BITS = 0x00ff0006;

/** Option names and their `ip6tables -L` labels, in print order. */
const FLAGS: readonly (readonly [string, string])[] = [
  ["fragres", "reserved"],
  ["fragfirst", "first"],
  ["fragmore", "more"],
  ["fraglast", "last"],
];

const isAny = ([low, high]: Range): boolean => low === 0 && high === UINT32_MAX;

function flagsText({ flags }: FragMatch, shown: (flag: readonly [string, string]) => string): string {
  return FLAGS.filter(([name]) => flags.includes(name))
    .map(shown)
    .join("");
}

/** The kernel ignores --fraglen. */
function matches({ ids, invertIds, flags }: FragMatch, { view, data }: Skb): boolean {
  if (!ip6HasFragmentHeader(view, data)) return false;
  const id = ipId(view, data) >>> 0;
  const field = ipFragOff(view, data);
  if ((id >= ids[0] && id <= ids[1]) === invertIds) return false;
  if (flags.includes("fragres") && (view.getInt32(data + IP6_HLEN) & RESERVED_BITS) !== 0) return false;
  if (flags.includes("fragfirst") && (field & IP_OFFSET) !== 0) return false;
  return !flags.includes((field & IP_MF) === 0 ? "fragmore" : "fraglast");
}

export const FRAG: XtMatch<FragMatch> = {
  name: "frag",
  family: "ip6",
  options: [
    { name: "fragid", arg: true, invert: true },
    { name: "fraglen", arg: true, invert: true },
    { name: "fragres", arg: false },
    { name: "fragfirst", arg: false },
    { name: "fragmore", arg: false, excludes: ["fraglast"] },
    { name: "fraglast", arg: false, excludes: ["fragmore"] },
  ],
  init: () => ({
    name: "frag",
    ids: [0, UINT32_MAX],
    invertIds: false,
    length: null,
    invertLength: false,
    flags: [],
  }),
  parse: (opt, { flags }) => {
    const { name, invert } = opt;
    if (name === "fragid") return { ids: numberRangeOption("frag", opt, UINT32_MAX), invertIds: invert };
    if (name === "fraglen") return { length: numberOption("frag", opt, 0, UINT32_MAX), invertLength: invert };
    return { flags: [...flags, name] };
  },
  save: (spec) =>
    (isAny(spec.ids) ? "" : `${not(spec.invertIds)} --fragid ${rangeText(spec.ids)}`) +
    (spec.length === null ? "" : `${not(spec.invertLength)} --fraglen ${spec.length}`) +
    flagsText(spec, ([name]) => ` --${name}`),
  print: (spec) => {
    const { ids, invertIds, length, invertLength } = spec;
    const name = ids[0] === ids[1] ? "id" : "ids";
    const listed = isAny(ids) && !invertIds ? "" : `${name}:${invertIds ? "!" : ""}${rangeText(ids)}`;
    const size = length === null ? "" : ` length:${invertLength ? "!" : ""}${length}`;
    return ` frag ${listed}${size}${flagsText(spec, ([, word]) => ` ${word}`)}`;
  },
  cacheable: true,
  pure: true,
  reads: () => "path",
  run: (spec) => (skb) => matchIf(matches(spec, skb)),
};
