/** A cluster of four nodes in two zones, with a client in each, and a Service on the node port 30080. */
import { createLab, type LabHandle } from "../../src/index.ts";
import { service, workload } from "./cluster-lab.ts";

export interface Sites {
  /** The content of the top-level key `kubernetes`. */
  readonly keys?: string;
  /** The nodes that start with one pod each. */
  readonly pods?: string;
  readonly podSpec?: string;
  readonly serviceSpec?: string;
  /** Further lines of the lab file. */
  readonly lines?: string;
}

export const tolerating = (seconds: number): string =>
  `tolerations: [{ key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: ${seconds} }]`;

export function sitesSource({
  keys = "control-plane: n1",
  pods = "n2 n3",
  podSpec = "",
  serviceSpec = "",
  lines = "",
}: Sites): string {
  return `---
segments:
  west: { subnet: 10.1.0.0/24 }
  east: { subnet: 10.2.0.0/24, latency: 10ms }
images: { app: { http: 8080 } }
kubernetes: { ${keys} }
machines:
  router: { west: 10.1.0.1, east: 10.2.0.1, forward: true }
  near: { west: 10.1.0.9 }
  far: { east: 10.2.0.9 }
  n1: { west: 10.1.0.11, kubernetes: true }
  n2: { west: 10.1.0.12, kubernetes: true }
  n3: { east: 10.2.0.13, kubernetes: true }
  n4: { east: 10.2.0.14, kubernetes: true }
---
~~~yaml app.yaml
${workload("Deployment", "web", `replicas: ${pods.split(" ").length}`, `nodeSelector: { pool: web }, ${podSpec}`)}
---
${service("web", `type: NodePort, ${serviceSpec}`, "{ port: 8080, nodePort: 30080 }")}
~~~
~~~console
n1$ kubectl label node n1 n2 topology.kubernetes.io/zone=west
n1$ kubectl label node n3 n4 topology.kubernetes.io/zone=east
n1$ kubectl label node ${pods} pool=web
n1$ kubectl apply -f app.yaml
n1$ kubectl label node --all pool=web
${lines}
~~~
`;
}

export const sitesLab = (sites: Sites = {}): LabHandle => createLab({ source: sitesSource(sites) });
