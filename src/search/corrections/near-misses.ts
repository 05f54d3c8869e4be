/** Corrects the setting that misses a packet by one field, or by its direction. */

import { NF_INET_POST_ROUTING } from "../../engine/core/hooks.ts";
import type { Headers } from "../../engine/trace/journey.ts";
import {
  formatIpPrefix,
  ipFamily,
  ipIsMulticast,
  ipNetwork,
  parseIp,
  parseIpPrefix,
} from "../../engine/wire/ip-address.ts";
import { wordsOf } from "../../inspect/fix/shell-line.ts";
import { iptablesMatch, nftMatch } from "../../inspect/fix/traffic.ts";
import type { Attachment } from "../../lab/network/underlay.ts";
import { contains, isPrivate, subnetText } from "../../lab/network/underlay.ts";
import { isMatchRole, type MatchRole, type Role } from "../../lab/rules/clause.ts";
import { mayMatch, onlyValue, tests, testsOnly } from "../../lab/rules/conditions.ts";
import { isSourceNat, type RuleView } from "../../lab/rules/view.ts";
import { placeText } from "../../util/place-text.ts";
import type { Edit } from "../listers/edit.ts";
import { isDrop } from "../listers/rules.ts";
import { bare, type Configuration, covers, isHost, isUplink, valuesIn } from "../settings/configuration.ts";
import {
  type Change,
  type Field,
  type ListedSetting,
  type PlacedClause,
  rewritten,
  valuesOf,
} from "../settings/setting.ts";
import { onlyPort } from "./copies.ts";
import {
  addition,
  atPackets,
  atSettings,
  COSTS,
  corrected,
  doubtful,
  extended,
  isTypo,
  kept,
  type Likelihood,
  NOUNS,
  type Scene,
  USELESS,
  weighed,
  withControl,
} from "./correction.ts";
import { hookOf, isContradictory, isUseless, siblingsOf } from "./flaws.ts";
import {
  admits,
  admitsReplies,
  isOfFamily,
  missedClauses,
  missedFields,
  protocolNamed,
  type SeenPacket,
  seenValue,
} from "./packets.ts";

/** Nearly every firewall has rules for these ports, whether or not the lab has their servers. */
const USUAL_PORTS = ["21", "22", "25", "53", "67", "68", "80", "123", "443"];

/** One field of a setting, and the value that the packet has in its place. */
interface Miss {
  readonly config: Configuration;
  readonly setting: ListedSetting;
  readonly packet: SeenPacket;
  readonly field: Field;
  readonly seen: string;
}

/** `isUnlike` says that no slip explains the difference. */
type Proposal = readonly [value: string, likelihood: Likelihood, isUnlike?: boolean];

/** Reports whether a field of a filter or of source NAT has the packet's value from the other side of NAT. */
function isUntranslated({ setting: { rule }, field, packet: { before, after } }: Miss): boolean {
  if (rule?.stage !== "filter" && rule?.hook !== NF_INET_POST_ROUTING) return false;
  const role = field.role as keyof Headers;
  return before[role] !== after[role] && [before, after].some((one) => admits(field, `${one[role]}`));
}

/** A prefix is seldom too long by more bits. */
const PREFIX_SLIP_BITS = 8;
/** An address with this many zeros at its end looks like the start of a range. */
const RANGE_BITS = 4;

/** Returns the prefix with the same start that has the packet's address, if the field may only be too long. */
function widened({ config, setting, field, seen }: Miss, members: readonly Attachment[]): string | undefined {
  const [prefix, address] = [parseIpPrefix(field.value)!, parseIp(seen)!];
  const withLength = (length: number): string => formatIpPrefix(prefix.addr, length);
  const lengths = Array.from({ length: prefix.prefixLen - 1 }, (_, i) => prefix.prefixLen - 1 - i).filter(
    (length) => ipNetwork(address, length) === prefix.addr,
  );
  const isSubnet = (text: string): boolean => config.addresses.some((one) => subnetText(one) === text);
  if (lengths.length === 0 || config.agreeing(field).length > 0 || isSubnet(field.value)) return undefined;
  const all = lengths.map(withLength);
  const named = all.find((one) => isSubnet(one) || config.agreeing(field, one).length > 0);
  // The author of a list of clients may have meant less than the subnet, so it gets the longest prefix that has this one.
  const selectsClients =
    field.role === "src" && setting.rule !== undefined && setting.rule.hook !== NF_INET_POST_ROUTING;
  const isGuess =
    (selectsClients || field.owner.object.kind === "set") &&
    !(isHost(prefix) && (isPrivate(address) || prefix.family === 6));
  if (
    named !== undefined &&
    (!isGuess || config.agreeing(field, named).some(({ role }) => role === field.role))
  )
    return named;
  const isRange =
    !isHost(prefix) ||
    (members.length === 0 && ipNetwork(prefix.addr, prefix.prefixLen - RANGE_BITS) === prefix.addr);
  const isOnOneLink = config.addresses.some((one) => contains(one, address) && contains(one, prefix.addr));
  return isRange && isOnOneLink && prefix.prefixLen - lengths[0] <= PREFIX_SLIP_BITS ? all[0] : undefined;
}

/** A longer IPv4 prefix holds too few hosts to be a range of clients. */
const LONGEST_RANGE = 28;

/** Reports whether another unused address is as like the wanted one. At most one of them is the slip, so both must stay. */
const hasLookAlike = ({ config, setting, field }: Miss, wanted: string): boolean =>
  config
    .in(setting.ns)
    .flatMap((one) => (one.object.kind === setting.object.kind ? valuesOf(one, field.role) : []))
    .some(
      (one) =>
        one !== field.value &&
        config.within(one).length === 0 &&
        bare(field.role, one) !== bare(field.role, wanted) &&
        isTypo(bare(field.role, one), bare(field.role, wanted)),
    );

function addresses(miss: Miss): Proposal[] {
  const { config, setting, field, seen } = miss;
  const [prefix, address] = [parseIpPrefix(field.value), parseIp(seen)!];
  if (prefix === null || prefix.family !== ipFamily(address) || ipIsMulticast(prefix.addr)) return [];
  const moved = field.value.includes("/")
    ? formatIpPrefix(ipNetwork(address, prefix.prefixLen), prefix.prefixLen)
    : seen;
  // A gateway is no client of its own rules, but a policy rule also routes its own packets.
  const isForOwn = isHost(prefix) && (field.role !== "src" || setting.object.kind === "policy-rule");
  const members = config.within(field.value).filter(({ dev }) => dev.ns !== setting.ns || isForOwn);
  const others = config.agreeing(field).filter(({ role }) => role !== "address" && role !== "gateway");
  const purpose = doubtful(bare(field.role, field.value));
  if (isUntranslated(miss)) return [[moved, USELESS]];
  // Behind a second NAT, the public address arrives only from the site's own clients.
  const isPublic = members.some(({ dev }) => valuesIn(config, dev.ns, "server").includes(seen));
  if (isPublic && field.role === "dst" && isHost(prefix)) return [[moved, { ...purpose, isInUse: true }]];

  // A route names the prefix that NETMAP hides, and not the one that the packets have.
  const isMapping = (one: ListedSetting): boolean =>
    valuesOf(one, "src").includes(field.value) && valuesOf(one, "map").includes(moved);
  if (setting.object.kind === "route" && config.settings.some(isMapping)) return [[moved, purpose]];

  const isUnused = members.length === 0 && others.length === 0;
  const isAdmission = field.role === "src" && setting.rule?.stage === "filter";
  const wider = widened(miss, members);
  // A whole range without a host was more likely misplaced than cut short.
  const isMisplaced =
    config.within(field.value).length === 0 &&
    setting.rule !== undefined &&
    prefix.family === 4 &&
    prefix.prefixLen <= LONGEST_RANGE &&
    !config.addresses.some((one) => subnetText(one) === wider && !isAdmission);
  if (wider !== undefined && !isMisplaced)
    return [[wider, { ...purpose, doubt: `the line may be meant only for ${field.value}` }]];

  const isAlike = isTypo(bare(field.role, field.value), bare(field.role, moved));
  if (isUnused && isAlike)
    return isContradictory(config, setting)
      ? [[moved, { ...purpose, cost: COSTS.useless }]]
      : [[moved, purpose, hasLookAlike(miss, moved)]];
  const isBeside =
    !isHost(prefix) && config.addresses.some((one) => contains(one, address) && contains(one, prefix.addr));
  if (isUnused && isBeside) return [[moved, purpose, true]];
  // Nothing in the lab or in the object tells which clients the author has meant.
  if (isAdmission && !isAlike && !miss.packet.isOuter) return [];
  const isOwn = field.owner.text === setting.text;
  // A rule that contradicts its set does not show which of them is wrong.
  if (isUseless(config, setting))
    return [[moved, isOwn ? USELESS : { ...purpose, isInUse: members.length > 0 }]];
  // With an unlike server, such a rule would open all its ports to everybody.
  if (!isAlike && setting.rule?.stage === "filter" && !tests(setting.rule, "dport", "sport", "src"))
    return [];
  if (isUnused)
    return isOwn && (setting.dev === undefined || sharesMost(field.value, moved))
      ? [[moved, purpose, true]]
      : [];
  return isAlike && isOwn && others.length === 0 ? [[moved, { ...purpose, isInUse: true }]] : [];
}

/** Reports whether two prefixes differ in only one of their numbers. */
const sharesMost = (a: string, b: string): boolean =>
  a.split(/[.:]/).filter((part, i) => part !== b.split(/[.:]/)[i]).length === 1;

/** Reports whether a machine for which a setting may be meant has a server on a port. */
function isServed({ config, setting, packet }: Miss, protocol: string, port: string | undefined): boolean {
  const [server = packet.after.dst!] = valuesOf(setting, "server");
  return config.within(server).some(({ dev }) => config.serves(dev.ns, protocol, Number(port)));
}

function ports(miss: Miss): Proposal[] {
  const { config, setting, packet, field, seen } = miss;
  const isFilter = setting.rule?.stage === "filter";
  // A client chooses its own port at random.
  if ((field.role === "sport") !== packet.isReply || !/^\d+$/.test(field.value)) return [];
  if ((isFilter || isUntranslated(miss)) && isServed(miss, packet.protocol, field.value))
    return isTypo(field.value, seen) ? [[seen, { ...doubtful(`port ${field.value}`), isInUse: true }]] : [];
  if (isUntranslated(miss))
    return [[seen, tests(setting.rule, "dst") ? USELESS : doubtful(`port ${field.value}`)]];
  if (isUseless(config, setting) && !isContradictory(config, setting)) return [[seen, USELESS]];
  // The packet's port has a forward of its own, so this one is for another service.
  const isForward = (one: ListedSetting): boolean =>
    one.rule?.action === "DNAT" && one.rule.chain === setting.rule?.chain;
  const isOwnForward = (one: ListedSetting): boolean =>
    isForward(one) && valuesOf(one, "dport").includes(seen) && missedClauses(one, packet).length === 0;
  if (config.in(setting.ns).some(isOwnForward)) return [];
  const isShared = config.agreeing(field).some(({ owner }) => owner.ns === setting.ns);
  const isAlike = isTypo(field.value, seen) && !USUAL_PORTS.includes(field.value);
  // A rule for one tunnel's peer or one forwarded server shows its purpose, whatever its port.
  const isAimed =
    isFilter &&
    !USUAL_PORTS.includes(field.value) &&
    (packet.isOuter
      ? tests(setting.rule, "src")
      : packet.before.dst !== packet.after.dst && tests(setting.rule, "dst"));
  const isInner = valuesOf(setting, "server-port").includes(field.value) && seen.includes(field.value);
  return ((isAlike || isAimed) && !isShared) || isInner
    ? [[seen, doubtful(`port ${field.value}`), !isAlike && !isInner]]
    : [];
}

/** The other ports of a list or a range may need the rule's protocol, whether or not the lab has their servers. */
const hasSeveralPorts = (setting: ListedSetting): boolean =>
  valuesOf(setting, "dport").some((one, i) => i > 0 || !/^\d+$/.test(one));

function protocols(miss: Miss): Proposal[] {
  const { config, setting, packet, field, seen } = miss;
  const old = protocolNamed(field.value);
  const value = field.value.startsWith("-") ? `-${seen[0]}` : seen;
  if (valuesOf(setting, "sport", "dport").length === 0) {
    if (old.startsWith("icmp") || seen.startsWith("icmp")) return [];
    if (packet.isOuter) return seen === "udp" ? [] : [[value, doubtful(old)]];
    return old === "tcp" || old === "udp" ? [[value, { ...doubtful(old), isInUse: true }]] : [];
  }
  if (seen !== "tcp" && seen !== "udp") return [];
  if (isUseless(config, setting)) return [[value, USELESS]];
  if (hasSeveralPorts(setting)) return [[value, doubtful(old), true]];
  const [port = `${packet.after.dport}`] = valuesOf(setting, "server-port");
  // DNS and QUIC use one port with both protocols.
  const likelihood = ["53", "443"].includes(port) ? doubtful(`${port}/${old}`) : USELESS;
  return setting.rule !== undefined && isServed(miss, old, port) ? [] : [[value, likelihood, !setting.rule]];
}

/** Hardly anybody means to admit all that comes from the uplink. */
const isWideOpen = (setting: ListedSetting): boolean =>
  setting.rule?.action === "ACCEPT" &&
  testsOnly(setting.rule, "in", "out") &&
  valuesOf(setting, "in").some((name) => isUplink(setting.ns, name));

function interfaces({ config, setting, packet, field, seen }: Miss): Proposal[] {
  const { ns, rule } = setting;
  const purpose = doubtful(field.value);
  if (seen === "" || field.value === "lo") return [];
  if (!ns.devices().some(({ name }) => admits(field, name)))
    return isTypo(field.value, seen) || /^eth\d+$/.test(field.value) || config.lab.segments.has(field.value)
      ? [[seen, { ...purpose, cost: COSTS.useless }]]
      : [];
  if (isUseless(config, setting)) return [[seen, USELESS]];
  // Nobody confuses a NIC with the bridge of containers.
  if (ns.devices().some((dev) => dev.name === seen && config.lab.orchestrators.isContainerBridge(dev)))
    return [];
  // The other interface has its own clients. A change must not take a rule from them, and give it to the internet.
  const isWidened =
    rule?.stage === "filter" &&
    field.role === "in" &&
    !packet.isOuter &&
    !packet.isReply &&
    isUplink(ns, seen) &&
    packet.before.dst === packet.after.dst;
  const isTaken =
    rule?.stage !== "filter" &&
    isUplink(ns, field.value) &&
    (rule?.action === "DNAT" || field.role === "out");
  // Few gateways hide the internet from their site, and not the site from the internet.
  const isInward = rule?.action === "MASQUERADE" && isUplink(ns, seen) && !tests(rule, "dst");
  return isWidened || isTaken ? [] : [[seen, { ...purpose, isInUse: !isWideOpen(setting) && !isInward }]];
}

function states({ config, setting, packet, field }: Miss): Proposal[] {
  if (setting.rule!.stage !== "filter") return [];
  const isNft = setting.rule!.origin.tool === "nft";
  const others = siblingsOf(config, setting.rule!).filter(admitsReplies);
  const hasPort = tests(setting.rule, "dport");
  const missing = packet.isReply ? others.length === 0 && !hasPort && "ESTABLISHED" : hasPort && "NEW";
  return missing ? [[`${field.value},${isNft ? missing.toLowerCase() : missing}`, USELESS]] : [];
}

const PROPOSERS: Readonly<Record<MatchRole, (miss: Miss) => Proposal[]>> = {
  src: addresses,
  dst: addresses,
  peer: addresses,
  sport: ports,
  dport: ports,
  protocol: protocols,
  in: interfaces,
  out: interfaces,
  state: states,
};

/** iptables names the protocol again, as the module of its ports. */
const withValue = ({ owner: { text }, ...field }: Field, value: string, ...more: Change[]): string => {
  const changed = rewritten(text, [[field, value], ...more]);
  return field.role === "protocol" ? changed.replace(` -m ${field.value} `, ` -m ${value} `) : changed;
};

export const nounOf = ({ isReply, isOuter }: SeenPacket): string =>
  isOuter ? "tunnel's packet" : isReply ? "reply" : "request";

/** Reports whether a filter rule for any server names the public port of a forward. With the translated one alone, it would open that port of every host. */
function needsPublicPort(miss: Miss): boolean {
  const { setting, packet, field } = miss;
  return (
    field.role === "dport" &&
    setting.rule?.stage === "filter" &&
    Boolean(packet.out) &&
    isUntranslated(miss) &&
    valuesOf(setting, "dport").length === 1 &&
    field.owner.text === setting.text &&
    onlyValue(setting.rule, "dst") === undefined
  );
}

/** Corrects the port of a filter rule, and keeps the old one as the port before DNAT. */
function withPublicPort({ setting, field }: Miss, value: string): string {
  const called = { calledPort: Number(field.value) };
  return setting.rule!.origin.tool === "nft"
    ? withValue(field, `${value} ${nftMatch(called).join(" ")}`)
    : withValue(field, value).replace(/ -[jg] \S+$/, ` ${iptablesMatch(called).join(" ")}$&`);
}

/** Reports whether an ACCEPT for replies has a field because of the requests that another rule admits. Their server may be absent. */
function answersOtherRule({ config, setting, packet, field }: Miss): boolean {
  const { rule } = setting;
  const isAccept = (one: RuleView | undefined): boolean => one?.stage === "filter" && one.action === "ACCEPT";
  if (!packet.isReply || !isAccept(rule) || !(admitsReplies(setting) || tests(rule, "sport"))) return false;
  const role = (oppositeOf(field.role) ?? field.role) as Role;
  const isAnswered = (other: RuleView): boolean =>
    mayMatch(other, { state: "NEW" }) &&
    !tests(other, "sport") &&
    mayMatch(rule!, {
      protocol: onlyValue(other, "protocol"),
      src: onlyValue(other, "dst"),
      sport: onlyValue(other, "dport"),
    });
  return (
    field.role !== "state" &&
    config
      .in(setting.ns)
      .filter((one) => one !== setting && isAccept(one.rule) && isAnswered(one.rule!))
      .some((one) => valuesOf(one, role).some((value) => admits(field, protocolNamed(value)))) &&
    !isUseless(config, setting)
  );
}

/** Corrects a field of a clause, so that it lists the packet's value. */
function fieldEdits(
  config: Configuration,
  setting: ListedSetting,
  { choices, isNegated }: PlacedClause,
  packet: SeenPacket,
): Edit[] {
  return choices.flatMap((choice) => {
    const [field, ...more] = missedFields(setting, choice, packet);
    if (field === undefined || more.length > 0) return [];
    const role = field.role as MatchRole;
    const seen = seenValue(setting, packet, role, field.isOriginal)!;
    const miss = { config, setting, packet, field, seen };
    if (!isNegated && answersOtherRule(miss)) return [];
    const isPublic = !isNegated && needsPublicPort(miss);
    const isLate = role.startsWith("d") && !packet.isReply && !field.isOriginal && isUntranslated(miss);
    const predicate = `${isNegated ? "exempts" : "wants"} ${NOUNS[role]} ${bare(role, protocolNamed(field.value))}, but the ${nounOf(packet)} had ${seen}${isLate ? " after DNAT" : ""}`;
    return PROPOSERS[role](miss).flatMap(([value, likelihood, isUnlike]) => {
      const weight = weighed(config, field, value, likelihood);
      const ports = role === "protocol" && isUnlike ? onlyPort(setting, packet) : [];
      const working = isPublic ? withPublicPort(miss, value) : withValue(field, value, ...ports);
      const isListed = choices.length > 1 && choice.length === 1 && /^(src|dst)$/.test(role);
      const isWidened = covers(value, parseIpPrefix(field.value)?.addr ?? 0);
      if (weight.doubt === undefined || isWidened || isUntranslated(miss))
        return corrected(field.owner, working, predicate, weight);
      if (role === "peer" || (isListed && setting.rule?.origin.tool === "nft")) {
        const list = withValue(field, [field.value, value].join(role === "peer" ? "," : ", "));
        return corrected(field.owner, list, predicate, kept(field, weight));
      }
      if (field.owner.object.kind === "set" || (isUnlike && !isNegated))
        return extended(field, working, predicate, weight);
      const correction = corrected(field.owner, working, predicate, weight);
      // A route or a port that is in use must stay. A copy of any other object would lead to another's servers.
      const isRepeatable = setting.object.kind === (role === "dport" ? "ipvs" : "route");
      if (!isRepeatable || !setting.extend) return correction;
      const reason = `${placeText(setting.object)} has \`${setting.text}\`, but nothing like it for ${NOUNS[role]} ${value}`;
      const omitted = { cost: weight.cost + COSTS.agreement, doubt: "the block may be intended" };
      return [correction, addition(setting, reason, setting.extend(working), omitted)];
    });
  });
}

const PAIRS = [
  "src dst",
  "sport dport",
  "in out",
  "-s -d",
  "-i -o",
  "--sport --dport",
  "--sports --dports",
  "--src-range --dst-range",
  "saddr daddr",
  "iif oif",
  "iifname oifname",
  "from to",
].map(wordsOf);

/** Returns the opposite of a role or keyword that has a direction. */
const oppositeOf = (word: string): string | undefined =>
  PAIRS.find((pair) => pair.includes(word))?.find((other) => other !== word);

/** Reports whether a rule has the direction that every site needs. */
function guardsSite(setting: ListedSetting, packet: SeenPacket): boolean {
  const { ns, rule } = setting;
  if (tests(rule, "dport")) return false;
  // It lets the internet's replies in.
  if (tests(rule, "state"))
    return packet.isReply && valuesOf(setting, "in").some((name) => isUplink(ns, name));
  // It lets the site out, so its opposite would let the internet in. A chain for forwarded ports decides for itself.
  return (
    rule?.stage === "filter" &&
    isUplink(ns, packet.in) &&
    (rule.action !== "chain" || packet.before.dst === packet.after.dst)
  );
}

/** Turns round the clauses that miss a packet, if it then matches. */
function swapEdits(
  config: Configuration,
  setting: ListedSetting,
  missed: readonly PlacedClause[],
  packet: SeenPacket,
): Edit[] {
  if (!missed.every(({ keyword }) => oppositeOf(keyword) !== undefined)) return [];
  // A set that another rule uses in the same direction holds the addresses of that side.
  const isAgreed = ({ set, roles }: PlacedClause): boolean =>
    set !== undefined &&
    config
      .in(setting.ns)
      .some(
        (other) =>
          other !== setting && other.clauses.some((one) => one.set === set && one.roles[0] === roles[0]),
      );
  if (missed.some(isAgreed)) return [];
  const turn = (role: Role): Role => oppositeOf(role) as Role;
  // A clause that matches, such as `from all`, must make way for the one that takes its place.
  const all = setting.clauses.filter(
    (one) => missed.includes(one) || missed.some(({ roles: [role] }) => turn(role) === one.roles[0]),
  );
  const clauses = all.map((one) => ({
    ...one,
    choices: one.choices.map(([first, ...rest]) => [{ ...first, role: turn(first.role) }, ...rest]),
  }));
  if (missedClauses({ ...setting, clauses }, { ...packet, visits: undefined }).length > 0) return [];
  const roles = missed.map((one) => one.roles[0]);
  // A firewall that keeps state needs no rule for the source port of replies.
  if (packet.isReply && roles.includes("dport") && setting.rule?.stage === "filter")
    if (siblingsOf(config, setting.rule).some((one) => one !== setting && admitsReplies(one))) return [];
  // Source NAT belongs to the link whose address it uses.
  if (setting.rule && isSourceNat(setting.rule) && roles.join() === "out") return [];
  const isCertain =
    isUseless(config, setting) ||
    (roles.includes("sport") && !packet.isReply && !tests(setting.rule, "state"));
  if (!isCertain && guardsSite(setting, packet)) return [];
  const text = rewritten(
    setting.text,
    all.map(({ keyword, at }) => [{ value: keyword, at }, oppositeOf(keyword)!]),
  );
  const [role] = roles;
  const predicate = `has the wrong direction: the ${nounOf(packet)} had ${seenValue(setting, packet, turn(role) as MatchRole)} as ${NOUNS[turn(role)]}, and not as ${NOUNS[role]}`;
  return [
    corrected(
      setting,
      text,
      predicate,
      isCertain
        ? { cost: COSTS.useless / 2 }
        : { ...doubtful("the other direction"), isInUse: !isWideOpen(setting) },
    ),
  ];
}

/** Reports whether a packet may have been meant to match a setting. A filter matters only where it has dropped one. */
export function concerns(config: Configuration, { ns, rule }: ListedSetting, packet: SeenPacket): boolean {
  if (ns !== packet.ns || rule === undefined) return ns === packet.ns;
  if (packet.protocol === "" || !isOfFamily(rule, packet)) return false;
  if (rule.action === "MARK" && rule.stage === "filter") return true;
  if (rule.stage !== "filter") return rule.stage === "mangle" || !packet.isReply;
  if (packet.drop !== undefined && packet.visits?.has(rule.origin.rule!)) return true;
  const hooks = packet.drop && [rule, packet.drop].map((one) => hookOf(config, one));
  return hooks !== undefined && (hooks[0] === hooks[1] || hooks.includes(-1));
}

export const nearMisses = atPackets(
  atSettings(({ config }, setting, packet) => {
    const missed = missedClauses(setting, packet);
    if (missed.length > 0 && setting.rule !== undefined && isDrop(setting.rule)) return [];
    if (!concerns(config, setting, packet)) return [];
    // A rule that matches may have a mistyped exception, such as `! -s`.
    if (missed.length === 0)
      return setting.clauses.flatMap((one) =>
        one.isNegated ? fieldEdits(config, setting, one, packet) : [],
      );
    const edits = missed.length === 1 ? fieldEdits(config, setting, missed[0], packet) : [];
    const all = [...edits, ...swapEdits(config, setting, missed, packet)];
    return all.length === 0 || isUseless(config, setting) ? all : withControl(setting, all);
  }),
);

/** Describes the rules that would have admitted a dropped packet but for one field, and that may be meant for it. */
export const closestRules = ({ config, packets }: Scene): string[] =>
  packets.flatMap((packet) =>
    config.in(packet.ns).flatMap((setting) => {
      const { rule, text } = setting;
      if (!packet.denial || rule?.stage !== "filter" || isDrop(rule) || !concerns(config, setting, packet))
        return [];
      const [clause, ...more] = missedClauses(setting, packet);
      const field = clause?.choices[0]?.[0];
      if (field === undefined || more.length > 0 || field.role === "state" || !isMatchRole(field.role))
        return [];
      const seen = seenValue(setting, packet, field.role, field.isOriginal);
      if (seen === undefined) return [];
      const isMeant =
        field.role === "dport"
          ? !packet.isReply &&
            !USUAL_PORTS.includes(field.value) &&
            !isServed({ config, setting, packet, field, seen }, packet.protocol, field.value)
          : (tests(rule, "dport") && packet.after.dport !== undefined) ||
            (field.role === "protocol"
              ? /^(tcp|udp)$/.test(field.value) && !tests(rule, "sport", "dport")
              : setting.clauses.length > 1);
      return isMeant
        ? `the rule \`${text}\` may be meant for this ${nounOf(packet)}, which had ${NOUNS[field.role]} ${seen}`
        : [];
    }),
  );
