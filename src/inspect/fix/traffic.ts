/** The packets that a new firewall rule matches, in the words of iptables and nftables. */

import type { Word } from "./shell-line.ts";

/** Kinds of packets, as iptables and nftables match them. */
const KINDS = {
  established: ["-m conntrack --ctstate RELATED,ESTABLISHED", "ct state established,related"],
  translated: ["-m conntrack --ctstate DNAT", "ct status dnat"],
  decrypted: ["-m policy --dir in --pol ipsec", "meta ipsec exists"],
  answer: ["! --syn", "tcp flags & (fin | syn | rst | ack) != syn"],
  fragment: ["-f", "ip frag-off & 0x1fff != 0"],
  "fragmentation-needed": [
    "-p icmp --icmp-type fragmentation-needed",
    "icmp type destination-unreachable icmp code frag-needed",
  ],
  fragment6: ["-m frag", "exthdr frag exists"],
  "packet-too-big": ["-p icmpv6 --icmpv6-type packet-too-big", "icmpv6 type packet-too-big"],
  solicitation: ["-p icmpv6 --icmpv6-type neighbour-solicitation", "icmpv6 type nd-neighbor-solicit"],
  advertisement: ["-p icmpv6 --icmpv6-type neighbour-advertisement", "icmpv6 type nd-neighbor-advert"],
  router: ["-p icmpv6 --icmpv6-type router-advertisement", "icmpv6 type nd-router-advert"],
  routed: ["-m addrtype ! --dst-type LOCAL", "fib daddr type != local"],
  local: ["-m addrtype --dst-type LOCAL", "fib daddr type local"],
} as const;

/** The packets that a new rule matches. An empty list matches any address. A port needs a protocol. */
export interface Traffic {
  readonly sources?: readonly string[];
  /** The name of a set of sources. Only iptables and nft can write such a rule. */
  readonly sourceSet?: string;
  readonly destinations?: readonly string[];
  readonly input?: string;
  readonly output?: string;
  readonly protocol?: string;
  readonly port?: readonly ["sport" | "dport", number];
  /** The destination port before DNAT. */
  readonly calledPort?: number | undefined;
  readonly kind?: keyof typeof KINDS;
}

/** Returns the match for a protocol, and for a destination port unless that is 0 or absent. */
export const serviceMatch = (protocol: string, port = 0): Traffic =>
  port === 0 ? { protocol } : { protocol, port: ["dport", port] };

export const isIp6Traffic = ({ sources = [], destinations = [] }: Traffic): boolean =>
  [...sources, ...destinations].some((address) => address.includes(":"));

function matchesOf(traffic: Traffic): (readonly [iptables: Word[], nft: string])[] {
  const {
    sources = [],
    sourceSet,
    destinations = [],
    input,
    output,
    protocol,
    port,
    calledPort,
    kind,
  } = traffic;
  const set = (all: readonly string[]): string => (all.length === 1 ? all[0] : `{ ${all.join(", ")} }`);
  const ip = isIp6Traffic(traffic) ? "ip6" : "ip";
  const all: (readonly [Word[], string] | false | "" | 0 | undefined)[] = [
    sources.length > 0 && [["-s", sources.join(",")], `${ip} saddr ${set(sources)}`],
    destinations.length > 0 && [["-d", destinations.join(",")], `${ip} daddr ${set(destinations)}`],
    sourceSet && [["-m", "set", "--match-set", sourceSet, "src"], `${ip} saddr @${sourceSet}`],
    input && [["-i", input], `iifname "${input}"`],
    output && [["-o", output], `oifname "${output}"`],
    protocol && [
      ["-p", protocol],
      port ? protocol : `${ip === "ip" ? "ip protocol" : "meta l4proto"} ${protocol}`,
    ],
    port && [[`--${port[0]}`, port[1]], port.join(" ")],
    calledPort && [["-m", "conntrack", "--ctorigdstport", calledPort], `ct original proto-dst ${calledPort}`],
    kind && [KINDS[kind][0].split(" "), KINDS[kind][1]],
  ];
  return all.flatMap((forms) => (forms ? [forms] : []));
}

export const iptablesMatch = (traffic: Traffic): Word[] => matchesOf(traffic).flatMap(([words]) => words);

export const nftMatch = (traffic: Traffic): string[] => matchesOf(traffic).map(([, text]) => text);
