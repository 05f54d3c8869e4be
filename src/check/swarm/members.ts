/** Compares the daemons of a lab with the records of their swarm, because a node that does not run fails no probe. */

import { stoppedMachineFault } from "../../inspect/causes/link.ts";
import { fault } from "../../inspect/failure/failure.ts";
import { type FaultObject, objectAt } from "../../inspect/failure/object.ts";
import { capitalize } from "../../inspect/failure/symptom.ts";
import { daemonFault } from "../../inspect/swarm/causes/daemon.ts";
import { dockerRestart } from "../../inspect/swarm/state.ts";
import type { Lab } from "../../lab/lab.ts";
import { dockerdsOf } from "../../lab/swarm/map-state.ts";
import { NO_MANAGER, quorumObstacle } from "../../lab/swarm/obstacles.ts";
import type { NodeObject } from "../../swarm/api/objects.ts";
import type { SwarmNode } from "../../swarm/dockerd/cluster/swarm-node.ts";
import type { Dockerd } from "../../swarm/dockerd/dockerd.ts";
import { LOST_QUORUM, type Manager } from "../../swarm/manager/manager.ts";
import { groupBy } from "../../util/group-by.ts";
import { shortList } from "../../util/list-text.ts";
import { absence, type Finding, quorumAt } from "../duties/finding.ts";
import type { Members } from "../orchestrator.ts";
import { checkDumpedDaemons, QUORUM_ADVICE, unlockAdvice } from "./dumped-daemons.ts";

const nameOf = ({ machine }: Pick<Dockerd, "machine">): string => machine.name;

const recordOf = (leaders: readonly Manager[], { membership }: Dockerd): NodeObject | undefined =>
  leaders.flatMap(({ replica }) => replica.nodes.get(membership?.nodeId ?? "") ?? []).at(0);

/** `lost` are the managers that do not run, and `witness` is a node that does. */
function lostQuorum(lab: Lab, clause: string, lost: readonly Dockerd[], witness: string): Finding {
  const stopped = lost.flatMap((one) => stoppedMachineFault(lab, nameOf(one)) ?? []);
  const reason = stopped.length === 0 ? "" : `. ${shortList(stopped.map(({ message }) => message))}`;
  const object = quorumAt(stopped.at(0)?.machine ?? witness);
  return {
    ends: [witness],
    problem: "it has no leader",
    cause: fault("link-down", object, capitalize(clause) + reason),
    advice: QUORUM_ADVICE,
    blocksControl: true,
  };
}

const lagging = (lab: Lab, object: FaultObject, problem: string, message: string): Finding => ({
  ends: [object.machine],
  problem,
  cause: fault("overlay-state", object, message, dockerRestart(lab, object.machine)),
  isStaleState: true,
});

/** `running` are the managers of one swarm. A leader learns only after a timeout that it has lost its majority. */
function checkQuorum(lab: Lab, running: readonly Manager[], idle: readonly Dockerd[]): Finding[] {
  const hasMajority = ({ group }: Manager): boolean =>
    2 * running.filter(({ nodeId }) => group.memberOf(nodeId) !== null).length > group.members.size;
  if (running.some((one) => one.leading !== null && hasMajority(one))) return [];
  const [{ group, daemon }] = running;
  const clause = `${quorumObstacle(running)}. Docker answers "${LOST_QUORUM.split(". ")[0]}"`;
  if (running.some(hasMajority))
    return [lagging(lab, quorumAt(nameOf(daemon)), "it has no leader", capitalize(clause))];
  const lost = idle.filter(({ membership }) => membership && group.memberOf(membership.nodeId) !== null);
  return [lostQuorum(lab, clause, lost, nameOf(daemon))];
}

/** Returns how the leader sees a running node, as a clause; null if it takes part. */
function standingOf({ dockerd, nodeId, role }: SwarmNode, leaders: readonly Manager[]): string | null {
  const name = nameOf(dockerd);
  const known = leaders.filter(({ replica }) => replica.nodes.has(nodeId));
  if (known.length === 0) return `no leader has a record of ${name}, which still counts itself as a member`;
  const [leader] = known;
  if (known.length > 1)
    return known.at(-1)!.nodeId === nodeId
      ? `the swarm has split, and has the leaders ${shortList(known.map(({ daemon }) => nameOf(daemon)))}`
      : null;
  const listing = `the leader ${nameOf(leader.daemon)} lists ${name} as`;
  const { state } = leader.replica.nodes.get(nodeId)!;
  if (state !== "ready") return `${listing} ${capitalize(state)}`;
  if (role !== "manager" || leader.nodeId === nodeId) return null;
  const member = leader.group.memberOf(nodeId);
  return member !== null && leader.isActive(member.raftId) ? null : `${listing} no reachable manager`;
}

function checkNode(lab: Lab, node: SwarmNode, leaders: readonly Manager[]): Finding[] {
  const standing = standingOf(node, leaders);
  if (standing === null) return [];
  const { channel, lastError } = node.agent.dispatcher;
  const error = node.supervisor.error || (channel === null ? lastError : "");
  const message = capitalize(standing) + (error && `. Its daemon logs: ${error}`);
  return [lagging(lab, objectAt(nameOf(node.dockerd), "node"), "it takes no part in the swarm", message)];
}

export function swarmMembers(lab: Lab): Members {
  const daemons = dockerdsOf(lab).filter(({ swarm }) => swarm.disk !== null);
  const nodes = daemons.flatMap(({ machine: { name, isOn, isFrozen }, membership }) =>
    membership !== null && isOn && !isFrozen && daemonFault(lab, name) === null ? membership : [],
  );
  const managers = nodes.flatMap(({ manager }) => (manager?.hasJoinedRaft ? manager : []));
  const leaders = managers.filter(({ leading }) => leading !== null);
  const isRemoved = (one: Dockerd): boolean =>
    one.membership !== null && leaders.length > 0 && recordOf(leaders, one) === undefined;
  const idle = daemons.filter((one) => !nodes.some(({ dockerd }) => dockerd === one) && !isRemoved(one));
  const off = idle.filter(({ machine }) => !machine.isOn);
  const lostManagers = idle.filter(({ membership }) => membership?.role === "manager");
  const quorum =
    managers.length === 0
      ? nodes.slice(0, 1).map(({ dockerd }) => lostQuorum(lab, NO_MANAGER, lostManagers, nameOf(dockerd)))
      : groupBy(managers, ({ replica }) => replica.cluster?.id ?? "").flatMap((all) =>
          checkQuorum(lab, all, idle),
        );
  const isGossipPeer = ({ membership }: Dockerd): boolean =>
    nodes.some(({ dockerd }) =>
      [...dockerd.controller.agent!.hosts.values()].some(
        (vtep) => vtep === membership?.disk.addresses.dataPath,
      ),
    );
  const isElecting = quorum.some(({ isStaleState }) => isStaleState);
  const findings = quorum.length > 0 ? quorum : nodes.flatMap((node) => checkNode(lab, node, leaders));
  const absent = idle.flatMap((one) => {
    const cause = daemonFault(lab, nameOf(one));
    const isLocked = one.swarm.locked !== null && !one.isDown;
    return cause === null ? [] : absence(cause, isLocked ? unlockAdvice(nameOf(one)) : undefined);
  });
  const dumped = checkDumpedDaemons(lab);
  return {
    poweredOff: off.map(nameOf),
    isNoticing: off.some(
      (one) => isElecting || isGossipPeer(one) || (recordOf(leaders, one)?.state ?? "down") !== "down",
    ),
    absent: [...absent, ...dumped.absent],
    findings: [...findings, ...dumped.findings],
    isLagging: findings.some(({ isStaleState }) => isStaleState),
    doubts: dumped.doubts,
  };
}
