/** The systemd units `k3s` and `k3s-agent`, whose restart applies /etc/rancher/k3s/config.yaml. */

import type { Machine } from "../../host/machine.ts";
import { type Cluster, clusterOf } from "../../kube/cluster.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { ToolOutput } from "../command/tool.ts";
import { type DaemonControl, unitOutput } from "../command/unit.ts";

function restart(cluster: Cluster, name: string, machine: Machine): ToolOutput {
  const [node, isAgentUnit] = [cluster.nodeOf(machine.name)!, name === "k3s-agent"];
  try {
    cluster.restartK3s(node, isAgentUnit);
    return unitOutput("");
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    if (node.startError === null) cluster.retryK3s(node, error.message, isAgentUnit);
    const failure = `Job for ${name}.service failed because the control process exited with error code.`;
    return { stdout: "", stderr: `${failure}\n${error.message}\n`, status: 1 };
  }
}

/** Returns the daemon of that name if the machine is a node. Both names work on every node, because installers differ. */
export function k3sControl(name: string, machine: Machine): DaemonControl | undefined {
  const cluster = clusterOf(machine);
  if (cluster === null || (name !== "k3s" && name !== "k3s-agent")) return undefined;
  const node = cluster.nodeOf(machine.name)!;
  const isActive = (): boolean => node.isUp && node.startError === null;
  return {
    description: "Lightweight Kubernetes",
    isActive,
    // biome-ignore lint/correctness/useYield: an action is a coroutine even if it never blocks
    *run(action) {
      if (action === "stop" || action === "reload")
        throw new NotModelledError(`systemctl ${action} ${name}; use restart, or \`lab$ crash\``);
      return action === "start" && isActive() ? unitOutput("") : restart(cluster, name, machine);
    },
  };
}
