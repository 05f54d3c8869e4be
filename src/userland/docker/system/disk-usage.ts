/**
 * docker system df (cli/command/system/df.go, cli/command/formatter/disk_usage.go). It counts objects only,
 * because images and volumes have no size in a lab.
 */

import type { Container } from "../../../swarm/dockerd/container/container.ts";
import type { Volume } from "../../../swarm/dockerd/container/volumes.ts";
import type { Dockerd } from "../../../swarm/dockerd/dockerd.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { distinct } from "../../../util/group-by.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, ok } from "../command.ts";
import { containerColumns } from "../container/list.ts";
import { renderRow } from "../go-template.ts";
import { type Column, recordsOf, renderTable, rowSource, type TableShape } from "../table.ts";
import { type ImageRow, imageColumns, imageRows } from "./image.ts";
import { linksOf, VOLUME_COLUMNS } from "./volume.ts";

interface Usage {
  readonly type: string;
  readonly total: number;
  readonly active: number;
  readonly size: string;
}

const COLUMNS: readonly Column<Usage>[] = [
  { field: "Type", heading: "TYPE", cell: ({ type }) => type },
  { field: "TotalCount", heading: "TOTAL", cell: ({ total }) => String(total) },
  { field: "Active", heading: "ACTIVE", cell: ({ active }) => String(active) },
  { field: "Size", heading: "SIZE", cell: ({ size }) => size },
  { field: "Reclaimable", heading: "RECLAIMABLE", cell: ({ size }) => size },
];
const RAW =
  "type: {{.Type}}\ntotal: {{.TotalCount}}\nactive: {{.Active}}\nsize: {{.Size}}\nreclaimable: {{.Reclaimable}}\n";

/** Counts the containers created from an image. */
const usersOf = ({ containers }: Dockerd, id: string): number =>
  containers.filter(({ options }) => options.spec.id === id).length;

function summary(dockerd: Dockerd): readonly Usage[] {
  const { containers } = dockerd;
  const images = [...new Set(imageRows(dockerd).map(({ id }) => id))];
  const volumes = dockerd.volumes.list();
  return [
    {
      type: "Images",
      total: images.length,
      active: images.filter((id) => usersOf(dockerd, id) > 0).length,
      size: "N/A",
    },
    {
      type: "Containers",
      total: containers.length,
      active: containers.filter(({ state }) => state === "running").length,
      size: "N/A",
    },
    {
      type: "Local Volumes",
      total: volumes.length,
      active: volumes.filter(({ name }) => linksOf(dockerd, name) > 0).length,
      size: "N/A",
    },
    { type: "Build Cache", total: 0, active: 0, size: "0B" },
  ];
}

/** Returns `columns` with the cell function of one field replaced. */
const withCell = <T>(columns: readonly Column<T>[], field: string, cell: (row: T) => string): Column<T>[] =>
  columns.map((column) => (column.field === field ? { ...column, cell } : column));

/** The build cache table, which is always empty. */
const BUILD_CACHE: TableShape<never> = {
  columns: ["CACHE ID", "CACHE TYPE", "SIZE", "CREATED", "LAST USED", "USAGE", "SHARED"].map((heading) => ({
    field: heading,
    heading,
    cell: () => "",
  })),
  shown: ["CACHE ID", "CACHE TYPE", "SIZE", "CREATED", "LAST USED", "USAGE", "SHARED"],
};

/** Formats the output of `-v`, which lists each image, container and volume. */
function details(format: string, { dockerd, now }: DockerContext): string {
  const isTable = format === "" || format === "table";
  const images: TableShape<ImageRow> = {
    columns: withCell(imageColumns(!isTable), "Containers", ({ id }) => String(usersOf(dockerd, id))),
    shown: ["Repository", "Tag", "ID", "CreatedSince", "Size", "SharedSize", "UniqueSize", "Containers"],
  };
  const containers: TableShape<Container> = {
    columns: containerColumns(!isTable, now, dockerd.fabric.profile.texts),
    shown: ["ID", "Image", "Command", "LocalVolumes", "Size", "RunningFor", "Status", "Names"],
  };
  const volumes: TableShape<Volume> = {
    columns: withCell(VOLUME_COLUMNS, "Links", ({ name }) => String(linksOf(dockerd, name))),
    shown: ["Name", "Links", "Size"],
  };
  const [imagesHere, volumesHere] = [distinct(imageRows(dockerd), ({ id }) => id), dockerd.volumes.list()];
  if (isTable)
    return (
      `Images space usage:\n\n${renderTable(images, imagesHere, "", false)}\n` +
      `Containers space usage:\n\n${renderTable(containers, dockerd.containers, "", false)}\n` +
      `Local Volumes space usage:\n\n${renderTable(volumes, volumesHere, "", false)}\n` +
      `Build cache usage: 0B\n\n${renderTable(BUILD_CACHE, [], "", false)}`
    );
  if (format === "raw") throw new NotModelledError("docker system df -v --format raw");
  return renderRow(rowSource(format), {
    Images: recordsOf(images, imagesHere),
    Containers: recordsOf(containers, dockerd.containers),
    Volumes: recordsOf(volumes, volumesHere),
    BuildCache: [],
  });
}

export const diskUsage: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Count images, containers and volumes",
  flags: ["format=", "verbose,v"],
  run(flags, context): ToolOutput {
    const format = flags.get("format");
    if (flags.on("verbose")) return ok(details(format, context));
    const shown = COLUMNS.map(({ field }) => field);
    return ok(renderTable({ columns: COLUMNS, shown, raw: RAW }, summary(context.dockerd), format, false));
  },
};
