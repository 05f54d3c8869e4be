/** Builds a service's restart, update and rollback policies from flags (cli/command/service/opts.go). */

import type { TaskSpec, UpdateConfig } from "../../../swarm/api/objects.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { durationFlag } from "../opts/flag-values.ts";
import type { Flags } from "../opts/flags.ts";

/** Applies `--restart-*` to the existing policy. */
export function restartOf(flags: Flags, old: TaskSpec["restart"]): TaskSpec["restart"] {
  const condition = flags.get("restart-condition", old.condition);
  if (condition !== "none" && condition !== "on-failure" && condition !== "any")
    throw new DockerError(`invalid RestartCondition: "${condition}"`);
  const windowNs = durationFlag(flags, "restart-window") ?? old.windowNs;
  return {
    condition,
    delayNs: durationFlag(flags, "restart-delay") ?? old.delayNs,
    maxAttempts: Number(flags.get("restart-max-attempts", String(old.maxAttempts))),
    ...(windowNs === undefined ? {} : { windowNs }),
  };
}

/** Applies `--update-*` or `--rollback-*` to the existing policy. */
export function updateOf(flags: Flags, prefix: "update" | "rollback", old: UpdateConfig): UpdateConfig {
  const action = flags.get(`${prefix}-failure-action`, old.failureAction);
  if (action !== "pause" && action !== "continue" && action !== "rollback")
    throw new DockerError(`unrecognized update failure action ${action}`);
  const order = flags.get(`${prefix}-order`, old.order);
  if (order !== "stop-first" && order !== "start-first")
    throw new DockerError(`unrecognized update order ${order}`);
  return {
    parallelism: Number(flags.get(`${prefix}-parallelism`, String(old.parallelism))),
    delayNs: durationFlag(flags, `${prefix}-delay`) ?? old.delayNs,
    failureAction: action,
    monitorNs: durationFlag(flags, `${prefix}-monitor`) ?? old.monitorNs,
    maxFailureRatio: Number(flags.get(`${prefix}-max-failure-ratio`, String(old.maxFailureRatio))),
    order,
  };
}
