/** docker info and docker version (cli/command/system), for the daemon as Debian packages it. */
import type { Coroutine } from "../../../host/process.ts";
import { filtersBridges, isForwarding } from "../../../swarm/dockerd/dockerd.ts";
import { type Build, NETWORK_PLUGINS, type Versions } from "../../../swarm/profile/command-texts.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, type DockerContext, failed, ok } from "../command.ts";
import { BAD_TEMPLATE_STATUS, renderObject } from "../go-template.ts";
import { swarmInfo, swarmText } from "../swarm/swarm-info.ts";
import { templateOf } from "../table.ts";

export const info: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Print the state and configuration of dockerd",
  flags: ["format,f="],
  *run(flags, context): Coroutine<ToolOutput> {
    if (!flags.has("format")) return yield* infoText(context);
    const type = context.dockerd.fabric.profile.texts.isNewer ? "system.dockerInfo" : "system.info";
    return formatted(flags.get("format"), yield* infoJson(context), type, context);
  },
};

/**
 * Applies `--format`. `type` is the struct name in go-structs.ts, and `name` is the template name in error
 * messages.
 */
function formatted(
  format: string,
  data: unknown,
  type: string,
  { dockerd }: DockerContext,
  name = "",
): ToolOutput {
  const { isNewer } = dockerd.fabric.profile.texts;
  try {
    return ok(`${renderObject(templateOf(format), data, type, { isNewer, hasJson: false })}\n`);
  } catch (error) {
    if (!(error instanceof UsageError) || error.status === BAD_TEMPLATE_STATUS) throw error;
    const reason = error.message.replace("template parsing error: template: :", `template: ${name}:`);
    return failed(reason.replace('executing ""', `executing "${name}"`), 1, "\n");
  }
}

function counts({ dockerd }: DockerContext) {
  const running = dockerd.containers.filter((container) => container.state === "running").length;
  const paused = dockerd.containers.filter(({ isPaused }) => isPaused).length;
  const all = dockerd.containers.length;
  return { all, running: running - paused, paused, stopped: all - running };
}

function* infoJson(context: DockerContext) {
  const { dockerd } = context;
  const { all, running, paused, stopped } = counts(context);
  const { versions, logPlugins, info: lines, isNewer } = dockerd.fabric.profile.texts;
  const swarm = yield* swarmInfo(dockerd);
  const pools = poolsJson(context);
  const warnings = warningsOf(context, swarm.Warnings);
  return {
    ID: dockerd.id,
    Containers: all,
    ContainersRunning: running,
    ContainersPaused: paused,
    ContainersStopped: stopped,
    Images: dockerd.images.size,
    Driver: lines.storageDriver,
    Plugins: { Volume: ["local"], Network: NETWORK_PLUGINS, Authorization: null, Log: logPlugins },
    IPv4Forwarding: isForwarding(dockerd),
    ...(isNewer ? {} : { BridgeNfIptables: filtersBridges(dockerd) }),
    Debug: false,
    LoggingDriver: dockerd.daemon.config["log-driver"],
    CgroupDriver: "systemd",
    CgroupVersion: "2",
    KernelVersion: versions.kernel,
    OperatingSystem: versions.system,
    OSType: "linux",
    Architecture: "x86_64",
    NCPU: 1,
    MemTotal: dockerd.describe().memoryBytes,
    DockerRootDir: "/var/lib/docker",
    HttpProxy: "",
    HttpsProxy: "",
    NoProxy: "",
    Name: dockerd.machine.hostname,
    Labels: dockerd.daemon.config.labels,
    ExperimentalBuild: false,
    ServerVersion: versions.engine.version,
    DefaultRuntime: "runc",
    Swarm: swarm,
    LiveRestoreEnabled: false,
    ...(pools.length === 0 ? {} : { DefaultAddressPools: pools }),
    Isolation: "",
    InitBinary: "docker-init",
    SecurityOptions: [`name=seccomp,profile=${lines.seccomp}`, "name=cgroupns"],
    Warnings: warnings.length === 0 ? null : warnings,
  };
}

const warningsOf = ({ dockerd }: DockerContext, swarmWarnings: readonly string[] = []): string[] => [
  ...(isForwarding(dockerd) ? [] : ["WARNING: IPv4 forwarding is disabled"]),
  ...(filtersBridges(dockerd) ? [] : ["WARNING: bridge-nf-call-iptables is disabled"]),
  ...swarmWarnings,
];

function poolsJson({ dockerd }: DockerContext) {
  return dockerd.daemon.config["default-address-pools"].map(({ base, size }) => ({ Base: base, Size: size }));
}

function* infoText(context: DockerContext): Coroutine<ToolOutput> {
  const { dockerd } = context;
  const { all, running, paused, stopped } = counts(context);
  const { versions, info: lines, logPlugins } = dockerd.fabric.profile.texts;
  const swarm = yield* swarmInfo(dockerd);
  const labels = dockerd.daemon.config.labels.map((label) => `  ${label}\n`);
  const pools = poolsJson(context).map(({ Base, Size }) => `   Base: ${Base}, Size: ${Size}\n`);
  const text = `Client:
${lines.client} Context:    default
 Debug Mode: false

Server:
 Containers: ${all}
  Running: ${running}
  Paused: ${paused}
  Stopped: ${stopped}
 Images: ${dockerd.images.size}
 Server Version: ${versions.engine.version}
 Storage Driver: ${lines.storageDriver}
${lines.storage} Logging Driver: ${dockerd.daemon.config["log-driver"]}
 Cgroup Driver: systemd
 Cgroup Version: 2
 Plugins:
  Volume: local
  Network: ${NETWORK_PLUGINS.join(" ")}
  Log: ${logPlugins.join(" ")}
${lines.plugins}${swarmText(swarm, lines.addressPool)} Runtimes: ${lines.runtimes}
 Default Runtime: runc
 Init Binary: docker-init
 containerd version: ${lines.containerd}
 runc version: ${lines.runc}
 init version: 
 Security Options:
  seccomp
   Profile: ${lines.seccomp}
  cgroupns
 Kernel Version: ${versions.kernel}
 Operating System: ${versions.system}
 OSType: linux
 Architecture: x86_64
 CPUs: 1
 Total Memory: 1.134GiB
 Name: ${dockerd.machine.hostname}
 ID: ${dockerd.id}
 Docker Root Dir: /var/lib/docker
 Debug Mode: false
${lines.registry}${labels.length > 0 || lines.emptyLabels ? ` Labels:\n${labels.join("")}` : ""} Experimental: false
 Insecure Registries:
${lines.insecure}  127.0.0.0/8
 Live Restore Enabled: false
${pools.length === 0 ? "" : ` Default Address Pools:\n${pools.join("")}`}
`;
  context.tool.print(text);
  return ok("", [...warningsOf(context, swarm.Warnings), ""].join("\n"));
}

export const version: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Print the versions of the client and dockerd",
  flags: ["format,f=", "-kubeconfig=!"],
  run(flags, context): ToolOutput {
    const { versions, experimentalClient } = context.dockerd.fabric.profile.texts;
    if (flags.has("format")) {
      const data = versionJson(versions, experimentalClient);
      return formatted(flags.get("format"), data, "system.versionInfo", context, "version");
    }
    const client = [
      ...commonRows(versions.client),
      ["Context", "default"],
      ...(experimentalClient ? [["Experimental", "true"]] : []),
    ];
    const minimum = ` (minimum version ${versions.minApi})`;
    const server = [...commonRows(versions.engine, minimum), ["Experimental", "false"]];
    const part = (name: string, [release, commit]: readonly [string, string]): string =>
      ` ${name}:\n${rows(
        [
          ["Version", release],
          ["GitCommit", commit],
        ],
        "  ",
      )}`;
    const parts =
      part("containerd", versions.containerd) +
      part("runc", versions.runc) +
      part("docker-init", [versions.init, ""]);
    return ok(`Client:\n${rows(client, " ")}\nServer:\n Engine:\n${rows(server, "  ")}${parts}`);
  },
};

function versionJson({ client, engine, minApi, kernel }: Versions, experimental: boolean) {
  const common = ({ version, api, go }: Build) => ({
    Version: version,
    ApiVersion: api,
    GoVersion: go,
    Os: "linux",
    Arch: "amd64",
  });
  return {
    Client: {
      ...common(client),
      DefaultAPIVersion: client.api,
      GitCommit: client.commit,
      BuildTime: client.built,
      Context: "default",
      ...(experimental ? { Experimental: true } : {}),
    },
    Server: {
      ...common(engine),
      MinAPIVersion: minApi,
      GitCommit: engine.commit,
      KernelVersion: kernel,
      BuildTime: engine.built,
    },
  };
}

const commonRows = (build: Build, apiSuffix = ""): string[][] => [
  ["Version", build.version],
  ["API version", build.api + apiSuffix],
  ["Go version", build.go],
  ["Git commit", build.commit],
  ["Built", build.built],
  ["OS/Arch", "linux/amd64"],
];

/** Formats rows with the values starting in column 20. */
const rows = (list: readonly (readonly string[])[], indent: string): string =>
  list.map(([name, value]) => `${`${indent}${name}:`.padEnd(20)}${value}\n`).join("");
