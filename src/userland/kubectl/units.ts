/** kube-proxy and flanneld as systemd units, so that a lab can stop them or make them write their state again. */

import type { Machine } from "../../host/machine.ts";
import { clusterOf } from "../../kube/cluster.ts";
import type { Unit } from "../command/unit.ts";

/** Returns the unit of that name if the machine is a node of a cluster. */
export function nodeUnit(given: string, machine: Machine): Unit | undefined {
  const cluster = clusterOf(machine);
  const name = given.replace(/\.service$/, "");
  if (cluster === null || (name !== "kube-proxy" && name !== "flanneld")) return undefined;
  const node = cluster.nodeOf(machine.name)!;
  return {
    name,
    description: name === "flanneld" ? "The pod network" : "The proxy for Services",
    docs: [],
    isPreset: true,
    isDaemon: true,
    start: ["true"],
    onChange(isActive) {
      if (name === "kube-proxy" && isActive) cluster.plane.restartWatch?.(node);
      if (name === "flanneld" && isActive) cluster.restartFlannel(node);
      else if (isActive) cluster.sync();
      else if (name === "kube-proxy") node.stopProxy();
    },
  };
}
