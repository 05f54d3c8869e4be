/** Lists the operator's rules of iptables and nftables, with the elements of their sets. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { makersOf } from "../../engine/core/provenance.ts";
import { IpSet } from "../../engine/netfilter/ipset/ip-set.ts";
import { ipSetsOf } from "../../engine/netfilter/ipset/ip-sets.ts";
import { type NftTable, nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { objectAt, ruleObject } from "../../inspect/failure/object.ts";
import { isFirewallds } from "../../inspect/fix/firewalld.ts";
import { nft, run, type Step } from "../../inspect/fix/remedy.ts";
import { duplication, replacement } from "../../inspect/fix/rule-edits.ts";
import { chainsOf } from "../../inspect/state/missing-rules.ts";
import type { Lab } from "../../lab/lab.ts";
import { everyRule, positionText, type RuleView, specText, tableFamilyOf } from "../../lab/rules/view.ts";
import { elementText } from "../../userland/net/ipset/elements.ts";
import { setElementText } from "../../userland/net/nft/list-set.ts";
import { settingOf } from "./clauses.ts";
import { isChangeable, isManaged } from "./managed-rules.ts";
import { type Listed, type ListedSetting, type NamedSet, quoted } from "./setting.ts";

/** `edit` returns the steps that add or delete an element, and `textOf` spells the element with some values. */
const namedSet = (
  ns: NetNs,
  name: string,
  edit: (isAdded: boolean, text: string) => Step[],
  textOf: (values: readonly string[], protocol: string) => string,
): NamedSet => ({
  add: (values, protocol) => edit(true, textOf(values, protocol)),
  elementOf: (text) => ({
    ns,
    object: objectAt(ns, "set", name),
    code: "firewall",
    title: `An element of the set ${name}`,
    makers: makersOf(ns, `set ${name}`),
    text,
    replace: (other) => [...edit(false, text), ...edit(true, other)],
    extend: (other) => edit(true, other),
  }),
});

function ipSet(ns: NetNs, name: string): NamedSet {
  const { parts, kind } = ipSetsOf(ns).get(name).set.type;
  const edit = (isAdded: boolean, text: string): Step[] =>
    run("iptables", ns, name, "ipset", isAdded ? "add" : "del", name, text);
  return namedSet(ns, name, edit, (values, protocol) =>
    values.map((one, i) => (parts[i] === "port" && kind !== "bitmap" ? `${protocol}:${one}` : one)).join(),
  );
}

function nftSet(ns: NetNs, table: NftTable, name: string): NamedSet {
  const edit = (isAdded: boolean, text: string): Step[] =>
    nft(ns, table, isAdded ? "add" : "delete", "element", name, `{ ${text} }`);
  return namedSet(ns, name, edit, (values) => values.join(" . "));
}

/** Returns the elements of the sets of both kinds that have a name, even if no rule uses them. */
export function setElements(ns: NetNs, name: string): Listed[] {
  const options = { ns, handles: false, numeric: false, stateless: true };
  const set = ipSetsOf(ns).find(name)?.set;
  const entries = set instanceof IpSet ? set.entries().filter(({ nomatch }) => !nomatch) : [];
  return [
    ...entries.map((entry) => ipSet(ns, name).elementOf(elementText(set!.type, entry))),
    ...nftOf(ns).tables.flatMap((table) => {
      const own = table.set(name);
      const elements = own?.updatedByPackets === false ? own.elements : [];
      return elements.map((one) => nftSet(ns, table, name).elementOf(setElementText(options, own!, one)));
    }),
  ];
}

function ruleSetting(rule: RuleView): ListedSetting {
  const { ns, origin, stage } = rule;
  const object = ruleObject(rule);
  const listed = quoted(`${origin.tool === "nft" ? "nftables" : rule.table} rule`, {
    ns,
    rule,
    object,
    key: `${tableFamilyOf(rule)} ${object.key}`,
    code: stage === "nat" ? "nat-no-mapping" : "firewall",
    title: `Rule ${positionText(rule)}`,
    text: specText(rule),
    makers: makersOf(origin.tool === "nft" ? origin.rule!.text : origin.rule!),
    replace: (text) => replacement(rule, text),
    extend: (text) => duplication(rule, rule, text),
  });
  return settingOf(listed, rule.clauses, rule.comment, (name) =>
    origin.tool === "nft" ? nftSet(ns, origin.chain.table, name) : ipSet(ns, name),
  );
}

/** An orchestrator, ufw and firewalld write their own rules again, and the jumps to them. */
function isWritten(lab: Lab, rule: RuleView): boolean {
  const { conventions } = lab.orchestrators;
  const [own, target = own] = chainsOf(rule);
  const isForContainers =
    rule.hook !== -1 &&
    rule.conditions.some(({ names = [] }) =>
      names.some((name) => conventions.some(({ bridges }) => bridges.test(name))),
    );
  const isOfOrchestrator =
    isForContainers ||
    [own, target].some((chain) => isManaged(lab, { ...rule, chain })) ||
    (target !== own && conventions.some(({ chains }) => chains.includes(target)));
  return (
    (rule.ns.name === "host" && isOfOrchestrator) ||
    [own, target].some((chain) => chain.startsWith("ufw")) ||
    isFirewallds(rule)
  );
}

const matchesText = (rule: RuleView): string => specText(rule).split(" -j ")[0];

export function ruleSettings(lab: Lab, ns: NetNs): ListedSetting[] {
  const all = everyRule(ns);
  // Docker writes SNAT only in place of MASQUERADE.
  const isSecond = (rule: RuleView): boolean =>
    rule.action === "SNAT" &&
    all.some((one) => one.action === "MASQUERADE" && matchesText(one) === matchesText(rule));
  return all
    .filter((rule) => isChangeable(rule) && (!isWritten(lab, rule) || isSecond(rule)))
    .map(ruleSetting);
}
