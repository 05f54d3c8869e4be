/** Adds a copy of an ACCEPT, NAT or mark rule. Unlike a changed or moved rule, that leaves it the traffic which it serves. */

import { NF_INET_LOCAL_OUT, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import { isSameObject } from "../../inspect/failure/object.ts";
import type { Step } from "../../inspect/fix/remedy.ts";
import { copyAtHook, duplication, endOf } from "../../inspect/fix/rule-edits.ts";
import { forwardingName, routeTo } from "../../lab/network/underlay.ts";
import { PRIVATE_PORTS } from "../../lab/network/wire-packet.ts";
import { translates } from "../../lab/rules/action.ts";
import { tests } from "../../lab/rules/conditions.ts";
import { positionText, type RuleView } from "../../lab/rules/view.ts";
import { placeText } from "../../util/place-text.ts";
import type { Edit } from "../listers/edit.ts";
import type { Configuration } from "../settings/configuration.ts";
import { type Change, fieldsOf, type ListedSetting, rewritten, valuesOf } from "../settings/setting.ts";
import { addition, atPackets, atSettings, COSTS, type Likelihood, type Scene } from "./correction.ts";
import { isUseless, siblingsOf } from "./flaws.ts";
import { bitsOf } from "./marks.ts";
import { isOfFamily, missedClauses, type SeenPacket, seenValue } from "./packets.ts";

const setsMark = (setting: ListedSetting): boolean =>
  ["MARK", "CONNMARK"].includes(setting.rule!.action) || fieldsOf(setting, "new-mark").length > 0;

const ruleText = ({ rule, object }: ListedSetting): string =>
  `rule ${positionText(rule!)} ${object.netns === "host" ? "on" : "in"} ${placeText(object)}`;

/** Adds the rule of another listing directly after a rule. */
function copyAfter(config: Configuration, rule: RuleView, listing: string): Step[] {
  const next = siblingsOf(config, rule).find((one) => one.rule!.number === rule.number + 1)?.rule;
  return duplication(rule, next ?? endOf(rule), listing);
}

/** Puts the packet's port in place of a rule's list or range of ports, so that a copy serves no other. */
export function onlyPort(setting: ListedSetting, packet: SeenPacket): Change[] {
  const { text } = setting;
  const fields = fieldsOf(setting, "dport").filter(({ owner }) => owner.text === text);
  if (fields.length === 0) return [];
  const [first, last] = [fields[0], fields.at(-1)!];
  const list = { at: first.at, value: text.slice(first.at, last.at + last.value.length) };
  return [[list, seenValue(setting, packet, "dport")!]];
}

/** Adds a copy for each corrected match that may have a purpose. It gets its turn if the gate finds that purpose. */
export const withCopies =
  (find: (scene: Scene) => Edit[]) =>
  (scene: Scene): Edit[] =>
    find(scene).flatMap((edit) => {
      const { object, correction, doubt } = edit.fault;
      const setting = scene.config.settings.find(
        (one) => isSameObject(one.object, object) && one.text === correction!.present,
      );
      const rule = setting?.rule;
      if (!rule || doubt === undefined) return edit;
      const isAccept = rule.action === "ACCEPT";
      if (!(isAccept || translates(rule.action) || setsMark(setting))) return edit;
      // A second exception would cancel the first. A rule that names other sources treats them apart on purpose, and the
      // detectors know the subnet that NAT needs.
      const isForOthers = valuesOf(setting, "src").some((one) => !correction!.working.includes(one));
      if (setting.clauses.some(({ isNegated }) => isNegated) || isForOthers) return edit;
      // A copy of an ACCEPT for another interface could admit everything from the other side.
      if (isAccept && valuesOf(setting, "in", "out").some((one) => !correction!.working.includes(one)))
        return edit;
      const steps = copyAfter(scene.config, rule, correction!.working);
      const likelihood = {
        cost: edit.cost! + (isAccept ? 0 : COSTS.unlike),
        doubt: "the rule may leave this traffic out on purpose",
      };
      return [edit, { ...addition(setting, correction!.reason, steps, likelihood), rank: "ordinary" }];
    });

/** Reports whether a rule in PREROUTING can serve other machines, while a packet of its own machine needs it in OUTPUT. */
export const servesOthers = ({ ns, rule }: ListedSetting, packet: SeenPacket): boolean =>
  rule!.hook === NF_INET_PRE_ROUTING &&
  packet.in === "" &&
  (ns.sysctl.get(forwardingName(packet.before.daddr!)) === "1" || isCalled(packet));

const isCalled = ({ ns, before }: SeenPacket): boolean => routeTo(ns, before.daddr!)?.dst.dev.name === "lo";

const INPUT_INTERFACE = /(?:! )?-i \S+ |\biif(?:name)? (?:!= )?(?:\{[^}]*\}|\S+) /g;

/** OUTPUT has no input interface. There, a port forward for any address would take the machine's requests to other servers. */
function outputListing(setting: ListedSetting, packet: SeenPacket): string | undefined {
  const { text, rule } = setting;
  const listing = text.replace(INPUT_INTERFACE, "");
  if (tests(rule, "dst", "dst-type")) return listing;
  if (rule!.stage !== "nat" || !isCalled(packet)) return listing === text ? text : undefined;
  const { dst, daddr } = packet.before;
  return rule!.origin.tool === "nft"
    ? `${isIp6(daddr!) ? "ip6" : "ip"} daddr ${dst} ${listing}`
    : listing.replace(/^-A \S+/, `$& -d ${dst}`);
}

/** A machine's own packets pass OUTPUT, and all others pass PREROUTING. */
const atBothHooks = atSettings(({ config }, setting, packet) => {
  const { rule, text } = setting;
  if (rule === undefined || packet.protocol === "" || !isOfFamily(rule, packet)) return [];
  const isForward =
    rule.stage === "nat" && !packet.isReply && (translates(rule.action) || rule.action === "chain");
  if (!(isForward || setsMark(setting)) || isUseless(config, setting)) return [];
  const missed = missedClauses(setting, packet);
  if (rule.hook === NF_INET_LOCAL_OUT && packet.in !== "" && packet.in !== "lo" && missed.length === 0) {
    const reason = `Packets of other machines skip OUTPUT, so ${ruleText(setting)} needs a copy in PREROUTING`;
    const likelihood: Likelihood = {
      cost: COSTS.omitted + COSTS.unlike,
      doubt: "the rule may be meant only for the machine's own traffic",
      isInUse: true,
    };
    return addition(setting, reason, copyAtHook(rule, NF_INET_PRE_ROUTING, text), likelihood);
  }
  if (!servesOthers(setting, packet) || missed.some(({ roles }) => roles[0] !== "in")) return [];
  const listing = outputListing(setting, packet);
  if (listing === undefined) return [];
  const reason = `Locally generated packets skip PREROUTING, so ${ruleText(setting)} needs a copy in OUTPUT`;
  return addition(setting, reason, copyAtHook(rule, NF_INET_LOCAL_OUT, listing), { cost: COSTS.omitted });
});

/** A mark groups several ports into one service of IPVS, whose real servers also listen on a port that gets no mark. */
const groupedPorts = atSettings(({ config }, setting, packet) => {
  const { ns, rule, text } = setting;
  const [mark] = fieldsOf(setting, "new-mark");
  const { protocol, isReply, before } = packet;
  const port = before.dport ?? 0;
  if (rule === undefined || mark === undefined || isReply || PRIVATE_PORTS.includes(port)) return [];
  const [clause, ...more] = packet.visits?.has(rule.origin.rule!) ? missedClauses(setting, packet) : [];
  if (clause?.roles.join() !== "dport" || clause.isNegated || clause.set || more.length > 0) return [];
  const service = serviceList(ns).find(({ key }) => (key.fwmark | 0) === bitsOf(mark).mark);
  const servers = (service?.dests ?? [])
    .filter((dest) => dest.forward !== "Masq" || dest.port === 0 || dest.port === port)
    .flatMap(({ addr }) => config.within(formatIp(addr)));
  if (clause.choices.length === 0 || !servers.some(({ dev }) => config.serves(dev.ns, protocol, port)))
    return [];
  const reason = `IPVS balances the mark ${service!.key.fwmark}, but ${ruleText(setting)} does not set it for ${port}/${protocol}`;
  return addition(setting, reason, copyAfter(config, rule, rewritten(text, onlyPort(setting, packet))), {
    cost: COSTS.omitted - COSTS.unlike / 2,
    doubt: "the service may leave this port out on purpose",
  });
});

export const copies = atPackets(atBothHooks, groupedPorts);
