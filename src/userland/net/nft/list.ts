/**
 * Formats tables as nft(8) lists them (src/rule.c, src/statement.c, src/expression.c,
 * src/netlink_delinearize.c).
 */

import { match } from "ts-pattern";
import {
  NF_NAT_RANGE_MAP_IPS,
  NF_NAT_RANGE_PROTO_SPECIFIED,
} from "../../../engine/netfilter/nat/nat-range.ts";
import { isFlags } from "../../../engine/netfilter/nft/nft-compile.ts";
import { isOnlyFor, selectorsIn } from "../../../engine/netfilter/nft/nft-family.ts";
import { ip6Integer } from "../../../engine/netfilter/nft/nft-interval.ts";
import type { NftObject } from "../../../engine/netfilter/nft/nft-object.ts";
import type { NftMatch, NftRange, NftRight, NftStatement } from "../../../engine/netfilter/nft/nft-rule.ts";
import { type Selector, transportOf } from "../../../engine/netfilter/nft/nft-selector.ts";
import type { NftSetLookup } from "../../../engine/netfilter/nft/nft-set.ts";
import { NftMaskedAddress } from "../../../engine/netfilter/nft/nft-source.ts";
import {
  type NftChain,
  NftCounter,
  type NftFamily,
  type NftRule,
  type NftTable,
} from "../../../engine/netfilter/nft/nft-table.ts";
import type { RejectTarget } from "../../../engine/netfilter/xt/target/reject.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { isDualStack, networkOf } from "./evaluate.ts";
import { ip6Text, range6Text } from "./ip6-values.ts";
import { handleText, type ListOptions } from "./list-options.ts";
import { setText, sortedNames, testText, useText } from "./list-set.ts";
import { devicesText, hookText } from "./parse/hook.ts";
import { logText, REJECT_CODES } from "./parse/log-reject.ts";
import { NAT_FLAGS } from "./parse/nat.ts";
import { flagNames, formatValue, networkText, rangeText } from "./values.ts";

export function listTable(options: ListOptions, table: NftTable): string {
  const blocks = [
    ...[...table.counters, ...table.objects]
      .filter((one) => one instanceof NftCounter || one.kind !== "flowtable")
      .toSorted((a, b) => a.handle - b.handle)
      .map((one) => (one instanceof NftCounter ? counterText(options, one) : objectText(options, one))),
    ...table.sets.map((set) => setText(options, set)),
    ...table.objects.filter(({ kind }) => kind === "flowtable").map((one) => objectText(options, one)),
    ...namedChains(table).map((chain) => chainText(options, chain)),
  ];
  const comment = table.comment === "" ? "" : `\tcomment "${table.comment}"\n`;
  const flags = table.flags === "" ? "" : `\tflags ${table.flags}\n${blocks.length > 0 ? "\n" : ""}`;
  return tableText(options, table, comment + flags + blocks.join("\n"));
}

/** Returns the chains that have a block of their own in a listing. */
export function namedChains({ chains }: NftTable): NftChain[] {
  return chains.filter((chain) => !chain.isAnonymous);
}

/** Wraps `body` in the table's block. */
export function tableText(options: ListOptions, table: NftTable, body: string): string {
  return `table ${table.family} ${table.name} {${handleText(options, table.handle)}\n${body}}\n`;
}

export function counterText(options: ListOptions, counter: NftCounter): string {
  const { name, packets, bytes, handle, comment } = counter;
  const commentLine = comment === "" ? "" : `\t\tcomment "${comment}"\n`;
  const counted = options.stateless ? "" : `\t\tpackets ${packets} bytes ${bytes}\n`;
  return `\tcounter ${name} {${handleText(options, handle)}\n${commentLine}${counted}\t}\n`;
}

export function objectText(options: ListOptions, { kind, name, handle, lines, devices }: NftObject): string {
  const hooked = devices?.length ? [devicesText(devices)] : [];
  const body = lines(options.stateless)
    .toSpliced(1, 0, ...hooked)
    .map((line) => `\t\t${line}\n`);
  return `\t${kind} ${name} {${handleText(options, handle)}\n${body.join("")}\t}\n`;
}

/** Returns the lines of a chain's listing that precede its rules. */
export function chainProperties({ table, base, comment, drops }: NftChain, numeric: boolean): string[] {
  return [
    ...(comment === "" ? [] : [`comment "${comment}"`]),
    ...(base === null ? [] : [hookText(table.family, base, drops, numeric)]),
  ];
}

export function chainText(options: ListOptions, chain: NftChain, rules = true): string {
  const lines = [`\tchain ${chain.name} {${handleText(options, chain.handle)}`];
  for (const property of chainProperties(chain, options.numeric)) lines.push(`\t\t${property}`);
  if (rules) for (const rule of chain.rules) lines.push(`\t\t${ruleText(options, chain.table, rule, true)}`);
  return `${lines.join("\n")}\n\t}\n`;
}

/** Formats a rule on one line. With `multiline`, each rule of an anonymous chain gets its own line. */
export function ruleText(
  options: ListOptions,
  table: Pick<NftTable, "family">,
  rule: Omit<NftRule, "text">,
  multiline = false,
): string {
  const words = withoutImplied(table.family, rule.statements).map((one) => {
    if (one.kind !== "verdict" || one.bound === undefined) return statementText(options, one);
    const rules = one.bound.rules.map((inner) => ruleText({ ...options, handles: false }, table, inner));
    const body = rules.map((text) => (multiline ? `\n\t\t\t${text}` : ` ${text};`)).join("");
    return `${one.verdict} {${body}${multiline ? "\n\t\t" : " "}}`;
  });
  if (rule.comment !== "") words.push(`comment "${rule.comment}"`);
  return words.join(" ") + handleText(options, rule.handle);
}

/** Omits each protocol match that the following header match implies. */
function withoutImplied(family: NftFamily, statements: readonly NftStatement[]): readonly NftStatement[] {
  const left: NftStatement[] = [];
  let protocolMatch: NftMatch | null = null;
  for (const statement of statements) {
    const proto = protoOf(family, statement);
    if (proto !== null && protocolMatch !== null) {
      left.splice(left.indexOf(protocolMatch), 1, ...withoutProtocol(protocolMatch));
      protocolMatch = null;
    }
    const known = protocolSelector(statement);
    if (statement.kind !== "match") protocolMatch = null;
    else if (known !== null)
      protocolMatch = isDualStack(family) && known !== "meta l4proto" ? null : statement;
    const network = left.length === 0 ? null : networkOf(left.at(-1)!);
    if (network !== null && network === impliedNetwork(statement)) left.pop();
    left.push(statement);
  }
  return left;
}

/** Returns the field that was merged with a match on the protocol, if any. */
function withoutProtocol(match: NftMatch): NftMatch[] {
  const { also } = match;
  if (also === null) return [];
  if (also.selector.type === "inet_proto") return [{ ...match, also: null }];
  return [{ ...match, selector: also.selector, right: { kind: "value", value: also.value }, also: null }];
}

/** Returns the IP version to which a statement is restricted, or null. */
function impliedNetwork(statement: NftStatement): "ip" | "ip6" | null {
  if (statement.kind === "nat") return null;
  return isOnlyFor(statement, 4) ? "ip" : isOnlyFor(statement, 6) ? "ip6" : null;
}

function protoOf(family: NftFamily, statement: NftStatement): number | null {
  if (statement.kind === "test" || statement.kind === "target") return transportOf(statement.proto) ?? null;
  const found = selectorsIn(statement).find(({ proto }) => transportOf(proto) !== undefined);
  if (found !== undefined) return transportOf(found.proto)!;
  const reset = statement.kind === "reject" && statement.target.with === "tcp-reset";
  return reset && !isDualStack(family) ? 6 : null;
}

function protocolSelector(statement: NftStatement): string | null {
  if (statement.kind !== "match" || statement.right.kind !== "value" || statement.op === "!=") return null;
  const { text: words, type, source } = statement.selector;
  if (statement.also?.selector.type === "inet_proto") return "ip protocol";
  return type === "inet_proto" && source === null ? words : null;
}

function statementText(options: ListOptions, statement: NftStatement): string {
  return match(statement)
    .with({ kind: "match" }, (one) => matchText(options, one))
    .with({ kind: "counter" }, ({ counter: { packets, bytes } }) =>
      options.stateless ? "counter" : `counter packets ${packets} bytes ${bytes}`,
    )
    .with({ kind: "object" }, ({ name }) => `counter name "${name}"`)
    .with({ kind: "verdict", chain: "" }, ({ verdict }) => verdict)
    .with({ kind: "verdict" }, ({ verdict, chain }) => `${verdict} ${chain}`)
    .with({ kind: "log" }, ({ target }) => logText(target))
    .with({ kind: "test" }, ({ text: words, test }) => testText(words, test, options.stateless))
    .with({ kind: "target" }, { kind: "dynamic" }, { kind: "named" }, ({ text: words }) => words)
    .with({ kind: "reject" }, ({ target, withFamily }) => rejectText(options, target, withFamily))
    .with({ kind: "nat" }, (one) => natText(options, one))
    .with({ kind: "notrack" }, () => "notrack")
    .with(
      { kind: "lookup" },
      ({ use, negate }) => `${keysText(use)} ${negate ? "!= " : ""}${useText(options, use)}`,
    )
    .with({ kind: "vmap" }, ({ use }) => `${keysText(use)} vmap ${useText(options, use)}`)
    .with({ kind: "objects" }, ({ use }) => `counter name ${mapText(options, use)}`)
    .with({ kind: "set" }, (one) => `${one.selector.text} set ${setValueText(options, one)}`)
    .exhaustive();
}

function keysText({ keys }: NftSetLookup): string {
  return keys.map(({ text: words }) => words).join(" . ");
}

function mapText(options: ListOptions, use: NftSetLookup): string {
  return `${keysText(use)} map ${useText(options, use)}`;
}

function setValueText(options: ListOptions, statement: NftStatement & { kind: "set" }): string {
  const { selector, value, from, map } = statement;
  if (map !== null) return mapText(options, map);
  return from?.text ?? formatValue(options.ns, selector.type, value, options.numeric);
}

function rejectText({ numeric }: ListOptions, target: RejectTarget, withFamily: boolean): string {
  if (target.with === "tcp-reset") return "reject with tcp reset";
  if (target.with.endsWith("-port-unreachable") && !withFamily) return "reject";
  const header = target.with.startsWith("icmp6-") ? "icmpv6" : "icmp";
  const { answers, names } = REJECT_CODES[header];
  const code = answers.find(([, answer]) => answer === target.with)![0];
  return `reject with ${header} ${numeric ? code : names.find(([, value]) => value === code)![0]}`;
}

function natText(options: ListOptions, statement: NftStatement & { kind: "nat" }): string {
  const { target, family, withFamily, isPrefix, map } = statement;
  const { flags, minAddr, maxAddr, minPort, maxPort } = target;
  const words = [target.name.toLowerCase()];
  if (withFamily) words.push(family === 6 ? "ip6" : "ip");
  if (isPrefix) words.push("prefix");
  const hasAddr = (flags & NF_NAT_RANGE_MAP_IPS) !== 0;
  const hasPort = (flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0;
  const first = formatIp4(minAddr);
  const range =
    family === 6
      ? range6Text(
          [ip6Integer(minAddr), ip6Integer(maxAddr)],
          hasPort ? (one) => `[${ip6Text(one)}]` : ip6Text,
        )
      : maxAddr === minAddr
        ? first
        : (networkText([minAddr >>> 0, maxAddr >>> 0]) ?? `${first}-${formatIp4(maxAddr)}`);
  const addr = map !== null ? mapText(options, map) : hasAddr ? range : "";
  const port = hasPort ? `:${minPort}${maxPort === minPort ? "" : `-${maxPort}`}` : "";
  if (hasAddr || hasPort) words.push(`to ${addr}${port}`);
  const named = NAT_FLAGS.filter(([, bit]) => (flags & bit) !== 0).map(([word]) => word);
  if (named.length > 0) words.push(named.join(","));
  return words.join(" ");
}

function matchText(options: ListOptions, { selector, op, right, also }: NftMatch): string {
  const first = comparison(options, selector, op, right);
  if (also === null) return first;
  return `${first} ${comparison(options, also.selector, op, { kind: "value", value: also.value })}`;
}

function comparison(options: ListOptions, selector: Selector, op: NftMatch["op"], right: NftRight): string {
  const isMasked = selector.source instanceof NftMaskedAddress;
  const shown = isMasked
    ? `${op || "=="} `
    : op === "" || (op === "==" && !isFlags(selector))
      ? ""
      : `${op} `;
  return `${selector.text} ${shown}${rightText(options, selector, op, right)}`;
}

function rightText(options: ListOptions, selector: Selector, op: NftMatch["op"], right: NftRight): string {
  const { ns, numeric } = options;
  const { type } = selector;
  const value = (number: number) => formatValue(ns, type, number, numeric);
  const range = (one: NftRange) => rangeText(ns, type, one, numeric);
  return match(right)
    .with({ kind: "value" }, (one) =>
      isFlags(selector) && op === "!=" ? flagNames(type, one.value, numeric).join(" | ") : value(one.value),
    )
    .with({ kind: "range" }, (one) => range(one.range))
    .with({ kind: "prefix" }, (one) => networkText(one.range)!)
    .with({ kind: "addresses", form: "range" }, ({ ranges }) => ranges[0].map(ip6Text).join("-"))
    .with({ kind: "addresses" }, ({ form, ranges }) => {
      const text = ranges.map((one) => range6Text(one)).join(", ");
      return form === "set" ? `{ ${text} }` : text;
    })
    .with({ kind: "names" }, ({ names, isSet }) => {
      const text = sortedNames(type, names)
        .map((name) => (type === "ifname" ? `"${name}"` : name))
        .join(", ");
      return isSet ? `{ ${text} }` : text;
    })
    .with({ kind: "set" }, ({ ranges }) => {
      const elements = ranges.map((one) => {
        if (one[0] === one[1]) return value(one[0]);
        return (type === "ipv4_addr" ? networkText(one) : null) ?? range(one);
      });
      return `{ ${elements.join(", ")} }`;
    })
    .exhaustive();
}
