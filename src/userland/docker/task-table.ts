/** The task table of `docker service ps`, `node ps` and `stack ps` (cli/command/task). */

import { withTag } from "../../host/images/images.ts";
import { type Coroutine, sleep } from "../../host/process.ts";
import { TASK_STATES, type TaskObject, taskContainerName } from "../../swarm/api/objects.ts";
import { DockerError } from "../../swarm/errors/docker-error.ts";
import type { ControlApi } from "../../swarm/manager/control-api.ts";
import { capitalise, type DockerContext } from "./command.ts";
import { portStatus } from "./inspect/task-json.ts";
import { enumFilter, filterOf, hasLabel } from "./opts/filters.ts";
import type { Flags } from "./opts/flags.ts";
import { type Column, ellipsis, listing, naturalCompare } from "./table.ts";
import { humanDuration } from "./time.ts";

const MAX_ERROR = 30;
/** Startup time of the real client, during which the managers create the first tasks of a new service. */
const START_NS = 30_000_000;
const DEFAULT_COLUMNS = ["ID", "Name", "Image", "Node", "DesiredState", "CurrentState", "Error", "Ports"];
const RAW =
  "id: {{.ID}}\nname: {{.Name}}\nimage: {{.Image}}\nnode: {{.Node}}\ndesired_state: {{.DesiredState}}\n" +
  "current_state: {{.CurrentState}}\nerror: {{.Error}}\nports: {{.Ports}}\n";

interface TaskRow {
  readonly task: TaskObject;
  readonly name: string;
  readonly node: string;
}

/** Returns the tasks of the given services, after a short wait if one has none yet. */
export function* tasksOf(
  control: ControlApi,
  serviceIds: readonly string[],
): Coroutine<readonly TaskObject[]> {
  const all = yield* control.listTasks();
  const isNew = serviceIds.some((id) => !all.some(({ serviceId }) => serviceId === id));
  if (isNew) yield* sleep(START_NS);
  return (isNew ? yield* control.listTasks() : all).filter(({ serviceId }) => serviceIds.includes(serviceId));
}

/** Renders the task table. `noTrunc` shows full IDs and errors. */
export function* taskTable(
  tasks: readonly TaskObject[],
  flags: Flags,
  context: DockerContext,
  noTrunc = flags.on("no-trunc"),
): Coroutine<string> {
  const all = yield* context.dockerd.control().listNodes();
  const nodes = new Map(all.map((node) => [node.id, node.hostname]));
  const plain = flags.on("no-resolve");
  // The client cannot resolve the name of a removed service.
  const mayBeGone = tasks.some(({ desired }) => desired === "remove");
  const services = mayBeGone ? yield* context.dockerd.control().listServices() : null;
  const isNamed = (serviceId: string): boolean =>
    !plain && (services?.some(({ id }) => id === serviceId) ?? true);
  const nameOf = ({ serviceId, serviceName, slot, nodeId }: TaskObject): string =>
    `${isNamed(serviceId) ? serviceName : serviceId}.${slot > 0 ? slot : nodeId}`;
  const hostname = ({ nodeId }: TaskObject): string => nodes.get(nodeId) ?? nodeId;
  const own = context.dockerd.membership?.nodeId ?? "";
  const isNode = (value: string, id: string): boolean =>
    value === "self" ? id === own : nodes.get(id) === value || id.startsWith(value);
  for (const text of flags.list("filter")) {
    const node = /^node=(.*)/.exec(text)?.[1];
    if (node !== undefined && !all.some(({ id }) => isNode(node, id)))
      throw new DockerError(`node ${node} not found`);
  }
  const filter = filterOf<TaskObject>(
    flags,
    {
      "desired-state": ({ desired }, value) =>
        desired === value || (value === "running" && desired === "ready"),
      name: (task, value) => taskContainerName(task).startsWith(value),
      node: ({ nodeId }, value) => isNode(value, nodeId),
      id: ({ id }, value) => id.startsWith(value),
      service: ({ serviceName, serviceId }, value) => serviceName === value || serviceId === value,
      label: ({ spec }, value) => hasLabel(spec.containerLabels, value),
      runtime: (_, value) => value === "container",
    },
    { "desired-state": enumFilter("desired-state", TASK_STATES) },
  );
  const chosen = tasks
    .filter(filter)
    .sort(
      (a, b) => naturalCompare(nameOf(a), nameOf(b)) || b.createdNs - a.createdNs || (a.id < b.id ? -1 : 1),
    );
  // Older tasks are indented only in table formats. A task that is listed twice uses the last name assigned
  // to it.
  const table = flags.get("format") === "" || flags.get("format").startsWith("table");
  const rows = chosen.map((task, i): TaskRow => {
    const isRepeated = chosen[i + 1]?.id === task.id;
    const older = table && (isRepeated || (i > 0 && nameOf(chosen[i - 1]) === nameOf(task)));
    return {
      task,
      name: `${older ? " \\_ " : ""}${nameOf(task)}`,
      node: plain ? task.nodeId : hostname(task),
    };
  });
  const shape = { columns: columns(noTrunc, context.now), shown: DEFAULT_COLUMNS, raw: RAW };
  return listing({ ...shape, struct: "task.taskContext" }, rows, flags);
}

function columns(noTrunc: boolean, now: number): Column<TaskRow>[] {
  return [
    { field: "ID", heading: "ID", cell: ({ task }) => (noTrunc ? task.id : task.id.slice(0, 12)) },
    { field: "Name", heading: "NAME", cell: ({ name }) => name },
    { field: "Image", heading: "IMAGE", cell: ({ task }) => withTag(task.spec.image) },
    { field: "Node", heading: "NODE", cell: ({ node }) => node },
    { field: "DesiredState", heading: "DESIRED STATE", cell: ({ task }) => capitalise(task.desired) },
    {
      field: "CurrentState",
      heading: "CURRENT STATE",
      cell: ({ task }) =>
        `${capitalise(task.status.state)} ${humanDuration(now - task.status.atNs).toLowerCase()} ago`,
    },
    {
      field: "Error",
      heading: "ERROR",
      cell: ({ task }) => {
        if (task.status.err === "") return "";
        return `"${noTrunc ? task.status.err : ellipsis(task.status.err, MAX_ERROR)}"`;
      },
    },
    {
      field: "Ports",
      heading: "PORTS",
      cell: ({ task }) =>
        portStatus(task)
          .map((port) => `*:${port.publishedPort}->${port.targetPort}/${port.protocol}`)
          .join(","),
    },
  ];
}
