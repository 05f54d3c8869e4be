/** Builds the spec of a new service from its flags (cli/command/service/opts.go). */

import { withTag } from "../../../host/images/images.ts";
import type { FileReference } from "../../../swarm/api/container-settings.ts";
import {
  DEFAULT_RESTART,
  DEFAULT_STOP_GRACE_NS,
  DEFAULT_UPDATE,
  type Mount,
  type ServiceSpec,
  type TaskSpec,
} from "../../../swarm/api/objects.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { UsageError } from "../../../util/errors.ts";
import { labelMap } from "../command.ts";
import { durationFlag } from "../opts/flag-values.ts";
import type { Flags } from "../opts/flags.ts";
import { parseMount, withAbsoluteSource } from "../opts/mount-option.ts";
import { parsePort } from "../opts/port-option.ts";
import { shellWords } from "../opts/shell-words.ts";
import { modeOf } from "./mode.ts";
import { networkFields, type ResolvedNetwork } from "./networks.ts";
import { restartOf, updateOf } from "./policies.ts";
import { resourcesOf } from "./resources.ts";
import { logDriverOf, settingsOf } from "./settings.ts";

/** Inputs that must be resolved before the spec can be built. */
export interface ResolvedInputs {
  readonly networks: readonly ResolvedNetwork[];
  readonly secrets: readonly FileReference[];
  readonly configs: readonly FileReference[];
  /** Variables from `--env-file` and `--env`. */
  readonly env: readonly string[];
  /** Base directory for relative mount sources; see `mountBaseDir`. */
  readonly baseDir: string | null;
}

export function endpointModeOf(flags: Flags, fallback: "vip" | "dnsrr"): "vip" | "dnsrr" {
  const mode = flags.get("endpoint-mode", fallback);
  if (mode !== "vip" && mode !== "dnsrr")
    throw new DockerError(`invalid resolution mode: ${JSON.stringify(mode)}`);
  return mode;
}

/**
 * Returns the mounts. An added mount replaces one with the same target, and an update sorts by source
 * (updateMounts).
 */
function mountsOf(flags: Flags, baseDir: string | null, old: TaskSpec | undefined): readonly Mount[] {
  const option = old === undefined ? "mount" : "mount-add";
  const added = flags
    .list(option)
    .map((text) => withAbsoluteSource(parseMount(text, flags.command.path, option), baseDir));
  if (old === undefined) return added;
  if (new Set(added.map(({ target }) => target)).size < added.length)
    throw new UsageError("duplicate mount target");
  const removed = flags.list("mount-rm");
  const kept = (old.mounts ?? []).filter((one) => added.every(({ target }) => target !== one.target));
  const sortKey = ({ source, target }: Mount): string => `${source}\0${target}`;
  return [...added, ...kept]
    .filter(({ target }) => !removed.includes(target))
    .sort((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1));
}

/**
 * Returns the optional fields of a task spec. Empty fields are omitted so that equivalent specs compare
 * equal.
 */
export function extrasOf(
  flags: Flags,
  { secrets, configs, baseDir }: Pick<ResolvedInputs, "secrets" | "configs" | "baseDir">,
  old?: TaskSpec,
): Pick<TaskSpec, "mounts" | "limits" | "reservations" | "settings" | "logDriver" | "secrets" | "configs"> {
  const mounts = mountsOf(flags, baseDir, old);
  const settings = settingsOf(flags, old?.settings);
  const logDriver = logDriverOf(flags, old?.logDriver);
  return {
    ...(mounts.length === 0 ? {} : { mounts }),
    ...resourcesOf(flags, old),
    ...(settings === undefined ? {} : { settings }),
    ...(secrets.length === 0 ? {} : { secrets }),
    ...(configs.length === 0 ? {} : { configs }),
    ...(logDriver === undefined ? {} : { logDriver }),
  };
}

/** Keeps only the last value of each variable. */
const lastValues = (env: readonly string[]): string[] =>
  env.filter((entry, i) => {
    const [name] = entry.split("=", 1);
    const isLater = (other: string): boolean => other.split("=", 1)[0] === name && other !== entry;
    return entry === name || !env.slice(i + 1).some(isLater);
  });

/** Returns the spec for `docker service create`. `name` is used if `--name` is absent. */
export function createSpec(flags: Flags, name: string, resolved: ResolvedInputs): ServiceSpec {
  const [image, ...args] = flags.args;
  const mode = modeOf(flags);
  const task: TaskSpec = {
    image: withTag(image),
    command: shellWords(flags.get("entrypoint")),
    args,
    env: lastValues(resolved.env),
    hostname: flags.get("hostname"),
    constraints: flags.list("constraint"),
    preferences: flags.list("placement-pref").map((text) => text.replace(/^spread=/, "")),
    maxReplicasPerNode: Number(flags.get("replicas-max-per-node", "0")),
    ...networkFields(resolved.networks),
    ...extrasOf(flags, resolved),
    containerLabels: labelMap(flags.list("container-label")),
    stopGraceNs: durationFlag(flags, "stop-grace-period") ?? DEFAULT_STOP_GRACE_NS,
    restart: restartOf(flags, DEFAULT_RESTART),
    forceUpdate: 0,
  };
  return {
    name: flags.get("name", name),
    labels: labelMap(flags.list("label")),
    ...mode,
    task,
    endpointMode: endpointModeOf(flags, "vip"),
    ports: flags.list("publish").flatMap((text) => parsePort(text)),
    update: updateOf(flags, "update", DEFAULT_UPDATE),
    rollback: updateOf(flags, "rollback", DEFAULT_UPDATE),
  };
}
