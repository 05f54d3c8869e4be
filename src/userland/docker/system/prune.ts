/** docker container prune, volume prune, image prune and system prune (cli/command/system/prune.go). */

import type { Coroutine } from "../../../host/process.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import type { Volume } from "../../../swarm/dockerd/container/volumes.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, ok } from "../command.ts";
import { pruneNetworks } from "../network/network.ts";
import { pruneFilter } from "../opts/filters.ts";
import type { Flags } from "../opts/flags.ts";
import { Prompter } from "../prompt.ts";
import { linksOf } from "./volume.ts";

/** Always zero, because images have no contents and volumes no size in a lab. */
const RECLAIMED = "Total reclaimed space: 0B\n";

const section = (what: string, names: readonly string[]): string =>
  names.length === 0 ? "" : `Deleted ${what}:\n${names.join("\n")}\n\n`;

function pruneContainers({ dockerd }: DockerContext, matches: (one: Container) => boolean): string[] {
  const unused = dockerd.containers.filter((one) => one.state !== "running" && matches(one));
  for (const container of unused) dockerd.removeContainer(container);
  return unused.map(({ id }) => id);
}

function pruneVolumes({ dockerd }: DockerContext, matches: (one: Volume) => boolean): string[] {
  const unused = dockerd.volumes.list().filter((one) => linksOf(dockerd, one.name) === 0 && matches(one));
  for (const volume of unused) dockerd.volumes.remove(volume, dockerd.containers);
  return unused.map(({ name }) => name);
}

/** Asks for confirmation unless `--force` is set, and reports whether to proceed. */
function* confirmPrune(flags: Flags, { tool }: DockerContext, warning: string): Coroutine<boolean> {
  return flags.on("force") || (yield* new Prompter(tool).confirm(`WARNING! This will remove${warning}`));
}

const containerFilter = (flags: Flags, { now }: DockerContext): ((one: Container) => boolean) =>
  pruneFilter(flags, now, ({ options, createdNs }) => ({ labels: options.labels, createdNs }));
const volumeFilter = (flags: Flags, { now }: DockerContext): ((one: Volume) => boolean) =>
  pruneFilter(flags, now, ({ labels, createdNs }) => ({ labels: labels ?? new Map(), createdNs }));

export const containerPrune: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Delete containers that are not running",
  flags: ["force,f", "filter="],
  *run(flags, context): Coroutine<ToolOutput> {
    if (!(yield* confirmPrune(flags, context, " all stopped containers.\n"))) return ok("");
    return ok(section("Containers", pruneContainers(context, containerFilter(flags, context))) + RECLAIMED);
  },
};

export const volumePrune: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Delete volumes that no container uses",
  flags: ["force,f", "+all,a", "filter="],
  *run(flags, context): Coroutine<ToolOutput> {
    const which = flags.on("all") ? "all" : context.dockerd.fabric.profile.texts.pruned.volumes;
    const what = ` ${which} local volumes not used by at least one container.\n`;
    if (!(yield* confirmPrune(flags, context, what))) return ok("");
    return ok(section("Volumes", pruneVolumes(context, volumeFilter(flags, context))) + RECLAIMED);
  },
};

export const imagePrune: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Delete dangling images (a lab has none)",
  flags: ["force,f", "all,a", "filter="],
  *run(flags, context): Coroutine<ToolOutput> {
    return ok((yield* confirmPrune(flags, context, " all dangling images.\n")) ? RECLAIMED : "");
  },
};

export const systemPrune: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Delete stopped containers and unused networks",
  flags: ["force,f", "all,a", "volumes", "filter="],
  *run(flags, context): Coroutine<ToolOutput> {
    const volumes = flags.on("volumes");
    const { volumesOfSystem, cache } = context.dockerd.fabric.profile.texts.pruned;
    const what =
      ":\n  - all stopped containers\n  - all networks not used by at least one container\n" +
      `${volumes ? `  - ${volumesOfSystem} volumes not used by at least one container\n` : ""}  - all ${flags.on("all") ? "images without at least one container associated to them" : "dangling images"}\n` +
      `  - ${flags.on("all") ? "all" : cache} build cache\n\n`;
    if (!(yield* confirmPrune(flags, context, what))) return ok("");
    const containers = section("Containers", pruneContainers(context, containerFilter(flags, context)));
    const networks = section("Networks", yield* pruneNetworks(flags, context));
    return ok(
      containers +
        networks +
        (volumes ? section("Volumes", pruneVolumes(context, volumeFilter(flags, context))) : "") +
        RECLAIMED,
    );
  },
};
