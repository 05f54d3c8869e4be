/** Parses the NAT statements of nft(8) (src/parser_bison.y, src/evaluate.c stmt_evaluate_nat). */

import type { NetNs } from "../../../../engine/core/net-ns.ts";
import { ipv6Opaque } from "../../../../engine/core/opaque.ts";
import { servicePort } from "../../../../engine/libxtables/services.ts";
import {
  NF_NAT_RANGE_MAP_IPS,
  NF_NAT_RANGE_PERSISTENT,
  NF_NAT_RANGE_PROTO_RANDOM,
  NF_NAT_RANGE_PROTO_RANDOM_FULLY,
  NF_NAT_RANGE_PROTO_SPECIFIED,
} from "../../../../engine/netfilter/nat/nat-range.ts";
import type { NftStatement } from "../../../../engine/netfilter/nft/nft-rule.ts";
import type { NftSetLookup } from "../../../../engine/netfilter/nft/nft-set.ts";
import type { NatTarget } from "../../../../engine/netfilter/xt/target/nat.ts";
import { parseIp4, prefixToMask } from "../../../../engine/wire/address.ts";
import type { IpFamily } from "../../../../engine/wire/ip-address.ts";
import { NotModelledError } from "../../../../util/errors.ts";
import { familyOf, isDualStack, type RuleContext } from "../evaluate.ts";
import { ip6Handle, readRange6 } from "../ip6-values.ts";
import {
  type Cursor,
  NftTextError,
  type SourceLocation,
  span,
  type Token,
  UnknownNameError,
} from "../tokens.ts";
import { readKeys, startsSelector } from "./match.ts";
import { readVerbatim } from "./non-ip.ts";
import { readUse } from "./set-use.ts";

const TARGETS: Readonly<Record<string, NatTarget["name"]>> = {
  dnat: "DNAT",
  snat: "SNAT",
  masquerade: "MASQUERADE",
  redirect: "REDIRECT",
};

/** NAT flags in output order. */
export const NAT_FLAGS: readonly (readonly [string, number])[] = [
  ["random", NF_NAT_RANGE_PROTO_RANDOM],
  ["fully-random", NF_NAT_RANGE_PROTO_RANDOM_FULLY],
  ["persistent", NF_NAT_RANGE_PERSISTENT],
];

interface Ports {
  readonly low: number;
  readonly high: number;
  readonly location: SourceLocation;
}

/** Parses the statement that starts with `first`, or returns null if it is not a NAT statement. */
export function readNat(ns: NetNs, context: RuleContext, cursor: Cursor, first: Token): NftStatement | null {
  const name = TARGETS[first.text];
  if (name === undefined) return null;
  const start = cursor.position;
  const is6 = cursor.is("ip6") || familyOf(context) === 6;
  try {
    return readOperands(ns, context, cursor, first, name);
  } catch (error) {
    if (!is6 || !(error instanceof NotModelledError)) throw error;
    // The rest of the rule set still serves IPv4.
    cursor.position = start - 1;
    const text = readVerbatim(cursor);
    const target = { name: "OPAQUE", opaque: ipv6Opaque(`\`${text}\``) } as const;
    return { kind: "target", text, target, proto: "ip6" };
  }
}

function readOperands(
  ns: NetNs,
  context: RuleContext,
  cursor: Cursor,
  first: Token,
  name: NatTarget["name"],
): NftStatement {
  const translates = name === "DNAT" || name === "SNAT";
  const named = translates ? readFamily(context, cursor, first) : null;
  const prefix = translates && cursor.take("prefix");
  // `addr . port` in `dnat ip addr . port to …` only repeats the data type of the map.
  if (translates && cursor.take("addr") && cursor.take(".")) cursor.expect("port");
  let addr: readonly [number, number] | null = null;
  let ports: Ports | null = null;
  let map: NftSetLookup | null = null;
  if (cursor.take("to") || translates) {
    if (translates && cursor.token.kind === "word" && startsSelector(cursor))
      map = readMap(ns, context, cursor, named);
    else if (translates && (cursor.token.kind === "word" || cursor.is("[")))
      addr = readAddresses(cursor, named ?? familyOf(context));
    if (!translates && cursor.token.kind === "number") ports = readPorts(cursor);
    else if (cursor.take(":")) ports = readPorts(cursor);
  }
  if (translates && addr === null && map === null && ports === null) cursor.unexpected();
  const byMap = map?.keys.some(({ proto }) => proto === "tcp" || proto === "udp") === true;
  if (ports !== null && context.transport === null && !byMap)
    throw new NftTextError(
      "transport protocol mapping is only valid after transport protocol match",
      ports.location,
      first,
    );
  const hasAddr = addr !== null || map !== null;
  const family = named ?? familyOf(context);
  if (hasAddr && family === null)
    throw new NftTextError("ip or ip6 must be specified with address for inet tables.", first);
  const flags = readFlags(cursor);
  const target = targetOf(name, flags | (hasAddr ? NF_NAT_RANGE_MAP_IPS : 0), addr, ports);
  return {
    kind: "nat",
    target,
    // In nft 1.0.6, the flags after the address overwrite the one that `prefix` sets.
    isPrefix: prefix && flags === 0,
    family,
    withFamily: hasAddr && (isDualStack(context.family) || hasCompoundValues(map)),
    map,
  };
}

function targetOf(
  name: NatTarget["name"],
  flags: number,
  addr: readonly [number, number] | null,
  ports: Ports | null,
): NatTarget {
  return {
    name,
    flags: flags | (ports === null ? 0 : NF_NAT_RANGE_PROTO_SPECIFIED),
    minAddr: addr?.[0] ?? 0,
    maxAddr: addr?.[1] ?? 0,
    minPort: ports?.low ?? 0,
    maxPort: ports?.high ?? 0,
    basePort: 0,
  };
}

function readFamily(context: RuleContext, cursor: Cursor, first: Token): IpFamily | null {
  // Without `to`, the key of a map can follow at once.
  if (cursor.peek.text === "saddr" || cursor.peek.text === "daddr") return null;
  const named = cursor.take("ip") ? 4 : cursor.take("ip6") ? 6 : null;
  if (named !== null && named !== (familyOf(context) ?? named))
    throw new NftTextError(
      `conflicting protocols specified: ${named === 6 ? "ip" : "ip6"} vs. ${cursor.last.text}`,
      first,
    );
  return named;
}

/** `tcp dport map { 80 : 10.0.0.1 . 8080 }` */
function readMap(ns: NetNs, context: RuleContext, cursor: Cursor, named: IpFamily | null): NftSetLookup {
  const read = readKeys(cursor);
  if (!cursor.take("map")) throw new NotModelledError(`nft: an address from ${read.keys[0].text}`);
  context.network ||= read.keys.some(({ proto }) => proto === "ip");
  context.network6 ||= read.keys.some(({ proto }) => proto === "ip6");
  const type = (named ?? familyOf(context)) === 6 ? "ipv6_addr" : "ipv4_addr";
  return readUse(ns, context, cursor, read, [type, "inet_service"]);
}

/**
 * Reports whether an anonymous map has intervals, or addresses and ports, in which case nft always prints the family.
 * Named maps are checked later, by `withNatFamily`.
 */
function hasCompoundValues(map: NftSetLookup | null): boolean {
  if (map === null || typeof map.set === "string") return false;
  return map.set.elements.some(
    ({ data }) => data?.kind === "values" && (data.values.length > 1 || data.last !== undefined),
  );
}

function readAddress(cursor: Cursor): number {
  const token = cursor.next();
  const addr = parseIp4(token.text);
  if (addr === null)
    throw new UnknownNameError("host", "Could not resolve hostname: Name or service not known", token);
  return addr;
}

function readAddresses(cursor: Cursor, family: IpFamily | null): readonly [number, number] {
  const first = cursor.token;
  if (family === 6 || (family === null && /[[:]/.test(first.text))) {
    const [[low, high]] = readRange6(cursor).ranges;
    return [ip6Handle(low), ip6Handle(high)];
  }
  const low = readAddress(cursor);
  if (cursor.take("/")) {
    const length = cursor.number();
    if (length > 32)
      throw new NftTextError(
        `Prefix length ${length} is invalid for type of 32 bits width`,
        span(first, cursor.last),
      );
    const mask = prefixToMask(length);
    return [low & mask, low | ~mask];
  }
  if (!cursor.take("-")) return [low, low];
  const high = readAddress(cursor);
  if (high >>> 0 < low >>> 0)
    throw new NftTextError("Range has zero or negative size", span(first, cursor.last));
  return [low, high];
}

function readPorts(cursor: Cursor): Ports {
  const first = cursor.token;
  if (first.kind !== "number" && !startsSelector(cursor) && servicePort(first.text, "") === null)
    cursor.unexpected();
  if (first.kind !== "number") throw new NotModelledError(`nft: a port from ${first.text}`);
  const low = cursor.number();
  const high = cursor.take("-") ? cursor.number() : low;
  const location = span(first, cursor.last);
  if (high > 0xffff) throw new NftTextError("Service out of range", location);
  if (high < low) throw new NftTextError("Range has zero or negative size", location);
  return { low, high, location };
}

function readFlags(cursor: Cursor): number {
  let flags = 0;
  do {
    const found = NAT_FLAGS.find(([word]) => cursor.is(word));
    if (found === undefined) break;
    cursor.next();
    flags |= found[1];
  } while (cursor.take(","));
  return flags;
}
