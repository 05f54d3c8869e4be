/** The `docker inspect` JSON of a service (api/types/swarm), in Docker's field order. */

import { formatCidr } from "../../../engine/wire/address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { NetworkObject, PortConfig, ServiceObject, UpdateConfig } from "../../../swarm/api/objects.ts";
import { RpcError } from "../../../swarm/errors/rpc-error.ts";
import { type DockerContext, mapJson, metaJson } from "../command.ts";
import { rfc3339 } from "../time.ts";
import { omitEmpty, taskSpecJson } from "./task-spec-json.ts";

export function portJson(port: PortConfig) {
  return {
    Protocol: port.protocol,
    TargetPort: port.targetPort,
    ...(port.publishedPort === 0 ? {} : { PublishedPort: port.publishedPort }),
    PublishMode: port.mode,
  };
}

function updateJson(config: UpdateConfig) {
  return {
    Parallelism: config.parallelism,
    ...(config.delayNs === 0 ? {} : { Delay: config.delayNs }),
    FailureAction: config.failureAction,
    Monitor: config.monitorNs,
    MaxFailureRatio: config.maxFailureRatio,
    Order: config.order,
  };
}

function modeJson({ replicas, job }: ServiceObject["spec"]) {
  if (job === undefined) return replicas === null ? { Global: {} } : { Replicated: { Replicas: replicas } };
  if (replicas === null) return { GlobalJob: {} };
  return { ReplicatedJob: { MaxConcurrent: job.maxConcurrent, TotalCompletions: replicas } };
}

function specJson(spec: ServiceObject["spec"]) {
  return {
    Name: spec.name,
    Labels: mapJson(spec.labels),
    TaskTemplate: taskSpecJson(spec.task),
    Mode: modeJson(spec),
    UpdateConfig: updateJson(spec.update),
    RollbackConfig: updateJson(spec.rollback),
    EndpointSpec: endpointSpec(spec),
  };
}

const DEFAULT_UPDATE_JSON = {
  Parallelism: 1,
  FailureAction: "pause",
  Monitor: 5_000_000_000,
  MaxFailureRatio: 0,
  Order: "stop-first",
};
/** Default values of spec fields, as JSON text. */
const DEFAULTS: Readonly<Record<string, string>> = {
  StopGracePeriod: "10000000000",
  RestartPolicy: JSON.stringify({ Condition: "any", Delay: 5_000_000_000, MaxAttempts: 0 }),
  UpdateConfig: JSON.stringify(DEFAULT_UPDATE_JSON),
  RollbackConfig: JSON.stringify(DEFAULT_UPDATE_JSON),
};

/** Removes fields that have their default value. Docker does not fill in defaults for `PreviousSpec`. */
const withoutDefaults = (spec: ReturnType<typeof specJson>): unknown =>
  JSON.parse(
    JSON.stringify(spec, (key, value) => (DEFAULTS[key] === JSON.stringify(value) ? undefined : value)),
  );

function endpointSpec(spec: ServiceObject["spec"]) {
  return { Mode: spec.endpointMode, ...(spec.ports.length === 0 ? {} : { Ports: spec.ports.map(portJson) }) };
}

/** Returns a job iteration. Index 0 is omitted (`omitempty`). */
export const iterationJson = (iteration: number) => (iteration === 0 ? {} : { Index: iteration });

/** Returns the JSON of `docker service inspect`. */
export function serviceJson(service: ServiceObject, networks: readonly NetworkObject[]) {
  const prefix = (id: string): number => networks.find((network) => network.id === id)?.prefixLen ?? 24;
  const { previousSpec, updateStatus, jobStatus } = service;
  const vips = service.vips.map(({ networkId, addr }) => ({
    NetworkID: networkId,
    Addr: formatCidr(addr, prefix(networkId)),
  }));
  return {
    ...metaJson(service),
    Spec: specJson(service.spec),
    ...(previousSpec && { PreviousSpec: withoutDefaults(specJson(previousSpec)) }),
    Endpoint: {
      Spec: endpointSpec(service.spec),
      ...omitEmpty({ Ports: service.ports.map(portJson), VirtualIPs: vips }),
    },
    ...(updateStatus && {
      UpdateStatus: {
        State: updateStatus.state,
        StartedAt: rfc3339(updateStatus.startedNs),
        ...(updateStatus.completedNs < 0 ? {} : { CompletedAt: rfc3339(updateStatus.completedNs) }),
        Message: updateStatus.message,
      },
    }),
    ...(jobStatus && {
      JobStatus: {
        JobIteration: iterationJson(jobStatus.iteration),
        LastExecution: rfc3339(jobStatus.startedNs),
      },
    }),
  };
}

/** Returns the service with this name or ID, or null if there is none. */
export function* findService(name: string, { dockerd }: DockerContext): Coroutine<ServiceObject | null> {
  try {
    return yield* dockerd.control().getService(name);
  } catch (error) {
    if (error instanceof RpcError && error.code === "NotFound") return null;
    throw error;
  }
}
