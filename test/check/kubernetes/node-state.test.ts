/** The faults and the calls that follow from unusual frontends, routes and devices of a node. */
import { describe, expect, test } from "vitest";
import { combine } from "../../../src/check/duties/duties.ts";
import { ClusterCalls, isApi } from "../../../src/check/kubernetes/calls.ts";
import { checkPodNetwork, POLICY_DOUBT, probePodOf } from "../../../src/check/kubernetes/pod-network.ts";
import { checkSubnets } from "../../../src/check/kubernetes/subnets.ts";
import type { NodeState } from "../../../src/inspect/kubernetes/causes/cluster-state.ts";
import { changed, fixesOf, ip, paused } from "../../support/labs.ts";
import { routeOfCall } from "../calls/call-text.ts";
import { DUMPED, frontend, inspectionOf, matching, remarks, start, stateOf } from "./two-sites.ts";

const { lab } = paused(start());
type Fields = Partial<NodeState>;
const leadingTo = (endpoint: string, keys = {}): Fields => ({
  frontends: [frontend("10.96.0.7:80", [endpoint], keys)],
});
const NO_DEFAULT = "n2$ ip route del default";

test.each<[string, Fields, string[]]>([
  ["an open port of a node", leadingTo("192.168.1.11:6443"), []],
  [
    "a closed port of a host",
    leadingTo("192.168.1.2:81"),
    ["workloads n2: 10.96.0.7:80/tcp leads to 192.168.1.2:81 [no-listener on client]"],
  ],
  ["the same, for the API server", leadingTo("192.168.1.11:81", { service: "default/kubernetes" }), []],
  ["the same, for SCTP", leadingTo("192.168.1.2:81", { protocol: 132 }), []],
  ["the same, for an external address", leadingTo("192.168.1.2:81", { kind: "external" }), []],
  ["a server outside the lab", leadingTo("198.51.100.7:80"), []],
  [
    "no endpoint, unlike the same Service on n1",
    {
      frontends: [
        {
          ...stateOf(lab).nodes[0].frontends.find(({ port }) => port === 80)!,
          endpoints: [],
          lacks: "endpoints",
        },
      ],
    },
    matching([/^services n2: 10.96.\S+:80\/tcp has no endpoints \[no-backend on n2]/]),
  ],
])("a frontend leads to %s", (_, n2, expected) => {
  expect(remarks(inspectionOf(stateOf(lab, { n2 })))).toEqual(expected);
});

test("a dump without the Services of the other nodes leaves their duties open", () => {
  const result = inspectionOf(stateOf(lab, { n2: { ...DUMPED, frontends: [] } }));
  expect(remarks(result)).toEqual(["services n2: no Service works [no-backend on n2]"]);
  expect(result.cleared).toEqual({
    services: "part",
    tables: "part",
    api: "part",
    "published-ports": "part",
  });
});

test("a route of flannel shows a node without a dump", () => {
  expect(
    inspectionOf(
      stateOf(lab, { n1: { subnet: undefined }, n2: { ...DUMPED, ...leadingTo("198.51.100.7:80") } }),
    ).doubts,
  ).toEqual([
    {
      kind: "skipped",
      what: "the node with the pod subnet 10.244.0.0/24 has no dump, so it was not checked",
      remedy: "add its dump, or start it",
    },
  ]);
});

test.each([
  ["192.168.2.12", ["10.244.1.2:80"], [/^tables n2: 192.168.2.12:999 -> node port 30053\/udp /]],
  ["192.168.2.12", ["10.244.1.2:80", "192.168.2.12:80"], []],
  ["192.168.2.12", [], []],
  ["192.168.2.1", ["10.244.1.2:80"], []],
])("an untranslated flow to %s, beside a node port with the endpoints %j", (address, endpoints, expected) => {
  const frontends = [frontend("0.0.0.0:30053", endpoints, { kind: "node-port", protocol: 17 })];
  const found = changed(lab, `n2$ echo a | nc -u -w 1 -p 999 ${address} 30053; true`, () =>
    remarks(inspectionOf(stateOf(lab, { n2: { frontends } }))),
  );
  expect(found.filter((one) => one.startsWith("tables"))).toEqual(matching(expected));
});

describe("the routes", () => {
  const subnets = (lines: string[], n2: Fields) =>
    changed(lab, lines, () => {
      const cluster = stateOf(lab, { n2 });
      return combine([...checkSubnets(cluster.nodes[1])]);
    });

  test.each([
    [[], []],
    [["n2$ ip addr add 192.168.1.99/24 dev eth0"], [["n2$ ip route add default via 192.168.1.1"]]],
  ])("of a dump lack the default route of its peer; after %j, the fixes are %j", (lines, fixes) => {
    const result = subnets([NO_DEFAULT, ...lines], { ...DUMPED, ...leadingTo("10.244.1.2:80") });
    const [{ cause }] = result.findings;
    expect([remarks(result), cause.message, fixesOf(cause)]).toEqual([
      ["services n2: no route leads to 10.96.0.7 [no-route on n2]"],
      "n2 has no default route, unlike n1, so it cannot call a cluster IP, and its pods cannot reach other networks",
      fixes,
    ]);
  });

  test.each<[string, string[], Fields]>([
    ["no node has a default route", [NO_DEFAULT, "n1$ ip route del default"], DUMPED],
    ["the peer has a route for the Services", [NO_DEFAULT, "n1$ ip route add 10.96.0.0/12 dev eth0"], DUMPED],
    [
      "another table has the default route",
      [NO_DEFAULT, "n2$ ip route add default via 192.168.2.1 table 7; ip rule add lookup 7"],
      DUMPED,
    ],
    ["there is no cluster IP", [NO_DEFAULT], { ...DUMPED, frontends: [] }],
    [
      "routers carry the pods' addresses",
      ["n2$ ip route add 10.244.0.2 via 192.168.2.1"],
      { tunnel: undefined },
    ],
  ])("are right if %s", (_, lines, n2) => {
    expect(remarks(subnets(lines, n2))).toEqual([]);
  });
});

test("a node without a bridge lends its first pod to the probes, and keeps it", () => {
  changed(lab, [], () => {
    const cluster = stateOf(lab, { n1: { bridge: undefined } });
    const [node] = cluster.nodes;
    expect(probePodOf(node).map(({ addr }) => addr)).toEqual([node.pods[0].addr]);
    expect(combine(checkPodNetwork(cluster, cluster.nodes, null)).cleared).toEqual({
      overlay: "whole",
      "full-size": "whole",
    });
    expect(node.ns.kernel.namespaces.includes(node.pods[0].dev.ns)).toBe(true);
  });
});

describe("the calls", () => {
  const callsWith = (n1: Fields, n2 = n1) => {
    const cluster = stateOf(lab, { n1, n2 });
    return new ClusterCalls(cluster, cluster.nodes, []);
  };

  test.each([
    ["", 443, true],
    ["", 80, false],
    ["default/web", 443, false],
  ])("to the Service %j at port %i are for the API: %s", (service, port, expected) => {
    expect(isApi({ service, port })).toBe(expected);
  });

  const nodePort = (...endpoints: string[]) => ({
    frontends: [frontend("0.0.0.0:30001", endpoints, { kind: "node-port", service: "" })],
  });
  test.each<[string, Fields, string[]]>([
    ["lacks it", { frontends: [] }, ["n1", "n2"]],
    ["has no endpoint for it", nodePort(), ["n1"]],
    ["is a dump without kube-proxy", { ...DUMPED, frontends: [] }, ["n1"]],
  ])("to a node port, if n2 %s", (_, n2, names) => {
    expect(
      callsWith(nodePort("10.244.0.2:80"), n2)
        .publishedPorts()
        .map(({ to, what }) => `${to} ${what}`),
    ).toEqual(names.map((name) => `${name} node port 30001/tcp`));
  });

  const IN_POD = "n2$ ip netns exec $(ip netns | cut -d' ' -f1)";
  test.each([
    [1, NO_DEFAULT, ["new@n2", "web@n2"]],
    [75, "n2$ true", ["new@n2", "n2", "web@n2"]],
    [76, "n2$ true", ["new@n2", "n2"]],
    [76, `${IN_POD} ip route add blackhole 10.96.0.7`, ["new@n2", "n2", "web@n2 once"]],
  ])("to one of %i cluster IPs, after `%s`, come from %j", (length, line, expected) => {
    const frontends = Array.from({ length }, (_, i) =>
      frontend(`10.96.0.7:${1000 + i}`, ["10.244.0.2:80", "10.244.0.254:80"]),
    );
    const calls = changed(lab, line, () =>
      callsWith({ frontends })
        .list([])
        .filter(({ to, port }) => to === "n2" && port === 1000)
        .map(routeOfCall),
    );
    expect(calls.map((one) => one.replace(/ > .*tcp/, ""))).toEqual(expected);
  });

  test("of a dumped node include the API server's endpoint", () => {
    const calls = changed(lab, [], () => callsWith({}, DUMPED).list([]));
    expect(
      calls
        .filter(({ port }) => port === 6443)
        .map(({ duty, from, what }) => `${duty} ${from.kernel.name}: ${what}`),
    ).toEqual([
      "control n2: 6443/tcp",
      "api n1: pod to the API server at 192.168.1.11:6443",
      "api n2: pod to the API server at 192.168.1.11:6443",
      "control n2: node to the API server at 192.168.1.11:6443",
    ]);
  });

  const OUTSIDE = { warning: "call leads to 198.51.100.7, which probes do not reach in this lab" };
  test.each<[string, object, object | null]>([
    ["api", {}, OUTSIDE],
    ["api", { rule: { chain: "FORWARD" } }, null],
    ["services", {}, OUTSIDE],
    ["services", { cause: "IP_NOROUTE" }, null],
    ["services", { rule: { chain: "KUBE-POD-FW-A" } }, { doubt: POLICY_DOUBT }],
  ])("for %s to a server outside end on a dumped node with %j", (duty, keys, expected) => {
    const loss = {
      exchange: { duty, what: "call" },
      suspicion: {},
      place: { machine: "n1" },
      request: [{ after: { daddr: ip("198.51.100.7") } }],
      ...keys,
    };
    expect(callsWith({ ...DUMPED, ...leadingTo("198.51.100.7:80") }).exemption(loss as never)).toEqual(
      expected,
    );
  });
});
