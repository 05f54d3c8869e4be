/** Corrects a rule that matches a packet, but is at a place that the packet does not reach. */

import {
  NF_INET_FORWARD,
  NF_INET_LOCAL_IN,
  NF_INET_LOCAL_OUT,
  NF_INET_POST_ROUTING,
  NF_INET_PRE_ROUTING,
} from "../../engine/core/hooks.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { isSameRule } from "../../inspect/failure/object.ts";
import { policyRuleSpec } from "../../inspect/fix/route-edits.ts";
import { endOf, rehooking, relocation } from "../../inspect/fix/rule-edits.ts";
import { chainsOf } from "../../inspect/state/missing-rules.ts";
import { forwardingName } from "../../lab/network/underlay.ts";
import { letsPass, replacesAddress } from "../../lab/rules/action.ts";
import { lists, maySelectClients, tests } from "../../lab/rules/conditions.ts";
import { baseChainsBeside, everyRule, isBeside, type RuleView, specText } from "../../lab/rules/view.ts";
import { HOOK_NAMES } from "../../userland/net/nft/parse/hook.ts";
import { distinct } from "../../util/group-by.ts";
import type { Edit } from "../listers/edit.ts";
import { isDefaultDeny, isDrop, screensClients } from "../listers/rules.ts";
import type { Configuration } from "../settings/configuration.ts";
import { addedPolicyRules, MAIN_PRIORITY, policyRuleSetting } from "../settings/network-settings.ts";
import type { ListedSetting } from "../settings/setting.ts";
import { valuesOf } from "../settings/setting.ts";
import { servesOthers } from "./copies.ts";
import {
  atPackets,
  atSettings,
  COSTS,
  corrected,
  doubtful,
  type Finder,
  type Likelihood,
  type Scene,
  USELESS,
  withControl,
} from "./correction.ts";
import {
  callersOf,
  chainKey,
  hookOf,
  includes,
  isContradictory,
  isFinal,
  isUseless,
  siblingsOf,
} from "./flaws.ts";
import { isOfFamily, missedClauses, type SeenPacket } from "./packets.ts";

/** Returns the edit that moves a rule before another, or to the end of a chain. */
function moved(setting: ListedSetting, place: RuleView, predicate: string, likelihood: Likelihood): Edit {
  const rule = setting.rule!;
  const position = place.number === 0 ? "at the end" : `at position ${place.number}`;
  const working = `${specText({ ...rule, chain: place.chain })}  # ${position} of ${place.chain}`;
  return corrected(setting, working, predicate, likelihood, relocation(rule, place));
}

/** A rule that hides `later` ones may lack a condition, unless the firewall needs it as its last. */
function isComplete(config: Configuration, first: ListedSetting, later: readonly ListedSetting[]): boolean {
  const rule = first.rule!;
  const hidden = later.filter((one) => includes(first, one));
  // At the end of its chain, a ban would also yield to the rules that serve other clients.
  if (hidden.length > 1 && hidden.length < later.length && screensClients(rule)) return false;
  const deniesAnyway =
    later.some((one) => isDrop(one.rule!)) ||
    hasDropPolicy(rule) ||
    callersOf(config, rule).some((one) => denies(config, one));
  return (
    (isDrop(rule) && !deniesAnyway) ||
    (rule.action !== "DROP" && rule.action !== "chain" && rule.conditions.length === 0)
  );
}

/** An earlier rule of its chain has decided. That is a mistake if it always does, or if the later one is an exception to nothing. */
function shadowed(config: Configuration, setting: ListedSetting, packet: SeenPacket): Edit[] {
  const rule = setting.rule!;
  if (packet.visits?.has(rule.origin.rule!)) return [];
  const chain = siblingsOf(config, rule);
  const isDeciding = ({ rule: one }: ListedSetting): boolean =>
    [...packet.met, packet.drop].some(
      (met) =>
        met !== undefined &&
        isFinal(met) &&
        (isSameRule(met, one) ||
          (one!.action === "chain" &&
            chainsOf(one!)[1] === met.chain &&
            met.conditions.length === 0 &&
            !packet.visits?.get(one!.origin.rule!)?.failed.length)),
    );
  const first = chain.find(
    (one) => isDeciding(one) || (one.rule!.action === "RETURN" && missedClauses(one, packet).length === 0),
  );
  if (first === undefined || first.rule!.number >= rule.number) return [];
  // It ends its chain, as in DOCKER-USER. In front, it would turn the other rules off.
  if (rule.conditions.length === 0 && letsPass(rule.action)) return [];
  // In front of a list of clients, it would admit those that the list keeps out.
  const lifts = ({ rule: list }: ListedSetting): boolean =>
    screensClients(list!) &&
    !(tests(list, "src") && (tests(rule, "src") || (tests(rule, "in") && isDefaultDeny(list!)))) &&
    !(packet.isReply && lists(rule, { state: "ESTABLISHED" }));
  if (lifts(first)) return [];
  const later = chain.slice(chain.indexOf(first) + 1);
  const isNarrower = includes(first, setting) && !includes(setting, first);
  const isException = letsPass(rule.action) && (rule.stage !== "filter" || packet.isReply);
  // A rule against one source or port is meant to precede the general ones.
  const isGeneral =
    !tests(first.rule, "dport") &&
    (rule.stage !== "filter" ||
      isDefaultDeny(first.rule!) ||
      (tests(rule, "dport") && !maySelectClients(first.rule!)));
  if (!isNarrower && !isException && !(isGeneral && !includes(setting, first))) return [];
  const isCertain = isException || (isNarrower && isComplete(config, first, later));
  const likelihood = isCertain
    ? USELESS
    : {
        cost: isNarrower ? COSTS.useless : COSTS.doubtful,
        doubt: "the earlier rule may lack a condition, or be meant to override it",
      };
  const hidden = later.filter((one) => includes(first, one));
  if (hidden.length > 1 || (isNarrower && first.rule!.conditions.length === 0 && later.length > 1))
    return [
      moved(
        first,
        endOf(rule),
        `hides the ${hidden.length} rules after it, such as \`${setting.text}\``,
        likelihood,
      ),
    ];
  const between = later.slice(0, later.indexOf(setting));
  if (between.some(lifts)) return [];
  if (!isException && between.some((one) => screensClients(one.rule!)))
    return [moved(first, endOf(rule), `hides \`${setting.text}\``, likelihood)];
  return [moved(setting, first.rule!, `comes too late, because \`${first.text}\` decides first`, likelihood)];
}

/** The orchestrator's rule has decided about NAT. It cannot move, so the user's own goes in front of it. */
function behindManaged(config: Configuration, setting: ListedSetting, { visits }: SeenPacket): Edit[] {
  const rule = setting.rule!;
  if (rule.stage !== "nat" || visits?.has(rule.origin.rule!)) return [];
  const last = everyRule(rule.ns).findLast(
    (one) => chainKey(one) === chainKey(rule) && visits?.has(one.origin.rule!),
  );
  if (last === undefined || siblingsOf(config, rule).some((one) => isSameRule(last, one.rule))) return [];
  const likelihood = { cost: COSTS.useless, doubt: "the rule may be meant only for other traffic" };
  return [moved(setting, last, `comes too late, because \`${specText(last)}\` decides first`, likelihood)];
}

const hasDropPolicy = ({ origin }: RuleView): boolean =>
  origin.tool === "nft" ? origin.chain.drops : origin.rule!.chain.policy === "DROP";

/** Reports whether the chain of a rule drops any packet itself. */
const denies = (config: Configuration, rule: RuleView): boolean =>
  hasDropPolicy(rule) || siblingsOf(config, rule).some((one) => isDrop(one.rule!));

/** Reports whether a filter rule has no effect in its own chain. */
function isIdle(config: Configuration, setting: ListedSetting, { protocol, after }: SeenPacket): boolean {
  const { ns, rule } = setting;
  const isOpen =
    rule!.hook !== -1 &&
    !denies(config, rule!) &&
    !siblingsOf(config, rule!).some((one) => one.rule!.action === "chain");
  const hook = hookOf(config, rule!);
  const isForwarding = ns.sysctl.get(forwardingName(after.daddr!)) === "1";
  const isUnserved =
    hook === NF_INET_LOCAL_IN && tests(rule, "dport") && !config.serves(ns, protocol, after.dport!);
  return (
    isOpen ||
    (hook === NF_INET_FORWARD && !isForwarding) ||
    (isUnserved && tests(rule, "dst")) ||
    isUseless(config, setting)
  );
}

/** Only policy rules test the mark, and they have run before this chain. */
function marksTooLate(config: Configuration, setting: ListedSetting): boolean {
  const { ns, rule } = setting;
  const readers = config
    .in(ns)
    .filter((one) => valuesOf(one, "mark").length > 0 || one.rule?.action === "CONNMARK");
  return (
    rule!.action === "MARK" &&
    (rule!.hook === NF_INET_FORWARD || rule!.hook === NF_INET_POST_ROUTING) &&
    readers.every((one) => one.rule === undefined)
  );
}

const isSourceHook = (hook: RuleView["hook"]): boolean =>
  hook === NF_INET_POST_ROUTING || hook === NF_INET_LOCAL_IN;

/** The rule is in the chain of another hook, such as INPUT for a forwarded packet. */
function inOtherChain(config: Configuration, setting: ListedSetting, packet: SeenPacket): Edit[] {
  const rule = setting.rule!;
  const { drop, met } = packet;
  if (rule.hook === -1) return [];
  if (met.some((one) => isSameRule(one, rule)) && rule.stage !== "mangle") return [];
  const predicate = (place: RuleView): string =>
    `is in ${rule.chain}, but the packet needs it in ${place.chain}`;
  // Few hosts translate only their own requests.
  const purpose = {
    ...doubtful(`the traffic of ${rule.chain}`),
    isInUse: rule.stage !== "nat" || rule.hook !== NF_INET_LOCAL_OUT,
  };
  if (rule.stage !== "filter") {
    const isPossible = ({ hook }: RuleView): boolean =>
      rule.stage !== "nat" || isSourceHook(hook) === isSourceHook(rule.hook) || !replacesAddress(rule.action);
    const likelihood = isUseless(config, setting) || marksTooLate(config, setting) ? USELESS : purpose;
    if (likelihood === purpose && servesOthers(setting, packet)) return [];
    return baseChainsBeside(rule)
      .filter(isPossible)
      .map((place) => moved(setting, place, predicate(place), likelihood));
  }
  if (drop === undefined || !isBeside(drop, rule) || drop.chain === rule.chain) return [];
  // The chain is a program's, or the rule passes on the verdict of such a chain.
  if ((drop.hook === -1 && siblingsOf(config, drop).length === 0) || tests(rule, "mark")) return [];
  const called = config
    .in(rule.ns)
    .filter((one) => one.rule?.table === rule.table && one.rule.chain === chainsOf(rule)[1]);
  if (isIdle(config, setting, packet) || called.some((one) => isContradictory(config, one)))
    return rule.conditions.length === 0 && rule.action !== "chain"
      ? []
      : [moved(setting, drop, predicate(drop), USELESS)];
  // Nothing that the rule's own chain leads to has a server on that port.
  const servers =
    hookOf(config, rule) === NF_INET_LOCAL_IN
      ? [rule.ns]
      : config.addresses.flatMap(({ dev: { ns } }) =>
          ns === rule.ns || config.owns(ns, packet.before.src!) ? [] : ns,
        );
  if (tests(rule, "dport") && !servers.some((ns) => config.serves(ns, packet.protocol, packet.after.dport!)))
    return [moved(setting, drop, predicate(drop), { ...purpose, isInUse: false })];
  // A general rule, such as that for established connections, belongs in each chain.
  return tests(rule, "dport", "protocol") ||
    (rule.action === "chain" && drop.hook !== -1 && hookOf(config, drop) !== rule.hook)
    ? [moved(setting, drop, predicate(drop), purpose)]
    : [];
}

/** nftables lets a chain of any name have any hook, so a port forward may see only the gateway's own requests. */
function atOtherHook(setting: ListedSetting, packet: SeenPacket): Edit[] {
  const rule = setting.rule!;
  const hook = isSourceHook(rule.hook) ? NF_INET_POST_ROUTING : NF_INET_PRE_ROUTING;
  if (
    rule.origin.tool !== "nft" ||
    rule.stage !== "nat" ||
    rule.hook === -1 ||
    rule.hook === hook ||
    packet.in === ""
  )
    return [];
  if (baseChainsBeside(rule).some((one) => one.stage === "nat" && one.hook === hook)) return [];
  const [present, needed] = [HOOK_NAMES[rule.hook], HOOK_NAMES[hook]];
  return [
    corrected(
      setting,
      `${setting.text}  # with hook ${needed}`,
      `is in a chain with the hook ${present}, but the request passes ${needed}`,
      doubtful("the machine's own traffic"),
      rehooking(rule, rule.origin.chain, needed),
    ),
  ];
}

/** The main table nearly always has a route, so a policy rule after it has no effect. */
const latePolicyRules: Finder = (_, { ns }) =>
  addedPolicyRules(ns)
    .filter(({ priority }) => priority > MAIN_PRIORITY)
    .map((rule) =>
      corrected(
        policyRuleSetting(ns, rule),
        policyRuleSpec(ns, { ...rule, priority: MAIN_PRIORITY - 1 }),
        "comes after the rule for the main table",
        USELESS,
      ),
    );

/** An exception comes after the policy rule that selects all its packets. */
function shadowedPolicyRules(_: Scene, packet: SeenPacket): Edit[] {
  const { ns } = packet;
  const [first, ...later] = addedPolicyRules(ns)
    .filter(
      ({ invert, fwmask, family = 4 }) => !invert && fwmask === 0 && family === ipFamily(packet.after.daddr!),
    )
    .map((rule) => ({ rule, setting: policyRuleSetting(ns, rule) }))
    .filter(({ setting }) => missedClauses(setting, packet).length === 0);
  return later
    .filter(
      ({ setting }) =>
        first.rule.priority > 1 && includes(first.setting, setting) && !includes(setting, first.setting),
    )
    .map(({ rule, setting }) =>
      corrected(
        setting,
        policyRuleSpec(ns, { ...rule, priority: first.rule.priority - 1 }),
        `comes too late, because \`${first.setting.text}\` decides first`,
        USELESS,
      ),
    );
}

const misplacedRules = atSettings(({ config }, setting, packet) => {
  const { rule } = setting;
  if (
    rule === undefined ||
    isDrop(rule) ||
    packet.protocol === "" ||
    !isOfFamily(rule, packet) ||
    missedClauses(setting, packet).length > 0
  )
    return [];
  if (rule.stage === "filter" ? packet.drop === undefined : rule.stage === "nat" && packet.isReply) return [];
  return [
    ...shadowed(config, setting, packet),
    ...behindManaged(config, setting, packet),
    ...atOtherHook(setting, packet),
    ...withControl(setting, inOtherChain(config, setting, packet)),
  ];
});

export const misplaced = atPackets(misplacedRules, latePolicyRules, shadowedPolicyRules);

/** A final drop is alone in its chain, while the exceptions of another chain have no drop after them. */
export const misplacedDenials = ({ config }: Scene): Edit[] =>
  config.settings.flatMap((setting) => {
    const { ns, rule } = setting;
    if (
      rule?.stage !== "filter" ||
      !isDrop(rule) ||
      rule.conditions.length > 0 ||
      siblingsOf(config, rule).length > 1
    )
      return [];
    const exceptions = config
      .in(ns)
      .flatMap(({ rule: one }) =>
        one?.action === "ACCEPT" && one.hook !== -1 && isBeside(one, rule) && !denies(config, one) ? one : [],
      );
    return distinct(exceptions, ({ chain }) => chain).map((place) =>
      moved(setting, endOf(place), `is in ${rule.chain}, but its exceptions are in ${place.chain}`, {
        ...doubtful(`the traffic of ${rule.chain}`),
        cost: COSTS.useless,
      }),
    );
  });
