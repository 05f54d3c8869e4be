/** kube-proxy and flanneld as systemd units, so that a lab can stop them or make them write their state again. */

import type { Machine } from "../../host/machine.ts";
import { clusterOf } from "../../kube/cluster.ts";
import { NotModelledError } from "../../util/errors.ts";
import { type DaemonControl, unitOutput } from "../command/unit.ts";

/** Returns the daemon of that name if the machine is a node of a cluster. */
export function nodeControl(name: string, machine: Machine): DaemonControl | undefined {
  const cluster = clusterOf(machine);
  if (cluster === null || (name !== "kube-proxy" && name !== "flanneld")) return undefined;
  const node = cluster.nodeOf(machine.name)!;
  const isActive = (): boolean => machine.activeUnits.get(name) !== false;
  const setActive = (isOn: boolean): void => {
    if (isOn === isActive()) return;
    machine.activeUnits.set(name, isOn);
    if (name === "kube-proxy" && isOn) cluster.plane.restartWatch?.(node);
    if (name === "flanneld" && isOn) cluster.restartFlannel(node);
    else if (isOn) cluster.sync();
    else if (name === "kube-proxy") node.stopProxy();
  };
  return {
    description: name === "flanneld" ? "The pod network" : "The proxy for Services",
    isActive,
    // biome-ignore lint/correctness/useYield: an action is a coroutine even if it never blocks
    *run(action) {
      if (action === "reload") throw new NotModelledError(`systemctl reload ${name}`, "use restart");
      if (action !== "start") setActive(false);
      if (action !== "stop") setActive(true);
      return unitOutput("");
    },
  };
}
