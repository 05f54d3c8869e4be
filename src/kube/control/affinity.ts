/** The scheduler ignores affinities. These functions tell whether its placement satisfies the required ones anyway. */

import type { Pod } from "../api/pod.ts";
import { type Labels, matches } from "../api/selector.ts";

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";
const OPERATORS: readonly unknown[] = ["In", "NotIn", "Exists", "DoesNotExist"];

/** The schema does not validate affinities. */
const requiredOf = ({ spec }: Pod, kind: string): unknown => Object(spec).affinity?.[kind]?.[REQUIRED];
const itemsOf = (value: unknown): Record<string, unknown>[] => [value ?? []].flat().map(Object);

/** Returns null if the selector cannot be evaluated. */
export function selects(selector: unknown, labels: Labels | undefined): boolean | null {
  const { matchLabels, matchExpressions, matchFields } = Object(selector);
  const isKnown = itemsOf(matchExpressions).every(
    ({ operator, values = [] }) => OPERATORS.includes(operator) && Array.isArray(values),
  );
  if (!isKnown || matchFields || !(matchLabels || matchExpressions)) return null;
  return matches(
    { matchLabels: Object(matchLabels), matchExpressions: [matchExpressions ?? []].flat() },
    labels,
  );
}

/** Reports whether a pod's node or pod affinity could forbid a node with these labels. */
export function mayBreakAffinity(pod: Pod, node: Labels): boolean {
  if (itemsOf(requiredOf(pod, "podAffinity")).length > 0) return true;
  const required = requiredOf(pod, "nodeAffinity");
  return required != null && !itemsOf(Object(required).nodeSelectorTerms).some((term) => selects(term, node));
}

/** Reports whether a pod's anti-affinity could forbid its node. Nodes without the topology label count as one domain. */
export function mayBreakAntiAffinity(pod: Pod, pods: readonly Pod[], nodeOf: (pod: Pod) => Labels): boolean {
  return itemsOf(requiredOf(pod, "podAntiAffinity")).some((term) => {
    const key = String(term.topologyKey);
    const spansNamespaces = Boolean(term.namespaces ?? term.namespaceSelector);
    return pods.some(
      (other) =>
        other !== pod &&
        (spansNamespaces || other.namespace === pod.namespace) &&
        nodeOf(other)[key] === nodeOf(pod)[key] &&
        selects(term.labelSelector, other.object.metadata.labels) !== false,
    );
  });
}
