/** Corrects a rule that has a similar word in place of the one that it needs. */

import { COUNTS, tests } from "../../lab/rules/conditions.ts";
import { type RuleView, tableFamilyOf } from "../../lab/rules/view.ts";
import type { Edit } from "../listers/edit.ts";
import { isDrop } from "../listers/rules.ts";
import { fieldsOf, type ListedSetting, rewritten } from "../settings/setting.ts";
import {
  atPackets,
  atSettings,
  corrected,
  doubtful,
  type Scene,
  USELESS,
  withControl,
} from "./correction.ts";
import { copiesMark } from "./marks.ts";
import { concerns } from "./near-misses.ts";
import { missedClauses } from "./packets.ts";

interface Confusion {
  /** The wrong word and the right one, in the listings of iptables and of nftables. */
  readonly words: readonly (readonly [wrong: RegExp, right: string])[];
  readonly predicate: string;
  /** What the rule may be for as it stands. */
  readonly purpose: string;
  applies(rule: RuleView, others: readonly ListedSetting[]): boolean;
}

const CONFUSIONS: readonly Confusion[] = [
  {
    words: [
      [/--save-mark/, "--restore-mark"],
      [/ct mark set meta mark/, "meta mark set ct mark"],
    ],
    predicate: "has the wrong direction: it saves the packet's mark, but no rule marks packets",
    purpose: "the marks of sockets",
    applies: (_, others) => !others.some(({ rule }) => rule?.action === "MARK"),
  },
  {
    words: [
      [/-j MARK\b/, "-j CONNMARK"],
      [/meta mark set(?= 0x)/, "ct mark set"],
    ],
    predicate: "marks only the packet, but another rule restores the mark of its connection",
    purpose: "single packets",
    applies: (_, others) =>
      others.some((one) => copiesMark(one, "restore")) && !others.some((one) => copiesMark(one, "save")),
  },
  {
    words: [
      [/(?<=--ctstate \S*)SNAT/, "DNAT"],
      [/(?<=ct status )snat/, "dnat"],
    ],
    predicate: "wants a translated source, but the request had a translated destination",
    purpose: "masqueraded traffic",
    applies: ({ stage }) => stage === "filter",
  },
  {
    words: [
      [/$/, " -j ACCEPT"],
      [/(?= comment "|$)/, " accept"],
    ],
    predicate: "matches the packet, but has no verdict",
    purpose: "counting",
    applies: (rule) =>
      rule.stage === "filter" &&
      rule.action === "" &&
      tests(rule, "dport", "dst") &&
      !tests(rule, "recent", "other", ...COUNTS),
  },
];

export const confusions = atPackets(
  atSettings(({ config }, setting, packet) => {
    const { ns, rule, text } = setting;
    if (
      rule === undefined ||
      isDrop(rule) ||
      !concerns(config, setting, packet) ||
      missedClauses(setting, { ...packet, visits: undefined }).length > 0
    )
      return [];
    return CONFUSIONS.flatMap(({ words, predicate, purpose, applies }) => {
      const working = text.replace(...words[rule.origin.tool === "nft" ? 1 : 0]);
      return working !== text && applies(rule, config.in(ns))
        ? withControl(setting, [corrected(setting, working, predicate, doubtful(purpose))])
        : [];
    });
  }),
);

/** IPv6 has its own ICMP, without which neighbour discovery fails. No request reaches such a rule. */
export const icmpOfIpv4 = ({ config }: Scene): Edit[] =>
  config.settings.flatMap((setting) => {
    const { rule, text } = setting;
    if (rule?.action !== "ACCEPT" || !/^(ip6|inet)$/.test(tableFamilyOf(rule))) return [];
    // A table for both families may need both protocols.
    const value = tableFamilyOf(rule) === "inet" ? "{ icmp, ipv6-icmp }" : "ipv6-icmp";
    return fieldsOf(setting, "protocol")
      .filter((field) => field.value === "icmp")
      .map((field) =>
        corrected(
          setting,
          rewritten(text, [[field, value]]),
          "wants the protocol icmp, which only IPv4 has",
          USELESS,
        ),
      );
  });
