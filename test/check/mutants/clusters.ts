/** Starts labs, and calls the services of a real swarm. */

import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { linesOf, type Shell } from "../faults/shell.ts";

export interface Service {
  readonly name: string;
  readonly replicas: number;
  readonly network: string;
  /** The published port; 0 for none. */
  readonly port: number;
}

export interface Design {
  /** The first node is the manager. The machine `client` is on their segment. */
  readonly nodes: readonly { name: string; address: string }[];
  readonly services: readonly Service[];
}

export const createService = ({ name, replicas, network, port }: Service): string =>
  `docker service create -d --name ${name} --hostname '${name}-{{.Task.Slot}}' --network ${network} --replicas ${replicas}${port ? ` -p ${port}:80` : ""} whoami`;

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

/** Returns the prefix that runs a command in the network namespace of each task, and the name of its service. */
function tasksOf({ nodes }: Design, sh: Shell) {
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
  const { nodes, services } = design;
  const request = (machine: string, start: string, url: string, service: Service): Request => {
    // Round robin meets every task in one turn.
    const count = service.replicas + 1;
    const line = `${start} curl -s -m 3 -H 'Connection: close'${` ${url}`.repeat(count)}`;
    return { machine, line, service, count };
  };
  const inner = tasksOf(design, sh).flatMap(({ machine, enter, owner }) => {
    const { network } = services.find(({ name }) => name === owner)!;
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
