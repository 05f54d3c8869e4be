/** Fills in the defaults of a query from its labs. Bad input throws UsageError. */

import type { IpFamily } from "../../engine/wire/ip-address.ts";
import { ALL_ADDRESSES, FAMILIES, parseIpSpan } from "../../engine/wire/ip-number.ts";
import type { Lab } from "../../lab/lab.ts";
import {
  MAX_PORT,
  ofFamilies,
  overlaps,
  type Ranges,
  rangesOf,
  setOf,
  single,
  spansOf,
  subtract,
  UNROUTED,
  union,
} from "../../lab/rules/ranges.ts";
import { senderOf } from "../../lab/sender.ts";
import { labAddresses } from "./defaults.ts";
import { hostsWithoutIpv6State } from "./hosts/dumps.ts";
import { EPHEMERAL, hostScopeOf, isFromOutside } from "./hosts/host-scope.ts";
import { ruleHostOf } from "./hosts/rule-host.ts";
import { fail, PROTOCOLS, parseAddresses, parsePorts, type Scope, wordsOf } from "./query.ts";
import type { ReachQuery } from "./types.ts";
import { ownAddresses } from "./watch/routes.ts";

const NOT_UNICAST = rangesOf(spansOf("0.0.0.0", "224.0.0.0/4", "255.255.255.255", "::", "ff00::/8"));

/** Returns every unicast address except the sender's own. */
function otherAddresses(lab: Lab, from: string): Ranges {
  return subtract(
    union(Object.values(ALL_ADDRESSES)),
    union([NOT_UNICAST, UNROUTED, ...ownAddresses(senderOf(lab, from)).map(single)]),
  );
}

/** Returns the families that a sender uses unless the query names one. */
function usualFamilies(query: ReachQuery, labs: readonly Lab[]): readonly IpFamily[] {
  // A dump without its IPv6 state cannot be compared in that family.
  if (labs.length > 1 && labs.some((lab) => hostsWithoutIpv6State(lab).length > 0)) return [4];
  if (isFromOutside(query, labs))
    return ruleHostOf(labs[0])?.families ?? (labs.some(({ hasIpv6 }) => hasIpv6) ? FAMILIES : [4]);
  const own = subtract(setOf(labs.flatMap((lab) => ownAddresses(senderOf(lab, query.from)))), UNROUTED);
  return own.length === 0 ? [4] : FAMILIES.filter((family) => overlaps(own, ALL_ADDRESSES[family]));
}

/** Returns the families to examine. Each entry of `--to` and `--source` must have an address in one of them. */
function examinedFamilies(query: ReachQuery, labs: readonly Lab[]): IpFamily[] {
  const { from, family, to = "any", source = "any" } = query;
  if (family !== undefined && !/^ipv[46]$/.test(family))
    fail(`--family: expected ipv4 or ipv6, found \`${family}\``);
  const lists = [
    ["--source", source, ""],
    ["--to", to, from],
  ].map(([option, list, sender]) =>
    wordsOf(list).map((word) => ({ option, word, set: parseAddresses(word, option, labs, sender) })),
  );
  const usual = usualFamilies(query, labs);
  const isNamed = (one: IpFamily): boolean =>
    lists.flat().some(({ word }) => overlaps(parseIpSpan(word) ?? [], ALL_ADDRESSES[one]));
  const wanted = FAMILIES.filter((one) =>
    family === undefined ? usual.includes(one) || isNamed(one) : family === `ipv${one}`,
  );
  for (const one of wanted.filter((other) => !usual.includes(other))) {
    const [old] = labs.flatMap(hostsWithoutIpv6State);
    if (ruleHostOf(labs[0]) !== undefined)
      fail(`IPv${one} cannot be examined: a rule file has no rules for it`);
    if (one === 6 && old !== undefined)
      fail(`IPv6 cannot be examined: the dump of ${old} lacks its IPv6 state; collect it again`);
    if (one === 6 && !labs.some(({ hasIpv6 }) => hasIpv6))
      fail("IPv6 cannot be examined: no machine has an IPv6 address");
  }
  const lacks = (set: Ranges, families: readonly IpFamily[]): boolean =>
    ofFamilies(set, ...families).length === 0;
  const found = wanted.filter((one) =>
    lists.every((entries) => entries.some(({ set }) => !lacks(set, [one]))),
  );
  for (const { option, word, set } of lists.flat())
    if (lacks(set, wanted))
      fail(
        `${option}: ${word} has no IPv${wanted[0]} address, and ${family === undefined ? `${from} has no other family` : `--family is ${family}`}`,
      );
  if (lists.flat().some(({ set }) => lacks(set, found)))
    fail("--source and --to must have addresses of the same families");
  return found;
}

/** Reports whether the sender has all addresses of the labs, so that a query needs `to`. */
export function isAlone(query: ReachQuery, labs: readonly Lab[]): boolean {
  if (isFromOutside(query, labs)) return false;
  const others = union(labs.map((lab) => otherAddresses(lab, query.from)));
  return !overlaps(ofFamilies(others, ...examinedFamilies(query, labs)), union(labs.map(labAddresses)));
}

/** The default destinations are those of all `labs`, so that two labs are compared on the same packets. */
export function scopeOf(query: ReachQuery, labs: readonly Lab[]): Scope {
  const { from, to, ports = "any", protocol, source, sourcePorts } = query;
  const isOutside = isFromOutside(query, labs);
  if (!isOutside && (query.entrance ?? query.publicAddress) !== undefined)
    fail("--entrance and --public-address need dumps, and the sender `outside`");
  const families = examinedFamilies(query, labs);
  const owned = to === undefined && !isOutside ? union(labs.map(labAddresses)) : null;
  const isEphemeral = sourcePorts === undefined && !isOutside;
  const others = ofFamilies(union(labs.map((lab) => otherAddresses(lab, from))), ...families);
  if (protocol !== undefined && !PROTOCOLS.includes(protocol))
    fail(`--protocol: expected tcp or udp, found \`${protocol}\``);
  if (owned !== null && !overlaps(others, owned))
    fail(`the lab has no address besides those of ${from}: use --to`);
  const scope = {
    families,
    protocols: protocol === undefined ? PROTOCOLS : [protocol],
    sources: source === undefined ? null : ofFamilies(parseAddresses(source, "--source", labs), ...families),
    destinations: to === undefined ? others : ofFamilies(parseAddresses(to, "--to", labs, from), ...families),
    owned,
    otherSourcePorts: isEphemeral ? subtract([1, MAX_PORT], EPHEMERAL) : [],
    sourcePorts: isEphemeral ? EPHEMERAL : parsePorts(sourcePorts ?? "any", "--source-ports"),
    ports: parsePorts(ports, "--ports"),
  };
  const given = { ...scope, to: to === undefined ? null : scope.destinations };
  return { ...scope, hosts: isOutside ? hostScopeOf(query, labs, given) : null };
}
