/** A field that is not modelled leaves a load undecided only if the requests can meet it. */
import { expect, test } from "vitest";
import { ClusterLab, pod, service, workload } from "./cluster-lab.ts";

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";
const APART = `affinity: { podAntiAffinity: { ${REQUIRED}:
  [{ topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: web } } }] } }`;
const onSystem = (os: string): string => `affinity: { nodeAffinity: { ${REQUIRED}:
  { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/os, operator: In, values: [${os}] }] }] } } }`;
const EXEC = "{ exec: { command: [x] } }";
const web = (spec = "", container = ""): string =>
  workload("Deployment", "web", "replicas: 2", spec, `image: app, ${container}`);
const naming = (word: string) => (word === "" ? "" : expect.stringContaining(word));

function doubtsOf(documents: string[], replicas = 2, url = "http://n1:30080/"): string {
  const cluster = new ClusterLab("iptables", {}, { ingress: "traefik" });
  cluster.apply(
    ...documents,
    service("web", "type: NodePort", "{ port: 80, targetPort: 8080, nodePort: 30080 }"),
  );
  cluster.run("ip route add 10.9.9.9 via 10.1.0.11", "client");
  const at = [`250ms n1$ kubectl scale deployment web --replicas ${replicas}`];
  const { doubts } = cluster.lab.load({ url, from: "client", duration: "2s", rate: 2, maxFailed: 0, at });
  return doubts.map(({ what }) => what).join("\n");
}

test.each([
  [APART, "", 1, ""],
  [APART, "", 3, "affinity"],
  [onSystem("linux"), "", 3, ""],
  [onSystem("windows"), "", 2, "affinity"],
  ["activeDeadlineSeconds: 9", "", 2, "deadline"],
  ["", `readinessProbe: ${EXEC}`, 2, ""],
  ["", `readinessProbe: ${EXEC}`, 3, "exec probes"],
  ["", `lifecycle: { preStop: ${EXEC} }`, 3, ""],
  ["", `lifecycle: { preStop: ${EXEC} }`, 1, "hooks"],
  ["", `lifecycle: { postStart: ${EXEC} }`, 3, "hooks"],
])("two pods with `%s%s`, scaled to %i", (spec, container, replicas, word) => {
  expect(doubtsOf([web(spec, container)], replicas)).toEqual(naming(word));
});

const custom = (apiVersion: string, kind: string, namespace = "default"): string =>
  `{ apiVersion: ${apiVersion}, kind: ${kind}, metadata: { name: o, namespace: ${namespace} }, spec: {} }`;
const INGRESS = `{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: web },
  spec: { defaultBackend: { service: { name: web, port: { number: 80 } } } } }`;
const BALANCER = `{ apiVersion: v1, kind: Service, metadata: { name: o, annotations: { example.com/proxy-protocol: v2 } },
  spec: { type: LoadBalancer, loadBalancerIP: 10.9.9.9, selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] } }`;

test.each([
  [pod("other", "schedulingGates: [{ name: a }]"), "n1:30080", ""],
  [BALANCER, "n1:30080", ""],
  [BALANCER, "10.9.9.9", "proxy-protocol"],
  [custom("traefik.io/v1alpha1", "Middleware"), "n1:30080", ""],
  [custom("traefik.io/v1alpha1", "IngressRoute"), "n1:30080", ""],
  [custom("traefik.io/v1alpha1", "IngressRoute"), "n1", "IngressRoute"],
  [custom("cilium.io/v2", "CiliumNetworkPolicy", "kube-system"), "n1:30080", ""],
  [custom("cilium.io/v2", "CiliumNetworkPolicy"), "n1:30080", "Cilium"],
])("`%s`, for %s", (object, host, word) => {
  expect(doubtsOf([web(), INGRESS, object], 2, `http://${host}/`)).toEqual(naming(word));
});
