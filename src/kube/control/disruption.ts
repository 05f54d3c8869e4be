/** The evictions that a PodDisruptionBudget allows (pkg/controller/disruption). */

import type { Pod } from "../api/pod.ts";
import type { KubeObject } from "../api/schema.ts";
import type { Store } from "../api/store.ts";
import { selects } from "./affinity.ts";
import { scaled } from "./rollout.ts";
import { podsOf } from "./workloads.ts";

const SCALED_KINDS = ["Deployment", "StatefulSet", "ReplicaSet"] as const;

/** Returns the pods that a budget may cover. */
export function coveredBy(budget: KubeObject, pods: readonly Pod[]): Pod[] {
  const selector: unknown = Object(budget).spec?.selector;
  if (selector == null) return [];
  return pods.filter(
    ({ namespace, object }) =>
      namespace === budget.metadata.namespace && selects(selector, object.metadata.labels) !== false,
  );
}

/** Returns how many pods can certainly be evicted now. The schema does not validate budgets. */
export function allowedDisruptions(budget: KubeObject, store: Store, pods: readonly Pod[]): number {
  const { selector, minAvailable, maxUnavailable } = Object(Object(budget).spec);
  const amount = maxUnavailable ?? minAvailable;
  if (selects(selector, {}) === null || !/^\d+%?$/.test(String(amount))) return 0;
  const covered = coveredBy(budget, pods);
  const owners = SCALED_KINDS.flatMap((kind) => store.list(kind)).filter(
    (workload) => podsOf(workload, covered).length > 0,
  );
  if (owners.flatMap((owner) => podsOf(owner, covered)).length < covered.length) return 0;
  const expected = owners.reduce((sum, { spec }) => sum + spec.replicas!, 0);
  const limit = scaled(amount, expected, Math.ceil);
  const healthy = covered.filter(({ isReady, isTerminating }) => isReady && !isTerminating).length;
  return Math.max(0, healthy - (maxUnavailable == null ? limit : expected - limit));
}
