/** Turns the differences between two inventories into the parts of a fix. It runs nothing. */

import { writtenAt } from "../../../engine/core/provenance.ts";
import { run, type Step, withNames } from "../../../inspect/fix/remedy.ts";
import { copy, duplication, replacement } from "../../../inspect/fix/rule-edits.ts";
import type { Lab } from "../../../lab/lab.ts";
import { interfacesWith } from "../../../lab/network/underlay.ts";
import type { RuleAction } from "../../../lab/rules/action.ts";
import { hasSameConditions, onlyValue } from "../../../lab/rules/conditions.ts";
import { everyRule, isBeside, type RuleView, specText, tableFamilyOf } from "../../../lab/rules/view.ts";
import { isDrop } from "../../../search/listers/rules.ts";
import {
  type Change as SettingChange,
  changeText as settingChangeText,
  undoOf,
} from "../../../search/settings/changes.ts";
import type { Inventory, Item } from "../../../search/settings/inventory.ts";
import { changedPart } from "../../../userland/shell/runtime/volatile.ts";
import { placeText } from "../../../util/place-text.ts";
import { type Succession, twinOf, withWord } from "./successions.ts";
import type { Action } from "./timeline.ts";

const BANS: readonly RuleAction[] = ["DROP", "REJECT", "RETURN"];

/** One setting that an event has changed or left behind, and the steps that put it right. */
export interface Part {
  readonly item: Item;
  /** A clause, such as "edge no longer has the route ...". */
  readonly text: string;
  readonly steps: readonly Step[];
  /** It is a ban, which must follow its address although the request does not need that. */
  readonly isBan?: boolean;
}

/** A setting before the event and at the end. */
export interface Change extends SettingChange<Item> {
  /** The event's own action has made it, and not a later one. */
  readonly isOwn: boolean;
}

/** Returns what differs for good. The parameters of an interface come and go with it. */
export const changesOf = (before: Inventory, after: Inventory, end: Inventory): Change[] =>
  [...new Set([...end.keys()].filter((key) => !before.has(key))), ...before.keys()].flatMap((key) => {
    const [old, now] = [before.get(key), end.get(key)];
    if (old?.phrase === now?.phrase || ((old ?? now)!.object.kind === "parameter" && !(old && now)))
      return [];
    return { old, now, isOwn: after.get(key)?.phrase !== old?.phrase };
  });

const isInChainOf = (a: RuleView, b: RuleView | undefined): b is RuleView =>
  b?.chain === a.chain &&
  b.ns.path === a.ns.path &&
  b.ns.kernel.name === a.ns.kernel.name &&
  tableFamilyOf(a) === tableFamilyOf(b) &&
  isBeside(a, b);

/** Returns the new rule that stands for a lost one: it has taken its place in one action, or translates the same packets. */
function substituteOf(rule: RuleView, changes: readonly Change[]): Item | undefined {
  const own = changes.filter(({ old, now }) => isInChainOf(rule, (old ?? now)!.rule));
  // A rule for another port serves other clients.
  const ports = new Set(own.map(({ old, now }) => onlyValue((old ?? now)!.rule!, "dport")));
  const isSwap = own.length === 2 && ports.size === 1 && own.every(({ isOwn }) => isOwn);
  return own.find(
    ({ now }) =>
      now &&
      ((isSwap && now.rule!.number === rule.number && now.rule!.action === rule.action) ||
        (rule.stage === "nat" && hasSameConditions(now.rule!, rule))),
  )?.now;
}

/** A rule returns before the first one that has followed it, or that now ends its chain. So it overtakes no new ban. */
function reinsertion(lab: Lab, rule: RuleView): Step[] {
  const [former, present] = [rule.ns, twinOf(lab, rule.ns)!].map((ns) =>
    everyRule(ns).filter((one) => isInChainOf(rule, one)),
  );
  const later = former.slice(rule.number).map(specText);
  const next = present.find(
    (one) => later.includes(specText(one)) || (one.conditions.length === 0 && BANS.includes(one.action)),
  );
  return next === undefined ? copy(rule, null) : duplication(rule, next);
}

/** Returns the operator's own commands that have made a device. No listing has all its options, or its keys. */
function recreation({ ns, object: { key: name } }: Item, earlier: readonly Action[]): Step[] {
  const own = earlier.flatMap(({ program }) => {
    if (program?.ns?.kernel.name !== ns.kernel.name) return [];
    const { args } = program;
    const netns = /^-n(etns)?$/.test(args[0]) ? args[1] : program.ns.name;
    const isNamed = args.some(
      (arg) =>
        arg === name || arg.replace(/\.service$/, "") === `wg-quick@${name}` || arg.endsWith(`/${name}.conf`),
    );
    return isNamed && netns === ns.name && changedPart(program) !== "firewall" ? program : [];
  });
  return own
    .filter(
      (one) =>
        one.role === "change" &&
        !(one.name === "ip" && one.args.some((arg) => /^(r|ro|route|rule)$/.test(arg))),
    )
    .flatMap((one) =>
      one.name === "systemctl"
        ? run("wireguard", one.ns!, name, "systemctl", "enable", "--now", `wg-quick@${name}`)
        : run("interface", one.ns!, name, one.name, ...one.args),
    );
}

function stepsFor(
  lab: Lab,
  { old, now }: Change,
  changes: readonly Change[],
  earlier: readonly Action[],
): Step[] {
  if (old?.isDevice) return recreation(old, earlier);
  const rule = old?.rule;
  if (rule === undefined) return undoOf({ old, now });
  if (now !== undefined) return replacement(now.rule!, specText(rule));
  // Without the lost bans before it, a rule would admit more than it ever has.
  const bans = changes.flatMap(({ old: { rule: other } = {} }) =>
    isInChainOf(rule, other) && other.number < rule.number && BANS.includes(other.action) ? other : [],
  );
  return [...bans, rule].flatMap((one) => reinsertion(lab, one));
}

/** Describes a change, and cites the line of `file` that has made a lost setting. */
export function changeText(change: Change, file: string): string {
  const [made] = change.now ? [] : (change.old!.makers?.map(writtenAt) ?? []);
  return `${settingChangeText(change)}${made?.file === file ? ` of line ${made.first}` : ""}`;
}

/** A smaller link, a new router, another MAC address and an address that has moved are facts of the network. */
export function isFact(lab: Lab, { old, now }: Change): boolean {
  if (old === undefined) return false;
  if (twinOf(lab, old.ns) === undefined) return true;
  if (old.code === "forwarding-off") return now!.ns.sysctl.get(old.key) === "1";
  if (old.object.kind === "mtu") return now !== undefined && now.dev!.mtu < old.dev!.mtu;
  if (old.address !== undefined) return now === undefined && interfacesWith(lab, old.address.addr).length > 0;
  return old.object.kind === "interface" && old.code === "no-neighbour";
}

/** Returns the part that undoes one of the `changes`. `earlier` are the actions before the event. */
export function undoing(
  lab: Lab,
  file: string,
  change: Change,
  changes: readonly Change[],
  earlier: readonly Action[],
): Part {
  const paired = change.old?.rule ? { ...change, now: substituteOf(change.old.rule, changes) } : change;
  return {
    item: paired.now ?? paired.old!,
    text: changeText(paired, file),
    steps: stepsFor(lab, paired, changes, earlier),
  };
}

/** Writes a setting's text with the new addresses and names. An interface's name counts only in its own namespace. */
export const updated = (text: string, { object }: Item, all: readonly Succession[]): string =>
  all
    .filter((one) => one.object.kind === "address" || placeText(one.object) === placeText(object))
    .reduce(
      (old, { from, to, subnets }) => withWord(subnets ? withWord(old, ...subnets) : old, from, to),
      text,
    );

export const updatedSteps = (steps: readonly Step[], item: Item, all: readonly Succession[]): Step[] =>
  steps.map((one) => withNames(one, (word) => updated(word, item, all)));

/** Returns the parts for the settings that still have a former address or name. */
export const following = (end: Inventory, all: readonly Succession[]): Part[] =>
  [...end.values()]
    .filter((item) => updated(item.phrase, item, all) !== item.phrase)
    .map((item) => {
      const { set = [], unset = [], isExclusive, isAdditive } = item;
      const steps = item.replace?.(updated(item.text!, item, all)) ?? [
        ...(isExclusive || isAdditive ? unset : []),
        ...updatedSteps(set, item, all),
      ];
      return {
        item,
        text: `${placeText(item.object)} still has ${item.phrase}`,
        steps,
        isBan: item.rule !== undefined && isDrop(item.rule),
      };
    });
