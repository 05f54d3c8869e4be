/** Codecs for services (swarmkit api/objects.proto Service, api/specs.proto ServiceSpec). */

import type { Cidr } from "../../../engine/wire/address.ts";
import { address, cidr, duration, EXTENSION_FIELD, META, timestamp } from "../../api/kinds.ts";
import {
  DEFAULT_UPDATE,
  type JobStatus,
  type PortConfig,
  type ServiceObject,
  type ServiceSpec,
  type UpdateConfig,
  type UpdateStatus,
  type VirtualIp,
} from "../../api/objects.ts";
import { privateLabels } from "../../rpc/private-text.ts";
import {
  always,
  boxed,
  converted,
  float,
  type Kind,
  list,
  long,
  type MessageKind,
  message,
  nullable,
  oneOf,
  optional,
  text,
  uint,
} from "../../rpc/protobuf.ts";
import { taskSpec } from "./task-spec.ts";

export const port = message<PortConfig>({
  protocol: [2, oneOf(["tcp", "udp", "sctp"])],
  targetPort: [3, uint],
  publishedPort: [4, uint],
  mode: [5, oneOf(["ingress", "host"])],
  hostIp: [EXTENSION_FIELD, optional(address)],
  publishedLast: [EXTENSION_FIELD + 1, optional(uint)],
});

export const virtualIp: MessageKind<VirtualIp> = converted(
  message<{ readonly networkId: string; readonly at: Cidr }>({ networkId: [1, text], at: [2, cidr] }),
  ({ networkId, ...at }: VirtualIp) => ({ networkId, at }),
  ({ networkId, at }) => ({ networkId, ...at }),
);

/** A service's requested endpoint mode and ports. */
export interface EndpointSpec {
  readonly mode: "vip" | "dnsrr";
  readonly ports: readonly PortConfig[];
}
export const endpointSpec = message<EndpointSpec>({
  mode: [1, oneOf(["vip", "dnsrr"])],
  ports: [2, list(port)],
});

const update = message<UpdateConfig>({
  parallelism: [1, uint],
  delayNs: [2, always(duration)],
  failureAction: [3, oneOf(["pause", "continue", "rollback"])],
  monitorNs: [4, duration],
  maxFailureRatio: [5, float],
  order: [6, oneOf(["stop-first", "start-first"])],
});

/** The service mode. Exactly one field is set. */
interface ModeOnWire {
  readonly replicated?: number;
  readonly global?: object;
  readonly replicatedJob?: { readonly maxConcurrent: number; readonly replicas: number };
  readonly globalJob?: object;
}

interface SpecOnWire extends ModeOnWire, Pick<ServiceSpec, "name" | "labels" | "task"> {
  readonly endpoint: EndpointSpec;
  readonly update?: UpdateConfig;
  readonly rollback?: UpdateConfig;
}

const NOTHING = message<object>({});

function modeOf({ replicas, job }: ServiceSpec): ModeOnWire {
  if (job === undefined) return replicas === null ? { global: {} } : { replicated: replicas };
  return replicas === null ? { globalJob: {} } : { replicatedJob: { ...job, replicas } };
}

const DEFAULT_UPDATE_JSON = JSON.stringify(DEFAULT_UPDATE);
/** Returns the config, or undefined if it equals the default. */
const unlessDefault = (config: UpdateConfig): UpdateConfig | undefined =>
  JSON.stringify({ ...DEFAULT_UPDATE, ...config }) === DEFAULT_UPDATE_JSON ? undefined : config;

export const serviceSpec: MessageKind<ServiceSpec> = converted(
  message<SpecOnWire>({
    name: [[1, 1], text],
    labels: [[1, 2], privateLabels],
    task: [2, taskSpec],
    replicated: [3, optional(boxed(uint))],
    global: [4, optional(NOTHING)],
    update: [6, optional(update)],
    endpoint: [8, endpointSpec],
    rollback: [9, optional(update)],
    replicatedJob: [
      10,
      optional(
        message<NonNullable<ModeOnWire["replicatedJob"]>>({ maxConcurrent: [1, uint], replicas: [2, uint] }),
      ),
    ],
    globalJob: [11, optional(NOTHING)],
  }),
  (spec: ServiceSpec) => ({
    name: spec.name,
    labels: spec.labels,
    task: spec.task,
    ...modeOf(spec),
    update: unlessDefault(spec.update),
    rollback: unlessDefault(spec.rollback),
    endpoint: { mode: spec.endpointMode, ports: spec.ports },
  }),
  ({ endpoint, replicated, replicatedJob, globalJob, ...wire }) => ({
    name: wire.name,
    labels: wire.labels,
    replicas: replicated ?? replicatedJob?.replicas ?? null,
    ...(replicatedJob === undefined && globalJob === undefined
      ? {}
      : { job: { maxConcurrent: replicatedJob?.maxConcurrent ?? 0 } }),
    task: wire.task,
    endpointMode: endpoint.mode,
    ports: endpoint.ports,
    update: wire.update ?? DEFAULT_UPDATE,
    rollback: wire.rollback ?? DEFAULT_UPDATE,
  }),
);

const updateStatus = message<UpdateStatus>({
  state: [
    1,
    oneOf(
      ["updating", "paused", "completed", "rollback_started", "rollback_paused", "rollback_completed"],
      [1, 2, 3, 4, 5, 6],
    ),
  ],
  startedNs: [2, timestamp],
  completedNs: [3, timestamp],
  message: [4, text],
});
const jobStatus = message<JobStatus>({ iteration: [[1, 1], uint], startedNs: [2, timestamp] }, [[1]]);

type ServiceOnWire = Omit<ServiceObject, "allocated"> & {
  /** The spec for which the ports and VIPs were allocated. Absent while allocation is pending. */
  readonly givenFor?: EndpointSpec;
};

export const service: MessageKind<ServiceObject> = converted(
  message<ServiceOnWire>(
    {
      id: [1, text],
      ...META,
      spec: [3, serviceSpec],
      givenFor: [[4, 1], optional(endpointSpec)],
      ports: [[4, 2], list(port) as Kind<PortConfig[]>],
      vips: [[4, 3], list(virtualIp) as Kind<VirtualIp[]>],
      updateStatus: [5, nullable(updateStatus)],
      previousSpec: [6, nullable(serviceSpec)],
      specVersion: [[10, 1], long],
      previousSpecVersion: [[11, 1], optional(long)],
      jobStatus: [12, optional(jobStatus)],
    },
    [[10]],
  ),
  ({ allocated, ...rest }: ServiceObject) => {
    const { endpointMode: mode, ports } = rest.spec;
    return { ...rest, givenFor: allocated ? { mode, ports } : undefined };
  },
  ({ givenFor, ...rest }) => ({ ...rest, allocated: givenFor !== undefined }),
);
