/**
 * The `docker inspect` JSON of a task spec, the template for a service's tasks (api/types/swarm/task.go,
 * container.go).
 */

import type {
  ContainerSettings,
  DnsConfig,
  DriverConfig,
  FileReference,
  Healthcheck,
} from "../../../swarm/api/container-settings.ts";
import type { Mount, MountOptions, ResourceReservations, TaskSpec } from "../../../swarm/api/objects.ts";
import { mapJson } from "../command.ts";

/** Drops empty fields, like Go's `omitempty`. */
export function omitEmpty(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const isEmpty = (value: unknown): boolean =>
    value === undefined ||
    value === "" ||
    value === 0 ||
    value === false ||
    (Array.isArray(value) && value.length === 0) ||
    (value instanceof Map && value.size === 0);
  const kept = Object.entries(fields).filter(([, value]) => !isEmpty(value));
  return Object.fromEntries(kept.map(([key, value]) => [key, value instanceof Map ? mapJson(value) : value]));
}

export const NAMESPACE_LABEL = "com.docker.stack.namespace";

export const driverJson = ({ name, options }: DriverConfig) => omitEmpty({ Name: name, Options: options });

function mountOptions(type: Mount["type"], options: MountOptions): Record<string, unknown> {
  const { propagation, nonRecursive, noCopy, labels, driver, sizeBytes, mode } = options;
  const fields = {
    bind: { Propagation: propagation, NonRecursive: nonRecursive },
    volume: { NoCopy: noCopy, Labels: labels, DriverConfig: driver && driverJson(driver) },
    tmpfs: { SizeBytes: sizeBytes, Mode: mode },
  }[type];
  const name = { bind: "BindOptions", volume: "VolumeOptions", tmpfs: "TmpfsOptions" }[type];
  const found = omitEmpty(fields);
  return Object.keys(found).length === 0 ? {} : { [name]: found };
}

const mountJson = ({ type, source, target, readOnly, options = {} }: Mount) => ({
  Type: type,
  ...omitEmpty({ Source: source }),
  Target: target,
  ...omitEmpty({ ReadOnly: readOnly, Consistency: options.consistency }),
  ...mountOptions(type, options),
});

export const healthcheckJson = (check: Healthcheck) =>
  omitEmpty({
    Test: check.test,
    Interval: check.intervalNs,
    Timeout: check.timeoutNs,
    StartPeriod: check.startPeriodNs,
    StartInterval: check.startIntervalNs,
    Retries: check.retries,
  });

const dnsJson = (dns: DnsConfig | undefined) =>
  dns === undefined
    ? {}
    : omitEmpty({ Nameservers: dns.nameservers, Search: dns.search, Options: dns.options });

const fileJson =
  (kind: "Secret" | "Config") =>
  ({ id, name, target, uid, gid, mode }: FileReference) => ({
    File: { Name: target, UID: uid, GID: gid, Mode: mode },
    [`${kind}ID`]: id,
    [`${kind}Name`]: name,
  });

/** Returns the `Init` field. `docker service create` defaults it to false, while a stack leaves it unset. */
export function initOf({ settings, containerLabels }: TaskSpec): { readonly Init?: boolean } {
  if (settings?.init !== undefined) return { Init: settings.init };
  return containerLabels.has(NAMESPACE_LABEL) ? {} : { Init: false };
}

function containerSpec(task: TaskSpec) {
  const settings: ContainerSettings = task.settings ?? {};
  const { healthcheck } = settings;
  return {
    Image: task.image,
    ...omitEmpty({
      Labels: task.containerLabels,
      Command: task.command,
      Args: task.args,
      Hostname: task.hostname,
      Env: task.env,
      Dir: settings.dir,
      User: settings.user,
      Groups: settings.groups,
    }),
    ...initOf(task),
    ...omitEmpty({
      StopSignal: settings.stopSignal,
      TTY: settings.tty,
      OpenStdin: settings.openStdin,
      ReadOnly: settings.readOnly,
      Mounts: task.mounts?.map(mountJson),
    }),
    StopGracePeriod: task.stopGraceNs,
    ...(healthcheck === undefined ? {} : { Healthcheck: healthcheckJson(healthcheck) }),
    ...omitEmpty({ Hosts: settings.hosts }),
    DNSConfig: dnsJson(settings.dns),
    ...omitEmpty({
      Secrets: task.secrets?.map(fileJson("Secret")),
      Configs: task.configs?.map(fileJson("Config")),
    }),
    Isolation: settings.isolation ?? "default",
    ...omitEmpty({
      Sysctls: settings.sysctls,
      CapabilityAdd: settings.capabilityAdd,
      CapabilityDrop: settings.capabilityDrop,
      OomScoreAdj: settings.oomScoreAdj,
      Ulimits: settings.ulimits?.map(({ name, soft, hard }) => ({ Name: name, Hard: hard, Soft: soft })),
    }),
  };
}

const amountsJson = (amounts: ResourceReservations | undefined) =>
  omitEmpty({
    NanoCPUs: amounts?.nanoCpus,
    MemoryBytes: amounts?.memoryBytes,
    Pids: amounts?.pids,
    GenericResources: [...(amounts?.generic ?? [])].map(([Kind, Value]) => ({
      DiscreteResourceSpec: { Kind, Value },
    })),
  });

function networksJson({ networks, aliases, predefined, networkOptions }: TaskSpec) {
  return [...networks, ...(predefined?.keys() ?? [])].sort().map((id) => {
    const options = networkOptions?.get(id);
    const DriverOpts = options === undefined ? undefined : mapJson(options);
    return { Target: id, ...omitEmpty({ Aliases: aliases?.get(id), DriverOpts }) };
  });
}

export function taskSpecJson(task: TaskSpec) {
  const { restart, logDriver } = task;
  return {
    ContainerSpec: containerSpec(task),
    Resources: { Limits: amountsJson(task.limits), Reservations: amountsJson(task.reservations) },
    RestartPolicy: {
      Condition: restart.condition,
      Delay: restart.delayNs,
      MaxAttempts: restart.maxAttempts,
      ...omitEmpty({ Window: restart.windowNs }),
    },
    Placement: omitEmpty({
      Constraints: task.constraints,
      Preferences: task.preferences.map((SpreadDescriptor) => ({ Spread: { SpreadDescriptor } })),
      MaxReplicas: task.maxReplicasPerNode,
    }),
    ...omitEmpty({ Networks: networksJson(task) }),
    ...(logDriver === undefined ? {} : { LogDriver: driverJson(logDriver) }),
    ForceUpdate: task.forceUpdate,
    Runtime: "container",
  };
}
