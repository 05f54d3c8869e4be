/** Taints, zones, cordons and the keys of a cluster across sites. `sites.long.test.ts` has the outages. */
import { describe, expect, test } from "vitest";
import { SEC } from "../../src/engine/sim/sim.ts";
import type { Pod } from "../../src/kube/api/pod.ts";
import { NodeLifecycle } from "../../src/kube/control/node-lifecycle.ts";
import { ZONE_LABEL } from "../../src/kube/control/topology.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { ClusterLab, pod, workload } from "./cluster-lab.ts";
import { sitesLab, sitesSource } from "./sites-lab.ts";

/** Each letter is a node with one pod. It names the zone, and a capital is lost. Returns the evictions in seconds. */
function evictions(letters: string, tolerations: object[]): number[] {
  const nodes = [...letters].map((letter, i) => ({
    name: `n${i}`,
    labels: { [ZONE_LABEL]: letter.toLowerCase() },
    isReady: letter === letter.toLowerCase(),
    isCordoned: false,
    zone: undefined,
  }));
  const pods = new Set(
    nodes.map(({ name }) => ({ nodeName: name, owner: "", spec: { tolerations } }) as Pod),
  );
  const lifecycle = new NodeLifecycle();
  const times: number[] = [];
  for (let nowNs = 0; nowNs < Infinity; nowNs = lifecycle.dueNs)
    for (const evicted of lifecycle.run(nowNs, nodes, [...pods]))
      if (pods.delete(evicted)) times.push(nowNs / SEC);
  return times;
}

test.each([
  ["aAA", [], [300, 310]],
  ["aAbB", [], [300, 300]],
  ["aaAAA", [], []],
  ["aaaAAA", [], [300, 310, 320]],
  ["bAAA", [], [300, 310, 320]],
  ["AB", [], []],
  ["aA", [{ operator: "Exists" }], []],
  ["aA", [{ key: "node.kubernetes.io/unreachable", effect: "NoExecute", tolerationSeconds: 20 }], [20]],
  ["aA", [{ key: "node.kubernetes.io/not-ready", effect: "NoExecute", tolerationSeconds: 20 }], [300]],
])("the nodes %s with the tolerations %j lose their pods at %j", (letters, tolerations, times) => {
  expect(evictions(letters, tolerations)).toEqual(times);
});

test("PreferSameNode uses the node, then the zone, and all endpoints if one lacks a zone", () => {
  const lab = sitesLab({ pods: "n1 n2 n3", serviceSpec: "trafficDistribution: PreferSameNode" });
  const subnets = (node: string) =>
    lab
      .shell(node, "iptables -t nat -S | grep -o 'web -> [0-9.]*' | cut -d. -f3")
      .stdout.replaceAll("\n", "");
  expect(["n1", "n4"].map(subnets)).toEqual(["0", "2"]);
  lab.shell("n1", `kubectl label node n4 ${ZONE_LABEL}=west --overwrite`);
  expect(subnets("n4")).toBe("01");
  lab.shell("n1", `kubectl label node n3 ${ZONE_LABEL}-`);
  expect(["n1", "n4"].map(subnets)).toEqual(["0", "012"]);
});

describe("kubectl drain", () => {
  test("needs flags for some pods, and keeps the node empty until uncordon", () => {
    const cluster = new ClusterLab();
    cluster.apply(
      workload("Deployment", "web", "replicas: 2"),
      workload("DaemonSet", "agent"),
      pod("solo", "nodeName: n2"),
    );
    const nodes = () => cluster.run("kubectl get pods -l app=web -o jsonpath='{.items[*].spec.nodeName}'");
    expect(cluster.run("kubectl drain n2")).toMatch(/--ignore-daemonsets.*--force.*default\/solo/);
    expect(cluster.run("kubectl drain n2 --ignore-daemonsets --force")).toContain("node/n2 drained");
    expect(nodes()).toBe("n1 n1");
    expect(cluster.run("kubectl get node n2")).toContain("Ready,SchedulingDisabled");
    expect(cluster.run("kubectl uncordon n1 n2")).toBe("node/n1 already uncordoned\nnode/n2 uncordoned");
    cluster.run("kubectl scale deploy/web --replicas 3");
    expect(nodes()).toContain("n2");
  });

  test("is not modelled if a disruption budget applies", () => {
    const cluster = new ClusterLab();
    cluster.apply(
      workload("Deployment", "web"),
      "{ apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: { name: web }, spec: { selector: { matchLabels: { app: web } } } }",
    );
    expect(cluster.run("kubectl drain n2")).toContain("drained");
    expect(() => cluster.run("kubectl drain n1")).toThrow("PodDisruptionBudget web");
  });
});

test.each([
  ["control-plane: near", "true", "`near` is not a machine with `kubernetes: true`"],
  ["control-plane: []", "true", "expected the name of a node"],
  ["control-plane: [n1, n1]", "true", "listed twice"],
  ["flannel: host-gw", "true", "wireguard"],
  ["flannel: wireguard-native", "true", "write `wireguard`"],
  ["", "{ node-external-ip: 203.0.113.1 }", "use `public-ip`"],
  ["", "{ interface: wg0 }", "n1 has no NIC or tunnel `wg0`"],
])("a lab file with `%s` and the node %s is rejected", (keys, node, message) => {
  const source = sitesSource({ keys }).replace("kubernetes: true", `kubernetes: ${node}`);
  expect(() => loadLabFile("lab.md", source)).toThrow(message);
});
