/** Finds the tables and their families in the output of `iptables-save` or `iptables -S`. It leaves their lines to the loader. */

import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { FAMILIES } from "../../../engine/wire/ip-number.ts";
import { ScenarioError } from "../../../util/errors.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { Doubt } from "../../verdict.ts";
import { SAVED_RULE, type TableText } from "../import-iptables.ts";
import { BUILT_IN, backendOf } from "../iptables-backends.ts";
import { withoutStrings } from "../nft-blocks.ts";
import { incomplete, isNoise, mayNotLoad, skippedLine } from "./pasted.ts";
import type { RuleFile } from "./types.ts";

const SAVE = "sudo iptables-save";
const TABLE = /^\* ?(filter|nat|mangle|raw|security|rawpost|broute)(?:\s+#.*)?$/;
const CHAIN = /^(?::|(?:-[PN]|--policy|--new(?:-chain)?)\s+)(\S+)(?:\s+(\S+))?/;
/** A comment after a complete line of a listing. After an option, `#` starts an argument. */
const ANNOTATION = /(?<! --(?:comment|\w*log-prefix|string|name)) #[^"]*$/;
/** The options that only one family accepts. */
const SYNTAX = {
  4: / \d+\.\d+\.\d+\.\d+|--icmp-type|--reject-with icmp-\S+|-m ttl\b/,
  6: / -\S+ \[?(?:[\da-f:]*::|(?:[\da-f]+:){7})\S*|--icmpv6-type|--reject-with icmp6-\S+|-m (?:hl|rt|frag|eui64|ipv6header)\b/,
};
/** The restore command of the other family skips such a rule. */
const FAMILY_OPTION = / (?:-|--ipv)[46](?: |$)/;
/** The commands and file names of IPv6 rules. */
const IPV6_SOURCE = /ip6tables|\.(?:ip)?v6\b|(?:before|after|user)6\.rules/;
const IPV4_NAME = /\.(?:ip)?v4\b/;
/** A line with these may be a damaged rule, or stand for omitted ones. Other text around the tables is prose. */
const RULE_LIKE = /(?:^| )--?[a-zA-Z]|ACCEPT|\.\.\.|…|\b(?:snip|omitted|truncated|More)\b/;

export const isIptablesRow = (row: string): boolean =>
  TABLE.test(row) || /^(?:\[\d+:\d+\] )?-[AI] \S+ (?:\d+ )?[-!]|^-P [A-Z]+ (?:ACCEPT|DROP)/.test(row);

interface Table {
  /** Undefined if neither a header nor a prompt names it. */
  readonly name: string | undefined;
  readonly hasHeader: boolean;
  /** The command or comment before it, or "". */
  readonly command: string;
  /** The index of its first line. */
  readonly start: number;
  readonly policies: Map<string, string>;
  readonly rules: { readonly index: number; readonly chain: string; readonly text: string }[];
  /** Its lines between the header and COMMIT, by their distance from `start`. */
  readonly body: string[];
  isCommitted: boolean;
}

/** `iptables -S` prints no header, so a policy that is out of order starts the next table. */
const endsAtPolicy = ({ hasHeader, policies, rules }: Table, chain: string): boolean =>
  !hasHeader &&
  (BUILT_IN.slice(BUILT_IN.indexOf(chain)).some((later) => policies.has(later)) ||
    (rules.length > 0 && policies.has("OUTPUT")));

type Text = Pick<RuleFile, "file" | "rows" | "isVerbatim">;

function tablesIn({ file, rows, isVerbatim }: Text, doubts: Doubt[]): Table[] {
  const tables: Table[] = [];
  let table: Table | null = null;
  let command = "";
  const open = (start: number, header?: string): Table => {
    const named = [...command.matchAll(/(?:-t|--table) ?(filter|nat|mangle|raw|security)/g)];
    const isSingle = !/[;&]/.test(command);
    const name = header ?? (isSingle ? named[0]?.[1] : undefined);
    tables.push({
      name,
      hasHeader: header !== undefined,
      command: isSingle ? command : "",
      start,
      policies: new Map(),
      rules: [],
      body: [],
      isCommitted: false,
    });
    command = "";
    return tables.at(-1)!;
  };
  for (const [index, row] of rows.entries()) {
    const text = isVerbatim ? row : row.replace(ANNOTATION, "");
    const [header, declared, rule] = [TABLE, CHAIN, SAVED_RULE].map((form) => form.exec(text.trim()));
    const refuse = (reason: string) => doubts.push(mayNotLoad(`${file}:${index + 1}`, reason, false));
    if (header !== null && text.startsWith("*")) table = open(index, header[1]);
    else if (declared !== null || rule !== null || (table !== null && /^\s*--?[a-zA-Z]/.test(text))) {
      if (table === null && isVerbatim) refuse("the line is outside a table");
      if (table === null || (declared !== null && text.startsWith("-P") && endsAtPolicy(table, declared[1])))
        table = open(index);
      table.body[index - table.start] = text;
      if (declared !== null) table.policies.set(declared[1], declared[2] ?? "-");
      if (rule !== null) table.rules.push({ index, chain: rule[2], text });
    } else if (text === "COMMIT") {
      if (table?.hasHeader) table.isCommitted = true;
      else refuse("COMMIT needs a line such as `*filter` before it");
      table = null;
    } else if (/tables present, use|^# Table .* incompatible/.test(row))
      doubts.push(
        incomplete(`${file}:${index + 1} warns of rules that the file lacks`, "meshwire collect | sudo sh"),
      );
    else if (isVerbatim && !/^(?:#|$)/.test(row)) refuse(`unexpected \`${row.slice(0, 40)}\``);
    else if (!isNoise(row)) {
      if (table !== null || RULE_LIKE.test(row)) doubts.push(skippedLine(file, index, row, SAVE));
    } else if (
      table?.hasHeader !== true &&
      /ip6?tables\S*(?:-save| .*-S| .*--list-rules)|cat \S*rules\.v6/.test(row)
    ) {
      [table, command] = [null, row];
      if (/\| ?(?:e?grep|head|tail)|-S [A-Z]/.test(row))
        doubts.push(incomplete(`${file}:${index + 1} lists only some rules`, SAVE));
    }
  }
  return tables;
}

const codeOf = (rule: string): string =>
  withoutStrings(rule).replace(/--(?:comment|\w*log-prefix|string|name|match-set) [^\s-]\S*/g, "");

const hasRule = ({ rules }: Table, form: RegExp): boolean =>
  rules.some(({ text }) => form.test(codeOf(text)));

/** Throws ScenarioError for a rule of the other family, with which the real host would not load the table. */
function checkFamily(file: string, { rules }: Table, family: IpFamily): void {
  const other = family === 6 ? 4 : 6;
  for (const { index, text } of rules) {
    const code = codeOf(text);
    const found = SYNTAX[other].exec(code);
    if (found === null || FAMILY_OPTION.test(code)) continue;
    throw new ScenarioError(
      file,
      index + 1,
      1,
      `\`${found[0].trim()}\` is for IPv${other}, but the file's name or content says IPv${family}. ${family === 6 ? "ip6tables" : "iptables"}-restore refuses the whole table, which may leave every port open; correct the rule or the name`,
    );
  }
}

/** A table that does not show its family has that of its listing, which ends at a command or at a repeated table. */
function familiesOfTables(file: string, tables: readonly Table[]): IpFamily[] {
  const name = file.replace(/^.*\//, "");
  const named = IPV6_SOURCE.test(name) ? 6 : IPV4_NAME.test(name) ? 4 : undefined;
  // The name decides which program loads a single listing, even one that was copied from the other family.
  if (named !== undefined && new Set(tables.map(nameOf)).size === tables.length)
    return tables.map(() => named);
  const shown = (table: Table): IpFamily | undefined => {
    if (IPV6_SOURCE.test(table.command) || hasRule(table, SYNTAX[6])) return 6;
    return table.command !== "" || hasRule(table, SYNTAX[4]) ? 4 : undefined;
  };
  // Both programs accept both protocols, so these are only hints.
  const hintsAtIpv6 = (table: Table): boolean =>
    hasRule(table, /-p (?:ipv6-icmp|icmpv6|58)\b/) && !hasRule(table, /-p icmp\b/);
  const listings: Table[][] = [];
  for (const table of tables)
    if (table.command === "" && listings.at(-1)?.every((other) => nameOf(other) !== nameOf(table)))
      listings.at(-1)!.push(table);
    else listings.push([table]);
  return listings.flatMap((listing) =>
    listing
      .map(shown)
      .map((own, _, all) => own ?? all.find(Boolean) ?? (listing.some(hintsAtIpv6) ? 6 : (named ?? 4))),
  );
}

const chainsOf = ({ policies, rules }: Table): Set<string> =>
  new Set([...policies.keys(), ...rules.map(({ chain }) => chain)]);

/** Each table has its own combination of built-in chains. */
function nameOf(table: Table): string {
  if (table.name !== undefined) return table.name;
  const chains = chainsOf(table);
  const uses = (targets: RegExp): boolean => table.rules.some(({ text }) => targets.test(text));
  if (!chains.has("PREROUTING") && !chains.has("POSTROUTING")) return "filter";
  if (uses(/-j (?:[DS]NAT|MASQUERADE|REDIRECT|NETMAP)\b/)) return "nat";
  if (chains.has("FORWARD") || table.policies.size === 0) return "mangle";
  return chains.has("POSTROUTING") ? "nat" : "raw";
}

/** Adds what `iptables -S` does not print. A chain that a saved table lacks is added too, but is a mistake. */
function textOf(file: string, name: string, table: Table, doubts: Doubt[]): TableText {
  const { policies, rules, hasHeader, body, start } = table;
  const undeclared = rules.filter(({ chain }) => !policies.has(chain) && !BUILT_IN.includes(chain));
  const first = groupBy(undeclared, ({ chain }) => chain).map(([rule]) => rule);
  for (const { index, chain } of hasHeader ? first : [])
    doubts.push(mayNotLoad(`${file}:${index + 1}`, `the chain ${chain} is not declared`, false));
  const head = first.map(({ chain }) => `:${chain} -`);
  const lines = [`*${name}`, ...head, ...Array.from(body, (row) => row ?? ""), "COMMIT"];
  return { name, lines, line: start - head.length, ignoresCounters: true };
}

export function readIptables(text: Text): RuleFile {
  const { file } = text;
  const doubts: Doubt[] = [];
  const tables = tablesIn(text, doubts);
  const own = familiesOfTables(file, tables);
  const families = FAMILIES.filter((family) => own.includes(family));
  const parts = families.map((family) =>
    readFamily(
      file,
      tables.filter((_, i) => own[i] === family),
      family,
      doubts,
    ),
  );
  const backend = backendOf(text.rows);
  return {
    ...text,
    tables: parts.flatMap((part) => part.tables).map((table) => ({ ...table, backend })),
    assumptions: parts.flatMap(({ assumptions }) => assumptions),
    doubts,
  };
}

function readFamily(
  file: string,
  listed: readonly Table[],
  family: IpFamily,
  doubts: Doubt[],
): Pick<RuleFile, "tables" | "assumptions"> {
  const save = family === 6 ? "sudo ip6tables-save" : SAVE;
  const tables = new Map<string, Table>();
  for (const table of listed) {
    checkFamily(file, table, family);
    const name = nameOf(table);
    const place = `${file}:${table.start + 1}`;
    const isEmpty = table.rules.length === 0 && ![...table.policies.values()].includes("DROP");
    if (!tables.has(name)) tables.set(name, table);
    // The security table has the same chains as the filter table.
    else if (!isEmpty || table.name !== undefined)
      doubts.push({
        kind: "skipped",
        what: `${place} lists the ${name} table again`,
        remedy: "keep one listing in each file",
      });
    if (table.hasHeader && !table.isCommitted)
      doubts.push(incomplete(`the ${name} table at ${place} ends without COMMIT`, save));
  }
  const filter = tables.get("filter");
  return {
    tables: [...tables].map(([name, table]) => ({
      ...textOf(file, name, table, doubts),
      family,
      hasHeader: table.hasHeader,
    })),
    assumptions: [
      ...(filter?.policies.has("INPUT") === true ? [] : ["the policy of INPUT is ACCEPT"]),
      ...(tables.has("nat") ? [] : ["the nat table is empty"]),
    ].map((text) => (family === 6 ? `${text} for IPv6` : text)),
  };
}
