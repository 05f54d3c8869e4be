/** Finds a ban that names the public address or port of a forward. A filter sees the request after DNAT, so that ban stops nobody. */

import { NF_INET_LOCAL_IN, NF_INET_LOCAL_OUT } from "../../engine/core/hooks.ts";
import type { Hop } from "../../engine/trace/journey.ts";
import { ipFamily } from "../../engine/wire/ip-address.ts";
import { IPPROTO_TCP, IPPROTO_UDP } from "../../engine/wire/ipv4.ts";
import { changesDestination } from "../../inspect/causes/nat.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { fateOfSource, sourceFates, sourcesWith } from "../../inspect/reach/source-fates.ts";
import type { Lab } from "../../lab/lab.ts";
import { namespaceAt, namespaceOf, placeOf } from "../../lab/network/underlay.ts";
import { mayMatch } from "../../lab/rules/conditions.ts";
import { type Ranges, single, subtract } from "../../lab/rules/ranges.ts";
import { positionText, type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { screensClients } from "../../search/listers/rules.ts";
import { note } from "../trial/goal.ts";
import { bypassText } from "./bans.ts";
import type { Candidate } from "./gate.ts";
import type { Measurement } from "./measurement.ts";
import { isWidened } from "./second-client.ts";
import { firstRequestOf, sourcesOf } from "./written-bans.ts";

/** A hop of a request, with the number of its protocol. */
export type Passage = Hop & { readonly protocol: number };

/** Returns nothing unless the request has ports, and carries no other traffic. */
export function passagesOf({ connection: { protocol }, request, isCarrier }: Trail): Passage[] {
  if (isCarrier || (protocol !== "tcp" && protocol !== "udp")) return [];
  return request.hops.map((hop) => ({ ...hop, protocol: protocol === "tcp" ? IPPROTO_TCP : IPPROTO_UDP }));
}

/** Returns the filter rules that miss a forwarded request only because this hop has translated it. */
export function missedAt(lab: Lab, hop: Passage): RuleView[] {
  const { protocol, interfaces, before, after } = hop;
  const ns = namespaceOf(lab, hop.machine, hop.netns);
  if (ns === undefined || !changesDestination(hop)) return [];
  const matches = (rule: RuleView, dst: Hop["after"]["daddr"], dport: number | undefined): boolean =>
    mayMatch(rule, { protocol, in: interfaces[0], dst, dport });
  return rulesOf(ns, "filter", ipFamily(after.daddr)).filter(
    (rule) =>
      rule.hook !== NF_INET_LOCAL_IN &&
      rule.hook !== NF_INET_LOCAL_OUT &&
      !matches(rule, after.daddr, after.dport) &&
      [before, after].some(({ daddr }) => [before, after].some(({ dport }) => matches(rule, daddr, dport))),
  );
}

function missedBy({ before, after }: Candidate, trail: Trail): RuleView | undefined {
  const bans = passagesOf(trail)
    .slice(1, -1)
    .flatMap((hop) => missedAt(after, hop))
    .filter(screensClients);
  const asked = firstRequestOf(trail);
  if (bans.length === 0 || namespaceAt(before, asked.from) === undefined) return undefined;
  const [old, now] = [before, after].map((lab) => sourceFates(lab, asked));
  const server = fateOfSource(now, asked.source)?.at;
  const [known, served]: Ranges[] = [old, now].map((fates) =>
    sourcesWith(fates, ({ end, at }) => end === "arrives" && at === server),
  );
  const freed = subtract(subtract(served, known), single(asked.source));
  return bans.find((rule) => sourcesOf(rule, freed).length > 0);
}

/** Notes such a ban if the fix leads one of its sources, other than the client, to the server. That is a harm if the fix has a narrower form. */
export function untranslatedBan(measurement: Measurement): string | undefined {
  const { moves, trails, notes } = measurement;
  const [ban] = trails().flatMap((trail) => missedBy(measurement, trail) ?? []);
  if (ban === undefined) return undefined;
  const text = `The fix also admits the sources that rule ${positionText(ban)} on ${placeOf(ban.ns)} bans: that rule names the address or port before DNAT.`;
  notes.add(note("remark", text));
  return moves.some(isWidened) ? bypassText(ban) : undefined;
}
