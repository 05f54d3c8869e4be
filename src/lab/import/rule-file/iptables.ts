/** Reads the output of `iptables-save`, or of `iptables -S` for one or more tables. */

import type { IpFamily } from "../../../engine/wire/ip-address.ts";
import { FAMILIES } from "../../../engine/wire/ip-number.ts";
import { ScenarioError } from "../../../util/errors.ts";
import type { Doubt } from "../../verdict.ts";
import { SAVED_RULE } from "../import-iptables.ts";
import { withoutStrings } from "../nft-blocks.ts";
import { incomplete, isNoise, skippedLine } from "./pasted.ts";
import type { RuleClue, RuleFile } from "./types.ts";

const SAVE = "sudo iptables-save";
/** In the order of `iptables -S`. */
const BUILT_IN = ["PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"];
const TABLE = /^\* ?(filter|nat|mangle|raw|security|rawpost|broute)$/;
const CHAIN = /^(?::|-[PN] )(\S+)(?: (ACCEPT|DROP|-))?(?: ?\[.*\]| -c \d+ \d+)?$/;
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
  isCommitted: boolean;
}

/** `iptables -S` prints no header, so a policy that is out of order starts the next table. */
const endsAtPolicy = ({ hasHeader, policies, rules }: Table, chain: string): boolean =>
  !hasHeader &&
  (BUILT_IN.slice(BUILT_IN.indexOf(chain)).some((later) => policies.has(later)) ||
    (rules.length > 0 && policies.has("OUTPUT")));

function tablesIn(file: string, rows: readonly string[], doubts: Doubt[]): Table[] {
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
      isCommitted: false,
    });
    command = "";
    return tables.at(-1)!;
  };
  for (const [index, row] of rows.entries()) {
    const text = row.replace(/^\[\d+:\d+\] ?| -c \d+ \d+(?= |$)| #[^"]*$/g, "").replace(/^--append /, "-A ");
    const [header, declared, rule] = [TABLE, CHAIN, SAVED_RULE].map((form) => form.exec(text));
    if (header !== null) table = open(index, header[1]);
    else if (declared !== null) {
      if (table === null || (text.startsWith("-P") && endsAtPolicy(table, declared[1]))) table = open(index);
      table.policies.set(declared[1], declared[2] ?? "-");
    } else if (rule !== null) {
      table ??= open(index);
      table.rules.push({ index, chain: rule[2], text });
    } else if (text === "COMMIT") {
      if (table !== null) table.isCommitted = true;
      table = null;
    } else if (/tables present, use|^# Table .* incompatible/.test(row))
      doubts.push(
        incomplete(`${file}:${index + 1} warns of rules that the file lacks`, "meshwire collect | sudo sh"),
      );
    else if (!isNoise(row)) {
      const isIdle = /^-[FXZ]\b/.test(row) && table?.rules.length === 0;
      if (!isIdle && (table !== null || RULE_LIKE.test(row)))
        doubts.push(skippedLine(file, index, row, SAVE));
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

function sectionOf(name: string, table: Table, family: IpFamily): RuleFile["sections"][number] {
  const head = [...chainsOf(table)].map((chain) => `:${chain} ${table.policies.get(chain) ?? "-"} [0:0]`);
  const body: string[] = [];
  for (const { index, text } of table.rules) body[index - table.start] = text;
  return {
    name: family === 6 ? "ip6tables" : "iptables",
    text: [`*${name}`, ...head, ...body, "COMMIT"].join("\n"),
    line: table.start - head.length,
  };
}

function clueOf(table: string, { index, chain, text }: Table["rules"][number]): RuleClue {
  const code = text.replace(/--(?:comment|log-prefix) "[^"]*"/g, "").replaceAll('"', "");
  const values = (options: string): string[] =>
    [...code.matchAll(new RegExp(` (?:${options})[ =](?:! )?(\\S+)`, "g"))].map(([, value]) => value);
  const [, address, device] =
    /[^!] -d ([\da-f.:]+)(?:(?<=\.\d+)\/32|\/128)? (?:(?:! )?-i \S+ )?-o ([^\s!]+) .*-j ACCEPT/.exec(code) ??
    [];
  return {
    line: index + 1,
    text: code,
    chain: `${table} ${chain}`,
    jumps: values("-[jg]|--jump|--goto").map((target) => `${table} ${target}`),
    interfaces: values("-[io]|--in(?:-[a-z]*)?|--out(?:-[a-z]*)?"),
    destinations: values("-d|--dst|--dest[a-z]*|--dst-range|--ctorigdst|--ctreplsrc").join(),
    ...(address !== undefined && { route: { address, device } }),
  };
}

export function readIptables(file: string, rows: readonly string[]): RuleFile {
  const doubts: Doubt[] = [];
  const tables = tablesIn(file, rows, doubts);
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
  return {
    file,
    families,
    sections: parts.flatMap(({ sections }) => sections),
    clues: parts.flatMap(({ clues }) => clues),
    roots: {
      input: parts.flatMap(({ roots }) => roots.input),
      forward: parts.flatMap(({ roots }) => roots.forward),
    },
    assumptions: parts.flatMap(({ assumptions }) => assumptions),
    doubts,
  };
}

function readFamily(
  file: string,
  listed: readonly Table[],
  family: IpFamily,
  doubts: Doubt[],
): Omit<RuleFile, "file" | "families" | "doubts"> {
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
  const clues = [...tables].flatMap(([name, { rules }]) => rules.map((rule) => clueOf(name, rule)));
  const filter = tables.get("filter");
  const forwards = ({ text, route, chain }: RuleClue): boolean =>
    /--ctstate \S*DNAT/.test(text) ||
    (route !== undefined && chain !== "filter OUTPUT") ||
    (filter?.hasHeader === false && /forward/i.test(chain) && /(?: -d |--dport).*-j ACCEPT/.test(text));
  if (!tables.has("nat") && clues.some(forwards))
    doubts.push(incomplete(`${file} accepts forwarded connections, but lacks the nat table`, save));
  const inTables = (...chains: string[]): string[] =>
    [...tables.keys()].flatMap((name) => chains.map((chain) => `${name} ${chain}`));
  // A program may add the jump later, as Docker does for DOCKER-USER.
  const targets = new Set([...inTables(...BUILT_IN), ...clues.flatMap(({ jumps }) => jumps)]);
  const unattached = clues.map(({ chain }) => chain).filter((chain) => !targets.has(chain));
  const policy = {
    line: 1,
    text: filter?.policies.get("FORWARD") ?? "ACCEPT",
    chain: "filter FORWARD",
    jumps: [],
    interfaces: [],
    destinations: "",
  };
  return {
    sections: [...tables].map(([name, table]) => sectionOf(name, table, family)),
    clues: policy.text === "DROP" ? [policy, ...clues] : clues,
    roots: { input: inTables("PREROUTING", "INPUT"), forward: [...inTables("FORWARD"), ...unattached] },
    assumptions: [
      ...(filter?.policies.has("INPUT") === true ? [] : ["the policy of INPUT is ACCEPT"]),
      ...(tables.has("nat") ? [] : ["the nat table is empty"]),
    ].map((text) => (family === 6 ? `${text} for IPv6` : text)),
  };
}
