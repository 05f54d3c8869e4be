/** Finds the rules that can serve no traffic as they stand. To change such a rule accuses no correct line. */

import {
  NF_INET_FORWARD,
  NF_INET_LOCAL_IN,
  NF_INET_LOCAL_OUT,
  NF_INET_POST_ROUTING,
} from "../../engine/core/hooks.ts";
import { parseIpPrefix } from "../../engine/wire/ip-address.ts";
import { contains } from "../../lab/network/underlay.ts";
import { discards, letsPass, translates } from "../../lab/rules/action.ts";
import { isMatchRole, type Role } from "../../lab/rules/clause.ts";
import { tests } from "../../lab/rules/conditions.ts";
import { programOf, type RuleView } from "../../lab/rules/view.ts";
import { distinct } from "../../util/group-by.ts";
import type { Configuration } from "../settings/configuration.ts";
import { type Field, fieldsOf, type ListedSetting, valuesOf } from "../settings/setting.ts";

export const chainKey = (rule: RuleView): string =>
  `${programOf(rule)} ${rule.origin.tool === "nft" ? rule.origin.chain.table.family : ""} ${rule.table} ${rule.chain}`;

/** Returns the rules of a rule's chain, itself included. */
export const siblingsOf = (config: Configuration, rule: RuleView): ListedSetting[] =>
  config.in(rule.ns).filter((one) => one.rule?.chain === rule.chain && chainKey(one.rule) === chainKey(rule));

/** Returns the rules that jump to a rule's chain, also those that a program has written. */
export const callersOf = (config: Configuration, rule: RuleView): RuleView[] =>
  config
    .jumpsTo(rule.ns, rule.chain)
    .filter((one) => chainKey({ ...one, chain: rule.chain }) === chainKey(rule));

/** Returns the only hook from which packets reach a rule, or -1. */
export function hookOf(config: Configuration, rule: RuleView): RuleView["hook"] {
  if (rule.hook !== -1) return rule.hook;
  const hooks = distinct(callersOf(config, rule).map((one) => hookOf(config, one)));
  return hooks.length === 1 ? hooks[0] : -1;
}

/** Returns the only value of a role. */
export function soleValue(setting: ListedSetting, role: Role): string | undefined {
  const values = valuesOf(setting, role);
  return values.length === 1 ? values[0] : undefined;
}

/** Returns the links of its own namespace that have the address which a rule gives to packets as their source. */
export const sourceLinks = (config: Configuration, setting: ListedSetting): string[] =>
  config
    .within(soleValue(setting, "source") ?? "")
    .flatMap(({ dev }) => (dev.ns === setting.ns && dev.name !== "lo" ? dev.name : []));

/** Reports whether the interfaces and addresses of a rule exclude each other, or its chain. */
export function isContradictory(config: Configuration, setting: ListedSetting): boolean {
  const { ns, rule } = setting;
  if (rule === undefined) return false;
  const hook = hookOf(config, rule);
  const [input, output] = (["in", "out"] as const).map((role) => ns.device(soleValue(setting, role) ?? ""));
  const [src, dst, server] = (["src", "dst", "server"] as const).map((role) =>
    valuesOf(setting, role)
      .slice(0, 4)
      .flatMap((one) => config.devicesToward(ns, one)),
  );
  const isElsewhere = (devices: readonly string[], name: string | undefined): boolean =>
    name !== undefined && devices.length > 0 && !devices.includes(name);
  const isBehind = (devices: readonly string[], name: string | undefined): boolean =>
    devices.length > 0 && devices.every((one) => one === name);
  const isBack =
    (input !== undefined && (input === output || isBehind(dst, input.name))) || isBehind(src, output?.name);
  // Hairpin NAT sends packets back on purpose, and its rules name both ends.
  const isHairpin =
    (src.length > 0 && dst.length > 0) ||
    tests(rule, "conntrack", "mark", "other") ||
    rule.conditions.some(({ isOriginal }) => isOriginal) ||
    (input === output && input?.ops.kind === "bridge");
  const forwardsTwice = (): boolean =>
    siblingsOf(config, rule).some(
      (one) =>
        one !== setting &&
        valuesOf(one, "server", "dport").join() === valuesOf(setting, "server", "dport").join(),
    );
  const hasOwnDst = valuesOf(setting, "dst").some((one) => config.owns(ns, one));
  return [
    // A rule sees the bridge, and not its port.
    Boolean(input?.master ?? output?.master),
    isElsewhere(src, input?.name),
    isElsewhere(dst, output?.name),
    isElsewhere(sourceLinks(config, setting), output?.name),
    isBack && !isHairpin && (hook === NF_INET_FORWARD || hook === NF_INET_POST_ROUTING),
    isBehind(server, input?.name) && !forwardsTwice(),
    isBehind(src, "lo") && hook !== NF_INET_LOCAL_OUT && hook !== NF_INET_POST_ROUTING,
    hook === NF_INET_FORWARD && isBehind(dst, "lo"),
    hook === NF_INET_LOCAL_IN && dst.length > 0 && !hasOwnDst,
  ].includes(true);
}

/** Reports whether each packet that matches `narrow` also matches `wide`. */
export function includes(wide: ListedSetting, narrow: ListedSetting): boolean {
  const selectors = wide.clauses.filter(({ roles }) => isMatchRole(roles[0]));
  const isRead = (wide.rule?.conditions ?? []).every(
    ({ roles, isOriginal }) =>
      roles.length === 1 && !isOriginal && selectors.some((one) => one.roles === roles),
  );
  const isInside = (inner: Field, outer: Field): boolean => {
    const [a, b] = [parseIpPrefix(inner.value), parseIpPrefix(outer.value)];
    return (
      inner.value === outer.value ||
      (a !== null && b !== null && a.prefixLen >= b.prefixLen && contains(b, a.addr))
    );
  };
  return (
    isRead &&
    selectors.every(({ roles: [role], choices, isNegated }) => {
      const own = fieldsOf(narrow, role);
      return (
        !isNegated &&
        own.length > 0 &&
        own.every((inner) => choices.some(([outer]) => isInside(inner, outer)))
      );
    })
  );
}

export const isFinal = ({ action }: RuleView): boolean =>
  letsPass(action) || discards(action) || translates(action);

/** Reports whether a rule is contradictory, or selects the same packets as another of its chain. */
export function isUseless(config: Configuration, setting: ListedSetting): boolean {
  const { rule } = setting;
  const isTwin = (other: ListedSetting): boolean =>
    other !== setting &&
    other.rule!.action === rule!.action &&
    includes(other, setting) &&
    includes(setting, other);
  return (
    rule !== undefined &&
    (isContradictory(config, setting) || (isFinal(rule) && siblingsOf(config, rule).some(isTwin)))
  );
}
