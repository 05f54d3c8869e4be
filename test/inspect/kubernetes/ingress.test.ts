/** Requests that the ingress controller or a network policy rejects. */
import { expect, test } from "vitest";
import { ClusterCalls } from "../../../src/check/kubernetes/calls.ts";
import { ClusterState } from "../../../src/inspect/kubernetes/causes/cluster-state.ts";
import { ingressPaths } from "../../../src/inspect/kubernetes/causes/ingress.ts";
import { routeOfCall } from "../../check/calls/call-text.ts";
import { changed, ip } from "../../check/labs.ts";
import { connect, expectFaults, faultsOf, inside } from "../rules/faults.ts";
import { object, pod, service, startNodes } from "./objects.ts";

const NETWORKING = "networking.k8s.io/v1";
const rule = (host: string, name: string, port = "number: 80") =>
  `{ host: ${host}, http: { paths: [{ path: /app, pathType: Prefix, backend: { service: { name: ${name}, port: { ${port} } } } }] } }`;
const deny = (name: string, app: string, direction: string) =>
  object(
    "NetworkPolicy",
    name,
    `podSelector: { matchLabels: { app: ${app} } }, policyTypes: [${direction}]`,
    NETWORKING,
  );
const RULES = [
  rule("empty", "empty", "name: http"),
  ...[..."abcde"].map((host) => rule(host, "web")),
  rule("lost", "none"),
];

const live = startNodes(
  2,
  "ingress: traefik, network-policy: true",
  pod("web", "n2"),
  pod("db", "n2"),
  pod("jail", "n1"),
  service("web", "app: web", "", "clusterIP: 10.96.0.80"),
  service("db", "app: db", "nodePort: 30080", "type: NodePort, clusterIP: 10.96.0.81"),
  service("empty", "app: jial", "name: http"),
  object("Ingress", "site", `rules: [${RULES}]`, NETWORKING),
  deny("db", "db", "Ingress"),
  deny("db-too", "db", "Ingress"),
  deny("jail", "jail", "Egress"),
);
const { lab } = live;
const JAIL = inside(lab, "n1", "pod-jail");

test.each([
  ["no rule has the path", "no-backend on n2", "client$ curl -fsS -H 'Host: lost' n1/other"],
  ["the backend has no endpoints", "no-backend on n2", "client$ curl -fsS -H 'Host: empty' n1/app"],
  ["policies reject a masqueraded client", "firewall on n2", `client$ ${connect("n1", 30080)}`],
  ["the client is isolated", "firewall on n1", `${JAIL} ${connect("10.96.0.80")}`],
  ["both ends are isolated", "firewall on n1", `${JAIL} ${connect("10.96.0.81")}`],
  ["a policy rejects DNS", "firewall on n1", `${JAIL} ${connect("192.168.1.1", 53)}`],
  ["a policy rejects ping", "firewall on n1", `${JAIL} ping -c 1 -W 1 192.168.1.1`],
])("%s", (_, cause, request) => expectFaults(faultsOf(live, request), cause));

test("the controller calls each backend once", () => {
  const state = new ClusterState(lab, lab.orchestrators.nodes());
  expect(ingressPaths(state).map(({ servers }) => servers)).toEqual([
    [],
    "its namespace has no Service none",
    [{ address: ip("10.244.1.2"), port: 80 }],
  ]);
  const calls = changed(lab, [], () =>
    new ClusterCalls(state, state.nodes, [])
      .list([])
      .filter(({ purpose }) => purpose === "declared")
      .map((one) => [one.duty, one.what, routeOfCall(one)]),
  );
  expect(calls).toEqual([["services", "Ingress site to n2/pod-web", "traefik@n2 > web@n2 80/tcp"]]);
});
