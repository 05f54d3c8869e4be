/** The last resort: a new swarm, which alone has another data path port. It starts empty, and gets only what the lab file created. */

import { SEC } from "../../../engine/sim/sim.ts";
import { formatIp } from "../../../engine/wire/ip-address.ts";
import { run, type Step, step } from "../../../inspect/fix/remedy.ts";
import { printed } from "../../../inspect/fix/shell-line.ts";
import { isPinned } from "../../../inspect/swarm/local-data.ts";
import { docker, type SwarmState } from "../../../inspect/swarm/state.ts";
import type { ClusterObject } from "../../../swarm/api/objects.ts";
import { DEFAULT_SETTINGS } from "../../../swarm/manager/cluster-object.ts";
import type { Change, Layout, Member, PastCommand } from "../../deployment/deployment.ts";
import { SWARM_ITSELF } from "./contents.ts";
import { awaitManager, awaitReady, connects, getsReply, NodeSteps, raftBackups } from "./node-steps.ts";

const SAVED = "saved";
const IS_SAVED = printed(SAVED, SAVED, "The manager has not saved the state of the swarm.");

const CHANGES_OBJECTS =
  /\bdocker\s+(network|service|config|stack)\s+(create|update|scale|deploy|up|rollback|rm|remove|down)\b/;
const CREATES = /^docker\s+(network|service|config|stack)\s+(create|update|scale|deploy|up)\b/;
/** A line with more than one command, or with an expansion, may have another effect the second time. */
const SHELL_SYNTAX = /[;&|<>$`\n]/;
/** A plan is printed and stored, so it repeats no command that may hold a credential. */
const CREDENTIAL = /\s(-[dqt]*e|--env)|pass|secret|token|key|auth|:\/\/\S*@/i;

/** Returns the steps that create the swarm's objects again, or null if the lab's commands cannot be repeated. */
export function creationsOf(members: readonly Member[], history: readonly PastCommand[]): Step[] | null {
  const steps: Step[] = [];
  for (const { machine, text, status } of history) {
    if (status !== 0 || !CHANGES_OBJECTS.test(text)) continue;
    const line = text
      .replace(/\s*\\\n\s*/g, " ")
      .replace(/\s*(2?>\s*\/dev\/null|2>&1)/g, "")
      .trim();
    // A bridge network belongs to its host, and outlasts the swarm.
    if (/^docker\s+network\s+create\b/.test(line) && !/overlay|swarm|[;&]/.test(line)) continue;
    const isPlain = CREATES.test(line) && !SHELL_SYNTAX.test(line.replace(/'[^'\n]*'/g, ""));
    const isOnManager = members.some(({ name, isManager }) => isManager && name === machine);
    if (!isPlain || !isOnManager || CREDENTIAL.test(line)) return null;
    steps.push(...step("workload", machine, "services", line));
  }
  return steps;
}

/** Returns why a new swarm would lose more than a plan may, as a clause, or undefined. */
export function newSwarmObstacle(swarm: SwarmState, creations: readonly Step[] | null): string | undefined {
  const { secrets, cluster, services } = swarm.replica;
  if (secrets.size > 0) return "that deletes all secrets";
  if (cluster!.unlockKey !== "") return "that replaces the unlock key";
  const adrift = [...services.values()].find((service) => !isPinned(swarm, service));
  if (adrift !== undefined) return `the tasks of ${adrift.spec.name} could then start away from their data`;
  return creations === null ? "the lab's commands cannot be repeated to restore its services" : undefined;
}

function clusterFlags({ pools, subnetSize, settings }: ClusterObject): string[] {
  const { taskHistoryLimit, heartbeatNs, certExpiryNs } = settings;
  return [
    ...pools.flatMap(({ addr, prefixLen }) => ["--default-addr-pool", `${formatIp(addr)}/${prefixLen}`]),
    ...(pools.length === 0 ? [] : ["--default-addr-pool-mask-length", String(subnetSize)]),
    ...(taskHistoryLimit === DEFAULT_SETTINGS.taskHistoryLimit
      ? []
      : ["--task-history-limit", String(taskHistoryLimit)]),
    ...(heartbeatNs === DEFAULT_SETTINGS.heartbeatNs
      ? []
      : ["--dispatcher-heartbeat", `${heartbeatNs / SEC}s`]),
    ...(certExpiryNs === DEFAULT_SETTINGS.certExpiryNs ? [] : ["--cert-expiry", `${certExpiryNs / SEC}s`]),
  ];
}

/** `creations` restore the swarm's objects. */
export function newSwarm(
  swarm: SwarmState,
  members: readonly Member[],
  layout: Layout,
  creations: readonly Step[],
): Change[] {
  const { lab } = swarm;
  const [lead, ...others] = members;
  const { port } = layout.transport;
  const steps = new NodeSteps(lab, swarm, layout);
  const copies = raftBackups(members);
  const backup: Change = {
    ...copies,
    title: `Test that the nodes reach ${lead.name}, and save the Raft state`,
    steps: [
      ...others.flatMap((node) => [
        ...(steps.isDeaf(lead) ? getsReply : connects)(node.name, lead, steps.addressOf(lead)),
        ...(node.isManager ? getsReply(lead.name, node, steps.addressOf(node)) : []),
      ]),
      ...copies.steps,
    ],
  };
  const flags = [...steps.initFlags(lead), "--data-path-port", port, ...clusterFlags(swarm.replica.cluster!)];
  const cluster: Change = {
    title: `Create the swarm again with the data path port ${port}, and join all nodes`,
    disruption: "deletes all services, networks and configs, and creates only those of the lab again",
    loses: [SWARM_ITSELF],
    outages: ["all services"],
    steps: [
      // The other nodes leave only once the manager has come this far.
      { ...run("condition", lead.name, "the backup", "echo", SAVED)[0], plain: null, binds: SAVED },
      ...members
        .toReversed()
        .flatMap((node) => steps.leave(node, IS_SAVED, ...(node.isManager ? ["--force"] : []))),
      ...steps.entering(lead, docker(lead.name, "membership", "swarm", "init", ...flags), {
        DataPathPort: port,
      }),
      ...others.flatMap((node) =>
        node.isManager
          ? [...steps.join(node, lead, "manager"), ...awaitManager(lab, node, lead)]
          : steps.join(node, lead, "worker"),
      ),
      ...awaitReady(lab, lead.name, members),
      ...members.flatMap((node) => steps.relabel(node, lead)),
    ],
  };
  const objects: Change = {
    title: "Repeat the commands that created the networks and services",
    steps: creations,
    outages: ["all services"],
    note: "Afterwards, `docker service ls` shows all replicas.",
  };
  return [
    backup,
    ...steps.keepingContainers(members, creations.length === 0 ? [cluster] : [cluster, objects]),
  ];
}
