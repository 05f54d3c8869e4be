/** Reads from a firewall which sources its author treats like one client. An exception for that client can be widened to them. */

import { NF_INET_FORWARD, NF_INET_LOCAL_IN } from "../../engine/core/hooks.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { ipNumber, ipOfNumber, prefixSpan } from "../../engine/wire/ip-number.ts";
import { type Attachment, addressesIn, entryOf, isPrivate, subnetText } from "../../lab/network/underlay.ts";
import { PRIVATE_PORTS } from "../../lab/network/wire-packet.ts";
import { discards, letsPass } from "../../lab/rules/action.ts";
import { prefixOfSpan } from "../../lab/rules/clause.ts";
import {
  conditionsOn,
  exempts,
  hasUnread,
  lists,
  mayMatch,
  maySelectClients,
  tests,
} from "../../lab/rules/conditions.ts";
import { has, overlaps, type Range, sizeOf } from "../../lab/rules/ranges.ts";
import { jumpsTo, matchedRules, type RuleView, ruleAt, rulesOf } from "../../lab/rules/view.ts";
import type { Failure } from "../failure/failure.ts";
import { hasDecision } from "../failure/nat-rules.ts";
import { isIn } from "../failure/object.ts";
import type { Traffic } from "../fix/traffic.ts";

/** The sources that one condition lists. */
interface Listed {
  readonly rule: RuleView;
  /** Undefined for a set whose elements the clause lacks. */
  readonly range: Range | undefined;
  /** They get past the rule, and the others may not. */
  readonly isAdmitted: boolean;
}

const listedIn = (rule: RuleView): Listed[] =>
  conditionsOn(rule, "src").flatMap(({ ranges = [undefined], isNegated }) =>
    ranges.map((range) => ({ rule, range, isAdmitted: letsPass(rule.action) !== isNegated })),
  );

/** The author's own chains may select the clients of a port. */
const selectsChain = (rule: RuleView): boolean =>
  tests(rule, "src", "dport") && rule.clauses.some(({ roles }) => roles.includes("chain"));

/** Reports whether the author names the clients of a port, or public clients in a chain to which the port may lead. */
const namesClients = ({ rule, range, isAdmitted }: Listed): boolean =>
  isAdmitted && (tests(rule, "dport") || (rule.hook === -1 && !(range && isPrivate(ipOfNumber(range[0])))));

const admitsSource = (rule: RuleView, address: Range[0]): boolean =>
  listedIn(rule).length === 0 ||
  listedIn(rule).some(({ range }) => range !== undefined && has(range, address));

/** Returns the ACCEPT rules for the port of a request, in a base chain of its `hook`, or in a chain to which any source would get. */
function offersOf({ packets, request, wire }: Failure, rules: readonly RuleView[], hook: number): RuleView[] {
  const matched = matchedRules(packets[0].path);
  const isReached = (rule: RuleView): boolean =>
    matched.some(({ origin }) => origin.rule === rule.origin.rule) &&
    !jumpsTo(packets[0].path, rule).some((jump) => maySelectClients(jump) || tests(jump, "in"));
  const input = ({ ns }: RuleView) =>
    request.hops.flatMap((hop) => (isIn(hop, ns) ? entryOf(ns, hop) : []))[0];
  return rules.filter(
    (rule) =>
      rule.action === "ACCEPT" &&
      !hasUnread(rule) &&
      !exempts(rule, "src") &&
      !tests(rule, "sport", "out") &&
      lists(rule, { dport: wire.dport, ...(tests(rule, "in") && { in: input(rule) }) }) &&
      (rule.hook === hook || isReached(rule)),
  );
}

/** A wider exception would get around a ban in a chain that the request has not entered. */
const isSkippedBan = ({ packets }: Failure, rule: RuleView): boolean =>
  discards(rule.action) &&
  maySelectClients(rule) &&
  rule.hook === -1 &&
  jumpsTo(packets[0].path, rule).length === 0;

/** Reports whether a forward, a published port or a virtual service has taken the request without asking for its source. */
const isPublished = ({ request }: Failure): boolean =>
  request.hops.some((hop) => {
    const forward = ruleAt(hop, "DNAT");
    return forward ? !maySelectClients(forward) : hasDecision(hop, "ipvs");
  });

/**
 * Returns the sources of all clients of the caller's kind, or none for everybody. Returns undefined if the rules around
 * the drop leave that open. The last parameter is the match for the client alone.
 */
export function clientsLike(failure: Failure, client: Attachment, { kind }: Traffic): string[] | undefined {
  const { lab, wire, rule: drop } = failure;
  // Such a rule may ban the client's neighbours too.
  if (drop === undefined || maySelectClients(drop)) return undefined;
  const isLocal = addressesIn(drop.ns).some(({ addr }) => addr === wire.daddr);
  const [hook, otherHook] = isLocal
    ? [NF_INET_LOCAL_IN, NF_INET_FORWARD]
    : [NF_INET_FORWARD, NF_INET_LOCAL_IN];
  const rules = rulesOf(drop.ns, drop.stage, ipFamily(wire.daddr))
    .filter((rule) => !lab.orchestrators.managesRules(rule.chain) && mayMatch(rule, { dport: wire.dport }))
    // A rule that names this port for some clients may only be in the wrong chain.
    .filter((rule) => rule.hook !== otherHook || (tests(rule, "dport") && tests(rule, "src")));
  const [address, subnet] = [ipNumber(client.addr), prefixSpan(ipNumber(client.addr), client.prefixLen)];
  // The author has a group of hosts with this client, and may have meant it as the source.
  const isGroup = (range: Range): boolean =>
    has(range, address) && sizeOf(range) > 1 && sizeOf(range) < sizeOf(subnet);
  if (
    rules.some(
      (rule) => !tests(rule, "src") && conditionsOn(rule, "dst").some(({ ranges }) => ranges?.some(isGroup)),
    )
  )
    return undefined;
  const listed = rules.flatMap(listedIn);
  const servesPort = (rule: RuleView): boolean => mayMatch(rule, { dst: wire.daddr, protocol: wire.proto });
  // A drop that names the port takes an offer back.
  const offer = tests(drop, "dport")
    ? undefined
    : offersOf(failure, rules.filter(servesPort), hook).find((rule) => admitsSource(rule, address));
  const isSelective = listed.some((one) => one.rule !== offer && servesPort(one.rule) && namesClients(one));
  const offered = offer && listedIn(offer).map(({ range }) => range && prefixOfSpan(range));
  if (offered?.length && !isSelective && offered.every((one) => one !== undefined)) return offered;
  // A jump to a chain that admits nothing is a ban.
  const isBanChain =
    drop.hook === -1 &&
    !rulesOf(drop.ns, drop.stage, ipFamily(wire.daddr)).some(
      ({ chain, action }) => chain === drop.chain && letsPass(action),
    );
  // These show that the author decides about less than a whole subnet. A single host for all ports is an administrator.
  const parts = listed.filter(({ rule, range, isAdmitted }) => {
    const isForServer = isAdmitted && servesPort(rule);
    if (range === undefined) return isForServer;
    if (sizeOf(range) >= sizeOf(subnet)) return !isAdmitted && has(range, address) && isBanChain;
    // The gate keeps the ban of a neighbour. A jump or a drop of the client divides the subnet.
    if (!isAdmitted) return discards(rule.action) ? has(range, address) : overlaps(range, subnet);
    return overlaps(range, subnet) || (isForServer && (sizeOf(range) > 1 || tests(rule, "dport")));
  });
  if (parts.length > 0) {
    const [own] = parts
      .filter(({ range }) => range !== undefined && has(range, address))
      .sort((a, b) => sizeOf(a.range!) - sizeOf(b.range!));
    // A RETURN can lead to the drop, too.
    const isAccepted = own?.isAdmitted && own.rule.action !== "RETURN";
    const prefix = isAccepted && sizeOf(own.range!) > 1 ? prefixOfSpan(own.range!) : undefined;
    return prefix === undefined ? undefined : [prefix];
  }
  if (!isPrivate(client.addr) && rules.some((rule) => isSkippedBan(failure, rule))) return undefined;
  // An exception without a source would admit the clients of other interfaces too, which matters little for a public port.
  if (offered?.length === 0 && !isSelective && !(tests(offer, "in") && isPrivate(client.addr))) return [];
  if (isPrivate(client.addr) || !(kind === "translated" || isPublished(failure))) return [subnetText(client)];
  if (rules.some(selectsChain)) return undefined;
  return isSelective || PRIVATE_PORTS.includes(wire.dport) ? [subnetText(client)] : [];
}
