/** Finds the tasks whose data is on their node's disk. Swarm places a new task without regard to that. */

import {
  isWanted,
  type Mount,
  type NodeObject,
  type ServiceObject,
  type TaskObject,
} from "../../swarm/api/objects.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { fitsConstraints } from "../../swarm/manager/scheduler/constraint.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Step } from "../fix/remedy.ts";
import { allOf, command, concatenated, outputOf, pipeline, type Word } from "../fix/shell-line.ts";
import { runUpdate, type SwarmState } from "./state.ts";

/** Paths that every node has, and that hold no data of a task. */
const HOST_STATE = /^\/((var\/)?run|proc|sys|dev|etc\/(localtime|timezone))(\/|$)/;
/** From this version on, the image of PostgreSQL declares the parent of its data directory. */
const POSTGRES_PARENT_SINCE = 18;

/** The tasks of one service on one node. */
export interface DataPlace {
  readonly hostname: string;
  readonly tasks: number;
  /** The names of their volumes, and the paths of their bind mounts. */
  readonly sources: readonly string[];
  /** Their slots, if each slot has a volume of its own. */
  readonly slots: readonly number[];
}

/** An anonymous volume ends with its task, wherever the next one runs. A task fails on a node that lacks a path to read. */
export function isLocal({ type, source, readOnly, options }: Mount): boolean {
  if (type === "bind") return !readOnly && !HOST_STATE.test(source);
  const driver = options?.driver;
  const isRemote =
    (driver?.name || "local") !== "local" || /nfs|cifs/.test(driver?.options.get("type") ?? "");
  return type === "volume" && source !== "" && !isRemote;
}

/** Reports whether a service's tasks can move away from their data. Those of a global service cannot. */
export const hasLocalData = ({ spec }: ServiceObject): boolean =>
  (spec.task.mounts ?? []).some(isLocal) && spec.replicas !== null && spec.job === undefined;

function pathInRelease(image: string, declared: string): string {
  const isOld = Number(/:(\d+)[^/]*$/.exec(image.split("@")[0])?.[1]) < POSTGRES_PARENT_SINCE;
  return isOld ? declared : declared.replace(/(?<=postgresql)\/data$/, "");
}

/** Returns the paths at which the task's image gets an anonymous volume. */
export function imageVolumes(swarm: SwarmState, { image, mounts = [] }: TaskObject["spec"]): string[] {
  const declared = dockerdOf(swarm.lab.machine(swarm.manager))!.findImage(image)?.volume;
  if (declared === undefined) return [];
  const path = pathInRelease(image, declared);
  return mounts.some(({ target }) => `${target}/`.startsWith(`${path}/`)) ? [] : [path];
}

/** Reports whether a restart loses data of a service, because each new task gets a new anonymous volume. */
export const hasFleetingData = (swarm: SwarmState, { spec: { task } }: ServiceObject): boolean =>
  imageVolumes(swarm, task).length > 0 ||
  (task.mounts ?? []).some(({ type, source }) => type === "volume" && source === "");

export const isSingleTask = (places: readonly DataPlace[]): boolean =>
  places.length === 1 && places[0].tasks === 1;

/** Returns the command that prints the node of each task. The real scheduler may have chosen others than the lab's. */
export const taskNodes = ({ spec }: ServiceObject): string =>
  command("docker", "service", "ps", "-f", "desired-state=running", "--format", "{{.Node}}", spec.name);

export function dataPlaces({ replica }: SwarmState, service: ServiceObject): DataPlace[] {
  if (!hasLocalData(service)) return [];
  const { id, spec } = service;
  const sources = spec.task.mounts!.filter(isLocal).map(({ source }) => source);
  const isPerSlot = sources.some((source) => source.includes(".Task.Slot"));
  const tasks = [...replica.tasks.values()].filter(
    ({ serviceId, desired, nodeId }) => serviceId === id && isWanted(desired) && replica.nodes.has(nodeId),
  );
  return groupBy(tasks, ({ nodeId }) => nodeId).map((group) => ({
    hostname: replica.nodes.get(group[0].nodeId)!.hostname,
    tasks: group.length,
    sources,
    slots: isPerSlot ? group.map(({ slot }) => slot).sort((a, b) => a - b) : [],
  }));
}

/** Reports whether a constraint concerns a node's hostname or ID. */
export const namesNode = (constraint: string): boolean => /^\s*node\.(hostname|id)\b/i.test(constraint);

/** A node that is about to join. */
export type Newcomer = Pick<NodeObject, "hostname" | "role">;

/** Returns the hostnames of the nodes without the service's data that may get its tasks. A node that joins has no labels at first. */
function strangers(swarm: SwarmState, service: ServiceObject, newcomers: readonly Newcomer[]): string[] {
  const places = dataPlaces(swarm, service);
  const nodes = [...swarm.replica.nodes.values()].filter(({ hostname }) => hostname !== "");
  const joining = [...nodes, ...newcomers].map((one) => ({ ...nodes[0], id: "", ...one, labels: new Map() }));
  const fitting = [...nodes, ...joining].filter((node) => fitsConstraints(service.spec.task, node));
  return [...new Set(fitting.map(({ hostname }) => hostname))].filter(
    (name) => !places.some(({ hostname }) => hostname === name),
  );
}

/** Reports whether a new task of a service can only start where its data is. */
export function isPinned(swarm: SwarmState, service: ServiceObject): boolean {
  const places = dataPlaces(swarm, service);
  const { maxReplicasPerNode } = service.spec.task;
  const isFull = places.every(({ tasks, slots }) => tasks === maxReplicasPerNode && slots.length === 0);
  return (
    places.length === 0 || (strangers(swarm, service, []).length === 0 && (places.length === 1 || isFull))
  );
}

/** Reports whether {@link pinSteps} keeps the data on each node in use, and each slot with its own. */
export function canBeHeld(swarm: SwarmState, service: ServiceObject): boolean {
  const places = dataPlaces(swarm, service);
  if (places.length <= 1) return true;
  const counts = places.map(({ tasks }) => tasks);
  const needsAll = counts.reduce((a, b) => a + b) > Math.max(...counts) * (places.length - 1);
  const { update, task } = service.spec;
  const isLimited = update.order === "stop-first" || task.maxReplicasPerNode === Math.max(...counts);
  return needsAll && isLimited && places[0].slots.length === 0;
}

/**
 * Returns the step that holds a service's tasks on the nodes with their data, if it needs one. It restarts no task.
 * Constraints must all hold, so several nodes are named by excluding the others.
 */
export function pinSteps(
  swarm: SwarmState,
  service: ServiceObject,
  newcomers: readonly Newcomer[] = [],
): Step[] {
  const places = dataPlaces(swarm, service);
  if (places.length === 0) return [];
  const { name, task, update } = service.spec;
  const others = strangers(swarm, service, newcomers);
  const home = isSingleTask(places) ? outputOf(taskNodes(service)) : places[0].hostname;
  const constraints: Word[] =
    places.length === 1 && others.length > 0
      ? [concatenated("node.hostname==", home)]
      : others.map((hostname) => `node.hostname!=${hostname}`);
  const most = Math.max(...places.map(({ tasks }) => tasks));
  // An update that starts the new task first needs room for both.
  const needsLimit = places.length > 1 && task.maxReplicasPerNode !== most && update.order === "stop-first";
  const options = [
    ...constraints.flatMap((one) => ["--constraint-add", one]),
    ...(needsLimit ? ["--replicas-max-per-node", most] : []),
  ];
  if (options.length === 0) return [];
  const tests = allOf(
    ...constraints.map((one) => hasConstraint(name, typeof one === "string" ? one : "node.hostname==")),
    ...(needsLimit ? [placementTest(name, "MaxReplicas", "-qx", most)] : []),
  );
  // The manager cannot answer while it joins again, or after a reboot until later steps have restored its paths.
  const present = `{ ${tests} || ! ${command("docker", "service", "inspect", name)}; } >/dev/null 2>&1`;
  const [pin] = runUpdate(swarm, name, "-d", ...options);
  return [{ ...pin, present, restsOn: [], needsScript: true }];
}

const placementTest = (service: string, field: string, ...pattern: Word[]): string =>
  pipeline(
    command("docker", "service", "inspect", "-f", `{{.Spec.TaskTemplate.Placement.${field}}}`, service),
    command("grep", ...pattern),
  );

/** Returns the line that tests whether a constraint of a service contains a text. */
export const hasConstraint = (service: string, text: string): string =>
  placementTest(service, "Constraints", "-qF", text);
