/** The expressions of nft(8) that are not modelled, so that the parser can tell them from misspellings. */
import { NotModelledError } from "../../../../util/errors.ts";
import { NftTextError, type SourceLocation } from "../tokens.ts";

/** The words that can follow each keyword. */
export const OTHER_FIELDS: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    arp: "htype ptype hlen plen operation saddr daddr",
    comp: "flags",
    ct: "helper label event secmark id count timeout expectation saddr daddr proto-src proto-dst",
    "ct original": "l3proto",
    "ct reply": "l3proto",
    dccp: "option",
    exthdr: "ah",
    icmpv6: "mtu max-delay parameter-problem taddr daddr",
    ip: "option",
    ipsec: "in out",
    meta: `iifkind oifkind sdif sdifname ibrname obrname ibriport obriport ibrpvid ibrvproto ibrhwaddr
      ipsec secpath secmark nftrace broute`,
    mh: "type reserved checksum",
    osf: "name version ttl",
    reset: "tcp",
    rt: "mtu ipsec",
    "rt ip": "mtu ipsec classid",
    "rt ip6": "mtu ipsec classid",
    sctp: "chunk",
    udplite: "csumcov",
    vlan: "id cfi dei pcp type",
  }).map(([keyword, fields]) => [keyword, fields.split(/\s+/)]),
);

/** Throws the error for a selector that the engine lacks, such as `ct label` or `tcp dprot`. */
export function unknownSelector(words: string, location: SourceLocation): never {
  const at = words.lastIndexOf(" ");
  if (OTHER_FIELDS.get(words.slice(0, at))?.includes(words.slice(at + 1)))
    throw new NotModelledError(`nft: ${words}`);
  throw new NftTextError("syntax error, unexpected string", location);
}
