import { parseIp } from "../../engine/wire/ip-address.ts";
import { ipNumber, prefixSpan } from "../../engine/wire/ip-number.ts";
import type { Trail } from "../../inspect/failure/trail.ts";
import { openedFates, withoutOwnNat } from "../../inspect/reach/opened-fates.ts";
import {
  fateOfSource,
  type SourceFate,
  type SourceRequest,
  sourceFates,
  sourcesWith,
} from "../../inspect/reach/source-fates.ts";
import type { Lab } from "../../lab/lab.ts";
import { interfacesWith, namespaceAt, namespaceOf } from "../../lab/network/underlay.ts";
import { addressTexts, intersect, type Ranges, single, subtract, union } from "../../lab/rules/ranges.ts";
import { ruleChange } from "./rule-change.ts";

function freedSources(before: Lab, after: Lab, request: SourceRequest): Ranges {
  const now = withoutOwnNat(after, request, () => sourceFates(after, request));
  const cured = fateOfSource(now, request.source);
  const isServed = ({ end, at, drop }: SourceFate): boolean =>
    end === "arrives" && at === cured?.at && drop === undefined;
  const others = subtract(sourcesWith(now, isServed), single(request.source));
  if (others.length === 0) return [];
  const opened = openedFates(before, request);
  const own = fateOfSource(opened, request.source);
  if (own === undefined || !isServed(own)) return [];
  const [nic] = interfacesWith(before, request.source);
  const subnet = nic === undefined ? [] : prefixSpan(ipNumber(request.source), nic.prefixLen);
  const isEdited = (at: string): boolean => {
    const [old, twin] = [before, after].map((lab) => namespaceAt(lab, at));
    return twin !== undefined && ruleChange(old!, twin).kind !== "none";
  };
  const freed = opened
    .filter(({ sources, drop }) => drop !== undefined && intersect(sources, others).length > 0)
    // Other subnets may lie elsewhere, and then neither a new translation nor this path of the replies would serve them.
    .map(({ sources, end, at }) =>
      end === "filtered" && isEdited(at) ? sources : intersect(sources, subnet),
    );
  // No client has the first or last address of the subnet.
  return subtract(intersect(union(freed), others), union(subnet.map((end) => [end, end])));
}

/** Returns the request as each NAT router sent it on. Beyond such a router, the client's neighbours are those of the router. */
const translatedRequests = (
  labs: readonly Lab[],
  { request: { hops } }: Trail,
  request: SourceRequest,
): SourceRequest[] =>
  hops
    .slice(1, -1)
    .filter(({ before, after }) => before.src !== after.src && parseIp(after.dst) === request.address)
    .filter(({ machine, netns }) => labs.every((lab) => namespaceOf(lab, machine, netns)))
    .map(({ machine, netns, after }) => ({
      ...request,
      from: `${machine}/${netns}`,
      source: parseIp(after.src)!,
    }));

/** Describes that ban as a clause. */
export function uncoveredBan(
  before: Lab,
  after: Lab,
  trail: Trail,
  request: SourceRequest,
): string | undefined {
  const [freed] = [request, ...translatedRequests([before, after], trail, request)].flatMap((one) =>
    addressTexts(freedSources(before, after, one)),
  );
  return freed && `it also lifts the ban of ${freed}`;
}
