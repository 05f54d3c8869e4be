/** Applies the flags of `docker service update` to a service spec (cli/command/service/update.go). */

import { withTag } from "../../../host/images/images.ts";
import type { PortConfig, ServiceSpec, TaskSpec } from "../../../swarm/api/objects.ts";
import { UsageError } from "../../../util/errors.ts";
import { durationFlag } from "../opts/flag-values.ts";
import type { Flags } from "../opts/flags.ts";
import { parsePort } from "../opts/port-option.ts";
import { shellWords } from "../opts/shell-words.ts";
import { changedMode } from "./mode.ts";
import { attachedNetworks, networkFields, type ResolvedNetwork } from "./networks.ts";
import { restartOf, updateOf } from "./policies.ts";
import { updatedPairs } from "./settings.ts";
import { endpointModeOf, extrasOf, type ResolvedInputs } from "./spec.ts";

const portText = ({ publishedPort, targetPort, protocol, mode }: PortConfig): string =>
  `${publishedPort}:${targetPort}/${protocol}/${mode}`;

/** An update sorts ports by their string form. */
const byPortText = (a: PortConfig, b: PortConfig): number => (portText(a) < portText(b) ? -1 : 1);

/** Returns the updated spec. If the task spec is unchanged, no task is replaced. */
export function updatedSpec(flags: Flags, old: ServiceSpec, resolved: ResolvedChanges): ServiceSpec {
  const removedPorts = flags.list("publish-rm").flatMap((text) => parsePort(text));
  const kept = old.ports.filter(
    (port) =>
      !removedPorts.some(
        (gone) =>
          gone.targetPort === port.targetPort && gone.protocol === port.protocol && gone.mode === port.mode,
      ),
  );
  const present = new Set(old.ports.map(portText));
  const added = flags
    .list("publish-add")
    .flatMap((text) => parsePort(text))
    .filter((port) => !present.has(portText(port)));
  const changed = flags.has("publish-rm") || flags.has("publish-add");
  const ports = changed ? [...kept, ...added].sort(byPortText) : old.ports;
  return {
    ...old,
    labels: updatedPairs(flags, "label", old.labels),
    ...changedMode(flags, old),
    endpointMode: endpointModeOf(flags, old.endpointMode),
    ports,
    task: updatedTask(flags, old.task, resolved),
    update: updateOf(flags, "update", old.update),
    rollback: updateOf(flags, "rollback", old.rollback),
  };
}

function changedConstraints(old: readonly string[], flags: Flags): readonly string[] {
  if (!flags.has("constraint-add") && !flags.has("constraint-rm")) return old;
  const removed = flags.list("constraint-rm");
  return [...old, ...flags.list("constraint-add")].filter((entry) => !removed.includes(entry)).sort();
}

const envName = (entry: string): string => entry.split("=")[0];

function changedEnv(old: readonly string[], added: readonly string[], flags: Flags): string[] {
  const removed = flags.list("env-rm");
  const kept = old.filter((entry) => !removed.includes(envName(entry)));
  if (added.length === 0) return kept;
  // The client uses a Go map, so the last value of a name wins and the order is unspecified.
  const all = [...kept, ...added];
  return all.filter((entry, i) => all.findLastIndex((one) => envName(one) === envName(entry)) === i);
}

/** Resolved inputs of an update, including the networks to add and remove. */
export interface ResolvedChanges extends Pick<ResolvedInputs, "secrets" | "configs" | "env" | "baseDir"> {
  readonly added: readonly ResolvedNetwork[];
  readonly removed: readonly ResolvedNetwork[];
}

function updatedTask(flags: Flags, old: TaskSpec, resolved: ResolvedChanges): TaskSpec {
  const gone = new Set(resolved.removed.map(({ id }) => id));
  const kept = attachedNetworks(old).filter(({ id }) => !gone.has(id));
  const duplicate = resolved.added.find(({ id }) => kept.some((one) => one.id === id));
  if (duplicate !== undefined)
    throw new UsageError(`service is already attached to network ${duplicate.name}`, 1);
  const networks = [...kept, ...resolved.added];
  const preference = (text: string): string => text.replace(/^spread=/, "");
  const removed = flags.list("placement-pref-rm").map(preference);
  return {
    image: flags.has("image") ? withTag(flags.get("image")) : old.image,
    command: flags.has("entrypoint") ? shellWords(flags.get("entrypoint")) : old.command,
    args: flags.has("args") ? shellWords(flags.get("args")) : old.args,
    env: changedEnv(old.env, resolved.env, flags),
    hostname: flags.get("hostname", old.hostname),
    constraints: changedConstraints(old.constraints, flags),
    preferences: [
      ...old.preferences.filter((one) => !removed.includes(one)),
      ...flags.list("placement-pref-add").map(preference),
    ],
    maxReplicasPerNode: Number(flags.get("replicas-max-per-node", String(old.maxReplicasPerNode))),
    ...networkFields(networks),
    ...extrasOf(flags, resolved, old),
    containerLabels: updatedPairs(flags, "container-label", old.containerLabels),
    stopGraceNs: durationFlag(flags, "stop-grace-period") ?? old.stopGraceNs,
    restart: restartOf(flags, old.restart),
    forceUpdate: old.forceUpdate + (flags.on("force") ? 1 : 0),
  };
}
