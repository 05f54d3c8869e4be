/** Requests that the ingress controller or a network policy rejects. */

import { expect, test } from "vitest";
import { ClusterCalls } from "../../../src/check/kubernetes/calls.ts";
import { ClusterState } from "../../../src/inspect/kubernetes/causes/cluster-state.ts";
import {
  ingressFault,
  ingressPaths,
  ingressTargetFault,
} from "../../../src/inspect/kubernetes/causes/ingress.ts";
import { networkPolicyFault } from "../../../src/inspect/kubernetes/causes/network-policy.ts";
import { ingressRoutes, type Refusal, refusals } from "../../../src/kube/control/ingress.ts";
import { builtCluster } from "../../../src/lab/kubernetes/built.ts";
import { routeOfCall } from "../../check/calls/call-text.ts";
import { changed, ip } from "../../support/labs.ts";
import { failureOf } from "../cause-table.ts";
import { connect, expectFaults, faultsOf, inside } from "../rules/faults.ts";
import { type Change, set, variantsOf } from "../rules/variants.ts";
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
  // A plan's trial leaves a policy with such a name, and no cause names it.
  deny("allow-ingress-a17e1", "db", "Ingress"),
  deny("jail", "jail", "Egress"),
);
const { lab } = live;
const state = new ClusterState(lab, lab.orchestrators.nodes());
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

const { lost, testDetector, testFault } = variantsOf(live);
const { store, pods } = builtCluster(lab)!;
const [ingress] = store.list("Ingress");
const toWeb = ingressRoutes([ingress]).find(({ host }) => host === "a")!;
const AT_TRAEFIK = lost("", ["n2/pod-traefik 192.168.1.2 10.244.1.9:8000"]);
const rules = (count: number) => set(ingress.spec, { rules: ingress.spec.rules!.slice(0, count) });
const refusing =
  (keys: Partial<Refusal> = {}): Change =>
  () => {
    refusals.set(store, new Map([["192.168.1.2:40000", { status: 404, host: "e", path: "/", ...keys }]]));
    return () => refusals.set(store, new Map());
  };

testFault("Traefik refuses", () => ingressFault(state, AT_TRAEFIK), [
  ["without rules", /path\. The cluster has none$/, refusing(), rules(0)],
  ["with six rules", /are e\/app \(Prefix\)(, \w+\/app \(Prefix\)){5}$/, refusing(), rules(6)],
  [
    "with a rule without a path",
    /are empty\/ \(Prefix\)$/,
    refusing(),
    rules(1),
    set(ingress.spec.rules![0].http!.paths[0], { path: "" }),
  ],
  [
    "a rule that it skips",
    "no-backend on n2",
    refusing({ route: toWeb, problem: "its backend is not a Service" }),
  ],
  [
    "before a pod was ready",
    /Service web, which has no ready endpoint$/,
    refusing({ route: toWeb, status: 503 }),
  ],
  [
    "a port that is gone",
    /Service empty, which has no ready endpoint$/,
    refusing({ route: { ...toWeb, backend: { service: { name: "empty", port: { name: "old" } } } } }),
  ],
]);

const closed = (client: string, target: string) => lost("NO_SOCKET", [`${client} 10.244.1.9 ${target}`]);
const WRONG_PORT = set(state.nodes[1].frontends.find((one) => one.service === "default/web")!.endpoints[0], {
  port: 81,
});

testDetector("a closed port", (failure) => ingressTargetFault(state, failure), [
  [
    "is the target of a backend",
    /default\/web has the targetPort 81/,
    closed("n2/pod-traefik", "10.244.1.2:81"),
    WRONG_PORT,
  ],
  ["is another port", "", closed("n2/pod-traefik", "10.244.1.2:81")],
  ["is on another pod", "", closed("n2/pod-traefik", "10.244.1.3:81"), WRONG_PORT],
  ["is called by another pod", "", closed("n2/pod-db", "10.244.1.2:81"), WRONG_PORT],
  ["is called from outside", "", closed("client", "10.244.1.2:81"), WRONG_PORT],
]);

const rejected = failureOf(live, `${JAIL} ${connect("10.96.0.80")}`);
const unlabelled = (name: string) =>
  set(pods.find((one) => one.name === name)!.object.metadata, { labels: {} });

testDetector("a policy", (failure) => networkPolicyFault(state, failure), [
  [
    "rejects UDP",
    /allows 80\/udp .*"protocol":"UDP"/s,
    rejected,
    set(rejected.connection, { protocol: "udp" }),
  ],
  [
    "has no fix for a reply",
    /to the pod web \(no labels\)$/,
    rejected,
    set(rejected.packet, { isReply: true }),
    unlabelled("web"),
  ],
  ["no longer selects the pod", "", rejected, unlabelled("jail")],
  ["is not the user's rule", "", `${JAIL} ${connect("10.96.0.80")}`, "n1$ iptables -I FORWARD -j REJECT"],
  [
    "admits no translated address",
    /^(?!.*ipBlock).*NAT replaced/s,
    `${inside(lab, "n2", "pod-web")} ${connect("192.168.1.11", 30080)}`,
  ],
]);
