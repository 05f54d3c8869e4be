/**
 * The string match (libxt_string.c, net/netfilter/xt_string.c) searches a packet, starting at its IP header.
 */

import { SysError } from "../../../../util/errors.ts";
import { utf8Encode } from "../../../../util/utf8.ts";
import type { NetNs } from "../../../core/net-ns.ts";
import type { Skb } from "../../../core/skb.ts";
import { requireCiphertext } from "../../../core/stand-in-cipher.ts";
import { dstMtu } from "../../../ipv4/route/route-exception.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { numberOption, truncateBytes } from "../../../libxtables/values.ts";
import { ipDaddr, ipHeaderLen, ipProtocol, isIp6Header } from "../../../wire/inet.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { IP6_FRAG_HLEN } from "../../../wire/ipv6.ts";
import { rejectRule } from "../checks.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";
import { hexPattern, patternText } from "./string-pattern.ts";

export interface StringMatch {
  readonly name: "string";
  readonly pattern: readonly number[];
  readonly algo: string;
  readonly from: number;
  readonly to: number;
  readonly ignoreCase: boolean;
  readonly invert: boolean;
}

const MAX_OFFSET = 0xffff;
const MAX_PATTERN = 128;
const MAX_ALGO = 15;

function textPattern(text: string): readonly number[] {
  const bytes = utf8Encode(text);
  if (bytes.length > MAX_PATTERN) parameterProblem(`STRING too long "${text}"`);
  return [...bytes];
}

function lower(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
}

/**
 * Returns the end of the kernel's buffer that holds offset `at`. Boyer-Moore finds nothing across two buffers, and a
 * reassembled packet or a large local datagram has one for each fragment.
 */
function bufferEnd(ns: NetNs, skb: Skb, at: number): number {
  const { view, data, tail, fragList, dst } = skb;
  const headerLen = ipHeaderLen(view, data);
  let end = data + headerLen;
  if (fragList !== null) {
    end += fragList[0];
    for (let i = 1; i < fragList.length && end <= at; i++) end += fragList[i];
    return end;
  }
  if (dst === null || skb.iif !== 0 || skb.gsoSize !== 0 || ipProtocol(view, data) === IPPROTO_TCP)
    return tail;
  const mtu = dstMtu(ns, dst, ipDaddr(view, data));
  if (tail - data <= mtu) return tail;
  const room = (mtu - headerLen - (isIp6Header(view, data) ? IP6_FRAG_HLEN : 0)) & ~7;
  return end + room * (1 + Math.floor(Math.max(0, at - end) / room));
}

/** Reports whether the pattern lies entirely between `from` and `to` (skb_find_text). */
function found(
  pattern: Uint8Array,
  { algo, from, to, ignoreCase }: StringMatch,
  skb: Skb,
  ns: NetNs,
): boolean {
  requireCiphertext(skb);
  const { bytes, data, tail } = skb;
  const last = Math.min(tail, data + to) - pattern.length;
  for (let at = data + from; at <= last; at++) {
    let i = 0;
    while (
      i < pattern.length &&
      (ignoreCase ? lower(bytes[at + i]) === pattern[i] : bytes[at + i] === pattern[i])
    )
      i++;
    if (i === pattern.length && (algo !== "bm" || at + i <= bufferEnd(ns, skb, at))) return true;
  }
  return false;
}

export const STRING: XtMatch<StringMatch> = {
  name: "string",
  family: "both",
  options: [
    { name: "from", arg: true },
    { name: "to", arg: true },
    { name: "algo", arg: true, mandatory: true },
    { name: "string", arg: true, invert: true, excludes: ["hex-string"] },
    { name: "hex-string", arg: true, invert: true, excludes: ["string"] },
    { name: "icase", arg: false },
  ],
  order: ["from", "to", "algo", "icase", "string", "hex-string"],
  init: () => ({
    name: "string",
    pattern: [],
    algo: "",
    from: 0,
    to: MAX_OFFSET,
    ignoreCase: false,
    invert: false,
  }),
  parse: (opt, { invert }) => {
    const { name, value } = opt;
    if (name === "from" || name === "to") return { [name]: numberOption("string", opt, 0, MAX_OFFSET) };
    if (name === "algo") return { algo: truncateBytes(value, MAX_ALGO) };
    if (name === "icase") return { ignoreCase: true };
    const pattern = name === "string" ? textPattern(value) : hexPattern(value, MAX_PATTERN);
    return { pattern, invert: invert || opt.invert };
  },
  finish: (spec, seen) =>
    seen.has("string") || seen.has("hex-string")
      ? spec
      : parameterProblem("STRING match: You must specify `--string' or `--hex-string'"),
  pure: true,
  reads: () => "content",
  save: ({ pattern, algo, from, to, ignoreCase, invert }) => {
    const [text, isHex] = patternText(pattern);
    return (
      `${not(invert)} --${isHex ? "hex-string" : "string"} ${text} --algo ${algo}` +
      (from === 0 ? "" : ` --from ${from}`) +
      (to === MAX_OFFSET ? "" : ` --to ${to}`) +
      (ignoreCase ? " --icase" : "")
    );
  },
  print: ({ pattern, algo, from, to, ignoreCase, invert }) =>
    ` STRING match ${invert ? "!" : ""} ${patternText(pattern)[0]} ALGO name ${algo}` +
    (from === 0 ? "" : ` FROM ${from}`) +
    (to === MAX_OFFSET ? "" : ` TO ${to}`) +
    (ignoreCase ? " ICASE" : ""),
  check: ({ from, to, algo, pattern }) => {
    if (from > to) rejectRule("string");
    if (algo !== "bm" && algo !== "kmp") throw new SysError("ENOENT", algo);
    if (pattern.length === 0) rejectRule("string");
  },
  run: (spec) => {
    const pattern = Uint8Array.from(spec.pattern, (byte) => (spec.ignoreCase ? lower(byte) : byte));
    return (skb, ns) => matchIf(found(pattern, spec, skb, ns) !== spec.invert);
  },
};
