/** The sctp match (libxt_sctp.c, net/netfilter/xt_sctp.c) tests ports and chunk types. */

import type { Skb } from "../../../core/skb.ts";
import { parameterProblem, withOptionBit } from "../../../libxtables/options.ts";
import { IPPROTO_SCTP } from "../../../wire/ipv4.ts";
import { SCTP_HLEN, sctpChunkFlags, sctpChunkLength, sctpChunkType } from "../../../wire/sctp.ts";
import { udpDport, udpSport } from "../../../wire/udp.ts";
import { requireProtocol } from "../checks.ts";
import { MATCH_HOTDROP, MATCH_NO, MATCH_YES, type MatchResult, matchIf, type XtMatch } from "../extension.ts";
import { ANY_PORT, fragmentOffset, not, type Range, rangeText, transportOffset } from "../packet.ts";
import { PORT_OPTIONS, parsePortRange, portInRange, printPorts } from "../ports.ts";
import { type ChunkTypes, chunkText, parseChunks } from "./sctp-chunks.ts";

export interface SctpMatch {
  readonly name: "sctp";
  readonly sports: Range;
  readonly dports: Range;
  readonly chunks: ChunkTypes | null;
  /** Bit masks of the given and the inverted options. */
  readonly flags: number;
  readonly invert: number;
}

const SPORT = 1;
const DPORT = 2;
const CHUNKS = 4;

function flagsMatch({ flags }: ChunkTypes, type: number, value: number): boolean {
  const wanted = flags.get(type);
  return wanted === undefined || (value & wanted.mask) === wanted.value;
}

/** Tests whether a packet has all, any or only the listed chunks. */
function chunksMatch(chunks: ChunkTypes, { view, tail }: Skb, from: number): MatchResult {
  const missing = chunks.how === "all" ? new Set(chunks.types) : null;
  let off = from;
  do {
    if (tail - off < 4 || sctpChunkLength(view, off) === 0) return MATCH_HOTDROP;
    const type = sctpChunkType(view, off);
    const matches = chunks.types.has(type) && flagsMatch(chunks, type, sctpChunkFlags(view, off));
    if (matches && chunks.how === "any") return MATCH_YES;
    if (!matches && chunks.how === "only") return MATCH_NO;
    if (matches) missing?.delete(type);
    off += (sctpChunkLength(view, off) + 3) & ~3;
  } while (off < tail);
  return matchIf(chunks.how === "only" || missing?.size === 0);
}

function matches({ flags, invert, sports, dports, chunks }: SctpMatch, skb: Skb): MatchResult {
  if (fragmentOffset(skb) !== 0) return MATCH_NO;
  const off = transportOffset(skb);
  if (skb.tail - off < SCTP_HLEN) return MATCH_HOTDROP;
  if ((flags & SPORT) !== 0 && !portInRange(udpSport(skb.view, off), sports, (invert & SPORT) !== 0))
    return MATCH_NO;
  if ((flags & DPORT) !== 0 && !portInRange(udpDport(skb.view, off), dports, (invert & DPORT) !== 0))
    return MATCH_NO;
  if (chunks === null) return MATCH_YES;
  const result = chunksMatch(chunks, skb, off + SCTP_HLEN);
  if (result === MATCH_HOTDROP) return result;
  return matchIf((result === MATCH_YES) !== ((invert & CHUNKS) !== 0));
}

export const SCTP: XtMatch<SctpMatch> = {
  name: "sctp",
  family: "both",
  options: [...PORT_OPTIONS, { name: "chunk-types", arg: true, invert: true }].map((option) => ({
    ...option,
    multi: true,
  })),
  init: () => ({ name: "sctp", sports: ANY_PORT, dports: ANY_PORT, chunks: null, flags: 0, invert: 0 }),
  parse: (opt, spec, seen) => {
    const { name, value, invert } = opt;
    if (seen.has(name)) parameterProblem(`Only one \`--${name}' allowed`);
    if (name === "source-port")
      return { sports: parsePortRange(value, "sctp"), ...withOptionBit(spec, SPORT, invert) };
    if (name === "destination-port")
      return { dports: parsePortRange(value, "sctp"), ...withOptionBit(spec, DPORT, invert) };
    const list = opt.nextArg() ?? parameterProblem("--chunk-types requires two args");
    return { chunks: parseChunks(value, list), ...withOptionBit(spec, CHUNKS, invert) };
  },
  pure: true,
  cacheable: true,
  reads: () => "path",
  save: ({ flags, invert, sports, dports, chunks }) =>
    ((flags & SPORT) === 0 ? "" : `${not((invert & SPORT) !== 0)} --sport ${rangeText(sports)}`) +
    ((flags & DPORT) === 0 ? "" : `${not((invert & DPORT) !== 0)} --dport ${rangeText(dports)}`) +
    (chunks === null ? "" : `${not((invert & CHUNKS) !== 0)} --chunk-types${chunkText(chunks, false)}`),
  print: ({ invert, sports, dports, chunks }, numeric) =>
    " sctp" +
    printPorts("spt", sports, (invert & SPORT) !== 0, "sctp", numeric) +
    printPorts("dpt", dports, (invert & DPORT) !== 0, "sctp", numeric) +
    (chunks === null ? "" : `${not((invert & CHUNKS) !== 0)}${chunkText(chunks, numeric)}`),
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_SCTP, "sctp"),
  run: (spec) => (skb) => matches(spec, skb),
};
