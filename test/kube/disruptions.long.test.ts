/** Volumes and disruption budgets can keep a pod on its node. */
import { expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { ClusterLab, service, workload } from "./cluster-lab.ts";
import { sitesLab, sitesSource } from "./sites-lab.ts";

const MOUNTING = workload(
  "Deployment",
  "web",
  "replicas: 1",
  "volumes: [{ name: v, persistentVolumeClaim: { claimName: data } }]",
);
const LOCAL = "storageClassName: local-path";
const SHARED = "accessModes: [ReadWriteMany]";
const core = (kind: string, spec: string): string =>
  `{ apiVersion: v1, kind: ${kind}, metadata: { name: data }, spec: { ${spec} } }`;
const claiming = (spec: string): string[] => [MOUNTING, core("PersistentVolumeClaim", spec)];
const stateful = (spec: string): string[] => [
  workload("StatefulSet", "web", `volumeClaimTemplates: [{ metadata: { name: v }, spec: { ${spec} } }]`),
];

test.each([
  ["a local claim", "n1", "false", claiming(LOCAL)],
  ["a local template", "n1", "false", stateful(LOCAL)],
  ["an unknown class", "n1", "undecided", stateful("")],
  ["an unknown class", "n2", "true", claiming("")],
  ["a shared claim", "n1", "true", claiming(SHARED)],
  [
    "a volume's affinity",
    "n1",
    "undecided",
    [...claiming(SHARED), core("PersistentVolume", "nodeAffinity: {}")],
  ],
])("with %s, recovery from a drain of %s is %s", (_, node, verdict, documents) => {
  const cluster = new ClusterLab();
  cluster.apply(...documents, service("web", "type: NodePort", "{ port: 8080, nodePort: 30080 }"));
  const at = [`1s n1$ kubectl drain ${node}`];
  const plan = { url: "http://n1:30080/", from: "client", duration: "20s", rate: 1, maxOutage: "8s", at };
  expect(cluster.lab.load(plan).verdict).toBe(verdict);
});

test("deleting a local claim frees its pod", () => {
  const cluster = new ClusterLab();
  cluster.apply(...claiming(LOCAL));
  expect(cluster.run("kubectl drain n1; kubectl get pods")).toContain("Pending");
  cluster.run("kubectl delete pvc data");
  cluster.apply(...claiming(LOCAL));
  expect(cluster.run("sleep 2; kubectl get pods -o wide")).toMatch(/Running.*n2/);
});

test.each([
  ["minAvailable: 1", true],
  ["minAvailable: 51%", false],
  ["maxUnavailable: 1%", true],
  ["maxUnavailable: 0", false],
])("a budget with %s lets one of two pods go: %s", (limit, isAllowed) => {
  const cluster = new ClusterLab();
  cluster.apply(
    workload("Deployment", "web", "replicas: 2"),
    `{ apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: web },
       spec: { ${limit}, selector: { matchLabels: { app: web } } } }`,
  );
  const drain = () => cluster.run("kubectl drain n2");
  if (isAllowed) expect(drain()).toContain("drained");
  else expect(drain).toThrow("PodDisruptionBudget web");
});

test.each([
  ["2s", "false"],
  ["8s", "undecided"],
])("a repair at 5s that is not modelled makes a limit of %s %s", (maxOutage, verdict) => {
  const at = ["1s lab$ crash n3", "5s n1$ kubectl delete node n3"];
  const plan = { url: "http://n1:30080/", from: "near", duration: "15s", rate: 1, maxOutage, at };
  expect(sitesLab({ pods: "n3" }).load(plan).verdict).toBe(verdict);
});

test.each([2379, 10250])("check warns if %i/tcp is blocked", (port) => {
  const lines = `n3$ iptables -I INPUT -p tcp --dport ${port} -j DROP`;
  const source = sitesSource({ keys: "control-plane: [n1, n2, n3]", lines });
  const run = new LabFileRun(loadLabFile("lab.md", source), { traces: true, recordRun: false });
  run.run();
  const { warnings } = checkLab(run.live.lab);
  expect(warnings.filter((text) => text.includes("cannot reach"))).toEqual([
    expect.stringContaining(`n1 cannot reach ${port}/tcp of n3`),
  ]);
});
