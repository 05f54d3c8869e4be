/**
 * Imports the nftables rules of a dump. Its listing also has the tables of iptables-nft, which are imported from the
 * output of iptables-save instead, because nft cannot print all their matches.
 */
import { loadListing } from "../../userland/net/nft/nft.ts";
import type { DumpSection } from "./dump.ts";
import { type ImportedNs, lacking } from "./imported-ns.ts";
import type { Problems } from "./problems.ts";

/** The names of the tables that iptables-nft and its sibling tools use. A native table can have such a name too. */
const XTABLES = /^table (ip (filter|nat|mangle|raw|security)|arp \S+|bridge (filter|nat|broute))\b(?![-.\w])/;
/** Marks what nft could not translate from iptables: a comment in older releases, `xt` in newer ones. */
const UNTRANSLATED = /(^|\s)(#|xt (match|target) )/;

const INCOMPATIBLE = /^# Table .* incompatible/m;

interface Block {
  /** Its first line, without indentation and brace. */
  readonly title: string;
  readonly line: number;
  readonly rows: readonly string[];
}

/** Returns the blocks that open with that indentation. `line` is the dump line of the first row. */
function blocksOf(rows: readonly string[], line: number, indent: string): Block[] {
  const blocks: Block[] = [];
  let start = -1;
  rows.forEach((row, i) => {
    if (start < 0 && row.startsWith(indent) && /^\S.* \{( #.*)?$/.test(row.slice(indent.length))) start = i;
    else if (start >= 0 && row === `${indent}}`) {
      blocks.push({
        title: rows[start].trim().replace(/ \{.*/, ""),
        line: line + start,
        rows: rows.slice(start, i + 1),
      });
      start = -1;
    }
  });
  return blocks;
}

const isBaseChain = ({ rows }: Block): boolean => rows.some((row) => /^\t\ttype \S+ hook /.test(row));
const nameOf = ({ title }: Block): string => title.replace(/^.* /, "");
const chainsOf = ({ rows, line }: Block): Block[] =>
  blocksOf(rows, line, "\t").filter(({ title }) => title.startsWith("chain "));

/** Returns the chains of a table that iptables-save listed, if it was the nf_tables variant. */
function savedChains(saved: DumpSection | undefined, table: string): Set<string> {
  const text = saved?.text.includes("(nf_tables)") ? saved.text : "";
  const own = text.split(/^\*/m).find((part) => part.startsWith(`${table}\n`)) ?? "";
  return new Set([...own.matchAll(/^:(\S+)/gm)].map(([, name]) => name));
}

/** Returns the chains of a table with a name of iptables that only native base chains run. */
function nativeChains(chains: readonly Block[], saved: ReadonlySet<string>): Set<Block> {
  const native = new Set(chains.filter((chain) => isBaseChain(chain) && !saved.has(nameOf(chain))));
  for (const { rows } of native)
    for (const [, name] of rows.join("\n").matchAll(/\b(?:jump|goto) ([^\s,]+)/g))
      for (const chain of chains) if (nameOf(chain) === name) native.add(chain);
  return native;
}

const isUntranslated = ({ rows }: Block): boolean =>
  rows.slice(1).some((row) => UNTRANSLATED.test(row.replace(/"[^"]*"/g, "")));

/** Returns the rows of a table to load, with blank ones in place of iptables' chains, or null to skip the table. */
function nativeRows(at: ImportedNs, table: Block, problems: Problems): readonly string[] | null {
  if (!XTABLES.test(table.title)) return table.rows;
  const chains = chainsOf(table);
  const native = nativeChains(chains, savedChains(at.dump.sections.get("iptables"), nameOf(table)));
  if (native.size === 0) return null;
  if ([...native].some(isUntranslated)) {
    problems.note(
      `${at.ns.name}: skipped ${table.title}: neither nft nor iptables-save listed its rules completely`,
    );
    at.ns.kernel.notes.omit(`${table.title} on ${at.ns.kernel.name}`, "any");
    return null;
  }
  const rows = [...table.rows];
  for (const { line, rows: own } of chains.filter((chain) => !native.has(chain)))
    rows.fill("", line - table.line, line - table.line + own.length);
  return rows;
}

/** Rewrites what releases after nft 1.0.6 print. An owner only locks its table, as firewalld does. */
const inOlderSyntax = (row: string): string =>
  row.replace(/^\tflags (?:owner|persist|owner,persist)$/, "").replace(/ check (?=missing|exists)/, " ");

function importTable(at: ImportedNs, table: Block, problems: Problems): void {
  const family = table.title.split(" ")[1];
  if (family === "ip6") return;
  if (family === "arp" || family === "bridge") {
    const hasEffect = ({ rows }: Block) =>
      rows.slice(1, -1).some((row) => !/hook .*policy accept;$/.test(row));
    if (chainsOf(table).some(hasEffect)) {
      problems.note(
        `${at.ns.name}: skipped ${table.title}: the ${family} family of nftables is not modelled`,
      );
      at.ns.kernel.notes.omit(`${table.title} on ${at.ns.kernel.name}`, "filters", {
        definition: table.rows.join("\n"),
      });
    }
    return;
  }
  const rows = nativeRows(at, table, problems);
  if (rows === null) return;
  problems.attempt(table.line, table.title, () => {
    for (const { message, location } of loadListing(at.ns, rows.map(inOlderSyntax).join("\n")))
      problems.error(table.line + location.line, `${at.ns.name} ${table.title}: ${message}`);
  });
}

export function importNftables(at: ImportedNs, problems: Problems): void {
  const ruleset = at.dump.sections.get("nft-ruleset");
  const tables = ruleset === undefined ? [] : blocksOf(ruleset.text.split("\n"), ruleset.line, "");
  for (const table of tables) importTable(at, table, problems);
  if (ruleset === undefined && INCOMPATIBLE.test(at.dump.sections.get("iptables")?.text ?? ""))
    problems.note(
      `${at.ns.name}: ${lacking(at, "nft-ruleset", "nftables chains that iptables-save cannot list")}`,
    );
  const names = at.dump.sections.get("nft");
  names?.text.split("\n").forEach((row, i) => {
    const title = row.trim();
    const isNative = /^table (?!ip6 )/.test(title) && !XTABLES.test(title);
    if (isNative && !tables.some((table) => table.title === title))
      problems.error(names.line + i, lacking(at, "nft-ruleset", `the nftables rules of ${title}`));
  });
}
