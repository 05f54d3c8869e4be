/**
 * Protocol names (/etc/protocols and xtables_chain_protos) and number parsing (xtables_strtoul) for rules.
 * All emulated machines share these tables. Port names are in services.ts.
 */

/** The protocols built into iptables (xtables_chain_protos). A number is printed under its first name. */
const CHAIN_PROTOS: readonly (readonly [string, number])[] = [
  ["tcp", 6],
  ["sctp", 132],
  ["udp", 17],
  ["udplite", 136],
  ["icmp", 1],
  ["ipv6-icmp", 58],
  ["icmpv6", 58],
  ["esp", 50],
  ["ah", 51],
  ["mobility-header", 135],
  ["ipv6-mh", 135],
  ["mh", 135],
  ["all", 0],
];

/** /etc/protocols, as `name|alias NUMBER`. The default alias is the name in upper case. */
const PROTOCOLS: readonly (readonly [readonly string[], number])[] = `
ip 0, hopopt 0, icmp 1, igmp 2, ggp 3, ipencap|IP-ENCAP 4, st 5, tcp 6, egp 8, igp 9, pup 12, udp 17, hmp 20,
xns-idp 22, rdp 27, iso-tp4 29, dccp 33, xtp 36, ddp 37, idpr-cmtp 38, ipv6|IPv6 41, ipv6-route|IPv6-Route 43,
ipv6-frag|IPv6-Frag 44, idrp 45, rsvp 46, gre 47, esp|IPSEC-ESP 50, ah|IPSEC-AH 51, skip 57,
ipv6-icmp|IPv6-ICMP 58, ipv6-nonxt|IPv6-NoNxt 59, ipv6-opts|IPv6-Opts 60, rspf|RSPF|CPHB 73, vmtp 81, eigrp 88,
ospf|OSPFIGP 89, ax.25 93, ipip 94, etherip 97, encap 98, pim 103, ipcomp 108, vrrp 112, l2tp 115, isis 124,
sctp 132, fc 133, mobility-header|Mobility-Header 135, udplite|UDPLite 136, mpls-in-ip|MPLS-in-IP 137,
manet 138, hip 139, shim6|Shim6 140, wesp 141, rohc 142, ethernet|Ethernet 143
`
  .trim()
  .split(/,\s/)
  .map((entry) => {
    const [words, number] = entry.split(" ");
    const names = words.split("|");
    return [names.length > 1 ? names : [names[0], names[0].toUpperCase()], Number(number)] as const;
  });

/** Parses a protocol name or a number from 0 to 255. Returns null if it is unknown. */
export function protocolNumber(text: string): number | null {
  const number = parseNumber(text);
  if (number !== null && number <= 255) return number;
  const own = CHAIN_PROTOS.find((entry) => entry[0] === text);
  if (own !== undefined) return own[1];
  return PROTOCOLS.find((entry) => entry[0].includes(text))?.[1] ?? null;
}

/** Returns a protocol's name, or its number as text. /etc/protocols is consulted only if `lookup` is set. */
export function protocolName(proto: number, lookup = true): string {
  const own = CHAIN_PROTOS.find((entry) => entry[1] === proto);
  if (own !== undefined) return own[0];
  const found = lookup ? PROTOCOLS.find((entry) => entry[1] === proto) : undefined;
  return found === undefined ? String(proto) : found[0][0];
}

/**
 * Parses a leading number like strtoul(3) with base 0: decimal, hexadecimal or octal, after optional blanks
 * and a plus sign. Returns the value and the remaining text, or null if there is no unsigned number.
 */
export function leadingNumber(text: string): { value: number; rest: string } | null {
  const found = /^\s*\+?(0[xX][0-9a-fA-F]+|0[0-7]*|[1-9][0-9]*)/.exec(text);
  if (found === null) return null;
  const [all, digits] = found;
  const value = BigInt(/^0[0-7]/.test(digits) ? `0o${digits}` : digits);
  // A value that overflows 64 bits exceeds every limit.
  return {
    value: value >= 2n ** 64n ? Number.POSITIVE_INFINITY : Number(value),
    rest: text.slice(all.length),
  };
}

/** Parses text that consists of one number. Returns null otherwise. */
export function parseNumber(text: string): number | null {
  if (/^(?:0|[1-9]\d{0,14})$/.test(text)) return Number(text);
  const found = leadingNumber(text);
  return found === null || found.rest !== "" ? null : found.value;
}

/** UINT64_MAX as a double. Rounding above 2^53 is harmless, except when this value is printed. */
export const U64_MAX = 2 ** 64;

/** Formats an unsigned 64-bit number as printf does. */
export function u64Text(value: number): string {
  return value >= U64_MAX ? "18446744073709551615" : String(value);
}
