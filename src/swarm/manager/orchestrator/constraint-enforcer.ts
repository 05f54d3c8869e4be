/**
 * Tasks whose node no longer is what their service wants (swarmkit manager/orchestrator/constraintenforcer): looked at whenever a
 * node has changed, its labels or its role above all. Changes of a service are for its rolling update.
 */
import { isTerminal, isWanted, type NodeObject } from "../objects.ts";
import { fitsConstraints } from "../scheduler/constraint.ts";
import type { Store } from "../store.ts";

export function enforceConstraints(store: Store, node: NodeObject): void {
  if (node.availability !== "active") return;
  for (const task of store.tasksOn(node.id)) {
    if (!isWanted(task.desired) || isTerminal(task.status.state)) continue;
    const service = store.services.get(task.serviceId);
    if (service === undefined || fitsConstraints(service.spec.task, node)) continue;
    Object.assign(task.status, {
      state: "rejected",
      atNs: store.now,
      message: "task rejected by constraint enforcer",
      err: "assigned node no longer meets constraints",
    });
    store.touch(task);
  }
}
