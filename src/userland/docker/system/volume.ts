/** docker volume create, ls, inspect, rm (cli/command/volume). */

import type { Coroutine } from "../../../host/process.ts";
import type { Volume } from "../../../swarm/dockerd/container/volumes.ts";
import type { Dockerd } from "../../../swarm/dockerd/dockerd.ts";
import { NoSuchObjectError } from "../../../swarm/errors/docker-error.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, forEachName, labelMap, mapJson, ok } from "../command.ts";
import { inspectOutput } from "../inspect/output.ts";
import {
  booleanFilter,
  type FilterTable,
  filterOf,
  hasLabel,
  isOn,
  matchesPattern,
} from "../opts/filters.ts";
import { type Column, labelsColumn, renderTable, type TableShape } from "../table.ts";
import { rfc3339 } from "../time.ts";

const mountpointOf = (name: string): string => `/var/lib/docker/volumes/${name}/_data`;

/** Flags for cluster (CSI) volumes, which are not modelled. */
const CLUSTER_VOLUME_FLAGS = [
  ...["availability", "group", "limit-bytes", "required-bytes", "scope", "secret", "sharing"],
  ...["topology-preferred", "topology-required", "type"],
].map((name) => `+${name}=!`);

export const volumeCreate: DockerCommand = {
  usage: "[OPTIONS] [VOLUME]",
  short: "Add a local volume",
  flags: ["driver,d=", "label=", "opt,o=", "name=", ...CLUSTER_VOLUME_FLAGS],
  run(flags, { dockerd }): ToolOutput {
    const [argument = flags.get("name")] = flags.args;
    if (flags.has("name") && flags.args.length > 0)
      throw new UsageError(
        "conflicting options: either specify --name or provide positional arg, not both",
        1,
      );
    const driver = flags.get("driver", "local");
    if (driver !== "local" || flags.has("opt"))
      throw new NotModelledError("volume drivers other than local, and driver options");
    return ok(`${dockerd.volumes.create(argument, labelMap(flags.list("label")), new Map()).name}\n`);
  },
};

export const VOLUME_COLUMNS: readonly Column<Volume>[] = [
  { field: "Driver", heading: "DRIVER", cell: () => "local" },
  { field: "Name", heading: "VOLUME NAME", cell: ({ name }) => name },
  { field: "Scope", heading: "SCOPE", cell: () => "local" },
  { field: "Mountpoint", heading: "MOUNTPOINT", cell: ({ name }) => mountpointOf(name) },
  labelsColumn(({ labels }) => labels),
  { field: "Links", heading: "LINKS", cell: () => "N/A" },
  { field: "Size", heading: "SIZE", cell: () => "N/A" },
];

/** Returns the number of containers that mount a volume. */
export const linksOf = ({ containers }: Dockerd, name: string): number =>
  containers.filter(({ options }) => options.mounts.some(({ source }) => source === name)).length;

const SHAPE: TableShape<Volume> = {
  columns: VOLUME_COLUMNS,
  shown: ["Driver", "Name"],
  raw: "name: {{.Name}}\ndriver: {{.Driver}}\n",
  struct: "formatter.volumeContext",
  labelsOf: ({ labels }) => labels ?? new Map(),
};

export const volumeLs: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Show the volumes on this machine",
  flags: ["filter,f=", "format=", "quiet,q", "+cluster!"],
  run(flags, { dockerd }): ToolOutput {
    const matchers: FilterTable<Volume> = {
      name: ({ name }, value) => matchesPattern(name, value),
      driver: (_, value) => value === "local",
      label: ({ labels }, value) => hasLabel(labels ?? new Map(), value),
      dangling: ({ name }, value) => (linksOf(dockerd, name) === 0) === isOn(value),
    };
    const filter = filterOf(flags, matchers, { dangling: booleanFilter("dangling", true) });
    const rows = dockerd.volumes.list().filter(filter);
    if (flags.on("quiet") && flags.get("format") === "")
      return ok(rows.map(({ name }) => `${name}\n`).join(""));
    return ok(renderTable(SHAPE, rows, flags.get("format"), false));
  },
};

/** Returns the JSON of `docker volume inspect`. */
export function volumeJson({ name, createdNs, labels, options }: Volume) {
  return {
    CreatedAt: rfc3339(createdNs).replace(/\.\d+/, ""),
    Driver: "local",
    Labels: labels === null ? null : mapJson(labels),
    Mountpoint: mountpointOf(name),
    Name: name,
    Options: options === null ? null : mapJson(options),
    Scope: "local",
  };
}

export const volumeInspect: DockerCommand = {
  usage: "[OPTIONS] VOLUME [VOLUME...]",
  short: "Print the settings of volumes",
  flags: ["format,f="],
  run(flags, context): ToolOutput {
    const { dockerd } = context;
    const type = dockerd.fabric.profile.texts.isNewer ? "volume.Volume" : "types.Volume";
    const missing = flags.args.filter((name) => dockerd.volumes.find(name) === null);
    const found = flags.args.flatMap((name) => dockerd.volumes.find(name) ?? []);
    return inspectOutput(
      found.map((volume) => ({ json: volumeJson(volume), type })),
      missing.map((name) => `Error: No such volume: ${name}`),
      flags,
      context,
      { hasJson: false },
    );
  },
};

export const volumeRm: DockerCommand = {
  usage: "[OPTIONS] VOLUME [VOLUME...]",
  short: "Delete volumes",
  flags: ["force,f"],
  run(flags, { dockerd }): Coroutine<ToolOutput> {
    return forEachName(flags.args, (name) => {
      const volume = dockerd.volumes.find(name);
      if (volume !== null) dockerd.volumes.remove(volume, dockerd.containers);
      else if (!flags.on("force")) throw new NoSuchObjectError("volume", name);
      return name;
    });
  },
};
