/**
 * docker service logs (cli/command/service/logs.go; swarmkit's log broker): prints the output of a service's
 * containers on all nodes, each line prefixed with its task name.
 */

import { WaitQueue } from "../../../engine/sim/wait-queue.ts";
import { withTag } from "../../../host/images/images.ts";
import { type Coroutine, waitFor } from "../../../host/process.ts";
import { type NodeObject, type TaskObject, taskContainerName } from "../../../swarm/api/objects.ts";
import { TASK_LABEL, taskCommandLine, taskLabels } from "../../../swarm/dockerd/container/task-container.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import type { LogMessage, LogRequest } from "../../../swarm/manager/api.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, failed, ok } from "../command.ts";
import { detailsText, logDetails } from "../container/log-details.ts";
import { LOG_FLAGS, logSelection, unmodelledLogNotice } from "../container/logs.ts";
import { STREAM_EOF } from "../disconnect.ts";
import { findService } from "../inspect/service-json.ts";
import { findTask } from "../inspect/task-json.ts";
import type { Flags } from "../opts/flags.ts";
import { rfc3339Fixed } from "../time.ts";

const SHORT_ID = 12;

const digits = (n: number): number => String(n).length;

/** Returns a line prefix such as `web.1.abcdefghijkl@node    | `, padded to the same width for every slot. */
function linePrefix(task: TaskObject, maxLength: number, flags: Flags, nodes: readonly NodeObject[]): string {
  if (flags.on("raw")) return detailsOf(task, flags);
  const plain = flags.on("no-resolve");
  const node = nodes.find(({ id }) => id === task.nodeId);
  const id = flags.on("no-trunc") ? task.id : task.id.slice(0, SHORT_ID);
  const name = `${plain ? task.serviceId : task.serviceName}.${task.slot}${flags.on("no-task-ids") ? "" : `.${id}`}`;
  const padding = " ".repeat(Math.max(0, maxLength - digits(task.slot)));
  return `${name}@${plain ? task.nodeId : (node?.hostname ?? task.nodeId)}${padding}    | ${detailsOf(task, flags)}`;
}

/**
 * Returns the `--details` attributes. With `--raw` there is no prefix, so they include the node, service and
 * task IDs (service/logs.go parseContext).
 */
function detailsOf(task: TaskObject, flags: Flags): string {
  if (!flags.on("details")) return "";
  const { env, logDriver, image } = task.spec;
  const id = task.status.containerId;
  const container = { logDriver, env, id, name: taskContainerName(task), image, labels: taskLabels(task) };
  const details = new Map(logDetails(container));
  for (const [key, value] of [
    ["com.docker.swarm.node.id", task.nodeId],
    ["com.docker.swarm.service.id", task.serviceId],
    [TASK_LABEL, task.id],
  ])
    if (flags.on("raw")) details.set(key, value);
    else details.delete(key);
  return `${detailsText(details, flags.on("raw"))} `;
}

export const serviceLogs: DockerCommand = {
  usage: "[OPTIONS] SERVICE|TASK",
  short: "Print the output of a service's tasks, or of one task",
  flags: ["details", ...LOG_FLAGS, "no-resolve", "no-task-ids", "no-trunc", "raw"],
  onDisconnect: () => STREAM_EOF,
  *run(flags, context): Coroutine<ToolOutput> {
    const control = context.dockerd.control();
    const [name] = flags.args;
    const service = yield* findService(name, context);
    const task = service === null ? findTask(name, yield* control.listTasks()) : null;
    if (service === null && task === null) return failed(`no such task or service: ${name}`);
    if (/^-\d+$/.test(flags.get("tail"))) throw new DockerError("negative tail values not supported");
    if (!/^(?:all|\d*)$/.test(flags.get("tail")))
      throw new DockerError('tail value must be a positive integer or "all"');
    const spec = service?.spec.task ?? task!.spec;
    if (spec.settings?.tty === true && !flags.on("raw"))
      return failed("tty service logs only supported with --raw");
    const { sinceNs, tail } = logSelection(flags, context.now);
    const request: LogRequest = {
      selector: {
        serviceIds: service === null ? [] : [service.id],
        taskIds: task === null ? [] : [task.id],
      },
      options: {
        follow: flags.on("follow"),
        tail: Number.isFinite(tail) ? tail : -1,
        sinceNs: Math.max(0, sinceNs),
      },
    };
    const image = context.dockerd.findImage(spec.image);
    if (image !== null)
      context.tool.printError?.(
        unmodelledLogNotice({ spec: image, cmdline: taskCommandLine(spec), image: withTag(spec.image) }),
      );
    const error = yield* read(request, flags, context, digits(task?.slot ?? service!.spec.replicas ?? 0));
    return error === "" ? ok("") : failed(`error from daemon in stream: Error grabbing logs: ${error}\n\n`);
  },
};

/**
 * Prints log messages: as they arrive with `--follow`, or else sorted by time at the end. Returns the
 * stream's error message, or "".
 */
function* read(
  request: LogRequest,
  flags: Flags,
  context: DockerContext,
  slotWidth: number,
): Coroutine<string> {
  /** Line prefixes by task ID. They are fetched from a manager when a message is from an unknown task. */
  const prefixes = new Map<string, string>();
  const updated = new WaitQueue();
  let waiting: LogMessage[] = [];
  let error: string | null = null;
  const end = (): string | null => error;
  const call = context.dockerd.swarm.readLogs(request, (reply) => {
    if ("end" in reply) error = reply.end?.message ?? "";
    else waiting.push(...(reply.message as { readonly messages: readonly LogMessage[] }).messages);
    updated.wake();
  });
  try {
    for (;;) {
      if (end() === null && (waiting.length === 0 || !request.options.follow)) yield* waitFor(updated);
      if (end() === null && !request.options.follow) continue;
      const messages = waiting;
      waiting = [];
      if (messages.some(({ taskId }) => !prefixes.has(taskId))) {
        const control = context.dockerd.control();
        const nodes = yield* control.listNodes();
        for (const task of yield* control.listTasks())
          prefixes.set(task.id, linePrefix(task, slotWidth, flags, nodes));
      }
      printLines(messages, flags, context, prefixes);
      if (end() !== null && waiting.length === 0) return end()!;
    }
  } finally {
    call.cancel();
  }
}

function printLines(
  messages: readonly LogMessage[],
  flags: Flags,
  { tool }: DockerContext,
  prefixes: ReadonlyMap<string, string>,
): void {
  for (const { taskId, atNs, stream, data } of [...messages].sort((a, b) => a.atNs - b.atNs)) {
    const stamp = flags.on("timestamps") ? `${rfc3339Fixed(atNs)} ` : "";
    const text = `${stamp}${prefixes.get(taskId) ?? ""}${data}`;
    if (stream === "stdout" || tool.printError === undefined) tool.print(text);
    else tool.printError(text);
  }
}
