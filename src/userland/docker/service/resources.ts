/** Builds a service's resource limits and reservations from flags. */
import type { TaskSpec } from "../../../swarm/api/objects.ts";
import { UsageError } from "../../../util/errors.ts";
import type { Flags } from "../opts/flags.ts";
import { amountsOf, type ResourceValues } from "../opts/resources.ts";

/** Applies `--limit-*`, `--reserve-*` and `--generic-resource` to the existing values. */
export function resourcesOf(flags: Flags, old?: TaskSpec): Pick<TaskSpec, "limits" | "reservations"> {
  const valuesOf = (prefix: "limit" | "reserve"): ResourceValues => {
    const given = (name: string): string | undefined =>
      flags.has(`${prefix}-${name}`) ? flags.get(`${prefix}-${name}`) : undefined;
    return { cpus: given("cpu"), memory: given("memory"), pids: given("pids") };
  };
  const limits = amountsOf(valuesOf("limit"), old?.limits);
  const amounts = amountsOf(valuesOf("reserve"), old?.reservations);
  const generic = genericOf(flags, old?.reservations?.generic);
  const reservations =
    amounts === undefined && generic === undefined
      ? undefined
      : { nanoCpus: 0, memoryBytes: 0, ...amounts, ...(generic === undefined ? {} : { generic }) };
  return {
    ...(limits === undefined ? {} : { limits }),
    ...(reservations === undefined ? {} : { reservations }),
  };
}

function genericOf(
  flags: Flags,
  old: ReadonlyMap<string, number> = new Map(),
): Map<string, number> | undefined {
  const kinds = new Map(old);
  for (const kind of flags.list("generic-resource-rm")) kinds.delete(kind);
  const given = [...flags.list("generic-resource"), ...flags.list("generic-resource-add")];
  for (const text of given) {
    const [kind] = text.split("=", 1);
    const values = given.filter((one) => one.startsWith(`${kind}=`)).map((one) => one.slice(kind.length + 1));
    if (values.length > 1)
      throw new UsageError(
        `invalid generic resource specification: could not parse GenericResource: mixed discrete and named resources in expression '${kind}=[${values.join(" ")}]'`,
        1,
      );
    if (!/^\d+$/.test(values[0]))
      throw new UsageError(
        `invalid generic-resource request \`${text}\`, Named Generic Resources is not supported for service create or update`,
        1,
      );
    kinds.set(kind, Number(values[0]));
  }
  return kinds.size === 0 ? undefined : kinds;
}
