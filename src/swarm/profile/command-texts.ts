/** Where the words of the `docker` command differ from release to release. */
import { RUNC_1_1, RUNC_1_3, type RuntimeTexts } from "./runtime-texts.ts";

/** Lines of `docker info` and `docker version` that name what a node is made of. */
export interface Versions {
  readonly engine: string;
  readonly api: string;
  /** Of the oldest client that the engine takes. */
  readonly minApi: string;
  readonly go: string;
  readonly clientCommit: string;
  readonly engineCommit: string;
  readonly built: string;
  readonly kernel: string;
  readonly system: string;
  /** As `docker version` names them: version and commit. */
  readonly containerd: readonly [string, string];
  readonly runc: readonly [string, string];
  readonly init: string;
}

/** Lines of `docker info` that one release has and the other has not, or has otherwise. */
export interface InfoLines {
  readonly client: string;
  readonly storage: string;
  readonly plugins: string;
  readonly addressPool: boolean;
  readonly runtimes: string;
  readonly containerd: string;
  readonly runc: string;
  readonly seccomp: string;
  readonly registry: string;
  /** The heading of the engine's labels stands also where there are none. */
  readonly emptyLabels: boolean;
  readonly insecure: string;
}

/** How `docker stack` reads Compose files. */
export interface ComposeReading {
  /** The last version 3.N that it knows. */
  readonly newest: number;
  /** The version of a file that names none, and of one that says `3`. */
  readonly unnamed: string;
  readonly three: string;
  /** `yes`, `no`, `on` and `off` are switches, as in YAML 1.1; else they are words. */
  readonly yesIsSwitch: boolean;
  /** What may stand between name and address of `extra_hosts`, the first choice first. */
  readonly hostSeparators: string;
}

const NOT_WITH_HOST = "container cannot be disconnected from host network or connected to host network";

export interface CommandTexts {
  readonly versions: Versions;
  readonly info: InfoLines;
  readonly logPlugins: readonly string[];
  /** Line of `docker version` that older clients have. */
  readonly experimentalClient: boolean;
  /** `--format json` is JSON; before version 23 it was a template like any other, the word "json". */
  readonly jsonFormat: boolean;
  /** The client has the options of Docker 28, and its words for a wrong command line. */
  readonly isNewer: boolean;
  /** The client makes a whole name of the source of a mount that begins with a dot. */
  readonly relativeMounts: boolean;
  /** Stacks may have jobs: `mode: replicated-job`. */
  readonly stackJobs: boolean;
  /** `docker run` may name several networks. */
  readonly severalNetworks: boolean;
  readonly compose: ComposeReading;
  /** `docker service create` ends in `verify: Service converged`, or with the service's id in it. */
  readonly convergedWithId: boolean;
  /** The IPv6 wildcard in `docker ps` and `docker port`. */
  readonly anyIp6: string;
  /** `docker network inspect`: a line for IPv4, the default bridge's gateway, what stands for no addresses, load balancers. */
  readonly network: {
    readonly enableIp4: boolean;
    readonly bridgeGateway: boolean;
    readonly noConfig: readonly [] | null;
    readonly balancerEndpoints: boolean;
  };
  /** `docker network rm`: why one with endpoints stays, and the last line when any stays. */
  readonly networkInUse: (
    network: { readonly name: string; readonly id: string },
    endpoints: readonly { readonly name: string; readonly id: string }[],
  ) => string;
  readonly networksLeft: string;
  /**
   * `docker inspect`: the names that a container has on a network stand in DNSNames, what was asked for in Aliases; SandboxKey and Ports
   * follow SandboxID.
   */
  readonly dnsNames: boolean;
  readonly notRunning: (containerId: string) => string;
  /** Stands before the name of a container that gets no signal (container_routes.go postContainersKill). */
  readonly cannotKill: string;
  /** Why a container that runs is not removed; `name`: as the user has called it (daemon/delete.go). */
  readonly cannotRemove: (
    name: string,
    container: { readonly id: string; readonly isPaused: boolean },
  ) => string;
  /** `docker swarm`: what follows the last line of `init`; how the advice on an unlock key begins; how `unlock` asks for it. */
  readonly swarm: { readonly behindInit: string; readonly remember: string; readonly keyPrompt: string };
  /** `docker secret|config create` refuse what is empty themselves, and name where it came from. */
  readonly refusesEmptyFiles: boolean;
  /** What `prune` warns of: the volumes that go without `--all`, and the build cache. */
  readonly pruned: { readonly volumes: string; readonly volumesOfSystem: string; readonly cache: string };
  /** Stands before the name of a stack of which something stays. */
  readonly stackLeft: string;
  /** `docker node|service|secret|config inspect`: why objects are not shown. */
  readonly inspectFailed: (errors: string) => string;
  /** What `docker run` makes of the daemon's answer when no container comes of it, or none that starts. */
  readonly runRefused: (answer: string, isMade: boolean) => string;
  /** Stands before why a container could not be given its networks. */
  readonly networkingFailed: string;
  /** Another network of the engine has some of the addresses. */
  readonly poolTaken: string;
  /** Why nothing can be put on a bridge that somebody has deleted. */
  bridgeGone(bridge: string): string;
  /** Why a container that runs cannot come onto the machine's own network, and cannot leave it. */
  readonly hostNetwork: { readonly connect: string; readonly disconnect: string };
  notRenamed(name: string): string;
  /** A subnet is to be given by its first address; else any of its addresses will do. */
  readonly exactSubnets: boolean;
  readonly runtime: RuntimeTexts;
}

export const NETWORK_PLUGINS = ["bridge", "host", "ipvlan", "macvlan", "null", "overlay"];

/** What comes with the engine, in the order in which it is told. */
export const pluginsOf = ({
  logPlugins,
}: CommandTexts): { readonly type: string; readonly name: string }[] => [
  ...logPlugins.map((name) => ({ type: "Log", name })),
  ...NETWORK_PLUGINS.map((name) => ({ type: "Network", name })),
  { type: "Volume", name: "local" },
];

const LOG_PLUGINS_28 = ["awslogs", "fluentd", "gelf", "journald", "json-file", "local", "splunk", "syslog"];

export const TEXTS_20_10: CommandTexts = {
  versions: {
    engine: "20.10.24+dfsg1",
    api: "1.41",
    minApi: "1.12",
    go: "go1.19.8",
    clientCommit: "297e128",
    engineCommit: "5d6db84",
    built: "Thu May 18 08:38:34 2023",
    kernel: "6.1.176",
    system: "Debian GNU/Linux 12 (bookworm)",
    containerd: ["1.6.20~ds1-1+deb12u3", "1.6.20~ds1-1+deb12u3"],
    runc: ["1.1.5+ds1-1+deb12u1", "1.1.5+ds1-1+deb12u1"],
    init: "",
  },
  info: {
    client: "",
    storage: "",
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
  compose: { newest: 9, unnamed: "1.0", three: "3.0", yesIsSwitch: true, hostSeparators: ":" },
  convergedWithId: false,
  anyIp6: "::",
  network: { enableIp4: false, bridgeGateway: false, noConfig: [], balancerEndpoints: true },
  networkInUse: ({ name, id }) => `network ${name} id ${id} has active endpoints`,
  networksLeft: "",
  dnsNames: false,
  notRunning: (containerId) => `Container ${containerId} is not running`,
  cannotKill: "Cannot kill container",
  swarm: { behindInit: "\n", remember: "Please remember", keyPrompt: "Please enter unlock key: " },
  refusesEmptyFiles: false,
  pruned: { volumes: "all", volumesOfSystem: "all", cache: "all dangling" },
  stackLeft: "Failed to remove some resources from stack",
  cannotRemove: (_, { id, isPaused }) =>
    isPaused
      ? `You cannot remove a paused container ${id}. Unpause and then stop the container before attempting removal or force remove`
      : `You cannot remove a running container ${id}. Stop the container before attempting removal or force remove`,
  inspectFailed: (errors) => `Status: ${errors}, Code: 1`,
  runRefused: (answer, isMade) => `docker: ${answer}.${isMade ? "" : "\nSee 'docker run --help'."}`,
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
    engine: "28.5.2+dfsg4",
    api: "1.51",
    minApi: "1.24",
    go: "go1.27.1",
    clientCommit: "9cc6dea35e9a963f281434761c656fba4ac43aed",
    engineCommit: "3ef3c07c883be49a2e8097bcf6d2952fce1d70eb",
    built: "Tue Sep 15 11:02:57 2026",
    kernel: "6.12.113",
    system: "Debian GNU/Linux forky/sid",
    containerd: ["2.1.9+unknown", ""],
    runc: ["1.3.6+ds1", "1.3.6+ds1-1"],
    init: "0.19.0",
  },
  info: {
    client: " Version:    28.5.2+dfsg4\n",
    storage: "  Using metacopy: false\n",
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
  compose: { newest: 13, unnamed: "3.13", three: "3.13", yesIsSwitch: false, hostSeparators: "=:" },
  convergedWithId: true,
  anyIp6: "[::]",
  network: { enableIp4: true, bridgeGateway: true, noConfig: null, balancerEndpoints: false },
  networkInUse: (network, endpoints) => {
    const list = endpoints.map(({ name, id }) => `name:"${name}" id:"${id.slice(0, 12)}"`);
    return `network ${network.name} has active endpoints (${list.join(", ")})`;
  },
  networksLeft: "exit status 1\n",
  dnsNames: true,
  notRunning: (containerId) => `container ${containerId} is not running`,
  cannotKill: "cannot kill container",
  swarm: { behindInit: "", remember: "Remember", keyPrompt: "Enter unlock key: " },
  refusesEmptyFiles: true,
  pruned: { volumes: "anonymous", volumesOfSystem: "all anonymous", cache: "unused" },
  stackLeft: "failed to remove some resources from stack",
  cannotRemove: (name, { isPaused }) =>
    `cannot remove container ${JSON.stringify(name)}: container is ${isPaused ? "paused and must be unpaused first" : "running: stop the container before removing or force remove"}`,
  inspectFailed: (errors) => errors,
  runRefused: (answer) => `docker: ${answer}\n\nRun 'docker run --help' for more information`,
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
