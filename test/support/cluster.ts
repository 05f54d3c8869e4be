/**
 * Builds small, healthy clusters for tests. Each has the nodes n1, n2 and so on, a `client` beside n1, and the service
 * `web`, which has a task on every node and publishes {@link PUBLISHED_PORT}.
 *
 *     const live = startCluster({ sites: 2, commands: ["router$ sysctl -w net.ipv4.ip_forward=0"] });
 *     expect(live.shell("client", `curl -m 2 ${nodeAddress(2, 2)}:${PUBLISHED_PORT}`).status).toBe(28);
 */
import { stringify } from "yaml";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import type { LiveLab } from "../../src/lab/live/live-lab.ts";
import { UNRECORDED } from "../../src/repair/trial/settle.ts";

export interface ClusterOptions {
  /** The default is a swarm, whose manager is n1, and whose service is on the overlay `app`. */
  readonly orchestrator?: "swarm" | "kubernetes";
  /** The default is 2. */
  readonly nodes?: number;
  /** The nodes take turns among the segments site1, site2 and so on, which `router` connects. The default is 1. */
  readonly sites?: number;
  /** Options of `docker network create` for `app`, such as `--opt encrypted`. */
  readonly overlay?: string;
  /** Further segments, or further keys for the existing ones. */
  readonly segments?: Readonly<Record<string, object>>;
  /** Further machines, or further keys for the existing ones. */
  readonly machines?: Readonly<Record<string, object>>;
  /** Other keys of the front matter, such as `seed` or `profile`. */
  readonly settings?: object;
  /** Lines of a `console` block, which run once the service is up. */
  readonly commands?: readonly string[];
}

export const PUBLISHED_PORT = 30080;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);
const siteOf = (node: number, sites: number): number => ((node - 1) % sites) + 1;

/** Returns the address of the node with this number in a cluster with so many sites. */
export const nodeAddress = (node: number, sites = 1): string => `192.168.${siteOf(node, sites)}.${10 + node}`;

function topology(options: ClusterOptions, nodes: number): object {
  const { orchestrator, sites = 1 } = options;
  const segments: Record<string, object> = {};
  const machines: Record<string, object> = { client: { site1: "192.168.1.2" } };
  for (const site of numbers(sites)) {
    segments[`site${site}`] = { subnet: `192.168.${site}.0/24` };
    if (sites > 1)
      machines["router"] = { ...machines["router"], [`site${site}`]: `192.168.${site}.1`, forward: true };
  }
  for (const node of numbers(nodes))
    machines[`n${node}`] = {
      [`site${siteOf(node, sites)}`]: nodeAddress(node, sites),
      [orchestrator === "kubernetes" ? "kubernetes" : "docker"]: true,
    };
  for (const [name, keys] of Object.entries(options.segments ?? {}))
    segments[name] = { ...segments[name], ...keys };
  for (const [name, keys] of Object.entries(options.machines ?? {}))
    machines[name] = { ...machines[name], ...keys };
  return { ...options.settings, segments, machines };
}

const swarmCommands = (nodes: number, overlay = ""): string[] => [
  `n1$ docker swarm init --advertise-addr ${nodeAddress(1)}`,
  "n1$ docker swarm join-token -q worker",
  "<token>",
  ...numbers(nodes)
    .slice(1)
    .map((node) => `n${node}$ docker swarm join --token <token> ${nodeAddress(1)}:2377`),
  `n1$ docker network create -d overlay --attachable ${overlay} app`,
  `n1$ docker service create -d --name web --mode global --network app -p ${PUBLISHED_PORT}:80 whoami`,
];

const MANIFEST = `\`\`\`yaml web.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers: [{ name: web, image: traefik/whoami }]
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  type: NodePort
  selector: { app: web }
  ports: [{ port: 80, nodePort: ${PUBLISHED_PORT} }]
\`\`\`
`;

/** Returns the lab file of a cluster. */
export function clusterText(options: ClusterOptions = {}): string {
  const { orchestrator, nodes = 2, overlay, commands = [] } = options;
  const isKubernetes = orchestrator === "kubernetes";
  const setUp = isKubernetes ? ["n1$ kubectl apply -f web.yaml"] : swarmCommands(nodes, overlay);
  const block = ["```console", ...setUp, "lab$ wait 20s", ...commands, "```"].join("\n");
  return `---\n${stringify(topology(options, nodes))}---\n${isKubernetes ? MANIFEST : ""}${block}\n`;
}

/** Runs the lab file of a cluster. Throws if a command fails, so that a mistyped fault cannot leave it healthy. */
export function startCluster(options: ClusterOptions = {}): LiveLab {
  const run = new LabFileRun(loadLabFile("cluster.md", clusterText(options)), UNRECORDED);
  run.run();
  for (const { command, result, diff } of run.results)
    if (result.status !== 0 || diff.length > 0)
      throw new Error(`${command.machine}$ ${command.text}\n${result.text}`);
  return run.live;
}
