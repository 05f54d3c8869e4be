/** Completes the rules and set elements to which other objects lead. */

import { NF_INET_LOCAL_IN, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import { ipSetsOf } from "../../engine/netfilter/ipset/ip-sets.ts";
import { lookupOf } from "../../engine/netfilter/nft/nft-set.ts";
import { nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { formatIpPrefix, ipNetwork, parseIp, parseIpPrefix } from "../../engine/wire/ip-address.ts";
import { isSameRule, objectAt } from "../../inspect/failure/object.ts";
import { iptables } from "../../inspect/fix/remedy.ts";
import { duplication, insertion, jumpInsertion } from "../../inspect/fix/rule-edits.ts";
import type { Traffic } from "../../inspect/fix/traffic.ts";
import { serviceMatch } from "../../inspect/fix/traffic.ts";
import { isTunnelDevice } from "../../lab/network/underlay.ts";
import { PRIVATE_PORTS, withPort } from "../../lab/network/wire-packet.ts";
import { isMatchRole } from "../../lab/rules/clause.ts";
import { tests } from "../../lab/rules/conditions.ts";
import {
  baseChainsBeside,
  everyRule,
  isBeside,
  isSourceNat,
  positionText,
  type RuleView,
  tableFamilyOf,
} from "../../lab/rules/view.ts";
import { isDrop } from "../listers/rules.ts";
import { bare, type Configuration, covers, isHost, isUplink, valuesIn } from "../settings/configuration.ts";
import { setElements } from "../settings/rule-settings.ts";
import { type ListedSetting, valuesOf } from "../settings/setting.ts";
import type { Finder } from "./correction.ts";
import { atPackets, atSettings, COSTS, completion, corrected } from "./correction.ts";
import { callersOf, hookOf, siblingsOf, soleValue } from "./flaws.ts";
import { concerns } from "./near-misses.ts";
import { admits, admitsReplies, isOfFamily, missedClauses, seenValue } from "./packets.ts";

/** Returns the subnet of an address if the `others` in its set are all subnets. It is no wider than the narrowest of them. */
function likeElements(config: Configuration, value: string, others: readonly string[]): string {
  const prefixes = others.map((one) => parseIpPrefix(one));
  const [owner] = config.within(value);
  if (owner === undefined || prefixes.length === 0 || prefixes.some((one) => one === null || isHost(one)))
    return value;
  const length = Math.max(owner.prefixLen, ...prefixes.map((one) => one!.prefixLen));
  return formatIpPrefix(ipNetwork(owner.addr, length), length);
}

/** A rule would match if its set had an element for the packet. */
const elements = atSettings(({ config }, setting, packet) => {
  if (!setting.clauses.some(({ set }) => set) || !concerns(config, setting, packet)) return [];
  const missed = missedClauses(setting, packet);
  const [clause] = isDrop(setting.rule!)
    ? missed.length > 0
      ? []
      : setting.clauses.filter(({ isNegated }) => isNegated)
    : missed;
  if (clause?.set === undefined || missed.length > 1 || !clause.roles.every(isMatchRole)) return [];
  // A set that holds the client lists clients. With the server in it, the rule would admit everybody.
  if (clause.roles.join() === "dst" && clause.choices.some(([one]) => admits(one, packet.before.src!)))
    return [];
  const { set: name, add, choices: present } = clause;
  const values = clause.roles.map((role) => seenValue(setting, packet, role) ?? "");
  const likelihood =
    present.length === 0
      ? undefined
      : { cost: COSTS.omitted + COSTS.unlike + 1, doubt: "the set may leave it out on purpose" };
  return completion(
    objectAt(packet.ns, "set", name),
    setting.code,
    `looks up a set in rule ${positionText(setting.rule!)}, but the set ${name} ${present.length === 0 ? "is empty" : `does not hold ${values.join(", ")}`}`,
    add!(
      values.map((value, i) =>
        likeElements(
          config,
          value,
          present.map((choice) => choice[i]?.value ?? ""),
        ),
      ),
      packet.protocol,
    ),
    likelihood,
  );
});

/** A chain has a rule for the packet, but nothing jumps to it. */
const jumps = atSettings(({ config }, setting, packet) => {
  const { ns, rule } = setting;
  if (
    rule?.hook !== -1 ||
    isDrop(rule) ||
    missedClauses(setting, packet).length > 0 ||
    packet.visits?.has(rule.origin.rule!) ||
    callersOf(config, rule).length > 0
  )
    return [];
  // The author's jump may have had conditions, so the new one has those that the chain's rule lacks.
  const isOutbound = isUplink(ns, packet.out ?? "") && rule.stage === "filter";
  // Without its output interface, a neighbour on the uplink could route to every inner network.
  const isPublished =
    rule.stage === "filter" && packet.before.dst !== packet.after.dst && !tests(rule, "dst", "out");
  const service =
    tests(rule, "dport") || isOutbound || packet.after.dport === undefined || !tests(rule, "src")
      ? {}
      : serviceMatch(packet.protocol, packet.after.dport);
  const others = config
    .in(ns)
    .filter((one) => one.rule?.action === "chain" && one.rule.chain === packet.drop?.chain);
  const isByZone = others.length > 0 && others.every((one) => tests(one.rule, "in"));
  const entry = ns.device(packet.in);
  const needsInput =
    isByZone || (entry !== undefined && isTunnelDevice(entry)) || !tests(rule, "in", "src", "state");
  const traffic = {
    ...service,
    ...(packet.in !== "" && needsInput && !isSourceNat(rule) && { input: packet.in }),
    ...(packet.out &&
      (isOutbound || isPublished || (isByZone && others.every((one) => tests(one.rule, "out")))) && {
        output: packet.out,
      }),
  };
  const targets = config
    .in(ns)
    .flatMap((one) => (one.rule?.table === rule.table && !isDrop(one.rule) ? valuesOf(one, "chain") : []));
  const hasTwinJumps = new Set(targets).size < targets.length;
  const places =
    rule.stage === "filter"
      ? [packet.drop ?? []].flat().filter((one) => isBeside(one, rule))
      : baseChainsBeside(rule);
  return places.map((place) =>
    completion(
      objectAt(ns, "rule", rule.chain),
      setting.code,
      `has the chain ${rule.chain}, but no rule jumps to it`,
      jumpInsertion(place, traffic, rule.chain),
      {
        cost: COSTS.omitted,
        doubt: hasTwinJumps
          ? "two rules jump to another chain, and one of them may be meant for this one"
          : undefined,
      },
    ),
  );
});

/** A port forward needs a filter rule with the same scope. */
const admissions: Finder = ({ config }, { ns, met, denial, after, out = "", protocol, isReply, isOuter }) => {
  const forward = config
    .in(ns)
    .find(({ rule }) => rule?.action === "DNAT" && met.some((one) => isSameRule(one, rule)))?.rule;
  if (denial === undefined || isReply || !tests(forward, "dport") || after.dport === undefined) return [];
  // A filter rule for some outside clients shows that the author limits forwards there.
  const selects = (one: ListedSetting): boolean =>
    one.rule?.stage === "filter" &&
    hookOf(config, one.rule) !== NF_INET_LOCAL_IN &&
    tests(one.rule, "src") &&
    (tests(one.rule, "dport", "sport") ||
      !valuesOf(one, "src").some((value) => config.devicesToward(ns, value).includes(out)));
  const hasOwnChains = siblingsOf(config, denial).some(({ rule }) => rule!.action === "chain");
  const isSelective =
    !tests(forward, "src") &&
    (isOuter || hasOwnChains || PRIVATE_PORTS.includes(after.dport) || config.in(ns).some(selects));
  const traffic: Traffic = {
    destinations: [after.dst!],
    ...serviceMatch(protocol, after.dport),
    kind: "translated",
  };
  const predicate = `forwards the port to ${withPort(after.dst!, after.dport)}, but no rule of ${denial.chain} admits the translated request`;
  const hasSets = ipSetsOf(ns).all().length > 0 || nftOf(ns).tables.some(({ sets }) => sets.length > 0);
  return isSelective || hasSets
    ? []
    : [
        completion(
          objectAt(ns, "forward", `${after.dst} ${after.dport}`),
          "firewall",
          predicate,
          insertion(denial, traffic, "ACCEPT"),
          {
            doubt: "the new rule admits every client that the port forward accepts",
            cost: COSTS.omitted + COSTS.unlike + 1,
          },
        ),
      ];
};

/** NETMAP translates one direction, so each site needs two rules. */
const inverseMaps = atSettings(({ config }, setting, { ns, before, in: input, out }) => {
  const { rule } = setting;
  const isInbound = rule?.hook === NF_INET_PRE_ROUTING;
  const [from, to] = [soleValue(setting, isInbound ? "dst" : "src"), soleValue(setting, "map")];
  if (
    rule?.origin.tool !== "iptables" ||
    from === undefined ||
    to === undefined ||
    valuesIn(config, ns, "map").includes(from)
  )
    return [];
  const match = isInbound ? `POSTROUTING -o ${out} -s` : `PREROUTING -i ${input} -d`;
  return completion(
    objectAt(ns, "rule", `NETMAP ${from}`),
    "nat-no-mapping",
    `maps ${from} to ${to}, but not back`,
    iptables(ns, "nat", `-A ${match} ${to} -j NETMAP --to ${from}`, before.daddr!),
  );
});

/** One-to-one NAT needs a rule for the server's own connections too. */
const inverseForwards = atSettings(({ config }, setting, { ns, before, out, isReply }) => {
  const outer = bare("dst", soleValue(setting, "dst") ?? "");
  if (
    isReply ||
    setting.rule?.origin.tool !== "iptables" ||
    tests(setting.rule, "protocol") ||
    soleValue(setting, "server") !== before.src
  )
    return [];
  if (
    !config.within(outer).some(({ dev }) => dev.ns === ns && dev.name === out) ||
    valuesIn(config, ns, "source").includes(outer)
  )
    return [];
  return completion(
    objectAt(ns, "rule", `SNAT ${outer}`),
    "nat-no-mapping",
    `translates ${outer} to ${before.src}, but not back`,
    iptables(
      ns,
      "nat",
      `-I POSTROUTING -s ${before.src} -o ${out} -j SNAT --to-source ${outer}`,
      parseIp(outer)!,
    ),
  );
});

/** iptables sees only IPv4, and ip6tables only IPv6. */
const otherFamily = atSettings((_, setting, packet) => {
  const [{ rule }, { denial }] = [setting, packet];
  if (rule?.action !== "ACCEPT" || denial?.chain !== rule.chain || isOfFamily(rule, packet)) return [];
  if (
    rule.origin.tool !== denial.origin.tool ||
    !(tests(rule, "dport", "state") || (tests(rule, "in") && !isUplink(packet.ns, packet.in))) ||
    tests(rule, "src", "dst") ||
    missedClauses(setting, packet).length > 0
  )
    return [];
  const [own, other] = tableFamilyOf(rule) === "ip6" ? ["IPv6", "IPv4"] : ["IPv4", "IPv6"];
  return corrected(
    setting,
    `${setting.text}  # also for ${other}`,
    `sees only ${own}, but the packet was ${other}`,
    { cost: COSTS.doubtful, doubt: `the rule may be meant only for ${own}` },
    duplication(rule, denial),
  );
});

/** Each chain that drops needs its own rule for replies. */
const replyRules: Finder = ({ config }, { ns, denial, isReply }) => {
  if (!isReply || denial === undefined || denial.hook === -1) return [];
  if (siblingsOf(config, denial).some((one) => tests(one.rule, "state"))) return [];
  return config.in(ns).flatMap((setting) => {
    const { rule, text } = setting;
    if (!admitsReplies(setting) || rule!.conditions.length > 1 || isDrop(rule!) || !isBeside(rule!, denial))
      return [];
    return completion(
      objectAt(ns, "rule", `replies ${denial.chain}`),
      "firewall",
      `admits replies with \`${text}\` in ${rule!.chain}, but not in ${denial.chain}`,
      duplication(rule!, denial),
      { cost: COSTS.omitted + COSTS.unlike, doubt: `that rule may belong in ${denial.chain} instead` },
    );
  });
};

const setsOf = ({ origin }: RuleView): unknown[] =>
  origin.tool === "nft"
    ? origin.rule!.statements.map((one) => lookupOf(one)?.set)
    : origin.rule!.spec.matches.map((one) => one.name === "set" && one.set);

/** A set holds the client, but no rule looks it up. */
const unusedSets: Finder = ({ config }, { ns, before, after, protocol, denial, isReply }) => {
  if (denial === undefined || isReply || after.dport === undefined) return [];

  // The commands of ufw cannot name a set.
  if (siblingsOf(config, denial).length === 0 || everyRule(ns).some(({ chain }) => chain.startsWith("ufw")))
    return [];
  const { origin } = denial;
  const sets = origin.tool === "nft" ? origin.chain.table.sets : ipSetsOf(ns).all();
  const used = everyRule(ns).flatMap(setsOf);
  return sets
    .filter(
      ({ name }) =>
        !used.includes(name) && setElements(ns, name).some(({ text }) => covers(text, before.saddr!)),
    )
    .map(({ name }) =>
      completion(
        objectAt(ns, "set", name),
        "firewall",
        `has ${before.src} in the set ${name}, but no rule looks that set up`,
        insertion(
          denial,
          { sourceSet: name, destinations: [after.dst!], ...serviceMatch(protocol, after.dport) },
          "ACCEPT",
        ),
        {
          cost: COSTS.omitted + COSTS.unlike,
          doubt: "the set may be meant for another purpose, such as a ban",
        },
      ),
    );
};

export const omittedRules = atPackets(
  elements,
  jumps,
  admissions,
  inverseMaps,
  inverseForwards,
  otherFamily,
  replyRules,
  unusedSets,
);
