/** Gives a generated swarm things to lose, and lists them with Docker's own commands. */

import type { LabFileRun } from "../../../src/lab/file/run.ts";
import type { Prng } from "../../../src/util/prng.ts";

export type Shell = LabFileRun["live"];

export interface Usage {
  /** The first nodes are the managers. */
  readonly managers: number;
  readonly hasAutolock: boolean;
  /** An administrator reaches n1 through WireGuard. */
  readonly hasTunnel: boolean;
  /** The node of the database, and what holds it there. */
  readonly dataNode: string;
  readonly holder: "nothing" | "label" | "id";
  /** The node of a standalone container, if there is one. */
  readonly containerNode: string | null;
  readonly hasStack: boolean;
}

export const chooseUsage = (prng: Prng, nodes: readonly string[]): Usage => ({
  managers: nodes.length >= 3 && prng.below(2) === 0 ? 3 : 1,
  hasAutolock: prng.below(2) === 0,
  hasTunnel: prng.below(3) === 0,
  dataNode: nodes[prng.below(nodes.length)],
  holder: (["nothing", "nothing", "label", "id"] as const)[prng.below(4)],
  containerNode: prng.below(3) === 0 ? nodes[prng.below(nodes.length)] : null,
  hasStack: prng.below(3) === 0,
});

export const tunnelLines = (endpoint: string): string[] => [
  "tunnels:",
  `  wg0: { type: wireguard, peers: { n1: 10.99.0.1/24, client: 10.99.0.2/24 }, endpoints: { n1: "${endpoint}:51820" } }`,
];

const STACK =
  "{ services: { api: { image: whoami, deploy: { replicas: 2, update_config: { delay: 30s } }, networks: { inner: { aliases: [rest] } } } }, networks: { inner: { } } }";

/** A node whose join failed makes some of these commands fail, as it would for the operator. */
export function usageLines({ dataNode, holder, containerNode, hasStack, hasTunnel }: Usage): string[] {
  const constraint = {
    nothing: `node.hostname==${dataNode}`,
    label: "node.labels.db==yes",
    id: `node.id==$(docker node inspect -f '{{.ID}}' ${dataNode} || docker node inspect -f '{{.ID}}' n1)`,
  }[holder];
  const lines = [
    "echo s3cret | docker secret create password -",
    "echo level=2 | docker config create settings -",
    `docker node update --label-add db=yes --label-add 'room=first floor' ${dataNode} || docker node update --label-add db=yes n1`,
    "docker network create -d overlay --attachable --subnet 10.77.0.0/24 --ip-range 10.77.0.0/25 --label 'use=the data' back",
    `docker service create -d --name db --network name=back,alias=sql --secret password --config settings --mount source=data,target=/data --constraint "$(echo ${constraint} | tr -d ' ')" whoami`,
    "sleep 15",
    ...(hasTunnel ? ["mkdir -p /etc/wireguard; wg genkey > /etc/wireguard/wg0.key"] : []),
    ...(holder === "nothing" ? [`docker service update -d --constraint-rm ${constraint} db`] : []),
    ...(hasStack ? [`echo '${STACK}' | docker stack deploy -c - shop`] : []),
  ];
  const run = "docker run -d --name solo --restart always --network back --ip 10.77.0.200 whoami";
  return [
    ...lines.map((line) => `n1$ (${line}) >/dev/null 2>&1 || true`),
    ...(containerNode === null
      ? []
      : [`${containerNode}$ ${run} >/dev/null 2>&1 || docker rm -f solo >/dev/null`]),
  ];
}

const inspection = (kind: string, format: string, filter = ""): string =>
  `docker ${kind} ls -q ${filter} | xargs -r docker ${kind} inspect -f '${kind} ${format}'`;

const ON_MANAGER = [
  "docker swarm unlock-key -q",
  inspection("secret", "{{.ID}} {{.Spec.Name}}"),
  inspection("config", "{{.ID}} {{.Spec.Name}}"),
  `${inspection("node", "{{.Description.Hostname}} {{json .Spec}}")} | grep -v '^node  '`,
  inspection("network", "{{.Name}} {{.Attachable}} {{.Ingress}} {{json .Labels}}", "-f driver=overlay"),
  "docker network inspect -f '{{json .IPAM.Config}}' back",
  inspection(
    "service",
    "{{.Spec.Name}} {{json .Spec.Mode}} {{json .Spec.TaskTemplate.ContainerSpec}} {{json .Endpoint.Ports}}",
  ),
  "docker service inspect -f '{{range .Spec.TaskTemplate.Networks}}{{.Aliases}}{{end}}' db",
  "docker service ps db -f desired-state=running --format 'db {{.Node}} {{.CurrentState}}' | grep -o '.* Running'",
];

const ON_NODE = [
  "docker inspect -f 'solo {{.State.Status}} {{.NetworkSettings.Networks.back.IPAddress}}' solo",
  "for file in /etc/wireguard/*; do test -f $file && echo $file $(cat $file); done",
  "ping -c 1 -W 3 10.99.0.2 >/dev/null && ip link show wg0 >/dev/null && echo the administrator is reachable",
];

/** Returns a line for each thing that must stay. Managers without a leader list nothing. */
export function belongings(live: Shell, nodes: readonly string[]): string[] {
  const lines = (machine: string, commands: readonly string[]) =>
    commands
      .flatMap((command) => live.shell(machine, command).stdout.split("\n"))
      .filter((line) => line !== "")
      .map((line) => `${machine}: ${line}`);
  return [...lines("n1", ON_MANAGER), ...nodes.flatMap((node) => lines(node, ON_NODE))];
}
