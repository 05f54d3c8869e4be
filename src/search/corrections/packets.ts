/** The packets of a failed connection as each namespace saw them, and their comparison with a setting. */

import { NF_INET_LOCAL_IN, NF_INET_LOCAL_OUT, NF_INET_PRE_ROUTING } from "../../engine/core/hooks.ts";
import { interfaceMatches } from "../../engine/core/interface-pattern.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { serviceList } from "../../engine/ctl/ipvs.ts";
import type { Headers, Hop, Journey } from "../../engine/trace/journey.ts";
import { pathBehind } from "../../engine/trace/journey-of.ts";
import type { PacketPath } from "../../engine/trace/packet-paths.ts";
import { formatIp, isIp6 } from "../../engine/wire/ip-address.ts";
import { parseIpNumber, parseIpSpan } from "../../engine/wire/ip-number.ts";
import type { Fault } from "../../inspect/failure/failure.ts";
import type { Lab } from "../../lab/lab.ts";
import { isTunnelDevice, namespaceOf } from "../../lab/network/underlay.ts";
import { isAssigned, isMatchRole, type MatchRole } from "../../lab/rules/clause.ts";
import { has } from "../../lab/rules/ranges.ts";
import { dropRule, type RuleView, rulesAt, tableFamilyOf } from "../../lab/rules/view.ts";
import { type MarkChange, markChanges, type Visit, visitsOf } from "../../lab/rules/visits.ts";
import { distinct } from "../../util/group-by.ts";
import { isDefaultDeny } from "../listers/rules.ts";
import { type Field, fieldsOf, type ListedSetting, type PlacedClause } from "../settings/setting.ts";
import { Vicinity } from "../settings/vicinity.ts";

export interface SeenPacket {
  readonly ns: NetNs;
  readonly protocol: string;
  /** Its headers when it arrived and when it left or ended. */
  readonly before: Partial<Headers>;
  readonly after: Partial<Headers>;
  /** "" if it started or ended here. `out` is undefined if it got no route. */
  readonly in: string;
  readonly out: string | undefined;
  readonly isReply: boolean;
  /** It is the outer packet of a tunnel. */
  readonly isOuter: boolean;
  /** It is a message of WireGuard, with or without an inner packet. */
  readonly isWireguard?: boolean;
  /** The rules that acted on it here, and the one that dropped it. */
  readonly met: readonly RuleView[];
  readonly drop: RuleView | undefined;
  /** `drop` again, if it takes whatever the firewall has not admitted. */
  readonly denial?: RuleView;
  /** What the engine found at each rule that it reached here, by the engine's rule. */
  readonly visits?: ReadonlyMap<object, Visit>;
  readonly marks?: readonly MarkChange[];
}

const OUTER_PROTOCOLS: Readonly<Record<string, string>> = { vxlan: "udp", wireguard: "udp" };

/** Returns the types of the tunnels around a packet when it arrives at a hop, the innermost first. */
function tunnelsAt({ hops }: Journey, hop: Hop): string[] {
  const open: string[] = [];
  for (const one of hops.slice(0, hops.indexOf(hop)).flatMap(({ decisions }) => decisions)) {
    if (one.kind !== "tunnel") continue;
    if (one.action === "encap") open.push(one.type);
    else open.pop();
  }
  return open;
}

function packetsAt(ns: NetNs, journey: Journey, hop: Hop, isReply: boolean): SeenPacket[] {
  const { decisions, interfaces, tunnel } = hop;
  const edge = (action: string): number =>
    decisions.findIndex((one) => one.kind === "tunnel" && one.action === action);
  const [decap, encap] = [edge("decap"), edge("encap")];
  const routed = (name: string | undefined = ""): string => ns.device(name)?.master?.name ?? name;
  const outOf = (from: number, to?: number): string | undefined =>
    decisions
      .slice(from, to)
      .flatMap((one) => (one.kind === "route" ? one.dev.replace(/^lo$/, "") : []))
      .at(-1);
  const isLast = hop === journey.hops.at(-1);
  const drop = isLast ? dropRule(pathBehind(journey)!) : undefined;
  // At the end of a tunnel, each rule has met only one of the two packets.
  const inside = decisions.slice(decap + 1, encap < 0 ? undefined : encap);
  const outside = decap < 0 && encap < 0 ? decisions : decisions.filter((one) => !inside.includes(one));
  const verdictsOf = (own: Hop["decisions"]): Pick<SeenPacket, "ns" | "met" | "drop"> => ({
    ns,
    met: rulesAt({ ...hop, decisions: own }),
    drop: own.at(-1) === decisions.at(-1) ? drop : undefined,
  });
  const entry = hop === journey.hops[0] ? "" : routed(interfaces[0]);
  const open = tunnelsAt(journey, hop);
  const edges = decisions.filter((one) => one.kind === "tunnel");
  const type = edges.at(-1)?.type ?? open.at(-1) ?? "";
  const outer = tunnel && {
    ...verdictsOf(outside),
    ...tunnel,
    protocol: OUTER_PROTOCOLS[type] ?? type,
    in: encap < 0 ? entry : "",
    out: outOf(encap + 1, decap < 0 ? undefined : decap),
    isReply: false,
    isOuter: true,
    isWireguard: type === "wireguard",
  };
  const device = interfaces.find((name) => ns.device(name) && isTunnelDevice(ns.device(name)!));
  const inner = {
    ...verdictsOf(inside),
    before: hop.before,
    after: hop.after,
    protocol: journey.packet.protocol,
    in: decap < 0 ? entry : routed(device),
    out: outOf(decap + 1, encap < 0 ? undefined : encap),
    isReply,
    isOuter: false,
    isWireguard: type === "wireguard" && tunnel === undefined,
  };
  // A gateway whose tunnel carries another one routes and filters the outer packets of that one.
  const carried = edges.length === 1 ? open.at(decap < 0 ? -1 : -2) : undefined;
  if (outer && carried !== undefined) {
    const [own, routedOn] = decap < 0 ? [outer.after, outer.before] : [outer.before, outer.after];
    return [
      {
        ...inner,
        before: routedOn,
        after: routedOn,
        protocol: OUTER_PROTOCOLS[carried] ?? carried,
        isReply: false,
        isOuter: true,
      },
      { ...outer, before: own, after: own },
    ];
  }
  const isInside =
    tunnel !== undefined && decap < 0 && encap < 0 && journey.fate.reason?.startsWith("WIREGUARD") !== true;
  return [...(isInside || inner.protocol === "arp" ? [] : [inner]), ...(outer ? [outer] : [])];
}

/** Adds what the engine has recorded. At the end of a tunnel, the addresses tell the inner packet from the outer one. */
function withEngineFacts(packet: SeenPacket, { trace }: PacketPath): SeenPacket {
  const { ns, before, after, drop } = packet;
  const own = visitsOf(trace).filter(
    (one) =>
      one.ns === ns &&
      [before.saddr, after.saddr].includes(one.src) &&
      [before.daddr, after.daddr].includes(one.dst),
  );
  return {
    ...packet,
    ...(drop && isDefaultDeny(drop) && { denial: drop }),
    // In a chain that several hooks share, the closest match counts.
    visits: new Map(own.sort((a, b) => b.failed.length - a.failed.length).map((one) => [one.rule, one])),
    marks: markChanges(trace).filter(({ rule }) => rule.ns === ns),
  };
}

const reversed = ({ src, dst, saddr, daddr }: Partial<Headers>): Partial<Headers> => ({
  src: dst,
  dst: src,
  saddr: daddr,
  daddr: saddr,
});

/** Returns the packets of a fault. A client or server without a route has sent none, so its addresses stand for one. */
export function packetsOf(lab: Lab, { trails = [], object, unrouted }: Fault): SeenPacket[] {
  const sent = trails.flatMap(({ request, reply, lost }) =>
    distinct(
      [request, reply ?? [], lost ?? []].flat(),
      ({ hops, fate }) => `${hops[0].timeNs} ${fate.kind}`,
    ).flatMap((journey) =>
      journey.hops.flatMap((hop) => {
        const ns = namespaceOf(lab, hop.machine, hop.netns);
        return ns === undefined
          ? []
          : packetsAt(ns, journey, hop, journey.hops[0].before.src !== request.hops[0].before.src).map(
              (one) => withEngineFacts(one, pathBehind(journey)!),
            );
      }),
    ),
  );
  const [ns, last] = [
    namespaceOf(lab, object.machine, object.netns),
    sent.findLast(({ isOuter }) => !isOuter),
  ];
  if (ns === undefined || object.kind !== "route") return sent;
  const unsent = {
    ns,
    protocol: "",
    in: "",
    out: undefined,
    isReply: unrouted === undefined,
    isOuter: false,
    met: [],
    drop: undefined,
  };
  if (unrouted === undefined && (last?.ns !== ns || last.out !== "")) return sent;
  const headers =
    unrouted === undefined ? reversed(last!.after) : { dst: formatIp(unrouted), daddr: unrouted };
  return [...sent, { ...unsent, before: headers, after: headers }];
}

/** Returns null without a packet. */
export function vicinityOf(lab: Lab, packets: readonly SeenPacket[]): Vicinity | null {
  const headers = packets.flatMap(({ before, after }) => [before, after]);
  const addresses = headers.flatMap(({ saddr, daddr }) => [saddr ?? [], daddr ?? []].flat());
  return packets.length === 0
    ? null
    : new Vicinity(
        lab,
        packets.map(({ ns }) => ns),
        addresses,
      );
}

/** Reports whether a setting sees a packet before its destination is translated. */
const isEarly = ({ rule, object }: ListedSetting): boolean =>
  rule === undefined
    ? object.kind === "ipvs"
    : rule.hook === NF_INET_PRE_ROUTING ||
      rule.action === "DNAT" ||
      (rule.stage !== "filter" && rule.hook === NF_INET_LOCAL_OUT);

const visitTo = ({ rule }: ListedSetting, { visits }: SeenPacket): Visit | undefined =>
  rule && visits?.get(rule.origin.rule!);

/** Returns what a setting sees in a field of a packet, or undefined if that is unknown. */
export function seenValue(
  setting: ListedSetting,
  packet: SeenPacket,
  role: MatchRole,
  isOriginal = false,
): string | undefined {
  const { before, after } = packet;
  if (isOriginal) return packet.isReply ? undefined : before[role as keyof Headers]?.toString();
  // IPVS translates after INPUT.
  const isBalanced = setting.rule?.hook === NF_INET_LOCAL_IN && serviceList(packet.ns).length > 0;
  const seen = before.dst === after.dst ? undefined : visitTo(setting, packet)?.dst;
  const isUntranslated = seen === undefined ? isEarly(setting) || isBalanced : seen === before.daddr;
  const { dst, dport } = isUntranslated ? before : after;
  const values = {
    src: before.src,
    sport: before.sport,
    dst,
    dport,
    in: packet.in,
    out: packet.out,
    protocol: packet.protocol,
    state: packet.isReply ? "ESTABLISHED" : "NEW",
    peer: packet.out === setting.dev?.name ? after.dst : before.src,
  };
  return values[role]?.toString();
}

/** The other spellings of protocols in listings. */
const PROTOCOLS: Readonly<Record<string, string>> = {
  "-t": "tcp",
  "-u": "udp",
  "ipv6-icmp": "icmpv6",
  ipencap: "ipip",
  4: "ipip",
  47: "gre",
  50: "esp",
};

export const protocolNamed = (word: string): string => PROTOCOLS[word] ?? word;

/** Reports whether a field admits a value. What it cannot read, such as `default`, admits all. */
export function admits({ role, value }: Pick<Field, "role" | "value">, seen: string): boolean {
  if (role === "in" || role === "out") return interfaceMatches(value.replace("*", "+"), seen);
  if (role === "protocol") return protocolNamed(value) === seen;
  if (role === "state") return [seen, "DNAT", "SNAT"].includes(value.toUpperCase());
  if (role !== "sport" && role !== "dport")
    return parseIpSpan(value) === null || has(parseIpSpan(value)!, parseIpNumber(seen)!);
  const [min, max = min] = value.split(/[:-]/).map(Number);
  return !(Number(seen) < min || Number(seen) > max);
}

export const admitsReplies = (setting: ListedSetting): boolean =>
  fieldsOf(setting, "state").some((one) => admits(one, "ESTABLISHED"));

/** Returns the fields of one choice that a packet does not have. */
export const missedFields = (setting: ListedSetting, choice: readonly Field[], packet: SeenPacket): Field[] =>
  choice.filter((field) => {
    const seen = isMatchRole(field.role)
      ? seenValue(setting, packet, field.role, field.isOriginal)
      : undefined;
    return seen !== undefined && !admits(field, seen);
  });

/**
 * Returns the clauses of a setting that reject a packet. The engine decides that for each rule which the packet has reached.
 * The values decide for any other setting, and among the clauses of one match.
 */
export function missedClauses(setting: ListedSetting, packet: SeenPacket): PlacedClause[] {
  const lacksValue = ({ roles, choices, isNegated }: PlacedClause): boolean =>
    isMatchRole(roles[0]) &&
    choices.some((choice) => missedFields(setting, choice, packet).length === 0) === isNegated;
  const visit = visitTo(setting, packet);
  if (visit === undefined) return setting.clauses.filter(lacksValue);
  return [...visit.failed, ...visit.unread].flatMap((part) => {
    const own = setting.clauses.filter((one) => one.part === part);
    const lacking = own.filter(lacksValue);
    return lacking.length > 0 || visit.unread.includes(part) ? lacking : own.slice(-1);
  });
}

/** Reports whether the result of each condition of a setting is known for a packet. */
export function isRead(setting: ListedSetting, packet: SeenPacket): boolean {
  const visit = visitTo(setting, packet);
  return visit === undefined
    ? setting.clauses.every(({ roles }) =>
        roles.every((role) => isMatchRole(role) || isAssigned(role) || role === "mark"),
      )
    : visit.unread.length === 0;
}

/** Reports whether a packet is of the family of a rule's table. */
export function isOfFamily(rule: RuleView, { before }: SeenPacket): boolean {
  const family = tableFamilyOf(rule);
  return family === "inet" || family === (isIp6(before.daddr!) ? "ip6" : "ip");
}
