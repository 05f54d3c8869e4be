/** The parts of a lab of several sites that depend on its orchestrator. */

import { restartHook } from "../../check/kubernetes/k3s-options.ts";
import { untilPassed, WAIT_LIMIT_S } from "../../inspect/fix/shell-line.ts";
import type { Topology } from "../../lab/file/topology.ts";
import type { Port } from "../../repair/design/flows.ts";
import { VPN_DEVICE } from "../../repair/shell/wg-quick.ts";
import { distinct } from "../../util/group-by.ts";
import { fileStep, type Part, type Step, unchecked } from "../plan.ts";
import { INTERNET_MTU } from "./kinds.ts";
import { type Layout, outsideAddress, type SiteNode } from "./layout.ts";
import type { RoundTrip } from "./rtt.ts";
import { pathMtuOf, tunnelMtuOf } from "./tunnel.ts";

/** The sites, and how the user wants to connect them. */
export interface Design extends Layout {
  /** WireGuard runs on the nodes, and IPsec on the gateways. */
  readonly connect: "direct" | "wireguard" | "ipsec";
  /** The first is `manager`. */
  readonly managers: readonly SiteNode[];
  readonly roundTrips: readonly RoundTrip[];
  /** The lab has the commands for real machines. One around an application declares its tunnel instead. */
  readonly isRecipe: boolean;
}

export interface ClusterKind {
  /** The cluster and its first node, as nouns. */
  readonly nouns: readonly [cluster: string, manager: string];
  readonly program: string;
  /** The TCP port of the published service. */
  readonly entrance: number;
  /** The ports that the orchestrator's manual asks to open. */
  readonly managerPort: Port;
  readonly nodePorts: readonly Port[];
  readonly vxlanPort: Port;
  /** The ports that only nodes call. */
  readonly privatePorts: readonly Port[];
  /** Whether the overlay takes its MTU from the NIC of a node. */
  readonly followsNicMtu: boolean;
  /** Whether the pods of every node, the manager included, call the address that the manager advertises. */
  readonly podsCallManager: boolean;
  /** Returns those of some nodes that can be managers together. */
  peersAmong(nodes: readonly SiteNode[], design: Pick<Design, "connect" | "isRecipe">): readonly SiteNode[];
  /** The top-level keys of the front matter, and the comment above them. */
  keys(design: Design): Pick<Topology, "profile" | "kubernetes">;
  readonly keysComment: readonly string[];
  machineKey(node: SiteNode, design: Design): string;
  /** The lines that a node needs in the `[Interface]` of its tunnel. */
  tunnelHooks(node: SiteNode, design: Design): string[];
  /** The commands that set up the cluster. */
  setUp(design: Design): Part[];
  /** The service of a lab without a stack. */
  service(manager: string): Part;
}

const tcp = (port: number): Port => ({ protocol: "tcp", port });
const udp = (port: number): Port => ({ protocol: "udp", port });

/** Returns the options with which an overlay network fits between the sites. */
export function overlayOptions(design: Design): string[] {
  const mtu = design.connect === "direct" ? pathMtuOf(design) : tunnelMtuOf(design);
  return mtu < INTERNET_MTU ? ["--opt", `com.docker.network.driver.mtu=${mtu}`] : [];
}

function swarmSetUp(design: Design): Part[] {
  const { nodes, manager, managers, connect } = design;
  const options = overlayOptions(design).join(" ");
  const advertised = (node: SiteNode) =>
    ({ direct: node.publicAddress ?? node.address, wireguard: node.tunnelAddress, ipsec: node.address })[
      connect
    ];
  const isLocal = (node: SiteNode) => connect !== "direct" || node.site === manager.site;
  const join = (node: SiteNode, token: string): Step =>
    unchecked(
      node.name,
      `docker swarm join --token ${token} --advertise-addr ${advertised(node)} \\\n    ${isLocal(node) ? advertised(manager) : outsideAddress(manager)}:2377`,
    );
  const waitFor = (test: string): string => `timeout ${WAIT_LIMIT_S} sh -c \\\n    '${untilPassed(test)}'`;
  const hasIngress = "docker network inspect ingress >/dev/null 2>&1";
  const narrowing = [
    "Docker assumes an MTU of 1500, so replace the ingress network with one that fits. The two loops wait until Docker has created it, and until it is gone. Give your own overlay networks the same option.",
    [
      waitFor(hasIngress),
      "echo y | docker network rm ingress >/dev/null",
      waitFor(`! ${hasIngress}`),
      `docker network create -d overlay --ingress \\\n    ${options} ingress >/dev/null`,
    ].map((command) => unchecked(manager.name, command)),
  ];
  const joins = (role: string, token: string, joining: readonly SiteNode[]): Step[] =>
    joining.length === 0
      ? []
      : [
          unchecked(manager.name, `docker swarm join-token -q ${role}`, token),
          ...joining.map((node) => join(node, token)),
        ];
  const blocks = [
    [unchecked(manager.name, `docker swarm init --advertise-addr ${advertised(manager)} >/dev/null`)],
    ...(options === "" ? [] : narrowing),
    "Join the other nodes with the manager's token:",
    [
      ...joins("manager", "<mgr-token>", managers.slice(1)),
      ...joins(
        "worker",
        "<token>",
        nodes.filter((node) => !managers.includes(node)),
      ),
    ],
  ];
  return [{ heading: "Create the swarm", blocks }];
}

const SERVICE = "docker service create --name web --mode global -p 8080:80 \\\n    traefik/whoami >/dev/null";

const MANIFEST = `apiVersion: apps/v1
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
  ports: [{ port: 80, nodePort: 30080 }]`;

const K3S_DIRECTORY = "/etc/rancher/k3s";

const k3sUnit = (node: SiteNode, { managers }: Design): string =>
  managers.includes(node) ? "k3s" : "k3s-agent";

const K3S_INSTALLATION = `curl -sfL https://get.k3s.io | sh -s - server
cat /var/lib/rancher/k3s/server/node-token
curl -sfL https://get.k3s.io | K3S_TOKEN=TOKEN sh -s - agent`;

function k3sSetUp(design: Design): Part[] {
  const { nodes, manager, managers, connect, isRecipe } = design;
  const heading = "Set up k3s";
  if (!isRecipe) return [];
  if (connect !== "wireguard") return [{ heading, blocks: ["The agents join when the lab starts."] }];
  const ordered = distinct([...managers, ...nodes]);
  const hasEtcd = managers.length > 1;
  const configs = ordered.map((node) => {
    const options = [
      `flannel-iface: ${VPN_DEVICE}`,
      `node-ip: ${node.tunnelAddress}`,
      ...(managers.includes(node) ? [`advertise-address: ${node.tunnelAddress}`] : []),
      ...(node === manager ? [] : [`server: https://${manager.tunnelAddress}:6443`]),
      ...(node === manager && hasEtcd ? ["cluster-init: true"] : []),
    ];
    return [
      unchecked(node.name, `mkdir -p ${K3S_DIRECTORY}`),
      fileStep(node.name, `${K3S_DIRECTORY}/config.yaml`, options),
    ];
  });
  const blocks = [
    "These options make k3s and flannel use the tunnel:",
    ...configs,
    `On real machines, now install k3s. The second command prints the token, and the third is for each agent${hasEtcd ? ", and with `server` in place of `agent` for the other servers" : ""}. These three were not run on real k3s.`,
    { info: "text", text: K3S_INSTALLATION },
    "In the lab, k3s runs from the start, so restarts take their place:",
    [
      ...ordered.map((node) => unchecked(node.name, `systemctl restart ${k3sUnit(node, design)}`)),
      unchecked(manager.name, "kubectl -n kube-system rollout restart deployment/coredns"),
      unchecked("lab", "wait 30s"),
    ],
  ];
  return [{ heading, blocks }];
}

export const CLUSTERS = {
  swarm: {
    nouns: ["A swarm", "manager"],
    program: "Docker",
    entrance: 8080,
    managerPort: tcp(2377),
    nodePorts: [tcp(7946), udp(7946), udp(4789)],
    vxlanPort: udp(4789),
    privatePorts: [tcp(2377), tcp(7946), udp(7946), udp(4789)],
    followsNicMtu: false,
    podsCallManager: false,
    peersAmong: (nodes, { connect }) =>
      nodes.filter(({ publicAddress }) => connect !== "direct" || publicAddress !== null),
    keys: () => ({ profile: "docker-29" }),
    keysComment: [],
    machineKey: () => "docker: true",
    tunnelHooks: () => [],
    setUp: swarmSetUp,
    service: (manager) => ({
      heading: "Publish a service with a task on every node",
      blocks: [[unchecked(manager, SERVICE), unchecked("lab", "wait 20s")]],
    }),
  },
  k3s: {
    nouns: ["A k3s cluster", "server"],
    program: "k3s",
    entrance: 30080,
    managerPort: tcp(6443),
    nodePorts: [udp(8472), tcp(10250)],
    vxlanPort: udp(8472),
    // Pods call the TCP ports too.
    privatePorts: [udp(8472)],
    followsNicMtu: true,
    podsCallManager: true,
    peersAmong(nodes, { connect, isRecipe }) {
      const bare = nodes.filter(({ site }) => site.preset === null);
      // etcd calls its peers at their own addresses, which NAT hides.
      if (connect === "direct") return bare;
      // A lab starts k3s before its first command, and servers that meet then could never move into the tunnel.
      return connect === "wireguard" && isRecipe ? nodes.filter((node) => bare.indexOf(node) < 1) : nodes;
    },
    keys: ({ managers }) => ({
      kubernetes: {
        "control-plane": managers.length === 1 ? managers[0].name : managers.map(({ name }) => name),
        flannel: "vxlan",
        pods: "10.42.0.0/16",
        services: "10.43.0.0/16",
      },
    }),
    keysComment: [
      "# A node's public-ip stands for --node-external-ip with --flannel-external-ip,",
      "# and its interface for --flannel-iface.",
    ],
    machineKey({ publicAddress, address }, { connect, isRecipe }) {
      if (connect === "wireguard" && !isRecipe) return `kubernetes: { interface: ${VPN_DEVICE} }`;
      if (connect !== "direct") return "kubernetes: true";
      return `kubernetes: ${(publicAddress ?? address) === address ? "true" : `{ public-ip: ${publicAddress} }`}`;
    },
    tunnelHooks: (node, design) => [
      "# Linux deletes flannel.1 with the tunnel, so restart k3s if it runs.",
      restartHook(k3sUnit(node, design)),
    ],
    setUp: k3sSetUp,
    service: (manager) => ({
      heading: "Publish a service with a pod on every node",
      blocks: [
        { info: "yaml web.yaml", text: MANIFEST },
        [unchecked(manager, "kubectl apply -f web.yaml"), unchecked(manager, "kubectl get pods -o wide")],
      ],
    }),
  },
} as const satisfies Record<string, ClusterKind>;

export type ClusterName = keyof typeof CLUSTERS;
