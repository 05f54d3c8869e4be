/** Lab files of a cluster in two sites, with one service of two tasks for each node. */

export type Orchestrator = "swarm" | "kubernetes";

/** The entrance of the service `web`, whose only task runs on the last node. */
export const ENTRANCE = "10.1.0.11:30080";

const SERVICES_PER_OVERLAY = 6;

function swarmCommands(nodes: readonly string[]): string[] {
  const overlayOf = (i: number): string => `net${Math.floor(i / SERVICES_PER_OVERLAY)}`;
  return [
    "n1$ docker swarm init",
    "n1$ docker swarm join-token -q worker",
    "<token>",
    ...nodes.slice(1).map((name) => `${name}$ docker swarm join --token <token> 10.1.0.11:2377 &`),
    "lab$ wait 15s",
    ...[...new Set(nodes.map((_, i) => overlayOf(i)))].map(
      (name) => `n1$ docker network create -d overlay ${name}`,
    ),
    ...nodes.map(
      (_, i) => `n1$ docker service create -d --name s${i} --network ${overlayOf(i)} --replicas 2 whoami`,
    ),
    `n1$ docker service create -d --name web -p 30080:80 --constraint node.hostname==${nodes.at(-1)} whoami`,
  ];
}

const kubernetesCommands = (nodes: readonly string[]): string[] => [
  ...nodes.flatMap((_, i) => [
    `n1$ kubectl create deployment s${i} --image whoami --replicas 2`,
    `n1$ kubectl expose deployment s${i} --port 80`,
  ]),
  "n1$ kubectl create deployment web --image whoami",
  `n1$ kubectl patch deployment web -p '{"spec":{"template":{"spec":{"nodeName":"${nodes.at(-1)}"}}}}'`,
  "n1$ kubectl expose deployment web --port 80",
  `n1$ kubectl patch service web -p '{"spec":{"type":"NodePort","ports":[{"port":80,"nodePort":30080}]}}'`,
];

/** With `isBroken`, the last node drops VXLAN. */
export function clusterLab(orchestrator: Orchestrator, size: number, isBroken: boolean): string {
  const isSwarm = orchestrator === "swarm";
  const nodes = Array.from({ length: size }, (_, i) => `n${i + 1}`);
  const machines = nodes.map(
    (name, i) =>
      `  ${name}: { ${i < size / 2 ? "west: 10.1" : "east: 10.2"}.0.${11 + i}, ${isSwarm ? "docker" : "kubernetes"}: true }`,
  );
  const commands = [
    ...(isSwarm ? swarmCommands(nodes) : kubernetesCommands(nodes)),
    "lab$ wait 30s",
    ...(isBroken
      ? [`${nodes.at(-1)}$ iptables -I INPUT -p udp --dport ${isSwarm ? 4789 : 8472} -j DROP`]
      : []),
  ];
  return `---
${isSwarm ? "profile: docker-28" : "kubernetes: { proxy: iptables }"}
segments:
  west: { subnet: 10.1.0.0/24 }
  east: { subnet: 10.2.0.0/24, latency: 5ms }
machines:
  client: { west: 10.1.0.2 }
  router: { west: 10.1.0.1, east: 10.2.0.1, forward: true }
${machines.join("\n")}
---
\`\`\`console
${commands.join("\n")}
\`\`\`
`;
}
