/** Writes the steps that change a rule, with the tool that owns it. There are none if that tool cannot make the change. */

import { type Hook, NF_INET_LOCAL_OUT } from "../../engine/core/hooks.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { splitArgs } from "../../engine/iptables-cli/restore.ts";
import { NF_NAT_RANGE_PROTO_SPECIFIED } from "../../engine/netfilter/nat/nat-range.ts";
import type { NftChain, NftRule } from "../../engine/netfilter/nft/nft-table.ts";
import { saveRule } from "../../engine/netfilter/xt/save-rule.ts";
import type { NatTarget } from "../../engine/netfilter/xt/target/nat.ts";
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import { onlyValue, tests } from "../../lab/rules/conditions.ts";
import { baseChainsBeside, programOf, type RuleView, specText } from "../../lab/rules/view.ts";
import { isKeepalivedTable } from "../../userland/net/keepalived/firewall.ts";
import { ruleText } from "../../userland/net/nft/list.ts";
import { HOOK_NAMES } from "../../userland/net/nft/parse/hook.ts";
import { identityOf, type Placement } from "../state/missing-rules.ts";
import { firewalldAdmission, isFirewallds } from "./firewalld.ts";
import { nft, run, type Step, xtables } from "./remedy.ts";
import { anyOf, command, outputOf, pipeline, type Word } from "./shell-line.ts";
import { iptablesMatch, nftMatch, type Traffic } from "./traffic.ts";
import { ufwAdmission } from "./ufw.ts";

/** `iif` and `oif` store an index. A virtual device gets another one whenever it is created again, as by a restart of its tunnel. */
const withLastingDevices = (ns: NetNs, text: string): string =>
  text.replace(
    /\b([io]if)((?: !=| vmap)? (?:"[^"]+"|\{[^}\d"]*"[^}]*\}))/g,
    (whole, key, operand: string) => {
      const isLasting = ([, name]: RegExpMatchArray): boolean =>
        name === "lo" || ns.device(name)?.ops.kind === "nic";
      return [...operand.matchAll(/"([^"]+)"/g)].every(isLasting) ? whole : `${key}name${operand}`;
    },
  );

function directEdit(rule: RuleView, verb: string, ...words: Word[]): Step[] {
  const { ns, table, chain, origin } = rule;
  if (origin.tool === "iptables") return xtables(ns, programOf(rule), table, [verb, chain, ...words]);
  const lasting = words.map((word) => (typeof word === "string" ? withLastingDevices(ns, word) : word));
  return nft(ns, origin.chain.table, verb, "rule", chain, ...lasting);
}

/** The kernel lets only one program change a table with the flag `owner`. firewalld and keepalived undo changes when they reload. */
function isOwned(rule: RuleView): boolean {
  const table = rule.origin.tool === "nft" ? rule.origin.chain.table : null;
  return (
    isFirewallds(rule) || (table !== null && (table.flags.includes("owner") || isKeepalivedTable(table)))
  );
}

const edit: typeof directEdit = (rule, ...words) => (isOwned(rule) ? [] : directEdit(rule, ...words));

const entering = ({ ns }: Pick<RuleView, "ns">): string[] =>
  ns.name === "host" ? [] : ["nsenter", `--net=${ns.path}`];

/** Returns the words that give the place of a rule when they run, whatever precedes it then. Without the rule, their command fails. */
function placeOf(rule: RuleView): Word[] {
  const { origin, table, chain } = rule;
  if (origin.tool === "nft") return handleOf(rule, origin.chain, origin.rule!);
  const lookup = pipeline(
    command(...entering(rule), programOf(rule), "-t", table, "-S", chain),
    "sed 1d",
    command("grep", "-nxF", "-m", 1, "-e", specText(rule)),
    "cut -d: -f1",
  );
  return [outputOf(lookup)];
}

/**
 * At boot, a chain can be shorter than now or missing. The new rule, whose words are `words`, then goes before `rule`
 * wherever that is. If it is not there yet, the new one goes last, so that it overtakes no other.
 */
function positioned(steps: Step[], rule: RuleView, words: readonly Word[]): Step[] {
  const isNft = rule.origin.tool === "nft";
  const [insert, append] = isNft ? ["insert", "add"] : ["-I", "-A"];
  const lineOf = (verb: string, ...all: Word[]): string => directEdit(rule, verb, ...all)[0].line;
  const atBoot = [
    ...(isNft || rule.hook !== -1 ? [] : [lineOf("-N")]),
    rule.number === 1
      ? lineOf(insert, ...words)
      : anyOf(lineOf(insert, ...placeOf(rule), ...words), lineOf(append, ...words)),
  ];
  return steps.map((one) => ({ ...one, atBoot }));
}

/**
 * Adds the rule with these words before another. For a policy, that is the end of its chain. Further rules on a real host
 * shift a number to an earlier place, which is safe only for a narrow exception. With `isExact`, it finds the rule by its content.
 */
function insertionOf(before: RuleView, words: readonly Word[], isExact = false): Step[] {
  const { origin, number } = before;
  const isNft = origin.tool === "nft";
  if (number === 0) return directEdit(before, isNft ? "add" : "-A", ...words);
  // Unlike a handle, an index is the same in a dump and on its host.
  const index = number > 1 ? ["index", number - 1] : [];
  const place = isExact ? placeOf(before) : isNft ? index : [number];
  return positioned(directEdit(before, isNft ? "insert" : "-I", ...place, ...words), before, words);
}

/** Returns the place after the last rule of a chain. */
export const endOf = (rule: RuleView): RuleView => ({ ...rule, number: 0 });

const matchWords = ({ origin }: RuleView, traffic: Traffic, target: string, statement: string): Word[] =>
  origin.tool === "nft"
    ? [[...nftMatch(traffic), statement].join(" ")]
    : [...iptablesMatch(traffic), "-j", target];

const directInsertion = (before: RuleView, traffic: Traffic, verdict: "ACCEPT" | "RETURN"): Step[] =>
  insertionOf(before, matchWords(before, traffic, verdict, verdict.toLowerCase()));

export const jumpInsertion = (before: RuleView, traffic: Traffic, chain: string): Step[] =>
  isOwned(before) ? [] : insertionOf(before, matchWords(before, traffic, chain, `jump ${chain}`), true);

/** `listing` has the form of `specText`. */
const wordsOfRule = ({ origin }: RuleView, listing: string): string[] =>
  origin.tool === "nft" ? [listing] : splitArgs(listing).slice(2);

function substitution(rule: RuleView, words: readonly string[]): Step[] {
  const { origin, table, chain } = rule;
  const place = placeOf(rule);
  if (origin.tool === "iptables") return positioned(edit(rule, "-R", ...place, ...words), rule, words);
  // `replace` aborts nft 1.0.6 if the rule has an anonymous set of intervals. Both commands are one transaction.
  const removal = [";", "delete", "rule", origin.chain.table.family, table, chain, ...place];
  const steps = words[0].includes("{")
    ? edit(rule, "insert", ...place, ...words, ...removal)
    : edit(rule, "replace", ...place, ...words);
  return positioned(steps, rule, words);
}

/** Replaces a rule with the one of another listing. */
export const replacement = (rule: RuleView, listing: string): Step[] =>
  substitution(rule, wordsOfRule(rule, listing));

/** Adds a copy of a rule before another, which may be of the other family. */
export const duplication = (rule: RuleView, place: RuleView, listing: string = specText(rule)): Step[] =>
  isOwned(place) ? [] : insertionOf(place, wordsOfRule(rule, listing), true);

/** Appends a copy of a NAT or mark rule to the chain of another hook in its table. With nftables, it creates a missing one. */
export function copyAtHook(rule: RuleView, hook: Hook, listing: string): Step[] {
  const { ns, origin, stage } = rule;
  const present = baseChainsBeside(rule).find((one) => one.hook === hook && one.stage === stage);
  if (present !== undefined) return duplication(rule, present, listing);
  if (origin.tool !== "nft" || isOwned(rule)) return [];
  const [{ table: own, base }, hookName] = [origin.chain, HOOK_NAMES[hook]];
  // Only a chain of the type `route` routes a local packet again after a change of its mark.
  const type = stage === "nat" ? "nat" : hook === NF_INET_LOCAL_OUT ? "route" : "filter";
  const chain = own.chain(hookName) === undefined ? hookName : `${type}_${hookName}`;
  const head = `{ type ${type} hook ${hookName} priority ${base!.priority}; }`;
  return [
    ...nft(ns, own, "add", "chain", chain, head),
    ...duplication(rule, endOf({ ...rule, chain }), listing),
  ];
}

/** Moves a rule before an earlier one, or before one of another chain. */
export const relocation = (rule: RuleView, place: RuleView): Step[] =>
  isOwned(rule) ? [] : [...deletion(rule), ...insertionOf(place, wordsOfRule(rule, specText(rule)), true)];

/** Gives the base chain of a rule another hook. nftables cannot change one, so a single transaction creates the chain again. */
export function rehooking(rule: RuleView, { table, name, base, rules }: NftChain, hook: string): Step[] {
  const chain = `${table.family} ${table.name} ${name}`;
  const commands = [
    `flush chain ${chain}`,
    `delete chain ${chain}`,
    `add chain ${chain} { type ${base!.type} hook ${hook} priority ${base!.priority}; }`,
    ...rules.map((one) => `add rule ${chain} ${withLastingDevices(rule.ns, one.text())}`),
  ];
  return isOwned(rule) ? [] : run("nft", rule.ns, table.name, "nft", commands.join("; "));
}

/** Lets packets bypass a rule or a policy. */
export function insertion(before: RuleView, traffic: Traffic, verdict: "ACCEPT" | "RETURN"): Step[] {
  if (verdict === "ACCEPT" && isFirewallds(before))
    return firewalldAdmission(before, traffic, (same) => directInsertion(before, same, "ACCEPT"));
  if (isOwned(before)) return [];
  const steps =
    (verdict === "ACCEPT" && ufwAdmission(before, traffic)) || directInsertion(before, traffic, verdict);
  if (traffic.port?.[0] !== "dport" || traffic.calledPort || !tests(before, "dport")) return steps;
  const passes = { rule: identityOf(before), port: traffic.port[1] };
  return steps.map((one) => (one.kind === "ufw" ? one : { ...one, passes }));
}

/** Returns the words of a rule with further matches, in the syntax of iptables or nftables. */
function withMatches(rule: RuleView, iptables: readonly Word[], nft: readonly string[]): string[] {
  const words = wordsOfRule(rule, specText(rule));
  if (rule.origin.tool === "nft") return [[...nft, ...words].join(" ")];
  return words.toSpliced(
    words.findLastIndex((word) => word === "-j" || word === "-g"),
    0,
    ...iptables.map(String),
  );
}

/** Replaces a rule with copies of `model`, each of which matches only one kind of traffic. They go where `model` is, before `next`. */
export function restrictedCopies(
  rule: RuleView,
  model: RuleView,
  next: RuleView | undefined,
  kinds: readonly Traffic[],
): Step[] {
  const [first, ...rest] = kinds.map((traffic) => {
    const match = iptablesMatch(traffic);
    // iptables accepts one -p.
    return withMatches(
      model,
      traffic.protocol && tests(model, "protocol") ? match.with(0, "-m") : match,
      nftMatch(traffic),
    );
  });
  if (isOwned(rule)) return [];
  if (model.chain === rule.chain && model.number === rule.number)
    return [...rest.flatMap((words) => insertionOf(rule, words, true)), ...substitution(rule, first)];
  const place = next ?? endOf(model);
  return [...deletion(rule), ...[first, ...rest].flatMap((words) => insertionOf(place, words, true))];
}

/** Takes destination ports out of a rule. Unlike an exception, that leaves their packets to the later rules. */
export function exclusion(rule: RuleView, ports: readonly number[]): Step[] {
  if (onlyValue(rule, "dport") !== undefined) return deletion(rule);
  const words = withMatches(
    rule,
    ["-m", "multiport", "!", "--dports", ports.join()],
    ports.map((port) => `th dport != ${port}`),
  );
  // At boot, a second rule in front of the old one would change nothing.
  return substitution(rule, words).map((one) => ({ ...one, atBoot: [one.line] }));
}

/** The handles of a real host differ from those of its dump or lab, so the command looks the rule up by its text. */
function handleOf(
  { ns, table, chain }: RuleView,
  { table: { family }, rules }: NftChain,
  rule: NftRule,
): Word[] {
  // nft lists the index of a deleted device, which differs on a real host too.
  const textOf = (one: NftRule): string => one.text().replace(/\b([io]if) \d+/g, "$1 N");
  const text = textOf(rule);
  // A rule such as `drop` is also the end of others.
  const alike = rules.filter((one) => textOf(one).endsWith(text));
  const lookup = pipeline(
    command(...entering({ ns }), "nft", "-a", "-s", "list", "chain", family, table, chain),
    ...(text === rule.text() ? [] : [command("sed", "-E", "s/([io]if) [0-9]+/\\1 N/g")]),
    command("grep", "-F", `${text} #`),
    command("awk", `${alike.length > 1 ? `NR == ${alike.indexOf(rule) + 1} ` : ""}{ print $NF }`),
  );
  return ["handle", outputOf(lookup)];
}

export const deletion = (rule: RuleView): Step[] =>
  rule.origin.tool === "nft"
    ? edit(rule, "delete", ...placeOf(rule))
    : edit(rule, "-D", ...splitArgs(rule.origin.rule!.text));

/** Replaces a rule with one that only counts, so that the later rules keep their numbers. */
export const blanking = (rule: RuleView): Step[] =>
  rule.origin.tool === "nft"
    ? edit(rule, "replace", ...placeOf(rule), "counter")
    : edit(rule, "-R", rule.number);

/** Replaces a rule that has a `nat` with one that translates differently, or matches only `traffic`. */
export function natReplacement(rule: RuleView, change: Partial<NatTarget>, traffic: Traffic = {}): Step[] {
  const { ns, origin, nat } = rule;
  const target = {
    ...nat!,
    ...change,
    flags: nat!.flags | (change.minPort ? NF_NAT_RANGE_PROTO_SPECIFIED : 0),
  };
  if (origin.tool === "iptables") {
    const { ip, matches } = origin.rule!.spec;
    if (isIp6(target.minAddr))
      target.addr6 = [...new Set([target.minAddr, target.maxAddr])].map((one) => formatIp(one)).join("-");
    const words = [...iptablesMatch(traffic), ...splitArgs(saveRule({ ip, matches, target }))];
    return substitution(rule, words.map(String));
  }
  const statements = origin.rule!.statements.map((one) => (one.kind === "nat" ? { ...one, target } : one));
  const options = { ns, handles: false, numeric: false, stateless: true };
  const text = ruleText(options, origin.chain.table, { ...origin.rule!, statements });
  return substitution(rule, [[...nftMatch(traffic), text].join(" ")]);
}

/** Adds a rule to its own chain, at a 0-based position or, for null, at the end. */
export function copy(rule: RuleView, index: number | null): Step[] {
  const isNft = rule.origin.tool === "nft";
  const words = wordsOfRule(rule, specText(rule));
  if (index === null) return edit(rule, isNft ? "add" : "-A", ...words);
  const steps = isNft
    ? edit(rule, "insert", "index", index, ...words)
    : edit(rule, "-I", index + 1, ...words);
  return positioned(steps, { ...rule, number: 1 }, words);
}

/** Creates a chain in the iptables table of a rule. */
export const newChain = (rule: RuleView, chain: string): Step[] => edit({ ...rule, chain }, "-N");

/** Puts a missing rule back. */
export const placement = ({ rule, newChains, index }: Placement): Step[] => [
  ...newChains.flatMap((name) => newChain(rule, name)),
  ...copy(rule, index),
];

export function newPolicy(view: RuleView, policy: "ACCEPT"): Step[] {
  const { ns, chain, origin } = view;
  if (origin.tool === "iptables" || isOwned(view)) return edit(view, "-P", policy);
  return nft(ns, origin.chain.table, "add", "chain", chain, "{ policy accept; }");
}
