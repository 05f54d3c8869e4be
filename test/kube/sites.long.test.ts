/** Failures of nodes and sites. The ranges were recorded with the control plane and kube-proxy of Kubernetes 1.34.3. */

import { describe, expect, test } from "vitest";
import { checkLab } from "../../src/check/verdict/check-lab.ts";
import { createLab, type LoadOptions, type LoadResult } from "../../src/index.ts";
import { evidenceText } from "../../src/inspect/failure/mismatch.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { LabFileRun } from "../../src/lab/file/run.ts";
import { type Sites, sitesLab, sitesSource, tolerating } from "./sites-lab.ts";

const FAULT_SEC = 5;
const FAR = { url: "http://n4:30080/", from: "far" };
const SPLIT = "5s lab$ partition n3,n4,far | n1,n2,near,router";
const BLOCK_API = "iptables -A OUTPUT -p tcp --dport 6443 -j DROP";
const THREE = "control-plane: [n3, n1, n2]";
const CLOSE = "trafficDistribution: PreferClose";

const load = (sites: Sites, at: string[], options: Partial<LoadOptions> = {}): LoadResult =>
  sitesLab(sites).load({
    url: "http://n1:30080/",
    from: "near",
    rate: 4,
    duration: "70s",
    maxOutage: "60s",
    at,
    ...options,
  });

/** The limits are seconds after the fault. */
function expectBetween(ms: number, least: number, most: number): void {
  expect(ms / 1000 - FAULT_SEC).toBeGreaterThanOrEqual(least);
  expect(ms / 1000 - FAULT_SEC).toBeLessThanOrEqual(most);
}

describe("as recorded,", () => {
  test("a node that is cut off loses its endpoints", () => {
    const { outages, verdict } = load({}, ["5s lab$ cut east n3"]);
    expect(verdict).toBe("true");
    expectBetween(outages[0].endMs, 43, 46);
  });

  test("blocking 6443/tcp removes a working pod", () => {
    const [outage] = load({ pods: "n3" }, [`5s n3$ ${BLOCK_API}`]).outages;
    expect(outage.recovered).toBe(false);
    expectBetween(outage.startMs, 43, 51);
    expect(outage.causes[0].message).toContain(
      "n3 is NotReady, because the connection to n1 at 10.1.0.11:6443",
    );
  });

  test("blocking 8472/udp removes nothing", () => {
    const { events, outages } = load({}, ["5s n3$ iptables -A INPUT -p udp --dport 8472 -j DROP"]);
    expect(events.map(({ kind }) => kind)).toEqual(["command"]);
    expect(outages.at(-1)!.recovered).toBe(false);
  });

  test("nothing recovers without the control plane", () => {
    const result = load({}, ["5s lab$ crash n1", "5s lab$ crash n3"], { url: "http://n2:30080/" });
    expect(result.verdict).toBe("false");
    expect(result.obstacles.join()).toContain("the control plane (n1) is not running");
  });

  test.each([{}, FAR])("PreferClose loses nothing in a partition: %j", (side) => {
    expect(load({ serviceSpec: CLOSE }, [SPLIT], side)).toMatchObject({ failed: 0, verdict: "true" });
  });

  test("the far site otherwise loses half of its requests", () => {
    const { failed, sent, obstacles } = load({}, [SPLIT], FAR);
    expect(Math.abs(failed / sent - 0.5)).toBeLessThan(0.1);
    expect(obstacles.join()).toContain("the rules of n4 are out of date");
  });

  test.each([
    ["", "370s", 343, 351],
    [tolerating(20), "90s", 63, 79],
  ])("a pod with `%s` is replaced after its toleration", (podSpec, duration, least, most) => {
    const [outage] = load({ pods: "n3", podSpec }, ["5s lab$ crash n3"], { duration, rate: 1 }).outages;
    expectBetween(outage.endMs, least, most);
  });

  test("a partition that heals after an eviction causes a second outage", () => {
    const at = [SPLIT, "200s lab$ heal east"];
    const { outages } = load({ serviceSpec: CLOSE, podSpec: tolerating(20) }, at, {
      ...FAR,
      duration: "290s",
      rate: 1,
    });
    expect(outages).toMatchObject([{ recovered: true }]);
    expect(outages[0].startMs).toBeGreaterThanOrEqual(200_000);
    expect(outages[0].endMs - outages[0].startMs).toBeLessThanOrEqual(56_000);
    expect(outages[0].causes[0].message).toContain("The rules of n4 are out of date");
  });
});

describe("of three members,", () => {
  test("a new leader starts the 50 s again", () => {
    const { events, outages } = load({ keys: THREE }, ["5s lab$ crash n3"], { duration: "80s" });
    expectBetween(events.find(({ kind }) => kind === "leader")!.atMs, 14, 16);
    expectBetween(outages.at(-1)!.endMs, 63, 67);
  });

  test("only a majority answers kubectl", () => {
    const lab = sitesLab({ keys: THREE, lines: "lab$ cut east router\nlab$ wait 90s" });
    expect(lab.shell("n4", "kubectl get nodes").stderr).toContain("n3 has no majority");
    expect(lab.shell("n2", "kubectl get nodes | grep -c NotReady").stdout).toBe("2\n");
  });
});

test("a node that boots without the control plane has no rules until that returns", () => {
  const down = "lab$ crash n1\nlab$ crash n2\nlab$ boot n2\nlab$ wait 5s";
  const statuses = [down, `${down}\nlab$ boot n1\nlab$ wait 90s`].map(
    (lines) => sitesLab({ pods: "n2", lines }).shell("near", "curl -m 1 n2:30080").status,
  );
  expect(statuses).toEqual([7, 0]);
});

test.each([
  ["5s n3$ ip link set eth0 down", "true"],
  ["5s lab$ freeze n3", "true"],
  [SPLIT, "undecided"],
  ["5s router$ iptables -P FORWARD DROP", "undecided"],
  ["5s n3$ iptables -A INPUT -p udp --dport 8472 -j DROP", "false"],
])("with the control plane outside, the verdict for `%s` is %s", (command, verdict) => {
  expect(load({ keys: "" }, [command]).verdict).toBe(verdict);
});

test.each(["delete pod -l app=web", "drain n3"])(
  "`kubectl %s` loses requests until the replacement runs",
  (verb) => {
    const [outage] = load({ pods: "n3" }, [`5s n1$ kubectl ${verb}`], { duration: "15s", rate: 10 }).outages;
    expectBetween(outage.endMs, 1, 2);
  },
);

test("spread constraints over zones leave a load undecided", () => {
  const podSpec = "topologySpreadConstraints: [{ maxSkew: 1, topologyKey: topology.kubernetes.io/zone }]";
  expect(load({ podSpec }, [], { duration: "2s" }).verdict).toBe("undecided");
});

describe("a node with old rules", () => {
  const source = sitesSource({
    pods: "n2",
    lines: `n4$ ${BLOCK_API}\nlab$ wait 1m\nn1$ kubectl delete pod -l app=web`,
  });

  test("is named by explain, with the rule that blocks its updates", () => {
    const [cause] = createLab({ source, run: false }).explain("far", "curl -m 2 n4:30080").causes;
    expect(cause).toMatchObject({ code: "firewall", machine: "n4", certainty: "confirmed" });
    expect(cause.message).toMatch(/6443\/tcp.*The rules of n4 are out of date/);
  });

  test("cannot run kubectl, and explain finds the same rule", () => {
    const [cause] = createLab({ source, run: false }).explain("n4", "kubectl get nodes").causes;
    expect(cause).toMatchObject({ code: "firewall", machine: "n4", certainty: "confirmed" });
  });

  test("is named by check", () => {
    const run = new LabFileRun(loadLabFile("lab.md", source), { traces: true, recordRun: false });
    run.run();
    const problems = checkLab(run.live.lab).findings.map(evidenceText);
    expect(problems.join("\n")).toMatch(/n4 -> n1: 6443\/tcp.*\nn4: the rules of n4 are out of date/);
  });
});

test.each([
  ["flannel's WireGuard", "flannel: wireguard", "true", 1420],
  ["a VPN", "", "{ interface: wg0 }", 1370],
])("a node behind NAT serves through %s", (_, keys, node, mtu) => {
  const lab = createLab({
    source: `---
segments: { wan: { subnet: 203.0.113.0/24, latency: 20ms }, home: { subnet: 192.168.1.0/24 } }
kubernetes: { control-plane: n1, ${keys} }
tunnels:
  wg0: { type: wireguard, peers: { n1: 10.99.0.1/24, n2: 10.99.0.2/24 }, endpoints: { n1: "203.0.113.9:4500" } }
machines:
  gw: { home: 192.168.1.1, wan: 203.0.113.2, nat: aws-nat }
  n1: { wan: 203.0.113.9, kubernetes: ${node} }
  n2: { home: 192.168.1.9, kubernetes: ${node} }
---
`,
  });
  lab.shell("n2", "kubectl cordon n1; kubectl run web --image whoami --port 80 --expose");
  for (const seconds of [0, 600])
    expect(lab.shell("n1", `sleep ${seconds}; curl -s -m 1 10.244.1.2`).stdout).toContain("Hostname: web");
  expect(lab.shell("n2", "cat /sys/class/net/cni0/mtu").stdout).toBe(`${mtu}\n`);
  expect(lab.shell("n1", "kubectl get nodes").stdout).not.toContain("NotReady");
  expect(lab.notes).toEqual([]);
});
