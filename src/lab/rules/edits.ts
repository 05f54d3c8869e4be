/** Writes the commands that change a rule, in the syntax of the tool that it belongs to. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { splitArgs } from "../../engine/iptables-cli/restore.ts";
import { NF_NAT_RANGE_PROTO_SPECIFIED } from "../../engine/netfilter/nat/nat-range.ts";
import type { NftChain, NftRule } from "../../engine/netfilter/nft/nft-table.ts";
import { saveRule } from "../../engine/netfilter/xt/save-rule.ts";
import type { NatTarget } from "../../engine/netfilter/xt/target/nat.ts";
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import { ruleText } from "../../userland/net/nft/list.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import type { RuleView } from "./view.ts";

/** The arguments of a remedy's step. */
export type RuleEdit = [tool: "iptables" | "ip6tables" | "nft", ns: NetNs, table: string, command: string];

/** Kinds of packets, as iptables and nftables match them. */
const KINDS = {
  established: ["-m conntrack --ctstate RELATED,ESTABLISHED", "ct state established,related"],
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
  readonly destinations?: readonly string[];
  readonly input?: string;
  readonly output?: string;
  readonly protocol?: string;
  readonly port?: readonly ["sport" | "dport", number];
  /** The destination port before DNAT. */
  readonly calledPort?: number | undefined;
  readonly kind?: keyof typeof KINDS;
}

function matchWords(
  { origin }: RuleView,
  { sources = [], destinations = [], input, output, protocol, port, calledPort, kind }: Traffic,
): string[] {
  const set = (all: readonly string[]): string => (all.length === 1 ? all[0] : `{ ${all.join(", ")} }`);
  const ip = [...sources, ...destinations].some((address) => address.includes(":")) ? "ip6" : "ip";
  return [
    sources.length > 0 && [`-s ${sources.join(",")}`, `${ip} saddr ${set(sources)}`],
    destinations.length > 0 && [`-d ${destinations.join(",")}`, `${ip} daddr ${set(destinations)}`],
    input && [`-i ${quotedWord(input)}`, `iifname "${input}"`],
    output && [`-o ${quotedWord(output)}`, `oifname "${output}"`],
    protocol && [
      `-p ${protocol}`,
      port ? protocol : `${ip === "ip" ? "ip protocol" : "meta l4proto"} ${protocol}`,
    ],
    port && [`--${port.join(" ")}`, port.join(" ")],
    calledPort && [`-m conntrack --ctorigdstport ${calledPort}`, `ct original proto-dst ${calledPort}`],
    kind && KINDS[kind],
  ].flatMap((forms) => (forms ? forms[origin.tool === "nft" ? 1 : 0] : []));
}

/** Quotes what iptables-save leaves open to the shell, such as `$(...)` in a comment. */
export const shellWords = (rule: string): string =>
  splitArgs(rule)
    .map((word) => (word === "!" ? word : quotedWord(word)))
    .join(" ");

function edit({ ns, table, chain, origin }: RuleView, verb: string, ...words: string[]): RuleEdit {
  const tool = origin.tool === "iptables" && origin.family === "ip6" ? "ip6tables" : origin.tool;
  const start =
    origin.tool === "nft"
      ? ["nft", verb, "rule", origin.chain.table.family, table]
      : [tool, ...(table === "filter" ? [] : ["-t", table]), verb];
  return [tool, ns, table, [...[...start, chain].map(quotedWord), ...words].join(" ")];
}

/** Inserts a rule just before another, or before the policy. */
export function insertion(before: RuleView, traffic: Traffic, verdict: "ACCEPT" | "RETURN"): RuleEdit {
  const { origin, number } = before;
  const words = matchWords(before, traffic);
  if (origin.tool === "iptables")
    return number === 0
      ? edit(before, "-A", ...words, "-j", verdict)
      : edit(before, "-I", `${number}`, ...words, "-j", verdict);
  // Unlike a handle, an index is the same in a dump and on its host.
  const position = number > 1 ? [`index ${number - 1}`] : [];
  return edit(
    before,
    number === 0 ? "add" : "insert",
    ...position,
    quotedWord([...words, verdict.toLowerCase()].join(" ")),
  );
}

/** The handles of a real host differ from those of its dump or lab, so the command looks the rule up by its text. */
function handleOf({ ns, table, chain }: RuleView, { table: { family } }: NftChain, rule: NftRule): string {
  const enter = ns.name === "host" ? [] : ["nsenter", `--net=${ns.path}`];
  const list = [...enter, "nft", "-a", "-s", "list", "chain", family, table, chain].map(quotedWord).join(" ");
  return `handle $(${list} | grep -F ${quotedWord(`${rule.text()} #`)} | awk '{ print $NF }')`;
}

export function deletion(rule: RuleView): RuleEdit {
  const { origin } = rule;
  return origin.tool === "nft"
    ? edit(rule, "delete", handleOf(rule, origin.chain, origin.rule!))
    : edit(rule, "-D", shellWords(origin.rule!.text));
}

/** Replaces a rule that has a `nat` with one that translates differently, or matches only `traffic`. */
export function natReplacement(rule: RuleView, change: Partial<NatTarget>, traffic: Traffic = {}): RuleEdit {
  const { ns, origin, nat, number } = rule;
  const target = {
    ...nat!,
    ...change,
    flags: nat!.flags | (change.minPort ? NF_NAT_RANGE_PROTO_SPECIFIED : 0),
  };
  const words = matchWords(rule, traffic);
  if (origin.tool === "iptables") {
    const { ip, matches } = origin.rule!.spec;
    if (isIp6(target.minAddr))
      target.addr6 = [...new Set([target.minAddr, target.maxAddr])].map((one) => formatIp(one)).join("-");
    return edit(rule, "-R", `${number}`, ...words, shellWords(saveRule({ ip, matches, target })));
  }
  const statements = origin.rule!.statements.map((one) => (one.kind === "nat" ? { ...one, target } : one));
  const options = { ns, handles: false, numeric: false, stateless: true };
  const text = ruleText(options, origin.chain.table, { ...origin.rule!, statements });
  return edit(
    rule,
    "replace",
    handleOf(rule, origin.chain, origin.rule!),
    quotedWord([...words, text].join(" ")),
  );
}

/** Adds a rule to its own chain, at a 0-based position or, for null, at the end. */
export function copy(rule: RuleView, index: number | null): RuleEdit {
  const { origin } = rule;
  if (origin.tool === "nft") {
    const text = quotedWord(origin.rule!.text());
    return index === null ? edit(rule, "add", text) : edit(rule, "insert", `index ${index}`, text);
  }
  const words = shellWords(origin.rule!.text);
  return index === null ? edit(rule, "-A", words) : edit(rule, "-I", `${index + 1}`, words);
}

/** Creates a chain in the iptables table of a rule. */
export const newChain = (rule: RuleView, chain: string): RuleEdit => edit({ ...rule, chain }, "-N");
