/** Random clusters with placement constraints, host ports and a chain of services, and both ways to fail their nodes. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { Prng } from "../../src/util/prng.ts";
import { type Ended, meshwire } from "./in-process.ts";

export type Kind = "docker" | "kubernetes";

interface Workload {
  readonly name: string;
  readonly replicas: number;
  /** The number of the only node that may run it. */
  readonly node?: number | undefined;
  readonly publishes?: "host" | "ingress";
  /** It is nginx, and forwards to `back`. */
  readonly isProxy?: boolean;
}

const PORT = 30080;
const NGINX = "server { listen 80; location / { proxy_pass http://back; } }";

function swarmService({ name, replicas, node, publishes, isProxy }: Workload): string {
  return [
    `n1$ docker service create -d --name ${name} --network net --replicas ${replicas}`,
    node && `--constraint node.hostname==n${node}`,
    publishes && `-p mode=${publishes},published=${PORT},target=80`,
    isProxy ? "--config source=site,target=/etc/nginx/conf.d/default.conf nginx" : "whoami",
  ]
    .filter(Boolean)
    .join(" ");
}

const apply = (object: object): string => `n1$ echo '${JSON.stringify(object)}' | kubectl apply -f -`;

function deployment({ name, replicas, node, publishes, isProxy }: Workload): string {
  const labels = { app: name };
  const container = {
    name,
    image: isProxy ? "nginx" : "whoami",
    ports: [{ containerPort: 80, hostPort: publishes === "host" ? PORT : undefined }],
    volumeMounts: isProxy && [{ name: "site", mountPath: "/etc/nginx/conf.d" }],
    readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 3 },
  };
  const spec = {
    containers: [container],
    nodeSelector: node && { "kubernetes.io/hostname": `n${node}` },
    volumes: isProxy && [{ name: "site", configMap: { name: "site" } }],
  };
  const ports =
    publishes === "ingress"
      ? { type: "NodePort", ports: [{ port: 80, nodePort: PORT }] }
      : { ports: [{ port: 80 }] };
  return [
    apply({
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: { name },
      spec: { replicas, selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    }),
    apply({ apiVersion: "v1", kind: "Service", metadata: { name }, spec: { selector: labels, ...ports } }),
  ].join("\n");
}

const swarmSetUp = (nodes: readonly string[]): string[] => [
  "n1$ docker swarm init",
  "n1$ docker swarm join-token -q worker\n<token>",
  ...nodes.slice(1).map((name) => `${name}$ docker swarm join --token <token> 10.1.0.11:2377`),
  "n1$ docker network create -d overlay net",
  `n1$ echo '${NGINX}' | docker config create site -`,
];

export function clusterLab(
  kind: Kind,
  size: number,
  workloads: readonly Workload[],
  more: readonly string[] = [],
): string {
  const nodes = Array.from({ length: size }, (_, i) => `n${i + 1}`);
  const isSwarm = kind === "docker";
  return [
    "---",
    isSwarm ? "profile: docker-28" : "kubernetes: { control-plane: n1 }",
    "segments: { lan: { subnet: 10.1.0.0/24 } }",
    "machines:\n  pc: { lan: 10.1.0.2 }",
    ...nodes.map((name, i) => `  ${name}: { lan: 10.1.0.${11 + i}, ${kind}: true }`),
    "---\n```console",
    ...(isSwarm
      ? swarmSetUp(nodes)
      : [
          apply({
            apiVersion: "v1",
            kind: "ConfigMap",
            metadata: { name: "site" },
            data: { "default.conf": NGINX },
          }),
        ]),
    ...workloads.flatMap((one) => [(isSwarm ? swarmService : deployment)(one), "lab$ wait 6s"]),
    ...more,
    "```\n",
  ].join("\n");
}

/** Returns a lab, and the arguments that load it. Odd seeds publish a host port. */
export function randomCase(kind: Kind, size: number, seed: number): [lab: string, args: string[]] {
  const prng = new Prng(seed, "together");
  const anyNode = (): number => 1 + prng.below(size);
  const placed = (name: string): Workload => ({
    name,
    replicas: 1 + prng.below(2),
    node: prng.below(2) === 0 ? anyNode() : undefined,
  });
  const entrance = anyNode();
  const front: Workload =
    seed % 2 === 1
      ? { name: "front", replicas: 1, node: entrance, publishes: "host" }
      : { ...placed("front"), replicas: 1, publishes: "ingress" };
  const lab = clusterLab(kind, size, [placed("idle"), placed("back"), { ...front, isProxy: true }]);
  return [lab, [`n${entrance}:${PORT}`, `--seed=${seed}`, ...(prng.below(3) === 0 ? ["--keep-alive"] : [])]];
}

export async function load(
  directory: string,
  lab: string,
  args: readonly string[],
): Promise<Ended & { runs: LoadRun[] }> {
  writeFileSync(join(directory, "lab.md"), lab);
  const common = "--from pc --rate 1 --jobs 1 --each-failure --json out.json".split(" ");
  const result = await meshwire(directory, ["load", "lab.md", ...args, ...common]);
  expect(result.status, result.stderr + result.stdout).toBe(0);
  return { ...result, runs: JSON.parse(readFileSync(join(directory, "out.json"), "utf8")).runs };
}

/** Expects that both ways try the same failures and find the same outages. Returns the result of `--together`. */
export async function expectSameOutages(
  directory: string,
  lab: string,
  args: readonly string[],
): ReturnType<typeof load> {
  const alone = (await load(directory, lab, args)).runs;
  const result = await load(directory, lab, [...args, "--together"]);
  const grouped = result.runs.flatMap(({ together = [] }) => together);
  const isGrouped = ({ failure }: LoadRun): boolean => grouped.includes(failure!);
  expect(result.runs.filter(({ together }) => !together)).toEqual(alone.filter((run) => !isGrouped(run)));
  expect(alone.filter(isGrouped).map(({ failed }) => failed)).toEqual(grouped.map(() => 0));
  expect(result.runs.filter(({ together, failed }) => together && failed > 0)).toEqual([]);
  expect(alone.some(({ failed }) => failed > 0)).toBe(true);
  return result;
}
