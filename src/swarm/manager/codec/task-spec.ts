/**
 * Codecs for task specs (swarmkit api/specs.proto TaskSpec, ContainerSpec). Defaults are omitted, because
 * `docker` sends only what the user specified.
 */

import type { ContainerSettings, DriverConfig, FileReference } from "../../api/container-settings.ts";
import { address, driver, duration, EXTENSION_FIELD } from "../../api/kinds.ts";
import {
  type AttachmentSpec,
  DEFAULT_RESTART,
  DEFAULT_STOP_GRACE_NS,
  type Mount,
  type ResourceReservations,
  type RestartPolicy,
  type TaskSpec,
} from "../../api/objects.ts";
import { privateLabels, privateText } from "../../rpc/private-text.ts";
import {
  always,
  as,
  bool,
  boxed,
  converted,
  type Fields,
  type Kind,
  labels,
  list,
  long,
  type MessageKind,
  message,
  oneOf,
  optional,
  text,
  uint,
} from "../../rpc/protobuf.ts";

const texts = list(text);
const privateTexts = list(privateText);

const restart = message<RestartPolicy>({
  condition: [1, oneOf(["none", "on-failure", "any"])],
  delayNs: [2, duration],
  maxAttempts: [3, uint],
  windowNs: [4, optional(duration)],
});

interface MountOnWire extends Omit<Mount, "options">, NonNullable<Mount["options"]> {}

const PROPAGATIONS = ["rprivate", "private", "rshared", "shared", "rslave", "slave"];

const mountFields = message<MountOnWire>({
  type: [1, oneOf(["bind", "volume", "tmpfs"])],
  source: [2, text],
  target: [3, text],
  readOnly: [4, bool],
  propagation: [[5, 1], optional(oneOf(PROPAGATIONS))],
  nonRecursive: [[5, 2], optional(bool)],
  noCopy: [[6, 1], optional(bool)],
  labels: [[6, 2], optional(privateLabels)],
  driver: [[6, 3], optional(driver as Kind<DriverConfig>)],
  sizeBytes: [[7, 1], optional(long)],
  mode: [[7, 2], optional(uint)],
  consistency: [8, optional(oneOf(["default", "consistent", "cached", "delegated"]))],
});

const NO_DRIVER: DriverConfig = { name: "", options: new Map() };

const mount: MessageKind<Mount> = converted(
  mountFields,
  ({ options = {}, ...rest }: Mount) => {
    // Volume options always include a driver.
    const hasVolumeOptions = rest.type === "volume" && (options.noCopy ?? options.labels) !== undefined;
    return { ...rest, ...(hasVolumeOptions ? { driver: NO_DRIVER } : {}), ...options };
  },
  ({ type, source, target, readOnly, driver, ...others }) => {
    const options = { ...others, ...(driver?.name ? { driver } : {}) };
    const isPlain = Object.keys(options).length === 0;
    return { type, source, target, readOnly, ...(isPlain ? {} : { options }) };
  },
);

/** A countable resource, such as `gpu=2`. */
const genericResource = message<{ kind: string; value: number }>({
  kind: [[2, 1], text],
  value: [[2, 2], long],
});
const generics: Kind<ReadonlyMap<string, number>> = as(
  list(genericResource),
  (counts: ReadonlyMap<string, number>) => [...counts].map(([kind, value]) => ({ kind, value })),
  (found) => new Map(found.map(({ kind, value }) => [kind, value])),
);

const resources = message<Omit<ResourceReservations, "pids">>({
  nanoCpus: [1, long],
  memoryBytes: [2, long],
  generic: [3, optional(generics)],
});

const file = message<FileReference>({
  id: [1, text],
  name: [2, text],
  target: [[3, 1], text],
  uid: [[3, 2], text],
  gid: [[3, 3], text],
  mode: [[3, 4], uint],
});

const dns = message<NonNullable<ContainerSettings["dns"]>>({
  nameservers: [1, texts],
  search: [2, texts],
  options: [3, texts],
});
const healthcheck = message<NonNullable<ContainerSettings["healthcheck"]>>({
  test: [1, privateTexts],
  intervalNs: [2, always(duration)],
  timeoutNs: [3, always(duration)],
  retries: [4, uint],
  startPeriodNs: [5, always(duration)],
  startIntervalNs: [6, optional(duration)],
});
const ulimit = message<NonNullable<ContainerSettings["ulimits"]>[number]>({
  name: [1, text],
  soft: [2, long],
  hard: [3, long],
});

const SETTINGS: Fields<ContainerSettings> = {
  dir: [[1, 6], optional(text)],
  user: [[1, 7], optional(text)],
  groups: [[1, 11], optional(texts)],
  tty: [[1, 13], optional(bool)],
  dns: [[1, 15], optional(dns)],
  healthcheck: [[1, 16], optional(healthcheck)],
  hosts: [[1, 17], optional(texts)],
  openStdin: [[1, 18], optional(bool)],
  readOnly: [[1, 19], optional(bool)],
  stopSignal: [[1, 20], optional(text)],
  init: [[1, 23], optional(boxed(bool))],
  isolation: [[1, 24], optional(oneOf(["default", "process", "hyperv"]))],
  sysctls: [[1, 26], optional(labels)],
  capabilityAdd: [[1, 27], optional(texts)],
  capabilityDrop: [[1, 28], optional(texts)],
  ulimits: [[1, 29], optional(list(ulimit))],
  oomScoreAdj: [[1, 30], optional(long)],
};
const SETTING_NAMES = Object.keys(SETTINGS) as readonly (keyof ContainerSettings)[];

/** A network that the tasks attach to. */
interface NetworkTarget {
  readonly target: string;
  readonly aliases: readonly string[];
  /** Requested address as an int32, or 0 for any. */
  readonly addr: number;
  readonly options: ReadonlyMap<string, string>;
}
const networkTarget = message<NetworkTarget>({
  target: [1, text],
  aliases: [2, texts],
  addr: [3, address],
  options: [4, labels],
});

type Spec = Omit<
  TaskSpec,
  "settings" | "networks" | "aliases" | "networkOptions" | "restart" | "stopGraceNs"
>;
interface SpecOnWire extends Spec, ContainerSettings {
  readonly pids?: number;
  readonly networks: readonly NetworkTarget[];
  readonly restart?: RestartPolicy;
  readonly stopGraceNs?: number;
  /** ID of the standalone container of an attachment task, or "". */
  readonly attachedId: string;
}

const FIELDS: Fields<SpecOnWire> = {
  ...SETTINGS,
  image: [[1, 1], text],
  containerLabels: [[1, 2], privateLabels],
  command: [[1, 3], privateTexts],
  args: [[1, 4], privateTexts],
  env: [[1, 5], privateTexts],
  mounts: [[1, 8], optional(list(mount))],
  stopGraceNs: [[1, 9], optional(duration)],
  secrets: [[1, 12], optional(list(file))],
  hostname: [[1, 14], text],
  configs: [[1, 21], optional(list(file))],
  pids: [[1, 25], optional(long)],
  limits: [[2, 1], optional(resources)],
  reservations: [[2, 2], optional(resources)],
  restart: [4, optional(restart)],
  constraints: [[5, 1], texts],
  preferences: [[5, 2], list(boxed(boxed(text)))],
  maxReplicasPerNode: [[5, 4], uint],
  logDriver: [6, optional(driver as Kind<DriverConfig>)],
  networks: [7, list(networkTarget)],
  attachedId: [[8, 1], text],
  forceUpdate: [9, uint],
  predefined: [EXTENSION_FIELD, optional(labels)],
};
const spec = message(FIELDS, [[2], [5]]);
const attachmentSpec = message(FIELDS);

const isDefault = ({ condition, delayNs, maxAttempts, windowNs = 0 }: RestartPolicy): boolean =>
  condition === DEFAULT_RESTART.condition &&
  delayNs === DEFAULT_RESTART.delayNs &&
  maxAttempts + windowNs === 0;

const NO_RESOURCES: ResourceReservations = { nanoCpus: 0, memoryBytes: 0 };
const NO_DNS = { nameservers: [], search: [], options: [] };
/**
 * Identifies stack services. `docker stack deploy` omits fields that `docker service create` always sends.
 */
const STACK_LABEL = "com.docker.stack.namespace";

function toWire({ settings, networks, aliases, networkOptions, ...rest }: TaskSpec): SpecOnWire {
  const sendsDefaults = !rest.containerLabels.has(STACK_LABEL);
  return {
    ...(sendsDefaults ? { init: false, dns: NO_DNS } : {}),
    ...settings,
    ...rest,
    pids: rest.limits?.pids,
    limits: rest.limits ?? NO_RESOURCES,
    reservations: rest.reservations ?? NO_RESOURCES,
    restart: isDefault(rest.restart) ? undefined : rest.restart,
    stopGraceNs: rest.stopGraceNs === DEFAULT_STOP_GRACE_NS ? undefined : rest.stopGraceNs,
    attachedId: "",
    networks: networks.map((target) => ({
      target,
      addr: 0,
      aliases: aliases?.get(target) ?? [],
      options: networkOptions?.get(target) ?? new Map(),
    })),
  };
}

const isNone = ({ nanoCpus, memoryBytes, generic }: ResourceReservations): boolean =>
  nanoCpus + memoryBytes === 0 && generic === undefined;

function fromWire({ networks, pids, attachedId: _, ...wire }: SpecOnWire): TaskSpec {
  const rest: Record<string, unknown> = { ...wire };
  const settings: Record<string, unknown> = {};
  const isStack = wire.containerLabels.has(STACK_LABEL);
  for (const name of SETTING_NAMES) {
    const value = wire[name];
    delete rest[name];
    if (value !== undefined && (isStack || !isCliDefault(name, value))) settings[name] = value;
  }
  const { limits = NO_RESOURCES, reservations = NO_RESOURCES } = wire;
  const found = { ...limits, ...(pids === undefined ? {} : { pids }) };
  if (isNone(limits) && pids === undefined) delete rest.limits;
  else rest.limits = found;
  if (isNone(reservations)) delete rest.reservations;
  const aliases = networks.filter((one) => one.aliases.length > 0);
  const options = networks.filter((one) => one.options.size > 0);
  return {
    ...(rest as unknown as Spec),
    ...(Object.keys(settings).length === 0 ? {} : { settings }),
    restart: wire.restart ?? DEFAULT_RESTART,
    stopGraceNs: wire.stopGraceNs ?? DEFAULT_STOP_GRACE_NS,
    networks: networks.map(({ target }) => target),
    ...(aliases.length === 0 ? {} : { aliases: new Map(aliases.map((one) => [one.target, one.aliases])) }),
    ...(options.length === 0
      ? {}
      : { networkOptions: new Map(options.map((one) => [one.target, one.options])) }),
  };
}

/** Reports whether a setting has the value that `docker service create` sends when the user gives none. */
function isCliDefault(name: keyof ContainerSettings, value: unknown): boolean {
  if (name === "init") return value === false;
  if (name !== "dns") return false;
  const { nameservers, search, options } = value as typeof NO_DNS;
  return nameservers.length + search.length + options.length === 0;
}

export const taskSpec: MessageKind<TaskSpec> = converted(spec, toWire, fromWire);

/** A task's runtime: a service container, or a network attachment for a standalone container. */
export interface TaskPurpose {
  readonly spec: TaskSpec;
  readonly attachment: AttachmentSpec | null;
}

const attachmentToWire = ({ containerId, networkId, addr }: AttachmentSpec): SpecOnWire => ({
  ...attachmentSpec.absent(),
  attachedId: containerId,
  networks: [{ target: networkId, addr, aliases: [], options: new Map() }],
});

function purposeFromWire(wire: SpecOnWire): TaskPurpose {
  const { attachedId: containerId, networks } = wire;
  const [{ target: networkId, addr } = { target: "", addr: 0 }] = networks;
  return { spec: fromWire(wire), attachment: containerId === "" ? null : { containerId, networkId, addr } };
}

export const taskPurpose: Kind<TaskPurpose> = {
  write: (writer, no, { spec: own, attachment }) =>
    attachment === null
      ? spec.write(writer, no, toWire(own))
      : attachmentSpec.write(writer, no, attachmentToWire(attachment)),
  read: (reader) => purposeFromWire(spec.read(reader, spec.absent())),
  absent: () => purposeFromWire(spec.absent()),
  isAbsent: () => false,
};
