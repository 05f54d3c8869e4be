/** Converts the services of a Compose file to swarm service specs (cli/compose/convert/service.go). */

import { formatIp4 } from "../../../engine/wire/address.ts";
import { withTag } from "../../../host/images/images.ts";
import type { ContainerSettings, FileReference } from "../../../swarm/api/container-settings.ts";
import type {
  PortConfig,
  Protocol,
  ResourceReservations,
  RestartPolicy,
  ServiceSpec,
  TaskSpec,
  UpdateConfig,
} from "../../../swarm/api/objects.ts";
import { DEFAULT_RESTART, DEFAULT_STOP_GRACE_NS, DEFAULT_UPDATE } from "../../../swarm/api/objects.ts";
import { NotModelledError, UsageError } from "../../../util/errors.ts";
import type { DockerContext } from "../command.ts";
import { NAMESPACE_LABEL } from "../inspect/task-spec-json.ts";
import { noteEndpointOptions } from "../network/endpoint-options.ts";
import { restartRule } from "../opts/container-options.ts";
import { expandPortRange, parseBinding } from "../opts/port-option.ts";
import { amountsOf } from "../opts/resources.ts";
import { networkFields } from "../service/networks.ts";
import type { ComposeFile } from "./compose-file.ts";
import { environmentOf } from "./environment.ts";
import { mountsOf } from "./mounts.ts";
import type { StackNetwork } from "./networks.ts";
import {
  bytesOf,
  type Dict,
  dictOf,
  durationOf,
  fail,
  isDict,
  labelsOf,
  listOf,
  textsOf,
} from "./normalise.ts";

export const IMAGE_LABEL = "com.docker.stack.image";

/** The resolved networks, secrets and configs that a stack's services refer to. */
export interface StackParts {
  /** Networks by their name in the Compose file. */
  readonly networks: ReadonlyMap<string, StackNetwork & { readonly id: string }>;
  filesOf(kind: "secret" | "config", service: Dict): readonly FileReference[];
}

export function stackService(
  stack: string,
  name: string,
  file: ComposeFile,
  parts: StackParts,
  context: DockerContext,
): ServiceSpec {
  const service = file.services.get(name)!;
  const deploy = dictOf(service.deploy);
  const image = String(service.image ?? "");
  return {
    name: `${stack}_${name}`,
    labels: new Map([...labelsOf(deploy.labels), [IMAGE_LABEL, image], [NAMESPACE_LABEL, stack]]),
    ...modeOf(deploy, context),
    task: taskOf(stack, name, file, parts, context),
    endpointMode: /^dnsrr$/i.test(String(deploy.endpoint_mode)) ? "dnsrr" : "vip",
    ports: listOf(service.ports)
      .flatMap(portsOf)
      .sort((a, b) => a.publishedPort - b.publishedPort),
    update: updateOf(dictOf(deploy.update_config)),
    rollback: updateOf(dictOf(deploy.rollback_config)),
  };
}

/** Converts `deploy.mode` and `deploy.replicas` (convertDeployMode). */
function modeOf(
  { mode: given, replicas }: Dict,
  { dockerd }: DockerContext,
): Pick<ServiceSpec, "replicas" | "job"> {
  const { stackJobs } = dockerd.fabric.profile.texts;
  const mode = String(given ?? "replicated");
  const isJob = stackJobs && mode.endsWith("-job");
  const kind = isJob ? mode.slice(0, -"-job".length) : mode;
  if (kind !== "replicated" && kind !== "global") fail(`Unknown mode: ${mode}`);
  if (kind === "global" && replicas !== undefined)
    fail(`replicas can only be used with replicated ${stackJobs ? "or replicated-job " : ""}mode`);
  const count = kind === "global" ? null : Number(replicas ?? 1);
  return { replicas: count, ...(isJob ? { job: { maxConcurrent: count ?? 0 } } : {}) };
}

function taskOf(
  stack: string,
  name: string,
  file: ComposeFile,
  { networks, filesOf }: StackParts,
  context: DockerContext,
): TaskSpec {
  const service = file.services.get(name)!;
  const deploy = dictOf(service.deploy);
  const placement = dictOf(deploy.placement);
  const mounts = mountsOf(service, stack, file, context);
  if (service.credential_spec !== undefined)
    throw new NotModelledError(`credential_spec in service ${name} (Windows only)`);
  const settings = settingsOf(service, context.dockerd.fabric.profile.texts.compose.hostSeparators);
  const [secrets, configs] = [filesOf("secret", service), filesOf("config", service)];
  const logging = isDict(service.logging) ? service.logging : null;
  const attachments = networkNames(service).map((network) => {
    const { id, predefined } = networks.get(network)!;
    const given = dictOf(dictOf(service.networks)[network]);
    const aliases = textsOf(given.aliases);
    const options = new Map(labelsOf(given.driver_opts));
    noteEndpointOptions(options.keys(), context);
    return {
      id,
      name: network,
      predefined,
      options,
      aliases: predefined === "" ? [...aliases, name] : aliases,
    };
  });
  return {
    image: withTag(String(service.image)),
    command: textsOf(service.entrypoint),
    args: textsOf(service.command),
    env: environmentOf(service, file, context),
    hostname: String(service.hostname ?? ""),
    constraints: textsOf(placement.constraints),
    preferences: listOf(placement.preferences).map((one) => String(dictOf(one).spread)),
    maxReplicasPerNode: Number(placement.max_replicas_per_node ?? 0),
    ...networkFields(attachments),
    ...(mounts.length === 0 ? {} : { mounts }),
    ...resourcesOf(dictOf(deploy.resources)),
    ...(Object.keys(settings).length === 0 ? {} : { settings }),
    ...(secrets.length === 0 ? {} : { secrets }),
    ...(configs.length === 0 ? {} : { configs }),
    ...(logging === null
      ? {}
      : { logDriver: { name: String(logging.driver ?? ""), options: new Map(labelsOf(logging.options)) } }),
    containerLabels: new Map([...labelsOf(service.labels), [NAMESPACE_LABEL, stack]]),
    stopGraceNs: durationOf(service.stop_grace_period) ?? DEFAULT_STOP_GRACE_NS,
    restart: restartOf(deploy.restart_policy, service.restart),
    forceUpdate: 0,
  };
}

/** Returns the networks that a service names, or the stack's `default` network. */
export function networkNames({ networks }: Dict): string[] {
  const names = Object.keys(dictOf(networks));
  return names.length === 0 ? ["default"] : names;
}

/** Normalises a capability name to the daemon's form. */
const capability = (word: string): string => {
  const name = word.toUpperCase();
  return name === "ALL" || name.startsWith("CAP_") ? name : `CAP_${name}`;
};

function healthcheckOf(value: unknown): ContainerSettings["healthcheck"] {
  if (!isDict(value)) return undefined;
  const { test, disable, interval, timeout, start_period: startPeriod, retries } = value;
  const startIntervalNs = durationOf(value.start_interval);
  const command = typeof test === "string" ? ["CMD-SHELL", test] : textsOf(test);
  if (disable === true && command.length > 0) fail("test and disable can't be set at the same time");
  if (disable === true) return { test: ["NONE"], intervalNs: 0, timeoutNs: 0, startPeriodNs: 0, retries: 0 };
  return {
    test: command,
    intervalNs: durationOf(interval) ?? 0,
    timeoutNs: durationOf(timeout) ?? 0,
    startPeriodNs: durationOf(startPeriod) ?? 0,
    ...(startIntervalNs === undefined ? {} : { startIntervalNs }),
    retries: Number(retries ?? 0),
  };
}

function ulimitsOf(value: unknown): ContainerSettings["ulimits"] {
  return Object.entries(dictOf(value))
    .map(([name, one]) => {
      const { soft, hard } = isDict(one) ? one : { soft: one, hard: one };
      return { name, soft: Number(soft), hard: Number(hard) };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Converts `NAME:ADDRESS` to an /etc/hosts line, or to nothing if it has no separator. Newer clients also
 * accept `=` and strip brackets from the address.
 */
function hostLine(text: string, separators: string): string[] {
  const at = [...separators].map((one) => text.indexOf(one)).find((found) => found >= 0);
  if (at === undefined) return [];
  const addr = text.slice(at + 1);
  return [`${separators.includes("=") ? addr.replace(/^\[(.+)\]$/, "$1") : addr} ${text.slice(0, at)}`];
}

/** Returns the container settings that the service specifies, omitting empty ones. */
function settingsOf(service: Dict, hostSeparators: string): ContainerSettings {
  const { dns, dns_search: search } = service;
  const text = (value: unknown): string | undefined => (value === undefined ? undefined : String(value));
  const all: ContainerSettings = {
    dir: text(service.working_dir),
    user: text(service.user),
    tty: service.tty === true || undefined,
    openStdin: service.stdin_open === true || undefined,
    readOnly: service.read_only === true || undefined,
    init: typeof service.init === "boolean" ? service.init : undefined,
    isolation: text(service.isolation),
    stopSignal: text(service.stop_signal),
    hosts: textsOf(service.extra_hosts).flatMap((line) => hostLine(line, hostSeparators)),
    dns:
      dns === undefined && search === undefined
        ? undefined
        : { nameservers: textsOf(dns), search: textsOf(search), options: [] },
    healthcheck: healthcheckOf(service.healthcheck),
    sysctls: new Map(labelsOf(service.sysctls)),
    capabilityAdd: textsOf(service.cap_add).map(capability).sort(),
    capabilityDrop: textsOf(service.cap_drop).map(capability).sort(),
    ulimits: ulimitsOf(service.ulimits),
    oomScoreAdj: typeof service.oom_score_adj === "number" ? service.oom_score_adj : undefined,
  };
  const isEmpty = (value: unknown): boolean =>
    value === undefined ||
    (value instanceof Map ? value.size === 0 : Array.isArray(value) && value.length === 0);
  return Object.fromEntries(Object.entries(all).filter(([, value]) => !isEmpty(value)));
}

function resourcesOf(resources: Dict): Pick<TaskSpec, "limits" | "reservations"> {
  const amounts = (value: unknown): ResourceReservations | undefined => {
    const { cpus, memory, pids, generic_resources: generic } = dictOf(value);
    const found = amountsOf({
      cpus: cpus?.toString(),
      memory: memory === undefined ? undefined : String(bytesOf(memory)),
      pids: pids?.toString(),
    });
    const kinds = listOf(generic).map((one) => dictOf(dictOf(one).discrete_resource_spec));
    if (kinds.length === 0) return found;
    return {
      nanoCpus: 0,
      memoryBytes: 0,
      ...found,
      generic: new Map(kinds.map(({ kind, value: count }) => [String(kind), Number(count)])),
    };
  };
  const [limits, reservations] = [amounts(resources.limits), amounts(resources.reservations)];
  return {
    ...(limits === undefined ? {} : { limits }),
    ...(reservations === undefined ? {} : { reservations }),
  };
}

/** Converts `deploy.restart_policy`, or else `restart`, to a swarm restart policy. */
function restartOf(policy: unknown, restart: unknown): RestartPolicy {
  if (!isDict(policy)) {
    const rule = restartRule(String(restart ?? ""));
    return rule?.name === "on-failure"
      ? { ...DEFAULT_RESTART, condition: "on-failure", maxAttempts: rule.maxRetries }
      : DEFAULT_RESTART;
  }
  const windowNs = durationOf(policy.window);
  const condition = String(policy.condition ?? DEFAULT_RESTART.condition);
  if (!/^(?:none|on-failure|any)$/.test(condition)) fail(`invalid RestartCondition: "${condition}"`);
  return {
    condition: condition as RestartPolicy["condition"],
    delayNs: durationOf(policy.delay) ?? DEFAULT_RESTART.delayNs,
    maxAttempts: Number(policy.max_attempts ?? DEFAULT_RESTART.maxAttempts),
    ...(windowNs === undefined ? {} : { windowNs }),
  };
}

function updateOf(config: Dict): UpdateConfig {
  const { failure_action: action = DEFAULT_UPDATE.failureAction } = config;
  if (!/^(?:pause|continue|rollback)$/.test(String(action)))
    fail(`unrecognized update failure action ${String(action)}`);
  return {
    parallelism: Number(config.parallelism ?? DEFAULT_UPDATE.parallelism),
    delayNs: durationOf(config.delay) ?? DEFAULT_UPDATE.delayNs,
    failureAction: action as UpdateConfig["failureAction"],
    monitorNs: durationOf(config.monitor) ?? DEFAULT_UPDATE.monitorNs,
    maxFailureRatio: Number(config.max_failure_ratio ?? DEFAULT_UPDATE.maxFailureRatio),
    order: (config.order ?? DEFAULT_UPDATE.order) as UpdateConfig["order"],
  };
}

const shortPorts = (port: unknown): PortConfig[] =>
  parseBinding(String(port), (reason) => new UsageError(reason, 1));

/**
 * Converts one `ports` entry. An unknown protocol becomes TCP and an unknown mode becomes ingress
 * (daemon/cluster/convert/service.go).
 */
export function portsOf(port: unknown): PortConfig[] {
  if (!isDict(port)) return shortPorts(port).flatMap(expandPortRange);
  const protocol = String(port.protocol ?? "tcp").toLowerCase();
  return [
    {
      protocol: (/^(?:udp|sctp)$/.test(protocol) ? protocol : "tcp") as Protocol,
      targetPort: Number(port.target ?? 0),
      publishedPort: Number(port.published ?? 0),
      mode: /^host$/i.test(String(port.mode)) ? "host" : "ingress",
    },
  ];
}

/** Returns the client's warnings for host addresses in `ports`, since a service listens on all addresses. */
export function ignoredAddresses({ services }: ComposeFile): string[] {
  return [...services.values()].flatMap(({ ports }) =>
    listOf(ports)
      .filter((port) => !isDict(port))
      .flatMap(shortPorts)
      .flatMap(({ hostIp = 0, publishedPort, publishedLast = publishedPort, targetPort, protocol }) => {
        if (hostIp === 0) return [];
        const first = publishedPort === 0 ? "" : String(publishedPort);
        const range = publishedLast === publishedPort ? first : `${first}-${publishedLast}`;
        const text = `${formatIp4(hostIp)}:${range}:${targetPort}/${protocol}`;
        return [`ignoring IP-address (${text}) service will listen on '0.0.0.0'`];
      }),
  );
}
