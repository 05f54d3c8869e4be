import { ipNumber, prefixSpan } from "../../engine/wire/ip-number.ts";
import { openedFates } from "../../inspect/reach/opened-fates.ts";
import {
  fateOfSource,
  type SourceFate,
  type SourceRequest,
  sourcesWith,
} from "../../inspect/reach/source-fates.ts";
import type { Lab } from "../../lab/lab.ts";
import { interfacesWith, namespaceAt } from "../../lab/network/underlay.ts";
import { intersect, type Ranges, single, subtract, union } from "../../lab/rules/ranges.ts";
import { ruleChange } from "./rule-change.ts";

/** Returns the banned sources that the move frees. `now` has the fates after it. */
export function uncoveredSources(
  before: Lab,
  after: Lab,
  request: SourceRequest,
  now: readonly SourceFate[],
): Ranges {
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
