/** docker service ls and ps (cli/command/service, cli/command/task). */
import type { Coroutine } from "../../../host/process.ts";
import type { PortConfig, ServiceObject, TaskObject, TaskState } from "../../../swarm/api/objects.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, failed, ok } from "../command.ts";
import { filterOf, hasLabel } from "../opts/filters.ts";
import type { Flags } from "../opts/flags.ts";
import { type Column, listing, naturalCompare } from "../table.ts";
import { tasksOf, taskTable } from "../task-table.ts";
import { modeName } from "./mode.ts";

interface ServiceRow {
  readonly service: ServiceObject;
  readonly running: number;
  readonly desired: number;
  /** Number of completed tasks of a job. */
  readonly complete: number;
}

const COLUMNS: readonly Column<ServiceRow>[] = [
  { field: "ID", heading: "ID", cell: ({ service }) => service.id.slice(0, 12) },
  { field: "Name", heading: "NAME", cell: ({ service }) => service.spec.name },
  {
    field: "Mode",
    heading: "MODE",
    cell: ({ service }) => modeName(service.spec).replace("-", " "),
  },
  {
    field: "Replicas",
    heading: "REPLICAS",
    cell: ({ service, running, desired: wanted, complete }) => {
      const { job, replicas, task } = service.spec;
      if (job !== undefined)
        return `${running}/${wanted} (${complete}/${replicas ?? wanted + complete} completed)`;
      const max = task.maxReplicasPerNode;
      return `${running}/${wanted}${max > 0 ? ` (max ${max} per node)` : ""}`;
    },
  },
  { field: "Image", heading: "IMAGE", cell: ({ service }) => service.spec.task.image },
  { field: "Ports", heading: "PORTS", cell: ({ service }) => portsCell(service.ports) },
];
const DEFAULT_COLUMNS = ["ID", "Name", "Mode", "Replicas", "Image", "Ports"];

const RAW =
  "id: {{.ID}}\nname: {{.Name}}\nmode: {{.Mode}}\nreplicas: {{.Replicas}}\nimage: {{.Image}}\nports: {{.Ports}}\n";

/** Formats ports as `*:8080->80/tcp`, collapsing consecutive ports into ranges. */
function portsCell(ports: readonly PortConfig[]): string {
  const sorted = ports
    .filter((port) => port.mode === "ingress")
    .sort((a, b) =>
      a.protocol < b.protocol ? -1 : a.protocol > b.protocol ? 1 : a.publishedPort - b.publishedPort,
    );
  const groups: { first: PortConfig; last: PortConfig }[] = [];
  for (const port of sorted) {
    const group = groups.at(-1);
    const follows =
      group !== undefined &&
      group.last.protocol === port.protocol &&
      group.last.publishedPort + 1 === port.publishedPort &&
      // Several published ports with one target also form a range, unless the targets already form one.
      (group.last.targetPort + 1 === port.targetPort ||
        (group.last.targetPort === port.targetPort && group.first.targetPort === port.targetPort));
    if (follows) group.last = port;
    else groups.push({ first: port, last: port });
  }
  const range = (a: number, b: number): string => (a === b ? String(a) : `${a}-${b}`);
  return groups
    .map(
      ({ first, last }) =>
        `*:${range(first.publishedPort, last.publishedPort)}->${range(first.targetPort, last.targetPort)}/${first.protocol}`,
    )
    .join(", ");
}

/**
 * Counts every running task, including those due to shut down and those on nodes that are down
 * (controlapi/service.go ListServiceStatuses).
 */
function serviceRow(service: ServiceObject, tasks: readonly TaskObject[]): ServiceRow {
  const { replicas, job } = service.spec;
  const own = tasks.filter(
    (task) => task.serviceId === service.id && task.jobIteration === service.jobStatus?.iteration,
  );
  const count = (state: TaskState): number => own.filter(({ status }) => status.state === state).length;
  const due = own.filter(
    ({ desired, status }) => desired === "running" || (desired === "complete" && status.state !== "complete"),
  );
  const wanted = job !== undefined && replicas !== null ? job.maxConcurrent : (replicas ?? due.length);
  const complete = job === undefined ? 0 : count("complete");
  return { service, running: count("running"), desired: wanted, complete };
}

export const serviceLs: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Show the services of the swarm",
  flags: ["filter,f=", "format=", "quiet,q"],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    const control = dockerd.control();
    return ok(serviceTable(yield* control.listServices(), flags, yield* control.listTasks()));
  },
};

/** Renders the table of the services that match the filters. */
export function serviceTable(
  services: readonly ServiceObject[],
  flags: Flags,
  tasks: readonly TaskObject[],
): string {
  const filter = filterOf<ServiceObject>(flags, {
    name: ({ spec }, value) => spec.name.startsWith(value),
    id: ({ id }, value) => id.startsWith(value),
    label: ({ spec }, value) => hasLabel(spec.labels, value),
    mode: ({ spec }, value) => modeName(spec) === value,
    runtime: (_, value) => value === "container",
  });
  const shown = services.filter(filter).sort((a, b) => naturalCompare(a.spec.name, b.spec.name));
  const rows = shown.map((service) => serviceRow(service, tasks));
  const shape = { columns: COLUMNS, shown: DEFAULT_COLUMNS, raw: RAW, struct: "service.serviceContext" };
  return listing(shape, rows, flags);
}

export const servicePs: DockerCommand = {
  usage: "[OPTIONS] SERVICE [SERVICE...]",
  short: "Show the tasks of services",
  flags: ["filter,f=", "format=", "no-resolve", "no-trunc", "quiet,q"],
  *run(flags, context): Coroutine<ToolOutput> {
    const control = context.dockerd.control();
    const services = yield* control.listServices();
    const ids: string[] = [];
    const missing: string[] = [];
    for (const name of flags.args) {
      const exact = services.filter(({ id, spec }) => id === name || spec.name === name);
      const found = exact.length > 0 ? exact : services.filter(({ id }) => id.startsWith(name));
      if (found.length > 1) return failed(`multiple services found with provided prefix: ${name}`);
      if (found.length === 0) missing.push(`no such service: ${name}`);
      ids.push(...found.map(({ id }) => id));
    }
    if (ids.length === 0) return failed(missing.join("\n"));
    const tasks = yield* tasksOf(control, ids);
    const text = yield* taskTable(tasks, flags, context, flags.on("no-trunc") || flags.on("quiet"));
    return missing.length === 0 ? ok(text) : failed(missing.join("\n"), 1, text);
  },
};
