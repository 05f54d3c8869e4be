/** Finds what keeps a swarm from replacing its lost tasks. */
import { mayRun, type ServiceObject, type TaskObject } from "../../swarm/api/objects.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import type { Manager } from "../../swarm/manager/manager.ts";
import type { Replica } from "../../swarm/manager/replica.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Lab } from "../lab.ts";

export const NO_MANAGER = "no manager is running, so the swarm has no quorum and replaces no task";

/** Returns a clause about the running managers of one swarm, none of which leads. */
export function quorumObstacle(running: readonly Manager[]): string {
  const members = running[0].group.members.size;
  const majority = Math.floor(members / 2) + 1;
  const state =
    running.length < majority
      ? `has no quorum (managers running: ${running.length} of ${members}, needed: ${majority})`
      : `has no leader (a quorum is ${majority} of ${members} managers that reach each other)`;
  return `the swarm ${state}, so it replaces no task`;
}

function waitingObstacle({ serviceName, spec, nodeId, status }: TaskObject): string {
  if (nodeId !== "" || status.err === "")
    return `a new task of ${serviceName} is not running yet (state: ${status.state})`;
  const constraints = status.err.includes("constraints")
    ? `; it requires ${spec.constraints.join(", ")}`
    : "";
  return `a task of ${serviceName} cannot be scheduled: ${status.err}${constraints}`;
}

function serviceObstacles({ id, spec, updateStatus }: ServiceObject, replica: Replica): string[] {
  if (spec.job !== undefined) return [];
  if (spec.replicas === 0) return [`${spec.name} is scaled to 0 replicas`];
  const all = [...replica.tasks.values()].filter(({ serviceId }) => serviceId === id);
  const tasks = all.filter(({ desired }) => mayRun(desired));
  const isServed = tasks.some(({ status }) => status.state === "running");
  // A service that never ran was not what the failure took away.
  const hasRun = all.some(({ nodeId }) => nodeId !== "");
  const obstacles = isServed || !hasRun ? [] : tasks.map(waitingObstacle);
  if (updateStatus?.state === "paused")
    obstacles.push(`the update of ${spec.name} is paused after a failure`);
  if (tasks.length > 0) return obstacles;
  const { condition, maxAttempts } = spec.task.restart;
  const policy = [
    ...(condition === "any" ? [] : [`, and its restart condition is \`${condition}\``]),
    ...(maxAttempts === 0 ? [] : [`, and its restart attempts are limited to ${maxAttempts}`]),
  ];
  return [...obstacles, `${spec.name} has no task on an available node${policy.join("")}`];
}

function leaderObstacles(lab: Lab, { replica, daemon }: Manager): string[] {
  const obstacles = [...replica.services.values()].flatMap((service) => serviceObstacles(service, replica));
  const cutOff = [...replica.nodes.values()]
    .filter(({ state, hostname }) => state === "down" && lab.machines.get(hostname)?.isOn)
    .map(({ hostname }) => hostname);
  if (cutOff.length > 0)
    obstacles.push(
      `the leader ${daemon.machine.name} gets no heartbeat from ${cutOff.join(", ")}, so it starts no task there`,
    );
  return obstacles;
}

export function swarmObstacles(lab: Lab): string[] {
  const nodes = [...lab.machines.values()]
    .filter(({ isOn, isFrozen }) => isOn && !isFrozen)
    .flatMap((machine) => dockerdOf(machine)?.swarm.node ?? []);
  const managers = nodes.flatMap(({ manager }) => (manager?.hasJoinedRaft ? manager : []));
  if (nodes.length > 0 && managers.length === 0) return [NO_MANAGER];
  return groupBy(managers, ({ replica }) => replica.cluster?.id ?? "").flatMap((running) => {
    const leader = running.find(({ leading }) => leading !== null);
    return leader === undefined ? quorumObstacle(running) : leaderObstacles(lab, leader);
  });
}
