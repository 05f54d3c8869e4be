/** The invariants and the calls of a cluster whose two nodes have a router between them. n1 has the control plane. */

import { describe, expect, test } from "vitest";
import type { Call } from "../../../src/check/calls/calls.ts";
import { combine, PROBED } from "../../../src/check/duties/duties.ts";
import type { Duty } from "../../../src/check/duties/duty-list.ts";
import type { CheckResult } from "../../../src/check/duties/finding.ts";
import { runExchanges } from "../../../src/check/exchange/exchange.ts";
import { ClusterCalls } from "../../../src/check/kubernetes/calls.ts";
import { checkCluster } from "../../../src/check/kubernetes/check.ts";
import { checkControlPlane, etcdAddressWarnings } from "../../../src/check/kubernetes/control-check.ts";
import { inspectNode, inspectNodePorts } from "../../../src/check/kubernetes/inspection.ts";
import { checkPodNetwork, POLICY_WARNING } from "../../../src/check/kubernetes/pod-network.ts";
import { checkSubnets } from "../../../src/check/kubernetes/subnets.ts";
import { assumptionsOf } from "../../../src/check/verdict/assumptions.ts";
import { formatIp } from "../../../src/engine/wire/ip-address.ts";
import { ClusterState } from "../../../src/inspect/kubernetes/causes/cluster-state.ts";
import { builtCluster } from "../../../src/lab/kubernetes/built.ts";
import type { Lab } from "../../../src/lab/lab.ts";
import { distinct } from "../../../src/util/group-by.ts";
import { startCluster } from "../../support/cluster.ts";
import { placeName, routeOfCall } from "../calls/call-text.ts";
import { changed, dumpsOf, findingText, hostOf, ip, paused, startDumps, withSection } from "../labs.ts";

const start = (...commands: string[]) =>
  startCluster({
    orchestrator: "kubernetes",
    sites: 2,
    settings: { kubernetes: { "control-plane": "n1" } },
    commands,
  });
const live = start();
const [first, second] = dumpsOf(live, "n1", "n2");
const { lab } = paused(live);
const check = (one: Lab = lab) => checkCluster(one, one.orchestrators.nodes());
const drop = (match: string) => `router$ iptables -A FORWARD ${match} -j DROP`;
const matching = (patterns: readonly RegExp[]) => patterns.map((one) => expect.stringMatching(one));
const POD_PORT = "$(ip -br link show master cni0 | cut -d@ -f1)";
const IN_POD = "n2$ ip netns exec $(ip netns | cut -d' ' -f1)";

const remarks = ({ findings, doubts, warnings = [] }: Omit<CheckResult, "nodes">): string[] => [
  ...findings.map((one) => `${one.duty} ${findingText(one)}`),
  ...doubts.map(({ what }) => `doubt: ${what}`),
  ...warnings.map((one) => `warning: ${one}`),
];

const CLEARED = {
  control: "whole",
  api: "unused",
  overlay: "whole",
  "full-size": "whole",
  encryption: "unused",
  rate: "whole",
  tables: "whole",
  services: "unused",
  "published-ports": "unused",
  egress: "unused",
  subnets: "whole",
};

test.each([
  ["n1$ true", [], [], []],
  [drop("-p tcp --dport 10250"), [/^warning: n1 cannot reach 10250\/tcp of n2 .*metrics-server/], [], []],
  [
    drop("-p tcp"),
    [/^control n2 -> n1: 6443\/tcp: .*firewall on router/],
    ["control", "rate"],
    ["n2 n1 fails"],
  ],
  [
    drop("-i eth0 -p udp -m length --length 1500"),
    [/^full-size n1 -> n2: a full-size packet \(1450 bytes\): dropped at router\/host\/eth0: /],
    ["full-size", "rate"],
    ["n1 n2 fails"],
  ],
  [
    "router$ ip link set eth1 mtu 1400",
    [/^full-size n1 -> n2: .*arrives, but is fragmented \[mtu/],
    ["full-size", "rate"],
    ["n1 n2 fragments"],
  ],
  [
    drop("-i eth0 -p udp"),
    [
      /^overlay n1 -> n2: pod to pod: dropped/,
      /^overlay n2 -> n1: pod to pod: reply dropped/,
      /^full-size/,
      /^full-size/,
    ],
    ["overlay", "full-size", "rate"],
    ["n1 n2 fails", "n2 n1 fails"],
  ],
  [
    "n2$ sysctl -w net.bridge.bridge-nf-call-iptables=0; ip route add blackhole 10.244.9.0/24",
    [/^services n2: kube-proxy needs bridge netfilter/, /^warning: the route of n2/],
    ["services"],
    [],
  ],
  [
    "n1$ ip route replace 10.244.1.0/24 via 10.244.1.0 dev flannel.1 onlink mtu 1300",
    [/^warning: a full-size packet \(1450 bytes\) needs path MTU discovery to reach n2$/],
    [],
    [],
  ],
  [
    "n2$ iptables -N KUBE-POD-FW-A; iptables -A KUBE-POD-FW-A -j DROP; iptables -I FORWARD -i flannel.1 -p tcp --syn -j KUBE-POD-FW-A",
    [/^warning: network policies reject some probes/],
    [],
    [],
  ],
  ["n2$ ip link set cni0 down", [/^overlay n2: no pod can send or receive \[link-down on n2]/], PROBED, []],
])("the check after `%s`", (line, expected, open, links) => {
  const result = changed(lab, line, () => check());
  expect(remarks(result)).toEqual(matching(expected));
  expect(result.cleared).toEqual({ ...CLEARED, ...Object.fromEntries(open.map((duty) => [duty, "part"])) });
  expect(distinct(result.links!.map(({ from, to, state }) => `${from} ${to} ${state}`))).toEqual(links);
  expect(result).toMatchObject({ nodes: ["n1", "n2"], unprobed: [], workload: { isComplete: true } });
});

function inspected(one: Lab, members = one.orchestrators.nodes()): string[] {
  const cluster = new ClusterState(one, members);
  const node = cluster.node("n2")!;
  return remarks(
    combine([
      ...inspectNode(cluster, node),
      ...checkSubnets(cluster, node),
      ...inspectNodePorts(node.frontends),
    ]),
  );
}

test.each([
  ["sysctl -w net.bridge.bridge-nf-call-iptables=0", [/^services n2: kube-proxy needs bridge netfilter/]],
  [`ip link set ${POD_PORT} mtu 1300`, [/^full-size n2: large packets of .*web/]],
  [`bridge link set dev ${POD_PORT} hairpin off`, [/^services n2: .* leads to 10.244.1.2:80 \[hairpin/]],
  ["ip route add 10.244.0.2 via 192.168.2.1", [/^subnets n2: no route leads to .*web.*\[no-route on n2]/]],
  ["ip route add blackhole 10.244.0.64/26", [/^warning: the route of n2 for 10.244.0.64\/26 overlaps/]],
  ["ip route add blackhole 10.244.9.0/24", [/^warning: the route of n2 for 10.244.9.0\/24 overlaps/]],
  [
    "ip route add blackhole 10.244.0.0/16; ip route add blackhole 10.244.0.0/24 metric 9; ip route del default",
    [],
  ],
  [`ip route add 10.244.0.2 via 192.168.1.11 dev eth0 onlink; ip route add 10.244.1.2 dev ${POD_PORT}`, []],
  ["ip route add 10.244.1.2 dev cni0; ip route add 10.244.0.2 via 10.244.0.0 dev flannel.1 onlink", []],
  [
    "ip route add 10.244.9.0/24 via 10.244.9.0 dev flannel.1 onlink",
    [/^doubt: .*10.244.9.0\/24 is not running/],
  ],
  ["ip addr add 10.96.0.99/24 dev eth0", [/^warning: cluster IPs lie in the network 10.96.0.0\/24/]],
])("the settings of n2 after `%s`", (line, expected) => {
  expect(changed(lab, `n2$ ${line}`, () => inspected(lab))).toEqual(matching(expected));
});

test("a Service needs endpoints that listen", () => {
  const { lab } = start(
    "n1$ kubectl create deployment shop --image traefik/whoami; kubectl expose deployment shop --port 81",
    "n1$ kubectl delete daemonset web",
    "lab$ wait 40s",
  );
  expect(inspected(lab)).toEqual([
    "workloads n2: 10.96.20.226:81/tcp leads to 10.244.0.3:81 [no-listener on n1]",
    "doubt: node port 30080/tcp has no endpoint on any node",
    "warning: the Service default/web has no endpoints: its selector app=web matches no pod",
  ]);
  expect(remarks(check(lab))).toContainEqual(
    expect.stringMatching(/^doubt: .*30080.* no endpoint on any node/),
  );
});

describe("in dumps", () => {
  test("a UDP flow must lead to an endpoint, and a node needs the rules and the default route of the other", () => {
    const flows = [
      "10.96.0.10 53 10.244.0.254",
      "10.96.0.10 53 10.244.0.2",
      "10.96.0.10 54 10.244.0.9",
      "8.8.8.8 53 8.8.8.8",
    ];
    const { lab } = startDumps([first, withSection(second, "udp-conntrack", flows.join("\n"))]);
    expect(changed(lab, "n2$ iptables -t nat -F", () => inspected(lab))).toEqual(
      matching([/^services n2: no Service works/]),
    );
    expect(assumptionsOf(lab)).toMatchObject([
      { what: expect.stringContaining("(192.168.1.1, 192.168.2.1)") },
    ]);
    expect(changed(lab, "n2$ ip route del default", () => inspected(lab))).toEqual(
      matching([
        /^tables n2: a UDP flow -> .*10.96.0.10/,
        /^services n2: no route leads to 10.96.*\[no-route on n2]/,
      ]),
    );
  });

  const { lab: dumped } = paused(startDumps([first, second]));
  const checked = (lines: string[], family?: 6) =>
    changed(dumped, lines, () => checkCluster(dumped, dumped.orchestrators.nodes(), family));

  test.each<[string, string[], string[]]>([
    ["no change", [], []],
    [
      "no rules of kube-proxy",
      ["n1", "n2"].map((name) => `${name}$ iptables -t nat -F`),
      ["doubt: no node has rules of kube-proxy, so no Service was checked"],
    ],
    [
      "a network policy",
      [
        "n2$ iptables -N KUBE-POD-FW-A; iptables -A KUBE-POD-FW-A -j DROP; iptables -I FORWARD -i flannel.1 -j KUBE-POD-FW-A",
      ],
      ["doubt: network policies drop some probes, so the paths behind them were not checked"],
    ],
    [
      "an FDB entry with another address",
      [
        `n2$ bridge fdb replace $(bridge fdb show dev flannel.1 | cut -d' ' -f1) dev flannel.1 dst 192.168.1.77`,
      ],
      [
        "tables n2: overlay-state on n2",
        "overlay n1 -> n2: overlay-state on n2",
        "overlay n2 -> n1: overlay-state on n2",
        "full-size n1 -> n2: overlay-state on n2",
      ],
    ],
    [
      "an endpoint whose pod is gone",
      [
        `n2$ iptables -t nat -S | grep 'DNAT.*10.244.1.2:80' | while read a chain rest; do iptables -t nat -R $chain 2 -p tcp -j DNAT --to 10.244.1.9:80; done`,
      ],
      [
        "workloads n2: no-backend on n2; restart kube-proxy on n2 (in k3s, the k3s service); pods keep running",
        "tables n2: no-backend on n2; restart kube-proxy on n2 (in k3s, the k3s service); pods keep running",
        "doubt: the nodes disagree about the endpoints of the Service default/web",
      ],
    ],
  ])("the check after %s", (_, lines, expected) => {
    const { findings, ...rest } = checked(lines);
    const texts = findings.map(
      ({ duty, ends, cause, advice }) =>
        `${duty} ${ends.join(" -> ")}: ${cause.code} on ${cause.machine}${advice ? `; ${advice}` : ""}`,
    );
    expect([...distinct(texts), ...remarks({ ...rest, findings: [] })]).toEqual(expected);
  });

  test("only IPv4 is checked", () => {
    expect(remarks(checked([], 6))).toEqual(["doubt: pods and Services were checked over IPv4 only"]);
  });

  test("a node without its rules is not probed", () => {
    const result = check(
      startDumps([withSection(first, "xfrm", null), withSection(second, "iptables", null)]).lab,
    );
    expect(remarks(result)[0]).toMatch(/^doubt: n2 was not checked/);
    expect(result).toMatchObject({
      cleared: { overlay: "part", tables: "part", subnets: "part" },
      workload: { isComplete: false },
    });
    expect(result.unprobed).toContain("n2");
  });
});

test("the probes leave no pod behind, and respect the focus", () => {
  changed(lab, [], () => {
    const cluster = new ClusterState(lab, lab.orchestrators.nodes());
    expect(checkPodNetwork(cluster, cluster.nodes, new Set())).toEqual([]);
    expect(lab.machine("n2").kernel.namespaces.map(placeName)).toEqual(["n2", "web@n2"]);
  });
});

test("a focus limits the calls, the published ports and the bridges", () => {
  changed(lab, [], () => {
    const { calls, publishedPorts, bridges } = checkCluster(
      lab,
      lab.orchestrators.nodes(),
      undefined,
      new Set(["n2"]),
    ).workload!;
    expect([publishedPorts.map(({ to }) => to), bridges.map(({ machine }) => machine)]).toEqual([
      ["n2"],
      ["n2"],
    ]);
    expect(distinct(calls([]).map(({ from, to }) => `${from.kernel.name} ${to}`)).sort()).toEqual([
      "n1 n2",
      "n2 n1",
      "n2 n2",
    ]);
  });
});

test.each([
  ["192.168.2.12", []],
  ["203.0.113.12", [/^n1 reaches 2380\/tcp of n2 only at its public address/]],
])("if a server is called at %s, etcd needs its own address", (peerAddress, expected) => {
  const [n1, n2] = builtCluster(lab)!.nodes;
  const members = [n1, Object.create(n2, { peerAddress: { value: ip(peerAddress) } })];
  const warnings = (line: string) => changed(lab, line, () => etcdAddressWarnings(lab, { members } as never));
  expect([warnings(drop("-p tcp --dport 2380")), warnings("n1$ true")]).toEqual([matching(expected), []]);
});

test.each([
  [
    [drop("-p tcp"), "lab$ wait 90s"],
    [
      ["firewall", "router", true, undefined],
      ["firewall", "router", undefined, undefined],
    ],
  ],
  [[drop("-p tcp"), "lab$ wait 90s", "router$ iptables -F"], [["overlay-state", "n2", undefined, true]]],
  [["lab$ crash n1"], [["overlay-state", "n1", undefined, undefined]]],
])("the control plane after %j", (lines, expected) => {
  const { lab } = start(...lines);
  expect(
    checkControlPlane(lab, builtCluster(lab)!).map(({ cause, blocksControl, isStaleState }) => [
      cause.code,
      cause.machine,
      blocksControl,
      isStaleState,
    ]),
  ).toEqual(expected);
});

describe("the calls", () => {
  const callsOf = (count = 2) => {
    const cluster = new ClusterState(lab, lab.orchestrators.nodes());
    return new ClusterCalls(cluster, cluster.nodes.slice(0, count), []);
  };

  test("of a node go to the control plane, other pods, each endpoint and each cluster IP", () => {
    changed(lab, [], () => {
      const all = callsOf()
        .list([])
        .filter(({ from }) => from.kernel.name === "n2");
      const textsOf = (duty: Duty) =>
        all
          .filter((one) => one.duty === duty)
          .map((one) => routeOfCall(one) + (one.purpose ? ` as ${one.purpose}` : ""))
          .sort();
      const fromAll = (target: string) => [
        `n2 > ${target}`,
        `new@n2 > ${target}`,
        `web@n2 > ${target} as sender`,
      ];
      expect(textsOf("control")).toEqual(["n2 > n1 6443/tcp"]);
      expect(textsOf("api")).toEqual([...fromAll("n1 443/tcp once"), "new@n2 > n1 6443/tcp"].sort());
      expect(textsOf("services")).toEqual(
        [
          ...["tcp", "udp"].flatMap((protocol) => [
            ...fromAll(`coredns@n1 53/${protocol} once`),
            `new@n2 > coredns@n1 53/${protocol}`,
          ]),
          ...["n2", "new@n2", "web@n2"].map((from) => `${from} > web@n1+web@n2 80/tcp`),
          "new@n2 > web@n1 80/tcp",
          "new@n2 > web@n2 80/tcp",
        ].sort(),
      );
      expect(
        all
          .filter(({ duty }) => duty === "overlay")
          .map(({ what, to, protocol, hasFragments }) => [what, to, protocol, hasFragments]),
      ).toEqual([
        ["node to its own pod", "n2", "tcp", undefined],
        ["pod to pod", "n1", "tcp", undefined],
        ["pod to pod, over UDP", "n1", "udp", true],
        ["node to pod", "n1", "tcp", undefined],
      ]);
      expect(runExchanges(lab, all)).toEqual(all.map(() => null));
      expect(
        callsOf()
          .publishedPorts()
          .map(({ address, what }) => `${formatIp(address)} ${what}`),
      ).toEqual(matching([/^192.168.1.11 Service default\/web at .*30080/, /^192.168.2.12 /]));
    });
  });

  test("include both directions between pods of which one singles out the other", () => {
    const texts = changed(lab, `${IN_POD} ip route add blackhole 10.244.0.2`, () =>
      callsOf().list([]).map(routeOfCall),
    );
    expect(texts.filter((one) => /^web@n. > web@n. /.test(one)).sort()).toEqual([
      "web@n1 > web@n2 80/tcp",
      "web@n2 > web@n1 80/tcp",
    ]);
  });

  const loss = (exchange: Partial<Call>, keys: object = {}) =>
    ({
      exchange: {
        from: hostOf(lab, "n1"),
        address: ip("10.96.0.7"),
        what: "call",
        duty: "services",
        ...exchange,
      },
      suspicion: { machine: "n1" },
      place: { machine: "n1" },
      request: [{ after: { daddr: ip("10.244.1.2") } }],
      ...keys,
    }) as never;

  test.each<[Partial<Call>, object | null]>([
    [{}, { warning: POLICY_WARNING }],
    [{ purpose: "declared" }, null],
    [{ option: "egress" }, {}],
    [{ purpose: "sender" }, { warning: "a network policy keeps n1 from the call" }],
    [{ duty: "published-ports" }, { doubt: expect.anything() }],
  ])("with %j may meet a network policy", (keys, expected) => {
    expect(callsOf().exemption(loss(keys, { rule: { chain: "KUBE-POD-FW-A" } }))).toEqual(expected);
    expect(callsOf().exemption(loss(keys, { rule: { chain: "FORWARD" } }))).toBeNull();
  });

  test("may fail at a node that is not checked, or on the way to an API server outside the lab", () => {
    const toApi = loss({ duty: "api" }, { request: [{ after: { daddr: ip("192.168.1.11") } }] });
    const { lab } = startCluster({ orchestrator: "kubernetes", nodes: 1 });
    const hosted = new ClusterState(lab, lab.orchestrators.nodes());
    expect([
      callsOf(1).exemption(loss({})),
      callsOf().exemption(loss({})),
      callsOf().exemption(toApi),
    ]).toEqual([{}, null, null]);
    expect(new ClusterCalls(hosted, hosted.nodes, []).exemption(toApi)).toEqual({
      warning: expect.stringContaining("call leads to 192.168.1.11"),
    });
  });
});
