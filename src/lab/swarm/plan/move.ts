/** Writes the commands that give swarm nodes other addresses, which Docker allows only by joining again. */

import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import { MANAGER_PORT } from "../../../swarm/manager/manager-port.ts";
import { quotedWord } from "../../../userland/shell/runtime/tracing.ts";
import { groupBy } from "../../../util/group-by.ts";
import type { Change, Layout, Member, NodeAddresses, PlanStep } from "../../check/deployment.ts";
import { CONVERGE_S, type Step, step, wait } from "../../diagnosis/remedy.ts";
import { isTunnelDevice, underlayOf } from "../../diagnosis/underlay.ts";
import type { Lab } from "../../lab.ts";
import { shortList } from "../../reach/wording.ts";
import { containerReattachments, type SwarmState } from "../state.ts";
import { recordsOf } from "./members.ts";

/** The time in which the managers notice that a node has left or joined, in seconds. */
const NOTICE_S = 5;

const docker = (machine: string, ...lines: string[]): Step[] =>
  step("workload", machine, "membership", ...lines.map((line) => `docker ${line}`));

/** Returns the flags of `swarm init` and `swarm join`. */
function addressFlags(lab: Lab, { name, isManager }: Member, { address, dataPath }: NodeAddresses): string {
  const own = underlayOf(lab, address).filter(({ machine }) => machine === name);
  const nics = own.filter(({ dev }) => !isTunnelDevice(dev));
  // A manager behind NAT cannot guess which of several addresses is meant.
  const mustListen = isManager && nics.length > 1 && !own.some(({ addr }) => addr === address);
  return [
    `--advertise-addr ${formatIp(address)}`,
    ...(dataPath === address ? [] : [`--data-path-addr ${formatIp(dataPath)}`]),
    ...(mustListen ? [`--listen-addr ${formatIp(nics[0].addr)}`] : []),
  ].join(" ");
}

const leave = ({ name, isManager, state }: Member): Step[] =>
  state === "absent" ? [] : docker(name, `swarm leave${isManager ? " --force" : ""}`);

/** A join that has timed out goes on in the background, and would succeed with its old address once a port opens. */
export function cancelJoins(members: readonly Member[]): Change[] {
  const names = members.filter(({ state }) => state === "absent").map(({ name }) => name);
  const steps = names.flatMap((name) => docker(name, "swarm leave --force || true"));
  return names.length === 0 ? [] : [{ title: `On ${shortList(names)}, cancel the unfinished join`, steps }];
}

/** Joins `nodes` to the swarm of `lead`, and gives them the labels and the availability that they had. */
function joins(
  lab: Lab,
  swarm: SwarmState,
  lead: Member,
  nodes: readonly Member[],
  layout: Layout,
): PlanStep[] {
  const target = formatIpPort(layout.addresses.get(lead.name)!.address, MANAGER_PORT);
  return groupBy(nodes, ({ isManager }) => String(isManager)).flatMap((group) => {
    const [role, token] = group[0].isManager ? ["manager", "manager-token"] : ["worker", "token"];
    return [
      { ...docker(lead.name, `swarm join-token -q ${role}`)[0], binds: token },
      ...group.flatMap((node) => {
        const flags = addressFlags(lab, node, layout.addresses.get(node.name)!);
        const availability = recordsOf(lab, swarm, node.name).at(-1)?.availability ?? "active";
        const paused = availability === "active" ? "" : ` --availability ${availability}`;
        return docker(node.name, `swarm join --token <${token}> ${flags}${paused} ${target}`);
      }),
    ];
  });
}

function relabel(lab: Lab, swarm: SwarmState, nodes: readonly Member[]): Step[] {
  const updates = nodes.flatMap(({ name }) => {
    const old = recordsOf(lab, swarm, name).at(-1);
    const flags = [...(old?.labels ?? [])].map(
      ([key, value]) => `--label-add ${quotedWord(`${key}=${value}`)}`,
    );
    return flags.length === 0 ? [] : docker(swarm.manager, `node update ${flags.join(" ")} ${old!.hostname}`);
  });
  return updates.length === 0 ? [] : [...wait(NOTICE_S), ...updates];
}

function rejoin(
  lab: Lab,
  swarm: SwarmState,
  lead: Member,
  nodes: readonly Member[],
  layout: Layout,
  isRebuilt: boolean,
): Change {
  const records = nodes.flatMap(({ name }) => recordsOf(lab, swarm, name));
  // `--force-new-cluster` has already removed the other managers from Raft.
  const managers = records.filter(({ role }) => role === "manager" && !isRebuilt).map(({ id }) => id);
  const names = shortList(nodes.map(({ name }) => name));
  const running = nodes.filter(({ state }) => state !== "absent").map(({ name }) => name);
  const addresses = shortList(nodes.map(({ name }) => formatIp(layout.addresses.get(name)!.address)));
  return {
    title: `Join ${names} again, advertising ${addresses}`,
    disruption: running.length === 0 ? undefined : `restarts the tasks on ${shortList(running)}`,
    steps: [
      ...(managers.length === 0
        ? []
        : [...docker(lead.name, `node demote ${managers.join(" ")}`), ...wait(CONVERGE_S)]),
      ...nodes.flatMap((node) => leave(node)),
      ...(records.length === 0
        ? []
        : docker(lead.name, `node rm --force ${records.map(({ id }) => id).join(" ")}`)),
      ...joins(lab, swarm, lead, nodes, layout),
      ...relabel(lab, swarm, nodes),
      ...wait(CONVERGE_S),
    ],
  };
}

/** A node that leaves takes its standalone containers off the overlays, so they are disconnected first and connected again last. */
function keepingContainers(
  lab: Lab,
  { replica }: SwarmState,
  nodes: readonly Member[],
  changes: readonly Change[],
): Change[] {
  const users = [...replica.networks.values()]
    .flatMap((network) => (network.ingress ? [] : containerReattachments(lab, network, true)))
    .filter(([[{ machine }]]) => nodes.some(({ name }) => name === machine));
  if (users.length === 0) return [...changes];
  const names = shortList([...new Set(users.map(([[{ machine }]]) => machine))]);
  return [
    {
      title: `On ${names}, disconnect the standalone containers from the overlays`,
      disruption: `disconnects the standalone containers on ${names}`,
      steps: users.flatMap(([detach]) => detach),
    },
    ...changes,
    { title: `On ${names}, connect those containers again`, steps: users.flatMap(([, attach]) => attach) },
  ];
}

/** Returns the changes that create the swarm again, which alone changes its data path port. `creations` restore its objects. */
export function recreateSwarm(
  lab: Lab,
  swarm: SwarmState,
  members: readonly Member[],
  layout: Layout,
  creations: readonly Step[],
): Change[] {
  const [lead, ...others] = members;
  const { pools, subnetSize } = swarm.replica.cluster!;
  const { port } = layout.transport;
  const availability = recordsOf(lab, swarm, lead.name).at(-1)?.availability ?? "active";
  const flags = [
    addressFlags(lab, lead, layout.addresses.get(lead.name)!),
    `--data-path-port ${port}`,
    ...pools.map(({ addr, prefixLen }) => `--default-addr-pool ${formatIp(addr)}/${prefixLen}`),
    ...(pools.length === 0 ? [] : [`--default-addr-pool-mask-length ${subnetSize}`]),
    ...(availability === "active" ? [] : [`--availability ${availability}`]),
  ];
  const cluster: Change = {
    title: `Create the swarm again with the data path port ${port}, and join all nodes`,
    disruption: "stops all services until they are created again",
    steps: [
      ...members.toReversed().flatMap((node) => leave(node)),
      ...docker(lead.name, `swarm init ${flags.join(" ")}`),
      ...joins(lab, swarm, lead, others, layout),
      ...relabel(lab, swarm, members),
      ...wait(NOTICE_S),
    ],
  };
  const objects: Change = {
    title: "Repeat the commands that created the networks and services",
    steps: [...creations, ...wait(CONVERGE_S)],
  };
  return keepingContainers(lab, swarm, members, creations.length === 0 ? [cluster] : [cluster, objects]);
}

/** Returns the changes that give the members the addresses of a layout. The services and networks stay. */
export function moveNodes(lab: Lab, swarm: SwarmState, members: readonly Member[], layout: Layout): Change[] {
  const [lead, ...others] = members;
  const isMoved = ({ name, address, dataPath, state }: Member): boolean => {
    const wanted = layout.addresses.get(name)!;
    return state === "absent" || wanted.address !== address || wanted.dataPath !== dataPath;
  };
  const managers = members.filter(({ isManager, state }) => isManager && state !== "absent");
  // Without a quorum of managers that stay, none can be demoted.
  const isRebuilt = isMoved(lead) || 2 * managers.filter(isMoved).length >= managers.length;
  const nodes = others.filter((node) => isMoved(lead) || isMoved(node) || (isRebuilt && node.isManager));
  const joined = nodes.length === 0 ? [] : [rejoin(lab, swarm, lead, nodes, layout, isRebuilt)];
  if (!isRebuilt) return keepingContainers(lab, swarm, nodes, joined);
  const wanted = layout.addresses.get(lead.name)!;
  // `--force-new-cluster` keeps the old data path address unless it gets one.
  const dataPath = wanted.dataPath === wanted.address ? ` --data-path-addr ${formatIp(wanted.dataPath)}` : "";
  const init = `swarm init --force-new-cluster ${addressFlags(lab, lead, wanted)}${dataPath}`;
  const rebuild: Change = {
    title: `Restart the swarm on ${lead.name} at ${formatIp(wanted.address)}; it keeps its services and networks`,
    disruption: `restarts the manager ${lead.name}`,
    steps: [...docker(lead.name, init), ...wait(CONVERGE_S / 2)],
  };
  return keepingContainers(lab, swarm, nodes, [rebuild, ...joined]);
}
