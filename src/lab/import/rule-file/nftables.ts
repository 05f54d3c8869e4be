/** Reads the output of `nft list ruleset`, or a script such as nftables.conf, which it rewrites as a listing. */

import { FAMILIES } from "../../../engine/wire/ip-number.ts";
import { ScenarioError } from "../../../util/errors.ts";
import type { Doubt } from "../../verdict.ts";
import { tableFamilies } from "../import-nftables.ts";
import { type Block, blocksOf, isChain, isClosed, partsOf, withoutStrings } from "../nft-blocks.ts";
import { isNoise, skippedLine } from "./pasted.ts";
import type { RuleClue, RuleFile } from "./types.ts";

const LIST = "sudo nft list ruleset";
const COMMAND =
  /^(?:add|create|insert|flush|delete|destroy) (table|chain|rule|set|map|element|counter|flowtable) ((?:(?:ip6?|inet|arp|bridge|netdev) )?[^\s;{]+) ?([^\s;{]*)/;
/** Variables that refer to each other can double the text with each line. */
const MAX_EXPANSION = 2 ** 25;
/** The chain of the clues from verdict maps, which any chain may use. */
const ANY_CHAIN = "";
const INTERFACE_KEY = /\b[io]if(?:name)?\b/;

export const isNftablesRow = (row: string): boolean =>
  /^(?:add )?table (?:(?:ip6?|inet|arp|bridge|netdev) [\w.-]+(?:;|$| ?\{)|[\w.-]+ ?\{)/.test(row) ||
  /^add chain .* hook /.test(row);

/** Removes comments, and moves continued lines up. Old releases print what they cannot translate as a comment, which stays. */
function joinedRows(pasted: readonly string[]): string[] {
  const rows = pasted.map((row) =>
    /counter packets \d/.test(row) ? row : row.replace(/("[^"]*")|#.*/g, "$1").trimEnd(),
  );
  for (let i = rows.length - 1; i > 0; i--)
    if (rows[i - 1].endsWith("\\") || (rows[i] === "{" && /^(?:table|chain|set|map) /.test(rows[i - 1])))
      [rows[i - 1], rows[i]] = [`${rows[i - 1].replace(/ ?\\$/, "")} ${rows[i]}`, ""];
  return rows;
}

/** Replaces variables by their values. An undefined one stays, and makes its expression opaque. */
function expandVariables(file: string, rows: string[]): void {
  const values = new Map<string, string>();
  let size = 0;
  const expand = (text: string, index: number): string =>
    text.replace(/\$(\w+)/g, (word, name: string) => {
      const value = values.get(name) ?? word;
      size += value.length;
      if (size > MAX_EXPANSION)
        throw new ScenarioError(
          file,
          index + 1,
          1,
          `the variables expand to more than 32 MiB; use the output of \`${LIST}\``,
        );
      return value;
    });
  for (const [i, row] of rows.entries()) {
    const [head, name] = /^(?:re)?define (\w+) ?= ?/.exec(row) ?? [];
    if (head === undefined) rows[i] = expand(row, i);
    else {
      const own =
        row.split("{").length === row.split("}").length ? [row] : blocksOf(rows.slice(i), 0)[0].rows;
      values.set(name, expand(own.join(" ").slice(head.length).replace(/ ?;$/, ""), i));
      rows.fill("", i, i + own.length);
    }
  }
}

/** Returns the possible names of interfaces in a rule. `sets` is the text of its named sets. */
function interfacesIn(rule: string, sets: string): string[] {
  const keys = /\b(?:[io]if(?:name)?|devices?) (?:(?:[!=]?=|eq|ne|v?map) ?)?(\{[^}]*\}|[^\s;]+)/g;
  const operands = [
    ...rule.replace(/\bfib (?:\w+ \. )*\w+ (?:oif (?:\S+ )?(?:missing|exists|0))?/g, "").matchAll(keys),
  ].map(([, operand]) =>
    /^[.@]/.test(operand) ? [...`${rule} ${sets}`.matchAll(/\{([^{}]*)\}|"[^"]*"/g)].join() : operand,
  );
  return (
    operands
      .join()
      .replace(/: ?(?:(?:jump|goto) )?[^\s,]+/g, "")
      .match(/[\w.*-]+/g) ?? []
  )
    .filter((word) => /[a-z]/i.test(word) && !/^(?:tcp|udp|type|ifname)$/.test(word))
    .map((word) => word.replace(/\*$/, "+"));
}

/** A rule, or a set with its name in place of the chain. */
interface Item {
  readonly line: number;
  readonly owner: string;
  readonly isRule: boolean;
  readonly text: string;
}

/** Reports whether a table has its own braces on lines of their own, as nft prints it. */
const isListing = ({ rows }: Block): boolean =>
  rows[0].indexOf("{") === rows[0].length - 1 && /^\};?$/.test(rows.at(-1)!);

function itemsOf(block: Block): Item[] {
  const item = ({ line, rows }: Block, owner: string, isRule: boolean): Item => ({
    line,
    owner,
    isRule,
    text: rows.join(" ").replace(/ ?(?:(?:comment|prefix) "[^"]*"|packets \d+ bytes \d+|# handle \d+)/g, ""),
  });
  const [, object, , name] = COMMAND.exec(block.title) ?? [];
  if (object !== undefined && object !== "table")
    return [item(block, name, object === "rule" || object === "chain")];
  // In any other layout, lines do not tell which chain a rule is in.
  if (!isListing(block)) return [item(block, ANY_CHAIN, true)];
  return partsOf(block).flatMap((part) => {
    const owner = part.title.split(/[ {]/)[1];
    if (!isChain(part)) return [item(part, owner, false)];
    const edges = [part.rows[0], part.rows.at(-1)!].map((row) => ({ ...part, rows: [row] }));
    return [...edges, ...partsOf(part)].map((rule) => item(rule, owner, true));
  });
}

function cluesOf(items: readonly Item[]): RuleClue[] {
  const sets = new Map<string, string>();
  for (const { owner, isRule, text } of items)
    if (!isRule) sets.set(owner, `${sets.get(owner) ?? ""} ${text}`);
  const setsOf = (text: string): string =>
    [...text.matchAll(/@([\w.-]+)/g)].map(([, name]) => sets.get(name)).join(" ");
  return items
    .filter(({ isRule }) => isRule)
    .map(({ line, owner, text }) => {
      const rest = text.replace(
        /(?<!\. )ip6? saddr (?:!= )?(?:\{[^}]*\}|[\d@:f]\S*)|\b[ds]nat (?:ip6? )?to (?:\S*:\S*|[\d.]+)/g,
        "",
      );
      const [address, device] = [/ip6? daddr ([\da-f.:]+) .*accept/, /oifname "([^"*]+)"/].map(
        (form) => form.exec(text)?.[1],
      );
      return {
        line,
        text,
        chain: owner,
        jumps: [
          ...`${text} ${text.includes("vmap") ? setsOf(text) : ""}`.matchAll(/\b(?:jump|goto) ([^\s,;}]+)/g),
        ].map(([, name]) => name),
        interfaces: interfacesIn(text, INTERFACE_KEY.test(text) ? setsOf(rest) : ""),
        destinations: rest.includes("daddr") ? `${rest} ${setsOf(rest)}` : "",
        ...(address !== undefined && device !== undefined && { route: { address, device } }),
      };
    });
}

export function readNftables(file: string, pasted: readonly string[]): RuleFile {
  const doubts: Doubt[] = [];
  const rows = joinedRows(pasted);
  expandVariables(file, rows);
  for (const [i, row] of rows.entries())
    if (row.startsWith("include ")) {
      doubts.push(skippedLine(file, i, row, LIST));
      rows[i] = "";
    }
  const blocks: Block[] = [];
  for (const block of blocksOf(
    rows.map((row) => row.replace(/^(?:add|create) table /, "table ")),
    1,
  )) {
    const { title, line } = block;
    if (/^flush ruleset ?;?$/.test(title)) blocks.length = 0;
    else if (title.startsWith("table ") || COMMAND.test(title)) blocks.push(block);
    else if (!isNoise(pasted[line - 1]) && !/^list ruleset/.test(title))
      doubts.push(skippedLine(file, line - 1, title, LIST));
  }
  const clues = cluesOf(blocks.flatMap(itemsOf));
  const at = (hooks: RegExp): string[] =>
    clues.filter(({ text }) => hooks.test(withoutStrings(text))).map(({ chain }) => chain);
  return {
    file,
    families: FAMILIES.filter((family) =>
      blocks.some((block) => tableFamilies(listingOf(block)).includes(family)),
    ),
    sections: blocks.map((block) => ({ name: "nft-ruleset", line: block.line, text: listingOf(block) })),
    clues,
    roots: { input: [ANY_CHAIN, ...at(/hook (?:ingress|prerouting|input)/)], forward: at(/hook forward/) },
    assumptions: [],
    doubts,
  };
}

/** The importer runs a line that starts with `table` as a script. Any other table needs its braces on lines of their own. */
function listingOf(block: Block): string {
  const { title, rows } = block;
  const table = COMMAND.exec(title)?.[2];
  if (table === undefined && (isListing(block) || !isClosed(block))) return rows.join("\n");
  const line = rows
    .filter((row) => row !== "")
    .join("\n")
    .replace(/(?<=[{,;])\n|(?<!\})\n(?=\})/g, " ")
    .replaceAll("\n", "; ");
  return table === undefined ? line : `table ${table} ; ${line.replace(/^destroy/, "delete")}`;
}
