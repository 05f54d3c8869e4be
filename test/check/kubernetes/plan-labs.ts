/** Labs of k3s in a cloud and other sites, and a judge of their plans that uses only the commands of the machines. */

import { expect } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { LabFileRun } from "../../../src/lab/file/run.ts";
import { UNRECORDED } from "../../../src/repair/trial/settle.ts";
import { checkSource, failedRequest, withPlan } from "../../repair/plan/judge.ts";

interface Node {
  /** The site `a` is a cloud, in which each node has a public address. */
  readonly site: "a" | "b" | "c";
  /** The value of the key `kubernetes`. */
  readonly key?: string;
}

export interface Shape {
  /** They are called n1, n2 and so on. */
  readonly nodes: readonly Node[];
  /** The content of the top-level key `kubernetes`. */
  readonly cluster: string;
  /** The ports that the cloud admits. */
  readonly open: readonly string[];
  /** The gateways of the sites `b` and `c`. */
  readonly nat?: readonly [string, string];
  readonly mtu?: number;
  readonly tunnels?: string;
  readonly commands?: readonly string[];
}

const template = (name: string, more = ""): string =>
  `selector: { matchLabels: { app: ${name} } }, template: { metadata: { labels: { app: ${name} } }, spec: { containers: [{ name: c, image: traefik/whoami }]${more} } }`;
const object = (kind: string, name: string, rest: string): string =>
  `{ apiVersion: ${/Set|Deployment/.test(kind) ? "apps/" : ""}v1, kind: ${kind}, metadata: { name: ${name} }, ${rest} }`;

const MANIFESTS = [
  object("DaemonSet", "web", `spec: { ${template("web")} }`),
  object(
    "Service",
    "web",
    "spec: { type: NodePort, selector: { app: web }, ports: [{ port: 80, nodePort: 30080 }] }",
  ),
  object("Secret", "password", "stringData: { password: swordfish }"),
  object("PersistentVolumeClaim", "data", "spec: { accessModes: [ReadWriteOnce] }"),
  object(
    "Deployment",
    "db",
    `spec: { ${template("db", ", volumes: [{ name: v, persistentVolumeClaim: { claimName: data } }]")} }`,
  ),
  object(
    "Deployment",
    "files",
    `spec: { ${template("files", ", volumes: [{ name: v, hostPath: { path: /srv } }]")} }`,
  ),
  object("Deployment", "api", `spec: { replicas: 2, ${template("api")} }`),
];

const namesOf = ({ nodes }: Shape): string[] => nodes.map((_, i) => `n${i + 1}`);

export function sourceOf(shape: Shape): string {
  const { cluster, open, nat = ["cgnat", "home"], mtu = 1500, tunnels = "", commands = [] } = shape;
  const nodes = shape.nodes.map((node, i) => ({ ...node, name: `n${i + 1}`, host: 11 + i }));
  const cloud = nodes.filter(({ site }) => site === "a");
  const addresses = cloud.map(({ name, host }) => `${name}: 203.0.113.${host}`);
  const ports = [...open, "30080/tcp"].map((port) => `${port}: [${cloud.map(({ name }) => name)}]`);
  return `---
kubernetes: { ${cluster} }
segments:
  a: { subnet: 10.1.0.0/24 }
  b: { subnet: 10.2.0.0/24 }
  c: { subnet: 10.3.0.0/24 }
  net: { subnet: 203.0.113.0/24, latency: 5ms, mtu: ${mtu} }
machines:
  vpc: { a: 10.1.0.1, net: 203.0.113.2, nat: { like: aws-sg, public: { ${addresses.join(", ")} }, open: { ${ports.join(", ")} } } }
  gw-b: { b: 10.2.0.1, net: 203.0.113.3, nat: ${nat[0]} }
  gw-c: { c: 10.3.0.1, net: 203.0.113.4, nat: ${nat[1]} }
${nodes.map(({ name, site, host, key = "true" }) => `  ${name}: { ${site}: 10.${"abc".indexOf(site) + 1}.0.${host}, kubernetes: ${key} }`).join("\n")}
${tunnels}
---
~~~console
${[...MANIFESTS.map((manifest) => `n1$ echo '${manifest}' | kubectl apply -f -`), ...commands].join("\n")}
lab$ wait 30s
~~~
`;
}

/** Returns the servers' addresses, the secret, and the nodes of the pods with volumes. */
function stateOf(source: string, servers: readonly string[]): string[] {
  const run = new LabFileRun(loadLabFile("lab.md", source), UNRECORDED);
  run.run();
  return [
    ...servers.map((name) => `node ${name} -o jsonpath='{.status.addresses[0].address}'`),
    "secret password -o json",
    ...["db", "files"].map((app) => `pods -l app=${app} -o jsonpath='{.items[*].spec.nodeName}'`),
  ].map((words) => run.live.shell("n1", `kubectl get ${words}`).text);
}

/** Expects that the printed plan repairs the lab, and loses nothing, after each node has rebooted. Returns its commands. */
export function expectLastingPlan(shape: Shape): string[] {
  const source = sourceOf(shape);
  const { status, advice, commands } = checkSource(source).plan!;
  expect(status, advice ?? "").toBe("verified");
  const nodes = namesOf(shape);
  const reboots = nodes
    .flatMap((name) => [`crash ${name}`, `boot ${name}`, "wait 30s"])
    .map((command) => ({ machine: "lab", command }));
  const after = withPlan(source, [...commands, ...reboots]);
  const servers = shape.cluster.match(/\bn\d\b/g) ?? [];
  expect(failedRequest({ source, isSwarm: false, nodes, mistakes: [] }, after)).toBeNull();
  expect(stateOf(after, servers)).toEqual(stateOf(source, servers));
  return commands.map(({ machine, command }) => `${machine}$ ${command}`);
}
