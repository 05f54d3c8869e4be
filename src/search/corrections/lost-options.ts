/** Corrects a rule that lacks a word, and so selects too many packets, or just the wrong ones. */

import { NF_INET_FORWARD, NF_INET_LOCAL_OUT } from "../../engine/core/hooks.ts";
import { parseIpPrefix } from "../../engine/wire/ip-address.ts";
import { isSameRule } from "../../inspect/failure/object.ts";
import { iptablesMatch, nftMatch } from "../../inspect/fix/traffic.ts";
import { isPrivate, isTunnelDevice } from "../../lab/network/underlay.ts";
import { discards, letsPass } from "../../lab/rules/action.ts";
import type { MatchRole } from "../../lab/rules/clause.ts";
import { tests } from "../../lab/rules/conditions.ts";
import { isSourceNat } from "../../lab/rules/view.ts";
import { distinct } from "../../util/group-by.ts";
import type { Edit } from "../listers/edit.ts";
import { isDrop } from "../listers/rules.ts";
import { type Configuration, isUplink } from "../settings/configuration.ts";
import { fieldsOf, type ListedSetting, type PlacedClause, rewritten } from "../settings/setting.ts";
import type { Likelihood, Scene } from "./correction.ts";
import { atPackets, atSettings, COSTS, corrected, doubtful, NOUNS, withControl } from "./correction.ts";
import { hookOf, sourceLinks } from "./flaws.ts";
import { concerns, nounOf } from "./near-misses.ts";
import type { SeenPacket } from "./packets.ts";
import { missedClauses, seenValue } from "./packets.ts";

const isNft = ({ rule }: ListedSetting): boolean => rule!.origin.tool === "nft";

/** Returns the listing with the negation of one clause. */
function negated(setting: ListedSetting, { keyword, at, set }: PlacedClause): string {
  const { text } = setting;
  const [sign, offset] = isNft(setting)
    ? ["!= ", at + keyword.length + 1]
    : ["! ", set ? text.lastIndexOf("--match-set", at) : at];
  return text.slice(0, offset) + sign + text.slice(offset);
}

const isInvertible = ({ roles, keyword, isNegated }: PlacedClause): boolean =>
  !isNegated && keyword !== "" && /^(src|dst|in|out)$/.test(roles.join());

function inversion(
  setting: ListedSetting,
  clause: PlacedClause,
  packet: SeenPacket,
  likelihood: Likelihood,
): Edit {
  const role = clause.roles[0] as MatchRole;
  const predicate = `lacks a negation: the ${nounOf(packet)} had ${NOUNS[role]} ${seenValue(setting, packet, role)}`;
  return corrected(setting, negated(setting, clause), predicate, likelihood);
}

/** A translation or a mark applies only to the packets that it should exempt. In a filter, this would admit strangers. */
function lostExemption(
  config: Configuration,
  setting: ListedSetting,
  clause: PlacedClause,
  packet: SeenPacket,
): Edit[] {
  const { ns, rule } = setting;
  const { stage, action } = rule!;
  if (
    stage === "filter" ||
    letsPass(action) ||
    discards(action) ||
    action === "NETMAP" ||
    !isInvertible(clause)
  )
    return [];
  // Source NAT for one port of a server is hairpin NAT.
  if (isSourceNat(rule!) && tests(rule, "dport")) return [];
  const [role] = clause.roles;
  const values = clause.choices.map(([one]) => one.value);
  const isInside = (value: string): boolean =>
    role === "in" || role === "out"
      ? ns.device(value) !== undefined && !isUplink(ns, value)
      : isPrivate(parseIpPrefix(value)?.addr ?? 0) && config.within(value).length > 0;
  // People exempt their own networks, or the servers that a proxy must not handle.
  const isExemption =
    role === "dst" && !isSourceNat(rule!)
      ? rule!.action === "REDIRECT" || (rule!.stage === "mangle" && values.every(isInside))
      : role !== "src" && values.every(isInside);
  return isExemption
    ? withControl(setting, [
        inversion(setting, clause, packet, {
          cost:
            COSTS.doubtful + COSTS.unlike + (rule!.action === "REDIRECT" ? 0 : COSTS.inUse + COSTS.unlike),
          doubt: "the line may be meant as it is, and another one may be missing",
        }),
      ])
    : [];
}

/** A guard stops just the packets that it should let through: those of a tunnel's own peer, or of a later rule's clients. */
function invertedGuard(setting: ListedSetting, packet: SeenPacket): Edit[] {
  const rule = setting.rule!;
  const isGuard =
    rule.stage === "filter" &&
    (rule.action === "RETURN" || (packet.isOuter && isSameRule(rule, packet.drop) && tests(rule, "dport")));
  return setting.clauses
    .filter((one) => isGuard && isInvertible(one) && one.roles[0] === "src")
    .map((one) =>
      inversion(setting, one, packet, { ...doubtful("a ban"), isInUse: rule.action !== "RETURN" }),
    );
}

function withInterface(setting: ListedSetting, role: "in" | "out", name: string): string {
  const traffic = role === "in" ? { input: name } : { output: name };
  return isNft(setting)
    ? [...nftMatch(traffic), setting.text].join(" ")
    : setting.text.replace(/^-A \S+( (! )?-[sd] \S+)*/, (start) =>
        [start, ...iptablesMatch(traffic)].join(" "),
      );
}

/** A rule without an interface also changes the packets of the other direction, or those of a tunnel. */
function lostInterface({ config, packets }: Scene, setting: ListedSetting, packet: SeenPacket): Edit[] {
  const { ns, rule } = setting;
  const role = isSourceNat(rule!) ? "out" : "in";
  if (
    rule!.stage === "filter" ||
    isDrop(rule!) ||
    tests(rule, role) ||
    hookOf(config, rule!) === NF_INET_LOCAL_OUT
  )
    return [];
  const edit = (name: string, likelihood: Likelihood): Edit =>
    corrected(
      setting,
      withInterface(setting, role, name),
      `lacks ${NOUNS[role]}, so it also acts on the ${nounOf(packet)} on ${packet[role]}`,
      likelihood,
    );
  const isOther = (name: string | undefined): name is string =>
    Boolean(name && packet[role]) && name !== packet[role];
  // The new source belongs to one link.
  const links = sourceLinks(config, setting);
  if (links.length > 0)
    return links
      .filter(isOther)
      .map((name) => edit(name, packet.isOuter ? { cost: COSTS.useless } : doubtful("other interfaces")));
  // A site hides its addresses from the internet, and not from the other end of its tunnel.
  const exit = ns.device(packet.out ?? "");
  if (rule!.action === "MASQUERADE" && exit && isTunnelDevice(exit) && !tests(rule, "dst"))
    return ns
      .devices()
      .filter((dev) => !isTunnelDevice(dev) && isUplink(ns, dev.name))
      .map(({ name }) =>
        edit(name, { ...doubtful(exit.name), cost: packet.isOuter ? COSTS.useless : COSTS.doubtful }),
      );
  const names = packets.flatMap((one) =>
    one.ns === ns ? [one.in, one.out, ...config.devicesToward(ns, one.after.dst!)] : [],
  );
  return withControl(
    setting,
    distinct(names)
      .filter(isOther)
      .filter((name) => name !== "lo")
      .map((name) => edit(name, doubtful("other interfaces"))),
  );
}

/** A list of outside clients stops the site's own hosts, because it applies to another interface than the uplink, or to all. */
function inwardList({ config }: Scene, setting: ListedSetting, packet: SeenPacket): Edit[] {
  const { ns, rule, text, clauses } = setting;
  const listed = clauses.flatMap(({ isNegated, roles, choices }) =>
    isNegated && roles.join() === "src" ? choices.flat() : [],
  );
  const [name, ...more] = distinct(listed.flatMap(({ value }) => config.devicesToward(ns, value)));
  if (!isSameRule(rule, packet.drop) || tests(rule, "dport") || name === undefined || more.length > 0)
    return [];
  if (!isUplink(ns, name) || isUplink(ns, packet.in) || hookOf(config, rule!) !== NF_INET_FORWARD) return [];
  const [field] = fieldsOf(setting, "in");
  return [
    corrected(
      setting,
      field ? rewritten(text, [[field, name]]) : withInterface(setting, "in", name),
      `lists clients behind ${name}, but drops the ${nounOf(packet)} from ${packet.in}`,
      doubtful(packet.in),
    ),
  ];
}

/** A rule that should keep the outside out drops the replies of the site instead. */
function inwardDrop(setting: ListedSetting, packet: SeenPacket): Edit[] {
  const { ns, rule, text } = setting;
  const [field] = fieldsOf(setting, "in", "out");
  if (
    !packet.isReply ||
    !isSameRule(rule, packet.drop) ||
    rule!.conditions.length !== 1 ||
    field === undefined
  )
    return [];
  if (packet.in === "" || isUplink(ns, packet.in) || !isUplink(ns, packet.out ?? "")) return [];
  const working = rewritten(text, [[field, field.role === "in" ? packet.out! : packet.in]]);
  return [
    corrected(setting, working, "has the wrong direction: it drops the replies of the site", {
      ...doubtful("the site's own requests"),
      cost: COSTS.useless,
      isInUse: true,
    }),
  ];
}

export const lostOptions = atPackets(
  atSettings((scene, setting, packet) => {
    if (setting.rule === undefined || !concerns(scene.config, setting, packet)) return [];
    const [missed, ...more] = missedClauses(setting, packet);
    if (missed !== undefined)
      return more.length === 0 ? lostExemption(scene.config, setting, missed, packet) : [];
    return [
      ...invertedGuard(setting, packet),
      ...lostInterface(scene, setting, packet),
      ...inwardDrop(setting, packet),
      ...inwardList(scene, setting, packet),
    ];
  }),
);
