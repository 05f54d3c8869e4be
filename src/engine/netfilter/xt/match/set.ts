/** The set match (libxt_set.c, net/netfilter/xt_set.c) looks a packet up in an IP set. */
import { parseNumber, u64Text } from "../../../libxtables/names.ts";
import { type ParsedOption, parameterProblem } from "../../../libxtables/options.ts";
import { SET_NO, SET_YES, type SetLookupOptions } from "../../ipset/ip-set.ts";
import { ipSetsOf } from "../../ipset/ip-sets.ts";
import { matchIf, pathOnly, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";
import { parseSetReference, type SetReference, setReferenceText } from "../set-dirs.ts";

interface Counter {
  readonly op: "eq" | "ne" | "lt" | "gt";
  readonly value: number;
}

export interface SetMatch extends SetReference {
  readonly name: "set";
  readonly invert: boolean;
  /** Whether only `nomatch` elements count as a match. */
  readonly returnNomatch: boolean;
  readonly noUpdate: boolean;
  readonly noSubUpdate: boolean;
  readonly packets: Counter | null;
  readonly bytes: Counter | null;
}

const COUNTER_OPTIONS = ["packets", "bytes"].flatMap((what) =>
  ["eq", "lt", "gt"].map((op) => `${what}-${op}`),
);

function counter({ name, value, invert }: ParsedOption, known: Counter | null): Counter {
  const [what, op] = name.split("-") as [string, "eq" | "lt" | "gt"];
  if (known !== null) parameterProblem(`only one of the --${what}-[eq|lt|gt] is allowed`);
  if (invert && op !== "eq") parameterProblem(`--${name} option cannot be inverted`);
  const number = parseNumber(value);
  if (number === null || number === Number.POSITIVE_INFINITY)
    parameterProblem(`Cannot parse ${value} as a counter value`);
  return { op: invert ? "ne" : op, value: number };
}

function counterMatches(wanted: Counter | null, value: number): boolean {
  if (wanted === null) return true;
  if (wanted.op === "eq") return value === wanted.value;
  if (wanted.op === "ne") return value !== wanted.value;
  return wanted.op === "lt" ? value < wanted.value : value > wanted.value;
}

function counterText(name: string, wanted: Counter | null, prefix: string): string {
  if (wanted === null) return "";
  const { op, value } = wanted;
  return `${not(op === "ne")} ${prefix}${name}-${op === "ne" ? "eq" : op} ${u64Text(value)}`;
}

function formatOptions(spec: SetMatch, prefix: string): string {
  return (
    `${not(spec.invert)} ${prefix}match-set ${setReferenceText(spec)}` +
    (spec.returnNomatch ? ` ${prefix}return-nomatch` : "") +
    (spec.noUpdate ? ` ! ${prefix}update-counters` : "") +
    (spec.noSubUpdate ? ` ! ${prefix}update-subcounters` : "") +
    counterText("packets", spec.packets, prefix) +
    counterText("bytes", spec.bytes, prefix)
  );
}

function parse(opt: ParsedOption, spec: SetMatch): Partial<SetMatch> {
  const { name, invert } = opt;
  if (name === "match-set" || name === "set") {
    if (name === "set") opt.warn("--set option deprecated, please use --match-set");
    if (spec.parts > 0) parameterProblem("--match-set can be specified only once");
    return { ...parseSetReference({ ...opt, name: "match-set" }), invert };
  }
  if (name === "return-nomatch")
    return invert ? parameterProblem("--return-nomatch flag cannot be inverted") : { returnNomatch: true };
  if (name === "update-counters") return { noUpdate: invert };
  if (name === "update-subcounters") return { noSubUpdate: invert };
  const what = name.startsWith("packets") ? "packets" : "bytes";
  return { [what]: counter(opt, spec[what]) };
}

export const SET_MATCH: XtMatch<SetMatch> = {
  name: "set",
  family: "both",
  options: [
    { name: "match-set", arg: true, invert: true, multi: true },
    { name: "set", arg: true, invert: true, multi: true },
    { name: "return-nomatch", arg: false, invert: true, multi: true },
    { name: "update-counters", arg: false, invert: true, multi: true },
    { name: "update-subcounters", arg: false, invert: true, multi: true },
    ...COUNTER_OPTIONS.map((name) => ({ name, arg: true, invert: true, multi: true })),
  ],
  init: () => ({
    name: "set",
    set: "",
    parts: 0,
    sources: 0,
    invert: false,
    returnNomatch: false,
    noUpdate: false,
    noSubUpdate: false,
    packets: null,
    bytes: null,
  }),
  parse,
  finish: (spec) =>
    spec.parts > 0 ? spec : parameterProblem("You must specify `--match-set' with proper arguments"),
  reads: ({ packets, bytes }) => (packets === null && bytes === null ? "tuple" : undefined),
  save: (spec) => formatOptions(spec, "--"),
  print: (spec) => formatOptions(spec, ""),
  cacheable: true,
  sharedReads: pathOnly,
  run: (spec, ns) => {
    const { set, parts, sources, invert, packets, bytes } = spec;
    const name = ipSetsOf(ns).get(set);
    const query: SetLookupOptions = {
      sources,
      counts: !spec.noUpdate,
      counters:
        packets === null && bytes === null
          ? null
          : (packetCount, byteCount) =>
              counterMatches(packets, packetCount) && counterMatches(bytes, byteCount),
    };
    return (skb, _, inDev, outDev) => {
      const result = name.testPacket(skb, parts, query, inDev, outDev);
      // Only the types with a network have `nomatch` entries, and the others ignore the option.
      const wantsNomatch = spec.returnNomatch && name.set.type.parts.includes("net");
      const found = wantsNomatch ? result !== SET_NO && result !== SET_YES : result === SET_YES;
      return matchIf(found !== invert);
    };
  },
};
