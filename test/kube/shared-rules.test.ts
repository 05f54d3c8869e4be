/** Tests the rules that nodes share and update in part. */
import { describe, expect, test } from "vitest";
import { Prng } from "../../src/util/prng.ts";
import { ClusterLab, MODES, pod, service, workload } from "./cluster-lab.ts";

const POLICIES = [
  "type: NodePort",
  "type: NodePort, externalTrafficPolicy: Local",
  "internalTrafficPolicy: Local",
  "sessionAffinity: ClientIP",
  "type: LoadBalancer, loadBalancerIP: 10.9.0.1, loadBalancerSourceRanges: [10.1.0.12/32]",
];

describe.each(MODES)("in %s mode", (mode) => {
  const [list, load] =
    mode === "iptables"
      ? ["iptables -t nat -S; iptables -S", "iptables-save | iptables-restore"]
      : ["nft list ruleset", "(echo flush ruleset; nft list ruleset) | nft -c -f -"];

  test("partial updates leave valid rules, which equal those of a restart", () => {
    const prng = new Prng(1, mode);
    const cluster = new ClusterLab(mode);
    for (let step = 0; step < 15; step++) {
      const name = `app${prng.below(3)}`;
      expect(
        cluster.apply(
          workload("Deployment", name, `replicas: ${prng.below(4)}`),
          service(name, prng.pick(POLICIES)),
        ),
      ).not.toContain("error");
    }
    const updated = cluster.run(list, "n2");
    expect(updated).toContain("default/app0");
    expect(cluster.run(load, "n2")).toBe("");
    const withoutStale = (text: string) => text.replace(/\s+chain \S+ \{\s+\}/g, "");
    expect(withoutStale(cluster.run(`systemctl restart kube-proxy; ${list}`, "n2"))).toBe(
      withoutStale(updated),
    );
  });

  test("only the node inside the source ranges admits the load balancer's own address", () => {
    const cluster = new ClusterLab(mode);
    cluster.apply(pod("web"), service("web", POLICIES.at(-1)));
    const admits = (node: string) => /(-s |saddr .*)10\.9\.0\.1/.test(cluster.run(list, node));
    expect(["n1", "n2"].map(admits)).toEqual([false, true]);
  });
});

test("kube-proxy's update is validated once the user has a rule in its table", () => {
  const cluster = new ClusterLab("nftables");
  cluster.run("kubectl delete service kubernetes; kubectl delete service -n kube-system kube-dns");
  expect(
    cluster.run("nft 'add chain ip kube-proxy mine { type filter hook input priority 0; jump services; }'"),
  ).toBe("");
  cluster.apply(pod("web"), service("web"));
  expect(cluster.run("nft list ruleset")).not.toContain("default/web");
  expect(cluster.run("nft list ruleset", "n2")).toContain("default/web");
});

test("applying an unchanged Service rewrites no rule", () => {
  const cluster = new ClusterLab("nftables");
  const manifest = service("web", "type: NodePort");
  cluster.apply(pod("web"), manifest);
  const before = cluster.run("nft -a list ruleset");
  expect(cluster.apply(manifest)).toBe("service/web unchanged");
  expect(cluster.run("nft -a list ruleset")).toBe(before);
});
