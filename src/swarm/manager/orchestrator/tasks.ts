/** Task creation and shutdown, shared by the orchestrators (swarmkit manager/orchestrator/task.go). */
import type { Prng } from "../../../util/prng.ts";
import {
  isTerminal,
  isWanted,
  NO_STATUS,
  type NodeObject,
  type ServiceObject,
  stateRank,
  type TaskObject,
  type TaskState,
} from "../../api/objects.ts";
import { newId } from "../../random/ids.ts";
import type { PinBook } from "../../random/pins.ts";
import { fitsConstraints } from "../scheduler/constraint.ts";
import type { Store } from "../store.ts";

/** Returns the initial fields of a task, before allocation and before any status report. */
export function unallocated(
  createdNs: number,
): Pick<TaskObject, "status" | "networks" | "ports" | "vips" | "allocated"> {
  const status = { ...NO_STATUS, message: "created", atNs: createdNs };
  return { status, networks: [], ports: [], vips: [], allocated: false };
}

/** The state shared by the orchestrators. */
export interface OrchestratorContext {
  readonly store: Store;
  readonly prng: Prng;
  /** PRNG for the slot order of rolling updates. */
  readonly updates: Prng;
  readonly pins: PinBook;
  /** Runs `fn` after a delay, unless the leader's term has ended. */
  later(delayNs: number, fn: () => void): void;
}

/** Creates a task for a service. `nodeId` is empty unless the service is global. */
export function newTask(
  context: OrchestratorContext,
  service: ServiceObject,
  slot: number,
  nodeId: string,
  desired: TaskState,
): TaskObject {
  const meta = context.store.newMeta();
  const task: TaskObject = {
    ...meta,
    id: taskId(context, service, slot),
    serviceId: service.id,
    serviceName: service.spec.name,
    ...(service.spec.labels.size === 0 ? {} : { serviceLabels: service.spec.labels }),
    slot,
    nodeId,
    spec: service.spec.task,
    specVersion: service.specVersion,
    specPorts: service.spec.ports,
    specMode: service.spec.endpointMode,
    desired,
    ...unallocated(meta.createdNs),
    attachment: null,
    ...(service.jobStatus === undefined ? {} : { jobIteration: service.jobStatus.iteration }),
  };
  context.store.tasks.set(task.id, task);
  context.store.changed();
  return task;
}

/** Returns the task ID pinned in the lab file, or a random one. */
function taskId({ pins, prng, store }: OrchestratorContext, service: ServiceObject, slot: number): string {
  const pinned = pins.nextTask(service, slot)?.id;
  const random = newId(prng);
  const id = pinned === undefined || store.tasks.has(pinned) ? random : pinned;
  pins.taskCreated(service, slot, id);
  return id;
}

/** Advances a task's desired state, which never moves backwards. */
export function setDesired(store: Store, task: TaskObject, desired: TaskState): void {
  if (stateRank(task.desired) >= stateRank(desired)) return;
  task.desired = desired;
  store.touch(task);
}

/** Marks a node's unfinished tasks as orphaned, because their final status will never be reported. */
export function orphanTasks(store: Store, nodeId: string, message = ""): void {
  for (const task of store.tasksOn(nodeId)) {
    if (isTerminal(task.status.state)) continue;
    Object.assign(task.status, { state: "orphaned", atNs: store.now, message });
    store.touch(task);
  }
}

/** Reports whether the orchestrator still wants the task. */
export function isLive(task: TaskObject): boolean {
  return isWanted(task.desired);
}

/**
 * Reports whether a task has the service's current spec, or differs only in a placement that its node
 * satisfies (the inverse of IsTaskDirty).
 */
export function isCurrent(task: TaskObject, service: ServiceObject, node: NodeObject | undefined): boolean {
  const { spec } = service;
  const { constraints, preferences, maxReplicasPerNode } = spec.task;
  const placed = { ...task.spec, constraints, preferences, maxReplicasPerNode };
  return (
    task.specVersion === service.specVersion ||
    (!sameSpec(placed, task.spec) &&
      sameSpec(placed, spec.task) &&
      node !== undefined &&
      fitsConstraints(spec.task, node)) ||
    (sameSpec(task.spec, spec.task) &&
      sameSpec(task.specPorts, spec.ports) &&
      task.specMode === spec.endpointMode)
  );
}

/** Reports whether two parts of a spec are deeply equal. */
export function sameSpec(a: unknown, b: unknown): boolean {
  return a === b || JSON.stringify(a, mapsAsLists) === JSON.stringify(b, mapsAsLists);
}

function mapsAsLists(_key: string, value: unknown): unknown {
  return value instanceof Map ? [...value] : value;
}
