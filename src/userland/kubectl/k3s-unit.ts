/** The systemd units `k3s` and `k3s-agent`, whose restart applies /etc/rancher/k3s/config.yaml. */

import type { Coroutine } from "../../host/process.ts";
import { type Cluster, clusterOf } from "../../kube/cluster.ts";
import { NotModelledError, UsageError } from "../../util/errors.ts";
import type { ToolContext, ToolOutput } from "../command/tool.ts";
import { controlUnit } from "../command/unit.ts";

const SUCCESS: ToolOutput = { stdout: "", stderr: "", status: 0 };

/** Both names work on every node, because installers differ. */
export const isK3sUnit = (given: string, { machine }: ToolContext): boolean =>
  /^k3s(?:-agent)?(?:\.service)?$/.test(given) && clusterOf(machine) !== null;

function restart(cluster: Cluster, name: string, { machine }: ToolContext): ToolOutput {
  const [node, isAgentUnit] = [cluster.nodeOf(machine.name)!, name === "k3s-agent"];
  try {
    cluster.restartK3s(node, isAgentUnit);
    return SUCCESS;
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    if (node.startError === null) cluster.retryK3s(node, error.message, isAgentUnit);
    const failure = `Job for ${name}.service failed because the control process exited with error code.`;
    return { stdout: "", stderr: `${failure}\n${error.message}\n`, status: 1 };
  }
}

/** Runs a systemctl command on a unit for which {@link isK3sUnit} holds. Throws NotModelledError. */
export function* controlK3s(verb: string, given: string, context: ToolContext): Coroutine<ToolOutput> {
  const name = given.replace(/\.service$/, "");
  const cluster = clusterOf(context.machine)!;
  const node = cluster.nodeOf(context.machine.name)!;
  const isUp = node.isUp && node.startError === null;
  if (verb === "try-restart" && !isUp) return SUCCESS;
  if (verb === "restart" || verb === "try-restart" || (verb === "start" && !isUp))
    return restart(cluster, name, context);
  if (verb === "stop" || verb === "disable")
    throw new NotModelledError(`systemctl ${verb} ${name}; use restart, or \`lab$ crash\``);
  const unit = { name, description: "Lightweight Kubernetes", docs: [], start: ["true"] };
  return yield* controlUnit(
    verb,
    { ...unit, isPreset: true, isDaemon: true, isActive: () => isUp },
    false,
    context,
  );
}
