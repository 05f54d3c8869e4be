/** Tells whether a swarm is still carrying out the last commands of a lab file. */

import { SEC } from "../../engine/sim/sim.ts";
import { mayRun, stateRank, type TaskObject } from "../../swarm/api/objects.ts";
import { keepsFailing } from "../../swarm/dockerd/container/health.ts";
import { TASK_LABEL } from "../../swarm/dockerd/container/task-container.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { groupBy } from "../../util/group-by.ts";
import type { Lab } from "../lab.ts";
import { dockerdsOf, managersOf } from "./map-state.ts";

/** A node that has booted needs this long to rejoin its swarm and to replace its tasks. */
const REJOIN_NS = 15 * SEC;

/** A task that no node accepts, that keeps failing its check, or that replaces one which failed, may never start. Only a leader can start one. */
export function hasStartingTask(lab: Lab, sinceNs: number): boolean {
  const failing = dockerdsOf(lab)
    .flatMap(({ containers }) => containers)
    .filter((container) => keepsFailing(container, sinceNs))
    .map(({ options }) => options.labels.get(TASK_LABEL));
  const slotOf = ({ serviceId, slot, nodeId }: TaskObject): string => `${serviceId} ${slot || nodeId}`;
  return managersOf(lab).some(({ leading, replica }) => {
    if (leading === null) return false;
    const tasks = [...replica.tasks.values()];
    const hasFailed = ({ id, status }: TaskObject): boolean =>
      /failed|rejected/.test(status.state) || failing.includes(id);
    const failed = new Set(tasks.filter(hasFailed).map(slotOf));
    return tasks.some((task) => {
      const { state, err } = task.status;
      return (
        mayRun(task.desired) && stateRank(state) < stateRank("running") && !err && !failed.has(slotOf(task))
      );
    });
  });
}

/** Reports whether a node has just booted, or a node that the leader reaches still runs a task that it should stop. */
export function isChanging(lab: Lab): boolean {
  const leaders = managersOf(lab).filter(({ leading }) => leading !== null);
  return dockerdsOf(lab).some(({ machine, containers }) => {
    if (!machine.isOn || machine.isFrozen) return false;
    const { upSinceNs } = machine.kernel;
    if (upSinceNs > 0 && lab.sim.now < upSinceNs + REJOIN_NS) return true;
    const leader = leaders.find(({ replica }) =>
      [...replica.nodes.values()].some(
        ({ hostname, state }) => hostname === machine.name && state === "ready",
      ),
    );
    return containers.some(({ state, options }) => {
      const id = options.labels.get(TASK_LABEL);
      if (leader === undefined || id === undefined || state !== "running") return false;
      const task = leader.replica.tasks.get(id);
      return task === undefined || !mayRun(task.desired);
    });
  });
}

/** Reports whether two running nodes of one network have different records of its endpoints. */
export function isGossiping(lab: Lab): boolean {
  const views = [...lab.machines.values()].flatMap((machine) => {
    const db = machine.isOn && !machine.isFrozen ? dockerdOf(machine)?.membership?.db : undefined;
    return db?.joinedNetworks.map((id) => ({ id, records: db.records.fingerprint(id) })) ?? [];
  });
  return groupBy(views, ({ id }) => id).some((all) => all.some(({ records }) => records !== all[0].records));
}
