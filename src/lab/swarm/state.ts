/** Reads the services and networks of a lab's swarm, and builds the Docker commands that change them. */

import { formatCidr, formatIp4 } from "../../engine/wire/address.ts";
import {
  mayRun,
  type NetworkObject,
  type PortConfig,
  type ServiceObject,
  type TaskObject,
} from "../../swarm/api/objects.ts";
import type { Container } from "../../swarm/dockerd/container/container.ts";
import { TASK_LABEL } from "../../swarm/dockerd/container/task-container.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import type { Replica } from "../../swarm/manager/replica.ts";
import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { CONVERGE_S, disruptive, type Remedy, remedy, type Step, step, wait } from "../diagnosis/remedy.ts";
import type { Lab } from "../lab.ts";
import { listenersOf } from "../listeners.ts";

export const MTU_OPTION = "com.docker.network.driver.mtu";
/** The time that a rolling update takes for each task, in seconds. */
const TASK_UPDATE_S = 10;

/** The state of the swarm as one manager has it. */
export interface SwarmState {
  readonly manager: string;
  readonly replica: Replica;
}

/** Returns the state of a running manager, or null. Imported nodes have none. */
export function swarmStateOf(lab: Lab): SwarmState | null {
  for (const machine of lab.machines.values()) {
    const manager = machine.isOn && !machine.isFrozen ? dockerdOf(machine)?.membership?.manager : null;
    if (manager != null) return { manager: machine.name, replica: manager.replica };
  }
  return null;
}

export const containersOn = (lab: Lab, machine: string): readonly Container[] =>
  dockerdOf(lab.machine(machine))?.containers ?? [];

/** Returns the service whose task runs in a container, or undefined. */
export function serviceOfContainer(
  { replica }: SwarmState,
  { options }: Container,
): ServiceObject | undefined {
  return replica.services.get(replica.tasks.get(options.labels.get(TASK_LABEL) ?? "")?.serviceId ?? "");
}

export const tasksOf = ({ replica }: SwarmState, { id }: ServiceObject): TaskObject[] =>
  [...replica.tasks.values()].filter(({ serviceId, desired }) => serviceId === id && mayRun(desired));

export const isRunning = ({ status }: TaskObject): boolean => status.state === "running";

/** Returns the time for rolling updates of services to finish, in seconds. */
const rolloutS = (swarm: SwarmState, services: readonly ServiceObject[]): number =>
  Math.max(CONVERGE_S, ...services.map((service) => TASK_UPDATE_S * tasksOf(swarm, service).length));

/** Formats a port for `--publish-add` and `--publish-rm`. */
export function publishText({ publishedPort, targetPort, protocol, mode }: PortConfig): string {
  const options = `${protocol === "tcp" ? "" : `,protocol=${protocol}`}${mode === "host" ? ",mode=host" : ""}`;
  return `published=${publishedPort},target=${targetPort}${options}`;
}

export const updateService = ({ manager }: SwarmState, { spec }: ServiceObject, options: string): Step[] =>
  step("workload", manager, spec.name, `docker service update -d ${options} ${spec.name}`);

/** Returns a remedy that updates a service and waits for its new tasks. */
export const serviceUpdate = (swarm: SwarmState, service: ServiceObject, options: string): Remedy =>
  disruptive(
    `restarts the tasks of ${service.spec.name}`,
    updateService(swarm, service, options),
    wait(rolloutS(swarm, [service])),
  );

/** Returns the number of services and containers that listen on a network. */
function serverCount(lab: Lab, swarm: SwarmState | null, network: string): number {
  const servers = [...lab.machines.keys()]
    .flatMap((machine) => containersOn(lab, machine))
    .filter(
      ({ networkNames, ns }) => networkNames.includes(network) && ns && listenersOf(lab, ns).length > 0,
    );
  return new Set(servers.map((server) => (swarm && serviceOfContainer(swarm, server)) ?? server)).size;
}

/** Returns the remedy that attaches a container to a network, through its service if it is a task. */
export function attachRemedy(lab: Lab, machine: string, container: Container, network: string): Remedy {
  const swarm = swarmStateOf(lab);
  const service = swarm && serviceOfContainer(swarm, container);
  const attach =
    swarm && service
      ? serviceUpdate(swarm, service, `--network-add ${network}`)
      : remedy(
          step("workload", machine, network, `docker network connect ${network} ${container.name}`),
          wait(5),
        );
  return serverCount(lab, swarm, network) > 1 ? { ...attach, effect: "exposes" } : attach;
}

/** Describes what a restart of dockerd disturbs on swarm nodes. A real manager took 28 s to rejoin gossip. */
export const restartEffect = (machines: string): string =>
  `restarts all containers on ${machines} and can split gossip for about 30 s, during which requests on other nodes fail too`;

/** Returns the remedy that makes dockerd rebuild its network state; none for an imported node. */
export function dockerRestart(lab: Lab, machine: string): Remedy[] {
  const dockerd = dockerdOf(lab.machine(machine));
  if (dockerd === null) return [];
  if (dockerd.isDown)
    return [remedy(step("daemon", machine, "docker", "systemctl start docker"), wait(2 * CONVERGE_S))];
  return [
    disruptive(
      dockerd.membership === null ? `restarts all containers on ${machine}` : restartEffect(machine),
      step("daemon", machine, "docker", "systemctl restart docker"),
      wait(2 * CONVERGE_S),
    ),
  ];
}

/** The commands that detach a user of a network, and those that attach it again. */
type Reattachment = readonly [detach: Step[], attach: Step[]];

function serviceReattachment(
  swarm: SwarmState,
  service: ServiceObject,
  network: NetworkObject,
): Reattachment[] {
  const update = (options: readonly string[]) => updateService(swarm, service, options.join(" "));
  if (network.ingress) {
    const ports = service.ports.filter(({ mode }) => mode === "ingress").map(publishText);
    const each = (option: string) => update(ports.map((port) => `${option} ${port}`));
    return ports.length === 0 ? [] : [[each("--publish-rm"), each("--publish-add")]];
  }
  const { networks, aliases } = service.spec.task;
  if (!networks.includes(network.id)) return [];
  const names = (aliases?.get(network.id) ?? []).map((alias) => `,alias=${alias}`).join("");
  const target = names === "" ? network.name : `name=${network.name}${names}`;
  return [[update(["--network-rm", network.name]), update(["--network-add", target])]];
}

/** The containers keep their aliases, and their fixed addresses if `keepsSubnet`. Those with one come first. */
export function containerReattachments(
  lab: Lab,
  { name: network, id }: NetworkObject,
  keepsSubnet: boolean,
): Reattachment[] {
  const users = [...lab.machines.values()].flatMap(({ name: machine, isOn }) =>
    (isOn ? containersOn(lab, machine) : [])
      .filter((one) => one.state === "running" && !one.options.labels.has(TASK_LABEL))
      .filter(({ networkNames }) => networkNames.includes(network))
      .map(({ name, requests }) => {
        const request = requests.find(({ target }) => target === network || id.startsWith(target));
        return {
          machine,
          name,
          aliases: request?.aliases ?? [],
          addr: keepsSubnet ? (request?.addr ?? 0) : 0,
        };
      }),
  );
  return users
    .sort((a, b) => Number(b.addr !== 0) - Number(a.addr !== 0))
    .map(({ machine, name, aliases, addr }) => {
      const flags = [
        ...aliases.map((alias) => `--alias ${quotedWord(alias)} `),
        ...(addr === 0 ? [] : [`--ip ${formatIp4(addr)} `]),
      ].join("");
      return [
        step("workload", machine, network, `docker network disconnect ${network} ${name}`),
        step("workload", machine, network, `docker network connect ${flags}${network} ${name}`),
      ];
    });
}

/** The settings of a network to replace. */
export interface NetworkChange {
  readonly mtu?: number;
  readonly subnet?: string;
}

/** Returns the remedy that recreates the overlay network with that VNI, since Docker cannot change one. */
export function recreateOverlay(lab: Lab, vni: number, change: NetworkChange): Remedy[] {
  const swarm = swarmStateOf(lab);
  const network = [...(swarm?.replica.networks.values() ?? [])].find((one) => one.vni === vni);
  if (swarm === null || network === undefined) return [];
  const services = [...swarm.replica.services.values()].filter(
    (service) => serviceReattachment(swarm, service, network).length > 0,
  );
  const rollout = wait(rolloutS(swarm, services));
  // The containers come first, so that no task takes one of their fixed addresses.
  const users = [
    ...containerReattachments(lab, network, change.subnet === undefined),
    ...services.flatMap((service) => serviceReattachment(swarm, service, network)),
  ];
  const { name, ingress, attachable, internal, wantedSubnet, wantedGateway } = network;
  const options = new Map([...network.options].filter(([key]) => !key.endsWith("vxlanid_list")));
  if (change.mtu !== undefined) options.set(MTU_OPTION, String(change.mtu));
  const subnet = change.subnet ?? (wantedSubnet && formatCidr(wantedSubnet.addr, wantedSubnet.prefixLen));
  const flags = [
    ...Object.entries({ ingress, attachable, internal }).flatMap(([flag, isSet]) =>
      isSet ? [`--${flag}`] : [],
    ),
    ...(subnet ? [`--subnet ${subnet}`] : []),
    ...(wantedGateway && change.subnet === undefined ? [`--gateway ${formatIp4(wantedGateway)}`] : []),
    ...[...options].map(([key, value]) => `--opt ${key}${value === "" ? "" : `=${value}`}`),
    ...[...network.labels].map(([key, value]) => `--label ${key}=${value}`),
  ];
  return [
    disruptive(
      ingress
        ? "closes all published ports and restarts their tasks"
        : `disconnects everything on ${name} and restarts its tasks`,
      users.flatMap(([detach]) => detach),
      rollout,
      step("workload", swarm.manager, name, `${ingress ? "echo y | " : ""}docker network rm ${name}`),
      wait(CONVERGE_S / 2),
      step("workload", swarm.manager, name, ["docker network create -d overlay", ...flags, name].join(" ")),
      users.flatMap(([, attach]) => attach),
      rollout,
    ),
  ];
}
