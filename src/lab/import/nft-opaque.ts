/** Rewrites an nftables rule that cannot be loaded, so that only its unknown expressions become opaque. */
import { opaqueStatement } from "../../userland/net/nft/parse/opaque.ts";
import { KEYWORDS } from "../../userland/net/nft/tokens.ts";
import { withoutStrings } from "./nft-blocks.ts";
import type { Problems } from "./problems.ts";

const oneOf = (words: string): RegExp => new RegExp(`^(?:${words.split(/\s+/).join("|")})$`);

/** The words that start a condition. Anything that starts otherwise may change the packet. */
const CONDITION =
  oneOf(`ip6? tcp udp udplite sctp dccp th icmp icmpv6 igmp ah esp comp gre gretap geneve vxlan ether vlan
  arp meta ct fib rt socket osf ipsec tunnel exthdr frag hbh mh dst srh numgen [js]\\w*hash [io]if\\w* mark sk[ug]id
  pkttype limit quota meter last @\\w\\w,.*`);
const ACTION =
  oneOf(`accept drop return continue jump goto reject [ds]nat masquerade redirect tproxy synproxy queue
  dup fwd notrack counter log flow add update delete reset xt opaque comment`);
/** The words that continue an expression. */
const CONNECTOR = oneOf("[^a-z@].* set v?map to and x?or mod offset seed name check");
const VALUE = /^(?:[\d"{@]|exists$|missing$)/;

/** The parser accepts these, but their real result depends on programs or data that a dump lacks. */
const NEEDS_HOST = /(?:^|\s)(?:queue|tproxy|osf|cgroup|cgroupv2)(?:\s|$)/;
/** Before version 1.0.6, nft printed the extensions of iptables that it could not translate as a comment. */
const UNTRANSLATED = /#.*(?:counter packets \d|xt_)|counter packets \d+ bytes \d+ +#(?! handle)/;

export const needsOpaque = (rule: string): boolean => NEEDS_HOST.test(withoutStrings(rule));

/** Replaces a comment that stands for an extension by an opaque statement. */
export function withOpaqueComment(row: string, line: number, problems: Problems): string {
  if (!row.includes("counter packets") || !UNTRANSLATED.test(withoutStrings(row))) return row;
  return `${row.replace(/("[^"]*")|#.*/g, "$1")} ${opaqueRule(row.trim(), line, problems)}`;
}

/** Expressions that no IPv4 packet gets past. */
const IPV6_ONLY = /^(?:ip6|icmpv6|(?:[ds]nat|tproxy|(?:add|update|meter) [^{]*\{) ip6) /;

/** Expressions whose effect on the fate of a packet is known without their details. */
const EQUIVALENTS: readonly (readonly [RegExp, string])[] = [
  [/^(?:counter|log|last|flow (?:add|offload)|xt match "?comment|xt target "?(?:NF)?LOG)\b/, "counter"],
  [/^xt target "?REJECT\b/, "reject"],
  [/^xt target "?MASQUERADE\b/, "masquerade"],
];

/** Splits a rule at spaces. A string, or anything in braces, is one word. */
function wordsOf(rule: string): string[] {
  const words: string[] = [];
  let depth = 0;
  for (const [word] of rule.matchAll(/[{}]|(?:"[^"]*"|[^\s{}])+/g)) {
    if (depth > 0) words[words.length - 1] += ` ${word}`;
    else words.push(word);
    depth += Number(word === "{") - Number(word === "}");
  }
  return words;
}

/** Returns the length of the unknown expression at the start. In doubt it is longer, because its tail may look valid. */
function unknownLength(words: readonly string[]): number {
  if (words[0] === "xt") return 3;
  const next = words.findIndex(
    (word, i) => i > 0 && (ACTION.test(word) || (CONDITION.test(word) && VALUE.test(words[i - 1]))),
  );
  return next < 0 ? words.length : next;
}

function substitute(words: readonly string[], line: number, problems: Problems): string {
  const text = words.join(" ");
  const known = EQUIVALENTS.find(([pattern]) => pattern.test(text));
  if (known !== undefined) return known[1];
  const isMatch =
    text.startsWith("xt match ") ||
    (CONDITION.test(words[0]) && !words.includes("set") && !words.includes("vmap"));
  const kind = isMatch ? "match" : "statement";
  const name = words.slice(0, words[0] === "xt" ? 3 : CONDITION.test(words[0]) ? 2 : 1).join(" ");
  return opaqueStatement(kind, problems.opaque(line, name, `the nftables ${kind} \`${text}\``));
}

export const opaqueRule = (rule: string, line: number, problems: Problems): string =>
  opaqueStatement("statement", problems.opaque(line, "nftables rule", `the nftables rule \`${rule}\``));

/** Bounds the search, which takes quadratic time. */
const MAX_WORDS = 100;

interface Judge {
  parses(rule: string): boolean;
  /** Records the error of a rule, if it is a mistake. */
  examine(rule: string): void;
}

/** The words that are keywords only inside an expression, and can follow a value there. */
const OPTION = oneOf(
  "(?:bypass|fanout|persistent|random|fully-random)(?:,.*)? level prefix group burst k?bytes mbytes packets used last",
);

/** The parser stops at an expression that is not modelled. Whatever that is, only a keyword can follow a value. */
const strayWord = (words: readonly string[]): string | undefined =>
  words.find(
    (word, i) =>
      /^[\d"{](?:.*[^,])?$/.test(words[i - 1] ?? "") &&
      !KEYWORDS.has(word) &&
      !CONNECTOR.test(word) &&
      !OPTION.test(word),
  );

export function withOpaqueExpressions(
  rule: string,
  line: number,
  { parses, examine }: Judge,
  problems: Problems,
): string {
  const words = wordsOf(rule);
  if (words.length > MAX_WORDS) return opaqueRule(rule, line, problems);
  const result: string[] = [];
  const endsValidRun = (_: string, i: number): boolean => {
    const run = words.slice(0, i + 1).join(" ");
    return !CONNECTOR.test(words[i + 1] ?? "") && !needsOpaque(run) && parses([...result, run].join(" "));
  };
  while (words.length > 0) {
    result.push(...words.splice(0, words.findLastIndex(endsValidRun) + 1));
    if (IPV6_ONLY.test(words.join(" ")) && parses("meta nfproto ipv6")) result.push("meta nfproto ipv6");
    if (words.length === 0) break;
    examine([...result, ...words].join(" "));
    const unknown = words.splice(0, unknownLength(words));
    const stray = strayWord(unknown);
    if (stray !== undefined) problems.mistake(line, `syntax error, unexpected ${stray}`);
    result.push(substitute(unknown, line, problems));
  }
  return result.join(" ");
}
