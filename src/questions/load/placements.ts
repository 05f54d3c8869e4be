/** Tells how the placement of tasks relates to the nodes that fail. */

import type { Lab } from "../../lab/lab.ts";

/**
 * Call it before a load. The result reports whether one of the `services` has since gained a task, or whether the
 * orchestrator holds back a replacement. With fewer lost nodes, such a task could start on a broken one.
 */
export function watchPlacements({ orchestrators }: Lab, services: readonly string[]): () => boolean {
  const taskIds = (): string[] => orchestrators.collect((one) => one.taskIdsOf?.(services));
  const before = new Set(taskIds());
  return () =>
    taskIds().some((id) => !before.has(id)) || orchestrators.all.some((one) => one.delaysReplacements?.());
}

/** Returns the services whose running tasks are all on these machines. */
export const confinedServices = ({ orchestrators }: Lab, machines: readonly string[]): string[] =>
  orchestrators
    .collect((one) => one.services())
    .flatMap(({ name, tasks }) => {
      const running = tasks.filter(({ state }) => state === "running");
      return running.length > 0 && running.every(({ node }) => machines.includes(node)) ? name : [];
    });
