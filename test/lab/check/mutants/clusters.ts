/** Generates healthy clusters, and calls their services. Only shell commands are used, so real nodes can take part. */

import { LabFileRun, loadLabFile } from "../../../../src/lab/file/run.ts";
import type { LiveLab } from "../../../../src/lab/live/live-lab.ts";
import { Prng } from "../../../../src/util/prng.ts";
import { block } from "../../import/round-trip/collect.ts";

export interface Service {
  readonly name: string;
  readonly replicas: number;
  readonly network: string;
  /** The published port or node port; 0 for none. */
  readonly port: number;
}

export interface Design {
  readonly isSwarm: boolean;
  /** The first node is the manager. The machine `client` is on their segment. */
  readonly nodes: readonly { name: string; address: string }[];
  readonly services: readonly Service[];
  /** `client` is also a one-to-one NAT in front of the last node, which advertises this address. */
  readonly natAddress?: string;
}

/** What separates the last node from the others. */
export type Separation = "none" | "router" | "nat";

const NAT_ADDRESS = "192.168.10.200";

/** Runs a command line as root. */
export type Shell = (machine: string, line: string) => { status: number; stdout: string };

export const linesOf = ({ stdout }: { stdout: string }): string[] =>
  stdout.split("\n").flatMap((line) => line.trim() || []);

export const createService = ({ name, replicas, network, port }: Service): string =>
  `docker service create -d --name ${name} --hostname '${name}-{{.Task.Slot}}' --network ${network} --replicas ${replicas}${port ? ` -p ${port}:80` : ""} whoami`;

function natLines({ nodes, natAddress }: Design): string[] {
  const { address } = nodes.at(-1)!;
  if (natAddress === undefined) return [];
  return [
    `client$ ip addr add ${natAddress}/32 dev eth0`,
    `client$ iptables -t nat -A PREROUTING -d ${natAddress} -j DNAT --to-destination ${address}`,
    `client$ iptables -t nat -A POSTROUTING -s ${address} -o eth0 -j SNAT --to-source ${natAddress}`,
  ];
}

function swarmLines({ nodes, services, natAddress }: Design, prng: Prng): string[] {
  const advertised = (name: string): string =>
    natAddress !== undefined && name === nodes.at(-1)!.name ? `--advertise-addr ${natAddress} ` : "";
  return [
    "n1$ docker swarm init",
    "n1$ docker swarm join-token -q worker",
    "<token>",
    ...nodes
      .slice(1)
      .map(
        ({ name }) =>
          `${name}$ docker swarm join --token <token> ${advertised(name)}${nodes[0].address}:2377`,
      ),
    ...[...new Set(services.map(({ network }) => network))].map(
      (name) =>
        `n1$ docker network create -d overlay ${prng.below(4) === 0 && natAddress === undefined ? "--opt encrypted " : ""}${name}`,
    ),
    ...services.map((service) => `n1$ ${createService(service)}`),
  ];
}

const kubernetesLines = ({ services }: Design): string[] =>
  services.flatMap(({ name, replicas, port }) => [
    `n1$ kubectl create deployment ${name} --image app --replicas ${replicas}`,
    `n1$ kubectl expose deployment ${name} --port 80`,
    ...(port
      ? [
          `n1$ kubectl patch service ${name} -p '{"spec":{"type":"NodePort","ports":[{"port":80,"nodePort":${port}}]}}'`,
        ]
      : []),
  ]);

/** Returns a cluster of `size` nodes, by default 3 or 4, and its lab file. */
export function generateCluster(
  seed: number,
  size = 0,
  separation: Separation = "none",
): Design & { source: string; variant: string } {
  const prng = new Prng(seed, "cluster");
  const isSwarm = prng.below(5) < 3;
  const count = size || 3 + prng.below(2);
  const isRouted = separation !== "none";
  const isFar = (i: number): boolean => isRouted && i === count - 1;
  const nodes = Array.from({ length: count }, (_, i) => ({
    name: `n${i + 1}`,
    address: `192.168.${isFar(i) ? 20 : 10}.${11 + i}`,
  }));
  const services = ["api", "shop", "db", "cache"].slice(0, 2 + prng.below(3)).map((name, i) => ({
    name,
    replicas: 1 + prng.below(nodes.length + 1),
    network: i < 2 ? "front" : prng.pick(["front", "back"]),
    port: i === 0 || prng.below(2) === 0 ? 30_001 + i : 0,
  }));
  const design = { isSwarm, nodes, services, ...(separation === "nat" && { natAddress: NAT_ADDRESS }) };
  const variant = prng.pick(isSwarm ? ["docker-20.10", "docker-28", "docker-29"] : ["iptables", "nftables"]);
  const keyOf = (i: number): string =>
    isSwarm
      ? "docker: true"
      : `kubernetes: ${isFar(i) && separation === "nat" ? `{ public-ip: ${NAT_ADDRESS} }` : "true"}`;
  const source = `---
seed: ${seed}
${isSwarm ? `profile: ${variant}` : `kubernetes: { proxy: ${variant} }\nimages: { app: { http: 80 } }`}
segments: { lan: { subnet: 192.168.10.0/24 }${isRouted ? ", far: { subnet: 192.168.20.0/24 }" : ""} }
machines:
  client: { lan: 192.168.10.1${isRouted ? ", far: 192.168.20.1, forward: true" : ""} }
${nodes.map(({ name, address }, i) => `  ${name}: { ${isFar(i) ? "far" : "lan"}: ${address}, ${keyOf(i)} }`).join("\n")}
---${block([...natLines(design), ...(isSwarm ? swarmLines(design, prng) : kubernetesLines(design)), "lab$ wait 20s"])}`;
  return { ...design, source, variant };
}

export function runLab(text: string, files: ReadonlyMap<string, string> = new Map()): LiveLab {
  const loaded = loadLabFile("check.md", text, null, (name) => files.get(name) ?? null);
  const run = new LabFileRun(loaded, { traces: false, recordRun: false });
  run.run();
  return run.live;
}

/** A command line whose every response must come from one service. */
export interface Request {
  readonly machine: string;
  readonly line: string;
  readonly service: Service;
  readonly count: number;
}

/** Returns the prefix that runs a command in the network namespace of each task or pod, and the name of its service. */
function tasksOf({ isSwarm, nodes }: Design, sh: Shell) {
  if (!isSwarm)
    return linesOf(sh("n1", "kubectl get pods -o name")).map((pod) => ({
      machine: "n1",
      enter: `kubectl exec ${pod} --`,
      owner: pod.split(/[/-]/)[1],
    }));
  const inspect = "docker inspect --format '{{.Config.Hostname}} {{.NetworkSettings.SandboxKey}}' $id";
  return nodes.flatMap(({ name: machine }) =>
    linesOf(sh(machine, `for id in $(docker ps -q); do ${inspect}; done`)).map((line) => ({
      machine,
      enter: `nsenter --net=${line.split(" ")[1]}`,
      owner: line.split("-")[0],
    })),
  );
}

/** Returns the requests from every task to every service of its network, by name, and to every port of every node. */
export function requestsOf(design: Design, sh: Shell): Request[] {
  const { isSwarm, nodes, services } = design;
  const request = (machine: string, start: string, url: string, service: Service): Request => {
    // Round robin meets every task in one turn, and a random choice needs several.
    const count = isSwarm ? service.replicas + 1 : 4 * service.replicas;
    const line = `${start} curl -s -m 3 -H 'Connection: close'${` ${url}`.repeat(count)}`;
    return { machine, line, service, count };
  };
  const inner = tasksOf(design, sh).flatMap(({ machine, enter, owner }) => {
    const { network } = services.find(({ name }) => name === owner)!;
    if (!isSwarm) return services.map((service) => request(machine, enter, service.name, service));
    return services
      .filter((service) => service.network === network)
      .map((service) => {
        const lookup = `vip=$(${enter} dig +short +tries=1 +time=3 @127.0.0.11 ${service.name})`;
        return request(machine, `${lookup} && ${enter}`, "$vip", service);
      });
  });
  const outer = services
    .filter(({ port }) => port !== 0)
    .flatMap((service) =>
      nodes.map(({ address }) => request("client", "", `${address}:${service.port}`, service)),
    );
  return [...outer, ...inner];
}

/** Returns the first request that fails or reaches another service. */
export const firstFailure = (requests: readonly Request[], sh: Shell): Request | undefined =>
  requests.find(({ machine, line, service, count }) => {
    const right = linesOf(sh(machine, line)).filter((one) => one.startsWith(`Hostname: ${service.name}-`));
    return right.length !== count;
  });
