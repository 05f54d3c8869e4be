/** The one model of what a rule, a route or a tunnel says. Clauses come from the engine's typed objects, and never from a listing. */

import { NF_NAT_RANGE_MAP_IPS, NF_NAT_RANGE_PROTO_SPECIFIED } from "../../engine/netfilter/nat/nat-range.ts";
import type { RulePart } from "../../engine/netfilter/rule-visits.ts";
import { CT_STATE_NAMES } from "../../engine/netfilter/xt/ct-states.ts";
import type { MatchSpec } from "../../engine/netfilter/xt/matches.ts";
import type { NatTarget } from "../../engine/netfilter/xt/target/nat.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { familyOfNumber, formatIpNumber, ipNumber, prefixSpan } from "../../engine/wire/ip-number.ts";
import { translates } from "./action.ts";
import { type Range, sizeOf } from "./ranges.ts";

/** The fields of a tuple, in the engine's order. */
export const TUPLE_ROLES = ["src", "dst", "sport", "dport"] as const;

/** The fields that select packets. `peer` is an allowed IP of WireGuard, which selects the source and the destination. */
export const MATCH_ROLES = [...TUPLE_ROLES, "protocol", "in", "out", "state", "peer"] as const;

/** What a rule assigns: where DNAT sends a packet, the address of SNAT, the prefix of NETMAP, a mark, and the next chain. */
const ASSIGNED_ROLES = ["server", "server-port", "source", "map", "new-mark", "chain"] as const;

export type MatchRole = (typeof MATCH_ROLES)[number];

/** What a value stands for. */
export type Role =
  | MatchRole
  | (typeof ASSIGNED_ROLES)[number]
  // Any further condition has the name of its iptables match, or is `other`.
  | MatchSpec["name"]
  | "family"
  | "fragment"
  | "src-type"
  | "dst-type"
  | "other"
  // How IPVS forwards a packet, and an address that the machine assigns to an interface.
  | "method"
  | "address"
  | "gateway"
  | "device"
  | "bridge"
  // The settings of a tunnel. `id` is a VNI or the key of GRE.
  | "remote"
  | "tunnel-port"
  | "id"
  // A policy rule selects a `table`, and a route is `in-table`.
  | "table"
  | "in-table";

export const isMatchRole = (role: Role): role is MatchRole => MATCH_ROLES.some((one) => one === role);

export const isAssigned = (role: Role): boolean => ASSIGNED_ROLES.some((one) => one === role);

/** One alternative of a clause, spelled as its tool lists it. */
export interface Choice {
  readonly text: string;
  readonly values: readonly (readonly [role: Role, value: string])[];
}

/** One option of an object, such as `--dports 80,443`. */
export interface Clause {
  /** A concatenation or a map has several. */
  readonly roles: readonly Role[];
  /** The match or statement of a rule that it belongs to. */
  readonly part?: RulePart;
  readonly isNegated: boolean;
  /** The unsigned values that a condition lists. Without these and `names`, only its field is known. */
  readonly ranges?: readonly Range[] | undefined;
  /** Interface patterns or conntrack states, as iptables writes them. */
  readonly names?: readonly string[];
  /** The named set whose elements are the alternatives. */
  readonly set?: string;
  /** It reads the original tuple of conntrack, and not the packet. */
  readonly isOriginal?: boolean;
  /** The bits of the mark that it reads, if its value does not show them. */
  readonly mask?: number;
  /** The word that precedes its values, such as `--dport`; "" if there is none. */
  readonly keyword: string;
  /** Formats the alternatives, which only a correction needs. It is absent if none can be corrected. */
  readonly spell?: (() => Choice[]) | undefined;
}

/** Returns the values of one role. A map or a concatenation has the values of several roles. */
export const valuesWith = ({ roles, spell }: Clause, wanted: Role): string[] =>
  (roles.includes(wanted) ? (spell?.() ?? []) : []).flatMap(({ values }) =>
    values.flatMap(([role, value]) => (role === wanted ? value : [])),
  );

export const clauseOf = (
  role: Role,
  keyword = "",
  texts?: () => readonly string[],
  isNegated = false,
): Clause => ({
  roles: [role],
  keyword,
  isNegated,
  spell: texts && (() => texts().map((text) => ({ text, values: [[role, text]] }))),
});

/** Returns a clause with one alternative, such as an address and its port. It omits absent values. */
export function option(
  keyword: string,
  ...all: (readonly [Role, string | number | false | undefined])[]
): Clause[] {
  const values = all.flatMap(([role, value]): Choice["values"] => (value ? [[role, `${value}`]] : []));
  const roles = values.map(([role]) => role);
  return roles.length === 0
    ? []
    : [{ roles, keyword, isNegated: false, spell: () => [{ text: values[0][1], values }] }];
}

export const stateNames = (bits: number): string[] =>
  [...CT_STATE_NAMES].flatMap(([name, bit]) => (bits & bit ? name : []));

export const spanText = ([first, last]: readonly (string | number)[], separator: string): string =>
  first === last ? `${first}` : `${first}${separator}${last}`;

/** Returns the roles of the address and the port that a NAT target assigns. */
export const natRoles = (name: NatTarget["name"]): Role[] =>
  name === "NETMAP" ? ["map"] : translates(name, "source") ? ["source"] : ["server", "server-port"];

/** Returns the prefix that equals a range of addresses, if there is one. */
export function prefixOfSpan(span: Range): string | undefined {
  const length = (familyOfNumber(span[0]) === 6 ? 128 : 32) - Math.round(Math.log2(sizeOf(span)));
  return prefixSpan(span[0], length).join() === span.join()
    ? `${formatIpNumber(span[0])}/${length}`
    : undefined;
}

export function natClauses(keyword: string, target: NatTarget): Clause[] {
  const { name, flags, minAddr, maxAddr, minPort, maxPort } = target;
  const [address, port] = natRoles(name);
  const prefix = name === "NETMAP" ? prefixOfSpan([ipNumber(minAddr), ipNumber(maxAddr)]) : undefined;
  const hasAddress = (flags & NF_NAT_RANGE_MAP_IPS) !== 0;
  const hasPort = (flags & NF_NAT_RANGE_PROTO_SPECIFIED) !== 0 && port !== undefined;
  return option(
    keyword,
    [address, hasAddress && (prefix ?? spanText([formatIp(minAddr), formatIp(maxAddr)], "-"))],
    [port, hasPort && spanText([minPort, maxPort], "-")],
  );
}
