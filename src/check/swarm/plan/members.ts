/** Lists the intended nodes of a swarm: those that have joined, and those whose join the network stopped. */

import { formatIp, parseIp } from "../../../engine/wire/ip-address.ts";
import type { SwarmState } from "../../../inspect/swarm/state.ts";
import type { Lab } from "../../../lab/lab.ts";
import { attachmentsIn, routeTo } from "../../../lab/network/underlay.ts";
import { swarmNodes } from "../../../lab/swarm/nodes.ts";
import type { NodeObject } from "../../../swarm/api/objects.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { managerAt } from "../../../swarm/manager/raft-transport.ts";
import type { Member, PastCommand } from "../../deployment/deployment.ts";

const NETWORK_ERROR =
  /timeout was reached|unavailable|deadline ?exceeded|connection (error|refused)|unreachable/i;

export interface StoppedJoin {
  readonly machine: string;
  readonly argv: readonly string[];
  readonly line: number;
  /** A later command has taken the machine out of the swarm. */
  readonly isWithdrawn: boolean;
}

export function stoppedJoins(history: readonly PastCommand[]): StoppedJoin[] {
  return history.flatMap(({ failures, line }, i) =>
    failures
      .filter(({ argv, error }) => /\bswarm join /.test(argv.join(" ")) && NETWORK_ERROR.test(error))
      .map(({ machine, argv }) => ({
        machine,
        argv,
        line,
        isWithdrawn: history
          .slice(i + 1)
          .some((later) => later.machine === machine && /\bswarm\s+leave\b/.test(later.text)),
      })),
  );
}

/** Returns the managers' records of a machine, the latest last. Each join makes a new one. */
export const recordsOf = ({ lab, replica }: SwarmState, name: string): NodeObject[] =>
  [...replica.nodes.values()].filter(({ hostname }) => hostname === lab.machine(name).hostname);

/** Returns the int32 address at which the other nodes call a manager; undefined for any other machine. */
export function raftAddressOf(swarm: SwarmState, name: string): number | undefined {
  const { nodeId = "" } = dockerdOf(swarm.lab.machine(name))?.membership ?? {};
  const { manager } = dockerdOf(swarm.lab.machine(swarm.manager))!.membership!;
  const record = manager!.hasJoinedRaft ? manager!.group.memberOf(nodeId) : null;
  return record === null ? undefined : managerAt(record.addr).addr;
}

/** Returns the int32 address of a node's `--listen-addr`, or 0. */
export const listenAddressOf = (lab: Lab, name: string): number =>
  dockerdOf(lab.machine(name))?.membership?.listen.addr ?? 0;

function misfitOf(swarm: SwarmState, name: string, address: number): string | undefined {
  const advertises = `${name} advertises ${formatIp(address)}`;
  const raft = raftAddressOf(swarm, name) ?? address;
  if (raft !== address)
    return `${advertises}, but the other nodes call ${formatIp(raft)}, its address in Raft`;
  const listen = listenAddressOf(swarm.lab, name) || address;
  const isOwn = attachmentsIn(swarm.lab.machine(name).hostNs).some(({ addr }) => addr === address);
  return isOwn && listen !== address ? `${advertises}, but listens only on ${formatIp(listen)}` : undefined;
}

function flagValue(argv: readonly string[], flag: string): string | undefined {
  const words = argv.flatMap((word) => word.split("="));
  return words.includes(flag) ? words[words.indexOf(flag) + 1] : undefined;
}

function absentMember({ lab, replica }: SwarmState, join: StoppedJoin, manager: number): Member {
  const { hostNs } = lab.machine(join.machine);
  const own = attachmentsIn(hostNs);
  const addressOf = (flag: string): number | undefined => {
    const host = flagValue(join.argv, flag)?.replace(/:\d+$/, "");
    return host === undefined ? undefined : (parseIp(host) ?? own.find(({ dev }) => dev.name === host)?.addr);
  };
  const address = addressOf("--advertise-addr") ?? routeTo(hostNs, manager)?.source ?? own[0]?.addr ?? 0;
  const target = join.argv.findLast(
    (word, i) => !word.startsWith("-") && !/^--[\w-]+$/.test(join.argv[i - 1]),
  );
  return {
    name: join.machine,
    isManager: flagValue(join.argv, "--token") === replica.cluster?.joinTokens.manager,
    state: "absent",
    called: parseIp(target?.replace(/:\d+$/, "") ?? "") ?? undefined,
    address,
    dataPath: addressOf("--data-path-addr") ?? address,
  };
}

/** Returns the members in the order of the lab file, except that the manager of `swarm` comes first. */
export function membersOf(swarm: SwarmState, joins: readonly StoppedJoin[]): Member[] {
  const joined = swarmNodes(swarm.lab).map(({ name, address, dataPath, isManager }): Member => {
    const isReady = recordsOf(swarm, name).some(({ state }) => state === "ready");
    const state = isReady ? "ready" : "lost";
    return {
      name,
      address,
      dataPath,
      isManager: isManager === true,
      state,
      misfit: misfitOf(swarm, name, address),
    };
  });
  const lead = joined.find(({ name }) => name === swarm.manager)!;
  const others = [...swarm.lab.machines.values()].flatMap((machine): Member | [] => {
    const known = joined.find(({ name }) => name === machine.name);
    if (known !== undefined) return known === lead ? [] : known;
    const join = joins.findLast((one) => one.machine === machine.name);
    if (join === undefined || join.isWithdrawn || !machine.isOn || dockerdOf(machine) === null) return [];
    return absentMember(swarm, join, lead.address);
  });
  return [lead, ...others];
}
