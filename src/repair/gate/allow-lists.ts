/**
 * A service that admits some sources and refuses others must go on refusing them, whatever kind of change repairs the
 * request. Its new clients count by their own addresses, because NAT can give them one that the service admits.
 */

import type { Hop } from "../../engine/trace/journey.ts";
import { formatIp } from "../../engine/wire/ip-address.ts";
import { parseIpSpan } from "../../engine/wire/ip-number.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { type SourceFate, type SourceRequest, sourcesWith } from "../../inspect/reach/source-fates.ts";
import type { ReachChange } from "../../inspect/reach/types.ts";
import { reachesSocket } from "../../inspect/reach/wording.ts";
import type { Lab } from "../../lab/lab.ts";
import { addressesIn, interfacesWith, namespaceAt, namespacesOf } from "../../lab/network/underlay.ts";
import { lists, tests } from "../../lab/rules/conditions.ts";
import {
  addressTexts,
  intersect,
  overlaps,
  prefixRange,
  type Ranges,
  single,
  subtract,
  union,
} from "../../lab/rules/ranges.ts";
import type { RuleView } from "../../lab/rules/view.ts";
import { isManaged } from "../../search/settings/managed-rules.ts";
import { firstResult } from "../../util/first-result.ts";
import { placeText } from "../../util/place-text.ts";
import type { Move } from "../trial/goal.ts";
import { hostOf, sourcesOf } from "./absent-access.ts";
import { fatesIn } from "./bans.ts";
import { Circumstances } from "./exemptions.ts";
import type { Measurement } from "./measurement.ts";
import { ruleChangeAt } from "./rule-change.ts";
import { isWidened } from "./second-client.ts";
import { firstRequestOf } from "./written-bans.ts";

/** Returns the request as its client and each NAT router have sent it. A list behind NAT shows only from there. */
function viewpointsOf(trail: Trail): SourceRequest[] {
  const first = firstRequestOf(trail);
  const translators = trail.request.hops.slice(1, -1).filter(({ before, after }) => before.src !== after.src);
  return [
    first,
    ...translators.map((hop) => {
      const { saddr: source, daddr: address, dport: port = first.port } = hop.after;
      return { ...first, from: placeText(hop), source, address, port };
    }),
  ];
}

/** The containers of one application have a subnet on each node. */
function networkOf({ before, exposure }: Measurement, { source }: SourceRequest): Ranges {
  const { inner } = new Circumstances(exposure());
  const subnets = interfacesWith(before, source).map(({ prefixLen }) => prefixRange(source, prefixLen));
  return union([single(source), ...subnets, overlaps(inner, single(source)) ? inner : []]);
}

/** No client has such an address before the repair, so none has been refused at it. */
const createdAddresses = (before: Lab, after: Lab): Ranges =>
  union(
    namespacesOf(after)
      .flatMap(addressesIn)
      .filter(({ addr }) => interfacesWith(before, addr).length === 0)
      .map(({ addr }) => single(addr)),
  );

const isAdmitted = ({ end, port }: SourceFate): boolean => end === "arrives" && port !== null;

/** Returns the rules that the repair leaves as they are, and that select the clients of one of the `ports`. */
function clientLists(before: Lab, after: Lab, place: string, ports: readonly number[]): RuleView[] {
  const change = ruleChangeAt(before, after, place);
  return (change?.rules[0] ?? []).filter(
    (rule) =>
      !change!.gone.includes(rule) &&
      (tests(rule, "src") || rule.action === "chain") &&
      ports.some((dport) => lists(rule, { dport })),
  );
}

/** Describes, as a clause, a refused client outside the network of the request that a move admits. */
export function admittedOutsider(measurement: Measurement, move: Move): string | undefined {
  const { after, client, gate, exposure } = measurement;
  const trail = move.fault.trails?.at(0);
  if (client === null || move.basis === "design" || trail === undefined || trail.isCarrier) return undefined;
  const { protocol } = trail.connection;
  const gains = [...exposure().opens, ...exposure().absent.gains].filter((one) => one.protocol === protocol);
  if (gains.length === 0) return undefined;
  const viewpoints = viewpointsOf(trail);
  const own = networkOf(measurement, viewpoints[0]);
  const outsiders = gains.filter((one) => subtract(sourcesOf(one), own).length > 0);
  if (outsiders.length === 0) return undefined;
  const before = measurement.labWithout(move);
  const fatesOf = (lab: Lab | undefined, request: SourceRequest): SourceFate[] =>
    lab && namespaceAt(lab, request.from) ? fatesIn(lab, request) : [];
  // An orchestrator's rules follow from the ports that the user has published.
  const isRewritten = move.remedy.steps.every(({ owner }) => owner === "orchestrator");
  const isAsWritten = move.fault.correction !== undefined || isWidened(move) || isRewritten;
  return (
    firstResult(viewpoints, (request) => {
      const fates = fatesOf(before, request);
      const admitted = fates.filter(isAdmitted);
      const ports = [request.port, ...admitted.map(({ port }) => port!)];
      // A source that a port forward leaves out arrives at the router.
      const refusals = fates.filter(
        ({ end, at, port }) =>
          end === "filtered" ||
          (end === "arrives" && port === null && admitted.every((one) => one.at !== at)),
      );
      // The user's own rule for the port says who may call it, unless the list has the client, and only NAT hides that.
      const isWaived =
        isAsWritten && !admitted.some(({ sources }) => overlaps(sources, single(viewpoints[0].source)));
      const places = [...new Set(refusals.map(({ at }) => at))].filter(
        (at) =>
          !isWaived ||
          clientLists(before, after, at, ports).some((rule) => !isRewritten || !isManaged(before, rule)),
      );
      if (admitted.length === 0 || places.length === 0) return undefined;
      measurement.clientNetwork = own;
      const former = sourcesWith(fatesOf(gate.failing.earlier, request), isAdmitted);
      const refused = subtract(
        sourcesWith(refusals, ({ at }) => places.includes(at)),
        union([own, former, createdAddresses(before, after)]),
      );
      // Another fault of the same repair may have stopped a client first.
      const wasRefused = ({ before: outcomes }: ReachChange): boolean =>
        before !== measurement.before ||
        outcomes.every((one) => !reachesSocket(one) && places.includes(one.at));
      const isOfService = ({ after: outcomes }: ReachChange): boolean =>
        outcomes.some((one) =>
          admitted.some((fate) => hostOf(fate) === hostOf(one) && fate.port === one.port),
        );
      const [freed] = outsiders
        .filter((one) => isOfService(one) && wasRefused(one))
        .flatMap((one) => addressTexts(intersect(sourcesOf(one), refused)));
      return (
        freed &&
        `it also admits ${freed}, which is refused now, and is outside the network of ${formatIp(viewpoints[0].source)}`
      );
    }) ?? undefined
  );
}

const lastHeaders = ({ request }: Trail): Hop["after"] => request.hops.at(-1)!.after;

/** Describes, as a clause, a list of a proxy that no longer tells the new clients apart, because NAT now hides them. */
export function hiddenClient({ after, gate, trails, exposure }: Measurement): string | undefined {
  const failed = gate.failing.trail;
  if (failed === undefined) return undefined;
  return (
    firstResult(trails(), (trail) => {
      const { saddr, dport } = lastHeaders(trail);
      if ([trail.request.hops[0].before, lastHeaders(failed)].some((one) => one.saddr === saddr))
        return undefined;
      const server = trail.request.hops.at(-1)!;
      const gains = union([...exposure().opens, ...exposure().absent.gains].map(sourcesOf));
      const misjudges = (word: string): boolean => {
        const listed = parseIpSpan(word);
        return (
          listed !== null &&
          (overlaps(listed, single(saddr)) ? subtract : intersect)(gains, listed).length > 0
        );
      };
      for (const { ns, comm, clientLists: words } of after.machine(server.machine).processes) {
        const word = ns.name === server.netns ? words?.(dport!).find(misjudges) : undefined;
        if (word !== undefined)
          return `${comm} on ${placeText(server)} then sees every new client as ${formatIp(saddr)}, which defeats its rule for ${word}`;
      }
      return undefined;
    }) ?? undefined
  );
}
