/**
 * The orchestrator for jobs (swarmkit manager/orchestrator/jobs). Their tasks run to completion, either a
 * fixed number or one per node. Updating the service runs the job again.
 */
import { isTerminal, type JobStatus, type ServiceObject, type TaskObject } from "../../api/objects.ts";
import { fitsConstraints } from "../scheduler/constraint.ts";
import { hasGivenUp, nodeKeepsTasks, restartIfNeeded } from "./restart.ts";
import { isLive, newTask, type OrchestratorContext, setDesired } from "./tasks.ts";

/** Creates the current iteration's missing tasks and removes the leftovers of earlier iterations. */
export function reconcileJob(context: OrchestratorContext, service: ServiceObject, status: JobStatus): void {
  const { store } = context;
  const isGlobal = service.spec.replicas === null;
  const currentTasks = (): TaskObject[] =>
    store.tasksOf(service.id).filter((task) => task.jobIteration === status.iteration);
  for (const task of store.tasksOf(service.id))
    if (task.jobIteration !== status.iteration && (isGlobal || !isTerminal(task.status.state)))
      setDesired(store, task, "remove");
  for (const task of currentTasks()) restartIfNeeded(context, service, task);
  if (isGlobal) fillNodes(context, service, currentTasks());
  else fillSlots(context, service, currentTasks());
}

function fillNodes(context: OrchestratorContext, service: ServiceObject, tasks: readonly TaskObject[]): void {
  for (const node of context.store.nodes.values()) {
    const own = tasks.filter(({ nodeId }) => nodeId === node.id);
    const live = own.filter(isLive);
    if (!nodeKeepsTasks(node)) {
      for (const task of live)
        if (!isTerminal(task.status.state)) setDesired(context.store, task, "shutdown");
    } else if (
      live.length === 0 &&
      node.state === "ready" &&
      node.availability === "active" &&
      fitsConstraints(service.spec.task, node) &&
      !hasGivenUp(context, service, own)
    )
      newTask(context, service, 0, node.id, "complete");
  }
}

/** Creates tasks for a replicated job. Each required completion has its own slot, numbered from 0. */
function fillSlots(context: OrchestratorContext, service: ServiceObject, tasks: readonly TaskObject[]): void {
  const slots = Map.groupBy(tasks, ({ slot }) => slot);
  let complete = 0;
  let active = 0;
  for (const [slot, list] of slots) {
    if (list.some(({ status }) => status.state === "complete")) complete++;
    else if (list.some(isLive) || hasGivenUp(context, service, list)) active++;
    else slots.delete(slot);
  }
  const { replicas, job } = service.spec;
  let missing = Math.min(replicas! - complete, job!.maxConcurrent) - active;
  for (let slot = 0; missing > 0; slot++) {
    if (slots.has(slot)) continue;
    newTask(context, service, slot, "", "complete");
    missing--;
  }
}

/** Starts a new iteration if the service is a job. */
export function startNextIteration(service: ServiceObject, nowNs: number): void {
  const { jobStatus } = service;
  if (jobStatus !== undefined) service.jobStatus = { iteration: jobStatus.iteration + 1, startedNs: nowNs };
}
