import { expect, test } from "vitest";
import { nodeAddress, PUBLISHED_PORT, startCluster } from "./cluster.ts";

test.each([
  { orchestrator: "swarm", sites: 1 },
  { orchestrator: "kubernetes", sites: 2 },
] as const)("a cluster of $orchestrator in $sites sites has a task on every node", (options) => {
  const live = startCluster({ ...options, nodes: 3 });
  const request = `curl -sS ${nodeAddress(2, options.sites)}:${PUBLISHED_PORT}`;
  const { stdout } = live.shell("client", `for i in $(seq 20); do ${request}; done`);
  expect(new Set(stdout.match(/^Hostname: .*/gm)).size).toBe(3);
});

test("further keys join those of the cluster", () => {
  const live = startCluster({
    nodes: 1,
    segments: { site1: { mtu: 1400 } },
    machines: { other: { site1: "192.168.1.3" } },
  });
  expect(live.shell("other", "ip link show eth0").stdout).toContain("mtu 1400");
});

test("a command that fails is an error", () => {
  expect(() => startCluster({ nodes: 1, commands: ["n1$ iptables -A NONE -j DROP"] })).toThrow(/-A NONE/);
});
