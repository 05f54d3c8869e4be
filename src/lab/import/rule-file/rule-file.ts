/** Recognizes, parses and imports a rule file. */

import type { NetNs } from "../../../engine/core/net-ns.ts";
import { ScenarioError } from "../../../util/errors.ts";
import type { Doubt } from "../../verdict.ts";
import { HOST_NETNS } from "../dump.ts";
import { importTables, tablesOf } from "../import-iptables.ts";
import { importNftables } from "../import-nftables.ts";
import { Problems } from "../problems.ts";
import { isIptablesRow, readIptables } from "./iptables.ts";
import { isNftablesRow, readNftables } from "./nftables.ts";
import { changesRules, incomplete, pastedRows } from "./pasted.ts";
import type { RuleFile } from "./types.ts";

/** Texts about a firewall from which its rules do not follow. */
const UNUSABLE: readonly (readonly [form: RegExp, problem: string, command: string])[] = [
  [/^Chain \S+ \((?:policy|\d+ references)/, "`iptables -L` omits parts of the rules", "iptables-save"],
  [/^To Action From$/, "`ufw status` omits most rules", "iptables-save"],
  [/^\{ ?"nftables":|^"nftables": \[/, "the JSON format of nft is not supported", "nft list ruleset"],
  [
    /^(?:sudo )?(?:[\w/]*ip6?tables|"?\$\{?\w+\}?"?) (?:-t \w+ )?-[AIP] /,
    "this is a script, and not the rules that it creates",
    "iptables-save",
  ],
];

const mayNotLoad = (place: string, reason: string, isNft: boolean): Doubt => ({
  kind: "guessed",
  what: `${place} may keep the whole file from loading, which can leave every port open (${reason})`,
  remedy: `correct it until \`${isNft ? "nft -c -f" : "iptables-restore --test"}\` accepts the file, or use \`meshwire collect | sudo sh\``,
});

/** A listing may have been annotated or have passed through Windows, but iptables-persistent loads these files as they are. */
function restoreDoubts(file: string, text: string): Doubt[] {
  if (!/\.(?:ip)?v[46]$/.test(file)) return [];
  const index = text.split("\n").findIndex((row) => /^[*:-].*\r$|^-[AI] [^"]* #[^"]*$/.test(row));
  return index < 0
    ? []
    : [mayNotLoad(`${file}:${index + 1}`, "a carriage return or a trailing comment", false)];
}

/** Reports whether a text is meant as a rule file. A lab file may contain rules too. */
export function isRuleFile(text: string): boolean {
  if (
    /^[ "{]*(?:machines|segments)"?:|^ *@(?:meshwire-dump|section) /m.test(text) ||
    /^\ufeff?---/.test(text)
  )
    return false;
  return pastedRows(text).some(
    (row) => isIptablesRow(row) || isNftablesRow(row) || UNUSABLE.some(([form]) => form.test(row)),
  );
}

/** Throws ScenarioError. */
export function parseRuleFile(file: string, text: string): RuleFile {
  const rows = pastedRows(text);
  const [hasIptables, hasNftables] = [rows.some(isIptablesRow), rows.some(isNftablesRow)];
  for (const [form, problem, command] of hasIptables || hasNftables ? [] : UNUSABLE) {
    const index = rows.findIndex((row) => form.test(row));
    if (index >= 0)
      throw new ScenarioError(file, index + 1, 1, `${problem}; use the output of \`sudo ${command}\``);
  }
  const rules = hasIptables ? readIptables(file, rows) : readNftables(file, rows);
  if (rules.sections.length === 0)
    throw new ScenarioError(
      file,
      1,
      1,
      "found no rules; use the output of `sudo iptables-save` or `sudo nft list ruleset`",
    );
  const start = rows.findIndex(hasIptables ? isIptablesRow : isNftablesRow);
  const change = rows.findIndex((row, i) => i > start && changesRules(row));
  const skipped = [
    hasIptables && hasNftables && `${file} has iptables rules, so its nftables rules were skipped`,
    change >= 0 && `${file}:${change + 1} changes the rules after they were listed`,
  ].flatMap((what) => (what === false ? [] : incomplete(what, "meshwire collect | sudo sh")));
  // A listing may have passed through Windows, but a configuration file with these line endings does not load.
  const lineEndings =
    !hasIptables && text.includes("\r")
      ? [`${file} loses its carriage returns, which \`nft -f\` rejects`]
      : [];
  return {
    ...rules,
    assumptions: [...rules.assumptions, ...lineEndings],
    doubts: [...skipped, ...rules.doubts, ...restoreDoubts(file, text)],
  };
}

/** Loads the rules into a namespace, and returns notes and doubts. Throws ScenarioError. */
export function importRuleFile(
  ns: NetNs,
  { file, sections }: RuleFile,
): { notes: string[]; doubts: Doubt[] } {
  const problems = new Problems(file);
  for (const section of sections) {
    const dump = {
      path: HOST_NETNS,
      line: 1,
      sections: new Map([[section.name, section]]),
      missing: new Map(),
    };
    if (section.name !== "nft-ruleset")
      importTables(ns, tablesOf(section), problems, section.name === "iptables" ? 4 : 6);
    else importNftables({ ns, dump, links: [], hasIpv6: ns.ipv6 !== null, skipped: new Set() }, problems);
  }
  problems.check();
  const isNft = sections[0].name === "nft-ruleset";
  return {
    notes: problems.notes,
    doubts: [...problems.mistakes].map(([line, text]) => mayNotLoad(`${file}:${line}`, text, isNft)),
  };
}
