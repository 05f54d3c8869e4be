/** A swarm, as the plan of `meshwire check` sees and changes it. */

import type { NetworkObject } from "../../../swarm/api/objects.ts";
import { GOSSIP_PORT } from "../../../swarm/gossip/packets.ts";
import { MANAGER_PORT } from "../../../swarm/manager/manager-port.ts";
import type { Change, Deployment, Flow, Layout, Member, PastCommand } from "../../check/deployment.ts";
import { VXLAN_PORT } from "../../diagnosis/wire-packet.ts";
import type { Lab } from "../../lab.ts";
import { shortList } from "../../reach/wording.ts";
import { dockerRestart, MTU_OPTION, recreateOverlay, swarmStateOf } from "../state.ts";
import { membersOf, stoppedJoins } from "./members.ts";
import { cancelJoins, moveNodes } from "./move.ts";

const DEFAULT_MTU = 1500;

/** Docker subtracts the headers of VXLAN and ESP from this value itself. */
const outerMtuOf = ({ options }: NetworkObject): number => Number(options.get(MTU_OPTION)) || DEFAULT_MTU;

function flowsOf(members: readonly Member[], { addresses, transport }: Layout, isEncrypted: boolean): Flow[] {
  return members.flatMap(({ name: from }) =>
    members.flatMap(({ name: to, isManager }): Flow[] => {
      if (from === to) return [];
      const { address, dataPath } = addresses.get(to)!;
      const control = { from, to, address };
      const data = { from, to, address: dataPath, source: addresses.get(from)!.dataPath };
      return [
        ...(isManager
          ? [{ ...control, protocol: "tcp", port: MANAGER_PORT, use: "management" } as const]
          : []),
        { ...control, protocol: "tcp", port: GOSSIP_PORT, use: "gossip" },
        { ...control, protocol: "udp", port: GOSSIP_PORT, use: "gossip" },
        { ...data, protocol: "udp", port: transport.port, use: "VXLAN" },
        ...(isEncrypted ? [{ ...data, protocol: "esp", port: 0, use: "encrypted overlays" } as const] : []),
      ];
    }),
  );
}

function fitNetwork(lab: Lab, { name, vni }: NetworkObject, mtu: number): Change[] {
  return recreateOverlay(lab, vni, { mtu }).map(({ steps, disruption }) => ({
    title: `Create the network ${name} again with ${MTU_OPTION}=${mtu}`,
    steps,
    disruption,
  }));
}

/** Returns null if no manager runs, as in dumps. */
export function swarmDeployment(lab: Lab, history: readonly PastCommand[]): Deployment | null {
  const swarm = swarmStateOf(lab);
  if (swarm?.replica.cluster == null) return null;
  const joins = stoppedJoins(history);
  const members = membersOf(lab, swarm, joins);
  const overlays = [...swarm.replica.networks.values()].filter(({ driver }) => driver === "overlay");
  const encrypted = overlays.find(({ options }) => options.has("encrypted"));
  return {
    members,
    stoppedJoins: joins
      .filter(({ isWithdrawn, machine }) => !isWithdrawn || members.some(({ name }) => name === machine))
      .map(({ line }) => line),
    transports: [{ protocol: "vxlan", port: swarm.replica.cluster.dataPathPort || VXLAN_PORT }],
    natObstacle: encrypted && `the IPsec of the encrypted network ${encrypted.name} does not pass NAT`,
    packetBytes: Math.max(0, ...overlays.map(outerMtuOf)),
    prelude: cancelJoins(members),
    flows: (layout) => flowsOf(members, layout, encrypted !== undefined),
    move: (layout) => moveNodes(lab, swarm, members, layout),
    fit: (_, mtu) =>
      overlays.filter((one) => outerMtuOf(one) > mtu).flatMap((one) => fitNetwork(lab, one, mtu)),
    restart: (names) => ({
      title: `Restart Docker on ${shortList(names)}`,
      steps: names.flatMap((name) => dockerRestart(lab, name).flatMap(({ steps }) => steps)),
      disruption: `restarts all containers on ${shortList(names)}`,
    }),
  };
}
