/** The parts of a lab of several sites that depend on its orchestrator. */

import type { Layout, SiteNode } from "./layout.ts";

/** The sites, and how the user wants to connect them. */
export interface Design extends Layout {
  readonly hasTunnel: boolean;
}

export interface ClusterKind {
  /** The cluster and its first node, as nouns. */
  readonly nouns: readonly [cluster: string, manager: string];
  /** The TCP port of the published service. */
  readonly entrance: number;
  /** The ports that the orchestrator's manual asks to open. */
  readonly managerPort: string;
  readonly nodePorts: readonly string[];
  /** The top-level keys of the front matter. */
  keys(design: Design): string;
  machineKey(node: SiteNode, design: Design): string;
  /** The Markdown that sets up the cluster and its service. */
  body(design: Design): string;
}

export const consoleBlock = (...lines: string[]): string => ["```console", ...lines, "```"].join("\n");

/** The address at which another site tries to reach a node. */
export const outsideAddress = ({ publicAddress, site }: SiteNode): string =>
  publicAddress ?? site.sharedAddress;

function swarmBody({ nodes, manager, hasTunnel }: Design): string {
  const advertised = (node: SiteNode) =>
    hasTunnel ? node.tunnelAddress : (node.publicAddress ?? node.address);
  const isLocal = (node: SiteNode) => hasTunnel || node.site === manager.site;
  const joins = nodes
    .filter((node) => node !== manager)
    .flatMap((node) => [
      `${node.name}$ docker swarm join --token <token> --advertise-addr ${advertised(node)} \\`,
      `    ${isLocal(node) ? advertised(manager) : outsideAddress(manager)}:2377`,
    ]);
  const at = `${manager.name}$`;
  const ingress = [
    `${at} yes | docker network rm ingress >/dev/null 2>&1`,
    "lab$ wait 5s",
    `${at} docker network create -d overlay --ingress \\`,
    "    --opt com.docker.network.driver.mtu=1420 ingress >/dev/null",
  ];
  return `## Create the swarm
${hasTunnel ? "\nDocker assumes an MTU of 1500, so a new ingress network gets the tunnel's.\n" : ""}
${consoleBlock(
  `${at} docker swarm init --advertise-addr ${advertised(manager)} >/dev/null`,
  ...(hasTunnel ? ingress : []),
  `${at} docker swarm join-token -q worker`,
  "<token>",
  ...joins,
)}

## Publish a service with a task on every node

${consoleBlock(`${at} docker service create -d --name web --mode global -p 8080:80 whoami`, "lab$ wait 20s")}`;
}

const MANIFEST = `\`\`\`yaml web.yaml
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec: { containers: [{ name: web, image: traefik/whoami }] }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  type: NodePort
  selector: { app: web }
  ports: [{ port: 80, nodePort: 30080 }]
\`\`\``;

export const CLUSTERS = {
  swarm: {
    nouns: ["A swarm", "manager"],
    entrance: 8080,
    managerPort: "2377/tcp",
    nodePorts: ["7946/tcp", "7946/udp", "4789/udp"],
    keys: () => "profile: docker-29",
    machineKey: () => "docker: true",
    body: swarmBody,
  },
  k3s: {
    nouns: ["A k3s cluster", "server"],
    entrance: 30080,
    managerPort: "6443/tcp",
    nodePorts: ["8472/udp", "10250/tcp"],
    keys: ({ manager }) => `# A node's public-ip stands for --node-external-ip with --flannel-external-ip,
# and its interface for --flannel-iface.
kubernetes:
  control-plane: ${manager.name}
  flannel: vxlan
  pods: 10.42.0.0/16
  services: 10.43.0.0/16`,
    machineKey({ publicAddress, address }, { hasTunnel }) {
      if (hasTunnel) return "kubernetes: { interface: wg0 }";
      return `kubernetes: ${(publicAddress ?? address) === address ? "true" : `{ public-ip: ${publicAddress} }`}`;
    },
    body: ({ manager }) => `## Publish a service with a pod on every node

The agents join when the lab starts.

${MANIFEST}

${consoleBlock(`${manager.name}$ kubectl apply -f web.yaml`, `${manager.name}$ kubectl get pods -o wide`)}`,
  },
} as const satisfies Record<string, ClusterKind>;

export type ClusterName = keyof typeof CLUSTERS;
