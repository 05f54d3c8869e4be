/** Merge patches (RFC 7386), and the strategic kind, which merges the items of some lists. */

import { isMapping } from "../../kube/api/manifest.ts";

/** The field that identifies an item in each list that a strategic patch merges. */
const MERGE_KEYS = ["port", "containerPort", "mountPath", "name"];

/** Returns `target` with `patch` applied. A null stays in the result, and stands for a removed field. */
export function merged(target: unknown, patch: unknown, isStrategic: boolean): unknown {
  if (isMapping(target) && isMapping(patch))
    return Object.fromEntries([
      ...Object.entries(target),
      ...Object.entries(patch).map(([key, value]) => [key, merged(target[key], value, isStrategic)]),
    ]);
  if (!isStrategic || !Array.isArray(target) || !Array.isArray(patch)) return patch;
  const key = MERGE_KEYS.find(
    (name) => patch.length > 0 && patch.every((item) => isMapping(item) && name in item),
  );
  if (key === undefined) return patch;
  const counterpart = (list: readonly Record<string, unknown>[], item: Record<string, unknown>) =>
    list.find((other) => other[key] === item[key]);
  return [
    ...patch.filter((item) => counterpart(target, item) === undefined),
    ...target.map((item) => merged(item, counterpart(patch, item) ?? {}, true)),
  ];
}

/** The lists whose items `kubectl apply` merges. Others are replaced as a whole. */
const MERGED_LISTS = /^\.spec\.ports$|\.(?:volumes|(?:c|initC)ontainers(?:\.(?:env|ports|volumeMounts))?)$/;

function identityOf(item: Record<string, unknown>): string {
  return `${item[MERGE_KEYS.find((key) => key in item) ?? ""]}/${item["protocol"] || "TCP"}`;
}

/** The three-way merge of `kubectl apply`: returns `given` with the fields of `live` that the `last` manifest did not set. */
export function reapplied(live: unknown, last: unknown, given: unknown, path = ""): unknown {
  if (isMapping(live) && isMapping(given)) {
    const before = isMapping(last) ? last : {};
    return Object.fromEntries([
      ...Object.entries(live).filter(([key]) => !Object.hasOwn(before, key)),
      ...Object.entries(given).map(([key, value]) => [
        key,
        reapplied(live[key], before[key], value, `${path}.${key}`),
      ]),
    ]);
  }
  if (!Array.isArray(given) || !given.every(isMapping) || !MERGED_LISTS.test(path)) return given;
  const [present, before, wanted] = [live, last, given].map(
    (list) =>
      new Map((Array.isArray(list) ? list : []).filter(isMapping).map((item) => [identityOf(item), item])),
  );
  return [
    ...given.map((item) =>
      reapplied(present.get(identityOf(item)), before.get(identityOf(item)), item, path),
    ),
    ...[...present].flatMap(([id, item]) => (before.has(id) || wanted.has(id) ? [] : [item])),
  ];
}
