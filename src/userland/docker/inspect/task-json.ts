/** The `docker inspect` JSON of a task (api/types/swarm/task.go), in Docker's field order. */

import { formatCidr, formatIp4 } from "../../../engine/wire/address.ts";
import { VXLAN_ID_LIST } from "../../../swarm/api/network-extras.ts";
import {
  DEFAULT_RESTART,
  DEFAULT_STOP_GRACE_NS,
  type NetworkObject,
  type PortConfig,
  type TaskObject,
  type TaskSpec,
  taskContainerName,
} from "../../../swarm/api/objects.ts";
import { sameSpec } from "../../../swarm/manager/orchestrator/tasks.ts";
import { mapJson, metaJson } from "../command.ts";
import { rfc3339 } from "../time.ts";
import { iterationJson, portJson } from "./service-json.ts";
import { driverJson, omitEmpty, taskSpecJson } from "./task-spec-json.ts";

/** Finds a task by ID, full name or ID prefix. Returns null if there is no unique match. */
export function findTask(reference: string, tasks: readonly TaskObject[]): TaskObject | null {
  const exact = tasks.find((task) => task.id === reference || taskContainerName(task) === reference);
  if (exact !== undefined) return exact;
  const found = tasks.filter(({ id }) => id.startsWith(reference));
  return found.length === 1 ? found[0] : null;
}

export function taskJson(task: TaskObject, networks: readonly NetworkObject[]) {
  const attachments = task.networks.flatMap(({ networkId, addr, prefixLen }) => {
    const network = networks.find(({ id }) => id === networkId);
    return network === undefined
      ? []
      : [{ Network: networkObjectJson(network), Addresses: [formatCidr(addr, prefixLen)] }];
  });
  return {
    ...metaJson(task),
    Labels: {},
    Spec: givenSpecJson(task.spec),
    ServiceID: task.serviceId,
    ...omitEmpty({ Slot: task.slot, NodeID: task.nodeId }),
    Status: statusJson(task),
    DesiredState: task.desired,
    ...(attachments.length === 0 ? {} : { NetworksAttachments: attachments }),
    ...(task.jobIteration === undefined ? {} : { JobIteration: iterationJson(task.jobIteration) }),
  };
}

/**
 * Returns a task's spec without default values. Docker fills in defaults only for services (swarmkit
 * api/defaults).
 */
function givenSpecJson(task: TaskSpec) {
  const { Runtime, ...spec } = taskSpecJson(task);
  const isDefault = {
    StopGracePeriod: task.stopGraceNs === DEFAULT_STOP_GRACE_NS,
    RestartPolicy: sameSpec(task.restart, DEFAULT_RESTART),
  };
  const isGiven = ([name]: [string, unknown]): boolean => !isDefault[name as keyof typeof isDefault];
  const ContainerSpec = Object.fromEntries(Object.entries(spec.ContainerSpec).filter(isGiven));
  return Object.fromEntries(Object.entries({ ...spec, ContainerSpec }).filter(isGiven));
}

/** Returns the host-mode ports of a running task. */
export const portStatus = ({ status }: TaskObject): readonly PortConfig[] =>
  status.state === "running" ? (status.ports ?? []) : [];

function statusJson(task: TaskObject) {
  const { atNs, state, message, err, containerId, pid, exitCode } = task.status;
  return {
    Timestamp: rfc3339(atNs),
    State: state,
    Message: message,
    ...(err === "" ? {} : { Err: err }),
    ...(containerId === ""
      ? {}
      : { ContainerStatus: { ContainerID: containerId, PID: pid, ExitCode: exitCode } }),
    PortStatus: omitEmpty({ Ports: portStatus(task).map(portJson) }),
  };
}

function networkObjectJson(network: NetworkObject) {
  const pool = {
    Subnet: formatCidr(network.subnet, network.prefixLen),
    Gateway: formatIp4(network.gateway),
  };
  return {
    ...metaJson(network),
    Spec: {
      Name: network.name,
      Labels: mapJson(network.labels),
      DriverConfiguration: driverJson({ name: network.driver, options: network.options }),
      ...omitEmpty({ Attachable: network.attachable, Ingress: network.ingress }),
      IPAMOptions: { Driver: { Name: "default" } },
      Scope: "swarm",
    },
    DriverState: {
      Name: network.driver,
      Options: mapJson(new Map([...network.options, [VXLAN_ID_LIST, String(network.vni)]])),
    },
    IPAMOptions: { Driver: { Name: "default" }, Configs: [pool] },
  };
}
