/**
 * Traefik's Docker and Swarm providers, which read services, tasks and containers from dockerd
 * (pkg/provider/docker/pswarm.go, pdocker.go).
 */

import { SEC } from "../../../engine/sim/sim.ts";
import { formatIp4 } from "../../../engine/wire/address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { Container } from "../../../swarm/dockerd/container/container.ts";
import { type Dockerd, dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { RpcError } from "../../../swarm/errors/rpc-error.ts";
import type { ToolContext } from "../../command/tool.ts";
import { compilePattern } from "../pattern.ts";
import { addInstance, type BuildOptions, type Dynamic, type Instance, skipInstance } from "./dynamic.ts";
import { durationAt } from "./transport.ts";
import { isOn, type Tree, textAt } from "./tree.ts";

const NO_DAEMON =
  "Failed to retrieve information of the docker client and server host: Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?";

export interface DockerOptions extends BuildOptions {
  readonly isSwarm: boolean;
  /** True if instances without a `traefik.enable` label are exposed too. */
  readonly exposesAll: boolean;
  /** The network whose address is used, unless a label names another. */
  readonly network: string;
  /** A constraint such as `Label(`a`,`b`)`, or `a==b` in version 1. "" for none. */
  readonly constraints: string;
  /** Polling interval in swarm mode, in ns. */
  readonly refreshNs: number;
  random(below: number): number;
}

export type ProviderTools = Pick<DockerOptions, "log" | "audit" | "random" | "syntaxOf">;

export const dockerOptions = (given: Tree, isSwarm: boolean, tools: ProviderTools): DockerOptions => ({
  ...tools,
  provider: isSwarm ? "swarm" : "docker",
  defaultRule:
    textAt(given, "defaultrule") ||
    // Version 1 has one default domain for all instances.
    (textAt(given, "domain") === "" ? "" : `Host(\`{{name}}.${textAt(given, "domain")}\`)`),
  isSwarm: isSwarm || isOn(textAt(given, "swarmmode")),
  exposesAll: textAt(given, "exposedbydefault") !== "false",
  network: textAt(given, "network"),
  constraints: textAt(given, "constraints"),
  refreshNs: durationAt(given, "refreshseconds") ?? durationAt(given, "swarmmoderefreshseconds") ?? 15 * SEC,
});

/** Returns the machine's dockerd, or null if Traefik runs in a container without the Docker socket. */
function dockerdFor({ machine, ns }: ToolContext): Dockerd | null {
  const dockerd = dockerdOf(machine);
  if (dockerd === null || ns === machine.hostNs) return dockerd;
  const own = dockerd.containers.find((container) => container.ns === ns);
  const hasSocket =
    own?.options.mounts.some(({ source }) => /^(?:\/var)?\/run\/docker\.sock$/.test(source)) === true;
  return own === undefined || hasSocket ? dockerd : null;
}

/** Evaluates a constraint: `Label(`key`,`value`)` terms combined with `&&`, `||` and `!`. */
function matchesConstraints(constraints: string, labels: ReadonlyMap<string, string>): boolean {
  const old = /^tag==(.+)$/.exec(constraints)?.[1];
  if (old !== undefined) return (labels.get("traefik.tags") ?? "").split(",").includes(old);
  return constraints.split("||").some((group) =>
    group.split("&&").every((part) => {
      const found = /^\s*(!?)\s*Label(Regex)?\(\s*[`"](.*?)[`"]\s*,\s*[`"](.*?)[`"]\s*\)\s*$/.exec(part);
      if (found === null) return true;
      const [, not, isPattern, name, wanted] = found;
      const value = labels.get(name);
      const holds =
        value !== undefined &&
        (isPattern === undefined ? value === wanted : compilePattern("traefik", wanted).test(value));
      return holds !== (not === "!");
    }),
  );
}

/**
 * Returns the address on the network that a label or option names, or else on a random one, because Go maps
 * are unordered.
 */
function addressOn(
  networks: ReadonlyMap<string, string>,
  labels: ReadonlyMap<string, string>,
  { network, random }: DockerOptions,
): string {
  const wanted = labels.get("traefik.docker.network") ?? labels.get("traefik.swarm.network") ?? network;
  return networks.get(wanted) ?? [...networks.values()][random(networks.size)] ?? "";
}

function* tasks(dockerd: Dockerd, options: DockerOptions): Coroutine<Instance[]> {
  const control = dockerd.control();
  const networks = new Map((yield* control.listNetworks()).map(({ id, name }) => [id, name]));
  const all = yield* control.listTasks();
  const named = (addresses: Iterable<readonly [string, number]>): Map<string, string> =>
    new Map([...addresses].map(([id, addr]) => [networks.get(id) ?? id, formatIp4(addr)]));
  return (yield* control.listServices()).flatMap(({ id, spec: { name, labels }, vips }): Instance[] => {
    const isBalanced = isOn(
      labels.get("traefik.docker.lbswarm") ?? labels.get("traefik.swarm.lbswarm") ?? "",
    );
    const found = isBalanced
      ? [named(vips.map(({ networkId, addr }) => [networkId, addr]))]
      : all
          .filter(
            (task) => task.serviceId === id && task.status.state === "running" && task.desired === "running",
          )
          .map((task) => named(task.networks.map(({ networkId, addr }) => [networkId, addr])));
    return found.map((addresses) => ({
      name,
      labels,
      addr: addressOn(addresses, labels, options),
      port: "",
    }));
  });
}

function containerInstance(
  { name, options: { labels, exposed }, sandbox, health }: Container,
  options: DockerOptions,
): Instance[] {
  if (health !== null && health.status !== "healthy") return [];
  const endpoints = (sandbox?.endpoints ?? []).filter(({ isGatewayBridge }) => !isGatewayBridge);
  const addresses = new Map(endpoints.map(({ network, addr }) => [network.name, formatIp4(addr)]));
  const ports = exposed.map((port) => Number.parseInt(port, 10)).sort((a, b) => a - b);
  return [{ name, labels, addr: addressOn(addresses, labels, options), port: String(ports[0] ?? "") }];
}

/** Adds the routers and services that dockerd currently reports. */
export function* addDocker(dynamic: Dynamic, options: DockerOptions, context: ToolContext): Coroutine<void> {
  const dockerd = dockerdFor(context);
  const fail = (reason: string): void => {
    options.log(`${reason} providerName=${options.provider}`);
    dynamic.skipped.push({ subject: `the provider ${options.provider}`, reason, hosts: [] });
  };
  if (dockerd === null || (dockerd.halted && !dockerd.socketActive)) {
    fail(NO_DAEMON);
    return;
  }
  try {
    const instances = options.isSwarm
      ? yield* tasks(dockerd, options)
      : dockerd.containers
          .filter(({ state }) => state === "running")
          .flatMap((one) => containerInstance(one, options));
    for (const instance of instances) {
      const enabled = instance.labels.get("traefik.enable");
      if (!(enabled === undefined ? options.exposesAll : isOn(enabled)))
        skipInstance(dynamic, instance, "they lack traefik.enable=true");
      else if (!matchesConstraints(options.constraints, instance.labels))
        skipInstance(dynamic, instance, `they do not meet the constraint ${options.constraints}`);
      else addInstance(dynamic, instance, options);
    }
  } catch (error) {
    if (!(error instanceof RpcError || error instanceof DockerError)) throw error;
    fail(`Failed to list services for docker swarm mode: Error response from daemon: ${error.message}`);
  }
}
