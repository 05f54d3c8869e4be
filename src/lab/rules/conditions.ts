/** Questions about the conditions of a rule, in the same terms for iptables and nftables. */

import { interfaceMatches } from "../../engine/core/interface-pattern.ts";
import { ipNumber, ipOfNumber } from "../../engine/wire/ip-number.ts";
import { type Clause, isAssigned, type Role, TUPLE_ROLES } from "./clause.ts";
import { has, isSingle, rangesOf } from "./ranges.ts";

type NumberRole = (typeof TUPLE_ROLES)[number] | "protocol";

interface Conditional {
  readonly conditions: readonly Clause[];
}

/** The known fields of a packet. Addresses are int32 values. */
type Packet = { readonly [R in NumberRole]?: number | undefined } & {
  readonly [R in "in" | "out" | "state"]?: string | undefined;
};

/** The conditions that select whole connections. */
export const SELECTORS: readonly Role[] = [...TUPLE_ROLES, "protocol", "in", "out", "state", "dst-type"];
/** The conditions that treat equal packets differently, by their rate, their sum or chance. */
export const RATES: readonly Role[] = ["limit", "hashlimit", "rateest"];
export const COUNTS: readonly Role[] = [...RATES, "quota", "statistic", "connbytes"];
/** The conditions on the form of a packet, which is the same for all clients. */
const FORMS: readonly Role[] = ["tcp", "icmp", "icmp6", "fragment", "length", "ttl", "pkttype", "policy"];

/** Reports whether a rule has a condition on one of the fields. */
export const tests = (rule: Conditional | undefined, ...wanted: Role[]): boolean =>
  rule?.conditions.some(({ roles }) => roles.some((role) => wanted.includes(role))) ?? false;

export const testsOnly = ({ conditions }: Conditional, ...allowed: Role[]): boolean =>
  conditions.every(({ roles }) => roles.every((role) => allowed.includes(role) || isAssigned(role)));

export const conditionsOn = ({ conditions }: Conditional, ...wanted: Role[]): Clause[] =>
  conditions.filter(({ roles }) => roles.some((role) => wanted.includes(role)));

/** Reports whether a rule has a negated condition on one of the fields. */
export const exempts = (rule: Conditional, ...wanted: Role[]): boolean =>
  conditionsOn(rule, ...wanted).some(({ isNegated }) => isNegated);

/** Reports whether a rule may single out clients in a way that its clauses do not show, as by a MAC address, a mark or raw bytes. */
export const hasUnread = (rule: Conditional): boolean =>
  !testsOnly(rule, ...SELECTORS, ...COUNTS, ...FORMS, "family", "src-type", "connlimit");

export const maySelectClients = (rule: Conditional): boolean => tests(rule, "src") || hasUnread(rule);

/** DNAT can precede a rule, so only the source of conntrack's tuple is also that of the request. */
const fieldOf = ({ roles: [role], isOriginal }: Clause): Role =>
  isOriginal && role !== "src" ? "other" : role;

/** Reports whether no condition rules a packet out. Those on unknown fields or with unknown values do not. */
export const mayMatch = ({ conditions }: Conditional, packet: Packet): boolean =>
  conditions.every((clause) => {
    const { isNegated, ranges, names } = clause;
    const value = packet[fieldOf(clause) as keyof Packet];
    if (typeof value === "string") return names?.some((name) => interfaceMatches(name, value)) !== isNegated;
    return (
      value === undefined || ranges === undefined || has(rangesOf(ranges), ipNumber(value)) !== isNegated
    );
  });

/** Reports whether a rule lists each value of a packet, and does not merely leave it open. `undefined` stands for any list. */
export const lists = ({ conditions }: Conditional, packet: Packet): boolean =>
  mayMatch({ conditions }, packet) &&
  Object.keys(packet).every((key) =>
    conditions.some((one) => fieldOf(one) === key && !one.isNegated && (one.ranges ?? one.names)),
  );

/** Returns nothing if only the field of a condition is known. */
function conditionKey({
  roles,
  isNegated,
  ranges,
  names,
  set,
  isOriginal,
  mask,
  spell,
}: Clause): string | undefined {
  const values = set ?? ranges ?? names ?? spell?.().map(({ text }) => text);
  return values && [roles, isNegated, isOriginal, mask, values].join(" ");
}

/** Reports whether two rules are known to test the same values. */
export function hasSameConditions(a: Conditional, b: Conditional): boolean {
  const [ours, theirs] = [a, b].map(({ conditions }) => conditions.map(conditionKey).sort());
  return ours.length === theirs.length && ours.every((key, i) => key !== undefined && key === theirs[i]);
}

/** Returns the only value that a rule admits for a field, as an int32. */
export function onlyValue({ conditions }: Conditional, wanted: NumberRole): number | undefined {
  const values = conditions.find((one) => fieldOf(one) === wanted && !one.isNegated)?.ranges?.flat();
  return values?.length && isSingle(values) ? ipOfNumber(values[0]) : undefined;
}
