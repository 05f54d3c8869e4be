/** Judges what the daemons of dumped machines have said about their own part in a swarm. */

import { exitText, stoppedText } from "../../inspect/swarm/causes/daemon.ts";
import { restartEffect } from "../../inspect/swarm/state.ts";
import type { Lab } from "../../lab/lab.ts";
import { swarmNodes } from "../../lab/swarm/nodes.ts";
import { type Doubt, skipped } from "../../lab/verdict.ts";
import { type Finding, stoppedDaemon } from "../duties/finding.ts";
import { controlOutage, type DumpedMember, dumpedMembers } from "../observed/dumped-members.ts";

export const QUORUM_ADVICE =
  "start and connect a majority of the managers. If they are lost for good, run `docker swarm init --force-new-cluster` on one that remains, and then restart its Docker";

export const unlockAdvice = (name: string): string => `run \`docker swarm unlock\` on ${name}`;

function absenceOf({ name, swarmState, error }: DumpedMember): Finding[] {
  const absent = (message: string, advice: string): Finding[] => [stoppedDaemon(name, message, advice)];
  if (swarmState === "stopped") return absent(stoppedText(name), `run \`systemctl start docker\` on ${name}`);
  if (swarmState === "locked") return absent(exitText(name, error), unlockAdvice(name));
  // A node that has recovered keeps the state, but loses the error.
  if (swarmState !== "error" || error === "") return [];
  return absent(
    exitText(name, error),
    `remove that error, and run \`systemctl restart docker\`, which ${restartEffect(name)}`,
  );
}

function outageOf({ name, swarmState, error, listed }: DumpedMember, hasLeader: boolean): Finding[] {
  if (listed.length > 0 || !(swarmState === "pending" || (swarmState === "active" && error !== "")))
    return [];
  const message =
    error === ""
      ? `Docker on ${name} has reached no leader since its start (Swarm: pending)`
      : `The manager ${name} reaches no leader or quorum: ${error}`;
  const advice = `restore its path to 2377/tcp of the managers. If the swarm has removed ${name}, run \`docker swarm leave --force\` there, and join again`;
  return [controlOutage(name, message, hasLeader ? advice : QUORUM_ADVICE, hasLeader)];
}

/** Only a leader answers `docker node ls`, so its list is the proof of a quorum. */
function doubtsOf(lab: Lab, members: readonly DumpedMember[]): Doubt[] {
  const nodes = members.length === 0 ? [] : swarmNodes(lab);
  const isManager = ({ name, advertised }: DumpedMember): boolean =>
    advertised !== null && nodes.some((one) => one.name === name && one.isManager);
  const own = members.flatMap((member): Doubt | [] => {
    const { name, swarmState, listed } = member;
    if (swarmState === "silent")
      return skipped(`Docker on ${name} did not answer`, "run `docker info` there");
    if (!isManager(member) || listed.length > 0) return [];
    const what = `the manager ${name} could not list the nodes, so the swarm may have no quorum and no leader`;
    return skipped(what, "run `docker node ls` there");
  });
  const hasOnlyWorkers =
    members.some(({ advertised }) => advertised !== null) && nodes.every((one) => one.isManager === false);
  return hasOnlyWorkers && members.every(({ listed }) => listed.length === 0)
    ? [...own, skipped("no dump is that of a manager, so the quorum was not checked", "add their dumps")]
    : own;
}

export function checkDumpedDaemons(lab: Lab): { absent: Finding[]; findings: Finding[]; doubts: Doubt[] } {
  const members = dumpedMembers(lab.spec);
  const hasLeader = members.some(({ swarmState, listed }) => swarmState !== null && listed.length > 0);
  const [absent, findings] = [members.flatMap(absenceOf), members.flatMap((one) => outageOf(one, hasLeader))];
  return { absent, findings, doubts: absent.length + findings.length > 0 ? [] : doubtsOf(lab, members) };
}
