/** Messages and behaviour of the `docker` command that differ between releases. */
import { RUNC_1_1, RUNC_1_3, type RuntimeTexts } from "./runtime-texts.ts";

/** The client or the daemon in `docker version`. */
export interface Build {
  readonly version: string;
  readonly api: string;
  readonly go: string;
  readonly commit: string;
  readonly built: string;
}

/** Component versions in `docker info` and `docker version`. */
export interface Versions {
  readonly client: Build;
  readonly engine: Build;
  /** The oldest API version that the daemon accepts. */
  readonly minApi: string;
  readonly kernel: string;
  readonly system: string;
  /** Version and commit, as `docker version` prints them. */
  readonly containerd: readonly [string, string];
  readonly runc: readonly [string, string];
  readonly init: string;
}

/** Lines of `docker info` that differ between releases. */
export interface InfoLines {
  readonly client: string;
  readonly storageDriver: string;
  /** The lines under the storage driver. */
  readonly storage: string;
  readonly plugins: string;
  readonly addressPool: boolean;
  readonly runtimes: string;
  readonly containerd: string;
  readonly runc: string;
  readonly seccomp: string;
  readonly registry: string;
  /** True if the Labels heading is printed even without labels. */
  readonly emptyLabels: boolean;
  readonly insecure: string;
}

/** How `docker stack` reads Compose files. */
export interface ComposeTraits {
  /** The highest supported minor version of format 3. */
  readonly newest: number;
  /** The version assumed for a file without one. `three` is the version assumed for `3`. */
  readonly unnamed: string;
  readonly three: string;
  /** True if `yes`, `no`, `on` and `off` are booleans, as in YAML 1.1, and not strings. */
  readonly yesIsBoolean: boolean;
  /** Separators allowed between name and address in `extra_hosts`, in order of preference. */
  readonly hostSeparators: string;
  /** A later file replaces a service's command and the volume of a target, and its count of 0 overrides. */
  readonly replacesMore: boolean;
}

const NOT_WITH_HOST = "container cannot be disconnected from host network or connected to host network";

export interface CommandTexts {
  readonly versions: Versions;
  readonly info: InfoLines;
  readonly logPlugins: readonly string[];
  /** True if `docker version` prints the Experimental line of older clients. */
  readonly experimentalClient: boolean;
  /**
   * True if `--format json` prints JSON. Before version 23 it was an ordinary template that printed "json".
   */
  readonly jsonFormat: boolean;
  /** True if the client has the options and usage errors of Docker 28. */
  readonly isNewer: boolean;
  /** True if the client makes a mount source that starts with a dot absolute. */
  readonly relativeMounts: boolean;
  /** True if stacks support jobs (`mode: replicated-job`). */
  readonly stackJobs: boolean;
  /** True if `docker run` accepts several networks. */
  readonly severalNetworks: boolean;
  readonly compose: ComposeTraits;
  /** True if the `verify: Service converged` line of `docker service create` includes the service ID. */
  readonly convergedWithId: boolean;
  /** The IPv6 wildcard in `docker ps` and `docker port`. */
  readonly anyIp6: string;
  /**
   * Differences in `docker network inspect`: the EnableIPv4 field, the default bridge's gateway, the empty
   * IPAM config, and load-balancer endpoints.
   */
  readonly network: {
    readonly enableIp4: boolean;
    readonly bridgeGateway: boolean;
    readonly noConfig: readonly [] | null;
    readonly balancerEndpoints: boolean;
  };
  /**
   * The error of `docker network rm` for a network with endpoints. `networksLeft` is the final line after any
   * failure.
   */
  readonly networkInUse: (
    network: { readonly name: string; readonly id: string },
    endpoints: readonly { readonly name: string; readonly id: string }[],
  ) => string;
  /** The error if routes or networks overlap every default address pool. */
  readonly noFreePool: string;
  readonly networksLeft: string;
  /**
   * True if `docker inspect` lists a container's names in DNSNames and only the requested ones in Aliases,
   * and prints SandboxKey and Ports after SandboxID.
   */
  readonly dnsNames: boolean;
  readonly notRunning: (containerId: string) => string;
  /**
   * Prefix of the error for a container that cannot be signalled (container_routes.go postContainersKill).
   */
  readonly cannotKill: string;
  /**
   * The error for removing a running container. `name` is the reference that the user typed
   * (daemon/delete.go).
   */
  readonly cannotRemove: (
    name: string,
    container: { readonly id: string; readonly isPaused: boolean },
  ) => string;
  /**
   * Texts of `docker swarm`: the suffix of `init`, the start of the unlock key reminder, and the `unlock`
   * prompt.
   */
  readonly swarm: { readonly initSuffix: string; readonly remember: string; readonly keyPrompt: string };
  /**
   * True if `docker secret create` and `docker config create` reject empty input in the client and name its
   * source.
   */
  readonly rejectsEmptyFiles: boolean;
  /** Wording of the `prune` warnings for volumes (without `--all`) and the build cache. */
  readonly pruned: { readonly volumes: string; readonly volumesOfSystem: string; readonly cache: string };
  /** Prefix of the error for a stack that was only partly removed. */
  readonly stackLeft: string;
  /** Formats the errors of `docker node|service|secret|config inspect`. */
  readonly inspectFailed: (errors: string) => string;
  /**
   * Formats a daemon error for `docker run`. The second argument is true if the container was created but did
   * not start.
   */
  readonly runError: (message: string, isCreated: boolean) => string;
  /** Prefix of errors from setting up a container's networking. */
  readonly networkingFailed: string;
  /** The error for a subnet that overlaps another network. */
  readonly poolTaken: string;
  /** The error for attaching to a bridge that the user has deleted. */
  bridgeGone(bridge: string): string;
  /** The errors for connecting a running container to the host network, and for disconnecting it. */
  readonly hostNetwork: { readonly connect: string; readonly disconnect: string };
  notRenamed(name: string): string;
  /** True if a subnet must be given by its network address, and not by any address within it. */
  readonly exactSubnets: boolean;
  readonly runtime: RuntimeTexts;
}

export const NETWORK_PLUGINS = ["bridge", "host", "ipvlan", "macvlan", "null", "overlay"];

/** Returns the built-in plugins in the order in which dockerd reports them. */
export const pluginsOf = ({
  logPlugins,
}: CommandTexts): { readonly type: string; readonly name: string }[] => [
  ...logPlugins.map((name) => ({ type: "Log", name })),
  ...NETWORK_PLUGINS.map((name) => ({ type: "Network", name })),
  { type: "Volume", name: "local" },
];

const LOG_PLUGINS_28 = ["awslogs", "fluentd", "gelf", "journald", "json-file", "local", "splunk", "syslog"];

const overlay2Lines = (more: string): string =>
  `  Backing Filesystem: extfs\n  Supports d_type: true\n${more}  Native Overlay Diff: true\n  userxattr: false\n`;

const BUILD_20_10 = {
  version: "20.10.24+dfsg1",
  api: "1.41",
  go: "go1.19.8",
  built: "Thu May 18 08:38:34 2023",
};
const BUILD_28 = { version: "28.5.2+dfsg4", api: "1.51", go: "go1.27.1", built: "Tue Sep 15 11:02:57 2026" };

export const TEXTS_20_10: CommandTexts = {
  versions: {
    client: { ...BUILD_20_10, commit: "297e128" },
    engine: { ...BUILD_20_10, commit: "5d6db84" },
    minApi: "1.12",
    kernel: "6.1.176",
    system: "Debian GNU/Linux 12 (bookworm)",
    containerd: ["1.6.20~ds1-1+deb12u3", "1.6.20~ds1-1+deb12u3"],
    runc: ["1.1.5+ds1-1+deb12u1", "1.1.5+ds1-1+deb12u1"],
    init: "",
  },
  info: {
    client: "",
    storageDriver: "overlay2",
    storage: overlay2Lines(""),
    plugins: "",
    addressPool: true,
    runtimes: "io.containerd.runc.v2 io.containerd.runtime.v1.linux runc",
    containerd: "1.6.20~ds1-1+deb12u3",
    runc: "1.1.5+ds1-1+deb12u1",
    seccomp: "default",
    registry: " Registry: https://index.docker.io/v1/\n",
    emptyLabels: true,
    insecure: "",
  },
  logPlugins: [...LOG_PLUGINS_28, "gcplogs", "logentries"].sort(),
  experimentalClient: true,
  jsonFormat: false,
  isNewer: false,
  relativeMounts: false,
  stackJobs: false,
  severalNetworks: false,
  compose: {
    newest: 9,
    unnamed: "1.0",
    three: "3.0",
    yesIsBoolean: true,
    hostSeparators: ":",
    replacesMore: false,
  },
  convergedWithId: false,
  anyIp6: "::",
  network: { enableIp4: false, bridgeGateway: false, noConfig: [], balancerEndpoints: true },
  networkInUse: ({ name, id }) => `network ${name} id ${id} has active endpoints`,
  noFreePool:
    "could not find an available, non-overlapping IPv4 address pool among the defaults to assign to the network",
  networksLeft: "",
  dnsNames: false,
  notRunning: (containerId) => `Container ${containerId} is not running`,
  cannotKill: "Cannot kill container",
  swarm: { initSuffix: "\n", remember: "Please remember", keyPrompt: "Please enter unlock key: " },
  rejectsEmptyFiles: false,
  pruned: { volumes: "all", volumesOfSystem: "all", cache: "all dangling" },
  stackLeft: "Failed to remove some resources from stack",
  cannotRemove: (_, { id, isPaused }) =>
    isPaused
      ? `You cannot remove a paused container ${id}. Unpause and then stop the container before attempting removal or force remove`
      : `You cannot remove a running container ${id}. Stop the container before attempting removal or force remove`,
  inspectFailed: (errors) => `Status: ${errors}, Code: 1`,
  runError: (message, isCreated) => `docker: ${message}.${isCreated ? "" : "\nSee 'docker run --help'."}`,
  networkingFailed: "",
  poolTaken: "Pool overlaps with other one on this address space",
  bridgeGone: (bridge) => `could not find bridge ${bridge}: route ip+net: no such network interface`,
  hostNetwork: { connect: NOT_WITH_HOST, disconnect: NOT_WITH_HOST },
  notRenamed: (name) => `Could not add service state for endpoint ${name} to cluster on rename`,
  exactSubnets: false,
  runtime: RUNC_1_1,
};

export const TEXTS_28: CommandTexts = {
  versions: {
    client: { ...BUILD_28, commit: "9cc6dea35e9a963f281434761c656fba4ac43aed" },
    engine: { ...BUILD_28, commit: "3ef3c07c883be49a2e8097bcf6d2952fce1d70eb" },
    minApi: "1.24",
    kernel: "6.12.113",
    system: "Debian GNU/Linux forky/sid",
    containerd: ["2.1.9+unknown", ""],
    runc: ["1.3.6+ds1", "1.3.6+ds1-1"],
    init: "0.19.0",
  },
  info: {
    client: " Version:    28.5.2+dfsg4\n",
    storageDriver: "overlay2",
    storage: overlay2Lines("  Using metacopy: false\n"),
    plugins: " CDI spec directories:\n  /etc/cdi\n  /var/run/cdi\n",
    addressPool: false,
    runtimes: "io.containerd.runc.v2 runc",
    containerd: "",
    runc: "1.3.6+ds1-1",
    seccomp: "builtin",
    registry: "",
    emptyLabels: false,
    insecure: "  ::1/128\n",
  },
  logPlugins: LOG_PLUGINS_28,
  experimentalClient: false,
  jsonFormat: true,
  isNewer: true,
  relativeMounts: true,
  stackJobs: true,
  severalNetworks: true,
  compose: {
    newest: 13,
    unnamed: "3.13",
    three: "3.13",
    yesIsBoolean: false,
    hostSeparators: "=:",
    replacesMore: true,
  },
  convergedWithId: true,
  anyIp6: "[::]",
  network: { enableIp4: true, bridgeGateway: true, noConfig: null, balancerEndpoints: false },
  noFreePool: "all predefined address pools have been fully subnetted",
  networkInUse: (network, endpoints) => {
    const list = endpoints.map(({ name, id }) => `name:"${name}" id:"${id.slice(0, 12)}"`);
    return `network ${network.name} has active endpoints (${list.join(", ")})`;
  },
  networksLeft: "exit status 1\n",
  dnsNames: true,
  notRunning: (containerId) => `container ${containerId} is not running`,
  cannotKill: "cannot kill container",
  swarm: { initSuffix: "", remember: "Remember", keyPrompt: "Enter unlock key: " },
  rejectsEmptyFiles: true,
  pruned: { volumes: "anonymous", volumesOfSystem: "all anonymous", cache: "unused" },
  stackLeft: "failed to remove some resources from stack",
  cannotRemove: (name, { isPaused }) =>
    `cannot remove container ${JSON.stringify(name)}: container is ${isPaused ? "paused and must be unpaused first" : "running: stop the container before removing or force remove"}`,
  inspectFailed: (errors) => errors,
  runError: (message) => `docker: ${message}\n\nRun 'docker run --help' for more information`,
  networkingFailed: "failed to set up container networking: ",
  poolTaken: "invalid pool request: Pool overlaps with other one on this address space",
  bridgeGone: () => "Device does not exist",
  hostNetwork: {
    connect: "cannot connect container to host network - container must be created in host network mode",
    disconnect: "cannot disconnect container from host network - container was created in host network mode",
  },
  notRenamed: (name) => `could not add service state for endpoint ${name} to cluster on UpdateDNSNames`,
  exactSubnets: true,
  runtime: RUNC_1_3,
};

/** The client is that of Docker 28. The recorded engine was built from source, without a commit or a date. */
export const TEXTS_29: CommandTexts = {
  ...TEXTS_28,
  versions: {
    ...TEXTS_28.versions,
    engine: {
      version: "29.7.2",
      api: "1.55",
      go: "go1.26.3",
      commit: "library-import",
      built: "library-import",
    },
    minApi: "1.40",
  },
  info: {
    ...TEXTS_28.info,
    storageDriver: "overlayfs",
    storage: "  driver-type: io.containerd.snapshotter.v1\n",
  },
  logPlugins: [...LOG_PLUGINS_28, "gcplogs"].sort(),
};
