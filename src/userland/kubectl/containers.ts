/** `kubectl exec` and `kubectl logs`. */

import type { Coroutine } from "../../host/process.ts";
import { isWorkload } from "../../kube/cluster.ts";
import { podsOf } from "../../kube/control/workloads.ts";
import type { PodContainer } from "../../kube/node/container.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { ToolOutput } from "../command/tool.ts";
import { type Invocation, targetsOf } from "./arguments.ts";
import { podUserland } from "./userland.ts";

/** Returns the container that `POD` or `TYPE/NAME` and the flag `-c` select. A ready pod is preferred. */
export function containerOf(invocation: Invocation, [target]: readonly string[]): PodContainer {
  const { line, cluster, errors } = invocation;
  if (target === undefined) throw new UsageError("error: name a pod, or a workload such as deploy/web");
  const [object] = targetsOf(invocation, [target.includes("/") ? target : `pod/${target}`]).objects;
  if (object === undefined) throw new UsageError(errors.join("\n"));
  if (object.kind === "Service")
    throw new NotModelledError(`kubectl ${line.words[0]} in a Service; name a pod`);
  const pods = isWorkload(object)
    ? podsOf(object, cluster.pods)
    : cluster.pods.filter((pod) => pod.object === object);
  const pod = pods.find(({ isReady, isTerminating }) => isReady && !isTerminating) ?? pods.at(0);
  if (pod === undefined) throw new UsageError(`error: ${target} has no pods`);
  const name = line.value("container") ?? pod.spec.containers[0].name;
  const node = cluster.nodeOf(pod.nodeName);
  if (node === undefined) throw new UsageError(`error: the pod ${pod.name} is Pending`);
  if (!node.machine.isOn || node.machine.isFrozen)
    throw new UsageError(`error: the node ${node.name} is down`);
  const container = node.sandboxes.get(pod)?.find(({ spec }) => spec.name === name);
  if (container === undefined) throw new UsageError(`error: the pod ${pod.name} has no container ${name}`);
  return container;
}

export function runIn(
  { line, cluster, context }: Invocation,
  container: PodContainer,
  argv: readonly string[],
): Coroutine<ToolOutput> {
  if (!container.isRunning)
    throw new UsageError(`error: the container ${container.spec.name} is not running (${container.state})`);
  cluster.lastExec = { pod: container.host.pod, timeNs: cluster.sim.now };
  return context.exec(argv, container.host.pod.ns!, podUserland(container), { noStdin: !line.isOn("stdin") });
}

export function* exec(invocation: Invocation, words: readonly string[]): Coroutine<ToolOutput> {
  const { command } = invocation.line;
  if (command.length === 0)
    throw new UsageError("error: put the command after two dashes: kubectl exec POD -- COMMAND");
  const output = yield* runIn(invocation, containerOf(invocation, words), command);
  return output.status === 0
    ? output
    : { ...output, stderr: `${output.stderr}command terminated with exit code ${output.status}\n` };
}

export function logs(invocation: Invocation, words: readonly string[]): string {
  const { line } = invocation;
  if (line.value("filename") !== undefined || words.length > 1)
    throw new NotModelledError("this form of kubectl logs; use POD [-c CONTAINER] [--tail N]");
  const { lines } = containerOf(invocation, words).log;
  return lines
    .slice(Math.max(0, lines.length - (line.count("tail") ?? Infinity)))
    .map(({ text }) => text)
    .join("");
}
