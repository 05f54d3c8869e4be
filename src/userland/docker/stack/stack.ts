/** docker stack ls, ps, services, rm (cli/command/stack, the swarm orchestrator). */
import { type Coroutine, sleep } from "../../../host/process.ts";
import {
  type FileObject,
  isTerminal,
  type ServiceObject,
  type TaskObject,
} from "../../../swarm/api/objects.ts";
import { quoted } from "../../../swarm/go-template/quote.ts";
import type { ControlApi, FileKind } from "../../../swarm/manager/control-api.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, daemonError, failed, ok } from "../command.ts";
import { NAMESPACE_LABEL } from "../inspect/task-spec-json.ts";
import { removeNetwork } from "../network/network.ts";
import { serviceTable } from "../service/list.ts";
import { type Column, listing, naturalCompare } from "../table.ts";
import { tasksOf, taskTable } from "../task-table.ts";
import { networksOf } from "./networks.ts";

/** Rejects a name that consists only of spaces and quotes (cli/command/stack/common.go). */
export function checkStackName(name: string): void {
  if (/^[\s"']*$/.test(name)) throw new UsageError(`invalid stack name: ${quoted(name)}`, 1);
}

/** Returns the services of a stack, sorted by name. */
export function* servicesOf(control: ControlApi, stack: string): Coroutine<ServiceObject[]> {
  return (yield* control.listServices())
    .filter(({ spec }) => spec.labels.get(NAMESPACE_LABEL) === stack)
    .sort((a, b) => naturalCompare(a.spec.name, b.spec.name));
}

export function* removeService(
  { id, spec }: ServiceObject,
  { dockerd, tool }: DockerContext,
): Coroutine<void> {
  tool.print(`Removing service ${spec.name}\n`);
  yield* dockerd.control().removeService(id);
}

/** Returns the secrets of a stack, followed by its configs. */
function* filesOf(
  control: ControlApi,
  stack: string,
): Coroutine<(FileObject & { readonly kind: FileKind })[]> {
  const found: (FileObject & { readonly kind: FileKind })[] = [];
  for (const kind of ["secret", "config"] as const)
    for (const file of yield* control.listFiles(kind))
      if (file.labels.get(NAMESPACE_LABEL) === stack) found.push({ ...file, kind });
  return found;
}

export const stackRm: DockerCommand = {
  usage: "[OPTIONS] STACK [STACK...]",
  short: "Delete stacks with their services, networks, secrets and configs",
  flags: ["orchestrator=", "+detach,d"],
  *run(flags, context): Coroutine<ToolOutput> {
    const control = context.dockerd.control();
    const { tool } = context;
    flags.args.forEach(checkStackName);
    const errors: string[] = [];
    for (const stack of flags.args) {
      const services = yield* servicesOf(control, stack);
      const networks = networksOf(stack, yield* control.listNetworks(), context);
      const files = yield* filesOf(control, stack);
      if (services.length + networks.length + files.length === 0)
        tool.printError?.(`Nothing found in stack: ${stack}\n`);
      for (const service of services) yield* removeService(service, context);
      for (const { kind, id, name } of files) {
        tool.print(`Removing ${kind} ${name}\n`);
        yield* control.removeFile(kind, id);
      }
      for (const { id, name } of networks) {
        tool.print(`Removing network ${name}\n`);
        try {
          const local = context.dockerd.controller.findNetwork(id);
          yield* local === null ? control.removeNetwork(id) : removeNetwork(local, context);
        } catch (error) {
          tool.printError?.(`Failed to remove network ${id}: ${daemonError(error)}`);
          errors.push(`${context.dockerd.fabric.profile.texts.stackLeft}: ${stack}`);
        }
      }
      if (flags.has("detach") && !flags.on("detach")) yield* waitForTasks(services, control);
    }
    return errors.length === 0 ? ok("") : failed(errors.join("\n"));
  },
};

const POLL_NS = 200_000_000;

/** Waits until all tasks of these services have terminated. */
function* waitForTasks(services: readonly ServiceObject[], control: ControlApi): Coroutine<void> {
  const ids = new Set(services.map(({ id }) => id));
  const isActive = ({ serviceId, status }: TaskObject): boolean =>
    ids.has(serviceId) && !isTerminal(status.state);
  while ((yield* control.listTasks()).some(isActive)) yield* sleep(POLL_NS);
}

interface StackRow {
  readonly name: string;
  readonly services: number;
}

const STACK_COLUMNS: readonly Column<StackRow>[] = [
  { field: "Name", heading: "NAME", cell: ({ name }) => name },
  { field: "Services", heading: "SERVICES", cell: ({ services }) => String(services) },
];
/** Clients with Kubernetes support also show the orchestrator. */
const OLDER_COLUMNS: readonly Column<StackRow>[] = [
  ...STACK_COLUMNS,
  { field: "Orchestrator", heading: "ORCHESTRATOR", cell: () => "Swarm" },
  { field: "Namespace", heading: "NAMESPACE", cell: () => "" },
];

export const stackLs: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Show the stacks of the swarm",
  flags: ["format=", "orchestrator="],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    const counts = new Map<string, number>();
    for (const { spec } of yield* dockerd.control().listServices()) {
      const stack = spec.labels.get(NAMESPACE_LABEL);
      if (stack !== undefined) counts.set(stack, (counts.get(stack) ?? 0) + 1);
    }
    const rows = [...counts]
      .map(([name, services]) => ({ name, services }))
      .sort((a, b) => naturalCompare(a.name, b.name));
    const { isNewer } = dockerd.fabric.profile.texts;
    const shown = ["Name", "Services", ...(isNewer ? [] : ["Orchestrator"])];
    const columns = isNewer ? STACK_COLUMNS : OLDER_COLUMNS;
    return ok(listing({ columns, shown, struct: "formatter.stackContext" }, rows, flags));
  },
};

export const stackPs: DockerCommand = {
  usage: "[OPTIONS] STACK",
  short: "Show the tasks of a stack",
  flags: ["filter,f=", "format=", "no-resolve", "no-trunc", "quiet,q", "orchestrator="],
  *run(flags, context): Coroutine<ToolOutput> {
    const [stack] = flags.args;
    checkStackName(stack);
    const control = context.dockerd.control();
    const services = yield* servicesOf(control, stack);
    const tasks = yield* tasksOf(
      control,
      services.map(({ id }) => id),
    );
    if (tasks.length === 0) return failed(`nothing found in stack: ${stack}`);
    return ok(yield* taskTable(tasks, flags, context));
  },
};

export const stackServices: DockerCommand = {
  usage: "[OPTIONS] STACK",
  short: "Show the services of a stack",
  flags: ["filter,f=", "format=", "quiet,q", "orchestrator="],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    const control = dockerd.control();
    const [stack] = flags.args;
    checkStackName(stack);
    const services = yield* servicesOf(control, stack);
    if (services.length === 0) return ok("", `Nothing found in stack: ${stack}\n`);
    return ok(serviceTable(services, flags, yield* control.listTasks()));
  },
};
