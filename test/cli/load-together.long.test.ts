/** `load --together` on random clusters, and on those in which a group and its members differ. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { runsAll, sampled } from "../support/sample.ts";
import { clusterLab, expectSameOutages, load, randomCase } from "./load-together-labs.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
const WEB = { name: "web", replicas: 1, node: 1, publishes: "host" } as const;
const BRIEF = ["n1:30080", "--duration=16s"];

const crashesOf = (runs: readonly LoadRun[]): string[] =>
  runs
    .filter(({ failure }) => failure!.startsWith("crash"))
    .map(({ failure, together }) => (together?.join(" ") ?? failure!).replaceAll("crash ", ""));

it.each(
  sampled(
    [
      ["docker", 2, "40s"],
      ["docker", 1, "40s"],
      ["kubernetes", 3, "70s"],
      ["kubernetes", 4, "70s"],
    ] as const,
    4,
  ),
)("names the same outages with %s and seed %d", async (kind, seed, duration) => {
  const [lab, args] = randomCase(kind, 7, seed);
  const { runs } = await expectSameOutages(directory, lab, [...args, `--duration=${duration}`]);
  expect(runs.filter(({ together }) => together)).toHaveLength(2);
});

it("halves a group until it finds the node that matters", async () => {
  const watchdog = "n1$ (while ping -c1 -W1 10.1.0.15; do sleep 1; done; ip link set eth0 down) >/dev/null &";
  const { runs } = await expectSameOutages(directory, clusterLab("kubernetes", 5, [WEB], [watchdog]), BRIEF);
  expect(crashesOf(runs)).toEqual(["n1", "n2 n3", "n4", "n5"]);
});

if (runsAll())
  it("halves a group that is so large that Kubernetes evicts none of its pods", async () => {
    const tolerations = [
      { key: "node.kubernetes.io/unreachable", effect: "NoExecute", tolerationSeconds: 5 },
    ];
    const lab = clusterLab("kubernetes", 5, [WEB, { name: "spare", replicas: 5 }]).replaceAll(
      '"containers":',
      `"tolerations":${JSON.stringify(tolerations)},"containers":`,
    );
    const crashes = async (duration: string) =>
      crashesOf(
        (await load(directory, lab, ["n1:30080", "--rate=1", `--duration=${duration}`, "--together"])).runs,
      );
    expect(await crashes("30s")).toEqual(["n1", "n2 n3 n4 n5"]);
    expect(await crashes("100s")).not.toContain("n2 n3 n4 n5");
  });

it.each([
  ["docker", "docker service scale -d web=2"],
  ["kubernetes", "kubectl scale deployment web --replicas 2"],
] as const)(
  "halves a group of %s nodes if a task of the path starts during its failure",
  async (kind, scale) => {
    const web = { name: "web", replicas: 1, publishes: "ingress" } as const;
    const lab = clusterLab(kind, 4, [web], [`n1$ (sleep 13; ${scale}) >/dev/null &`]);
    const { runs } = await load(directory, lab, ["n1:30080", "--duration=25s", "--together"]);
    expect(crashesOf(runs)).toEqual(["n1", "n2", "n3", "n4"]);
  },
);

it("keeps the row of an idle task that has a host port of the path", async () => {
  const lab = clusterLab("kubernetes", 4, [WEB, { ...WEB, name: "other", node: 3 }]);
  const { runs } = await load(directory, lab, [...BRIEF, "--together", "--report=r.html", "--captures=c"]);
  expect(crashesOf(runs)).toEqual(["n1", "n2 n4", "n3"]);
  expect(readFileSync(join(directory, "r.html"), "utf8")).toContain("crash n2 and 1 more together");
  expect(readdirSync(join(directory, "c"))).toContain("3-crash-n2-and-1-more");
});

it("keeps the rows of idle replicas", async () => {
  const lab = clusterLab("kubernetes", 6, [{ name: "web", replicas: 3, publishes: "ingress" }]);
  const crashes = async (...more: string[]) =>
    crashesOf((await load(directory, lab, [...BRIEF, "--together", ...more])).runs);
  expect(await crashes("--keep-alive")).toEqual(await crashes());
});

it("keeps the row of a worker that has more replicas than the others", async () => {
  const lab = clusterLab("kubernetes", 5, [{ name: "web", replicas: 7, publishes: "ingress" }]);
  const { runs } = await load(directory, lab, [...BRIEF, "--together", "--keep-alive"]);
  expect(crashesOf(runs)).toContain("n2");
});

it("tells control traffic from requests inside WireGuard", async () => {
  const lab = clusterLab("kubernetes", 4, [{ ...WEB, node: 3, publishes: "ingress" }]).replace(
    "control-plane",
    "flannel: wireguard, control-plane",
  );
  expect(crashesOf((await load(directory, lab, [...BRIEF, "--together"])).runs)).toEqual([
    "n1",
    "n2 n4",
    "n3",
  ]);
});

it.each([
  ["n1$ true", ["n1", "n2 n3"], /^$/],
  ["n1$ kubectl scale deployment web --replicas 2", ["n1", "n2", "n3"], /the cluster changes/],
  ["lab$ cut lan pc", ["n1", "n2", "n3"], /requests fail even without/],
])("groups only if --at changes nothing: %s", async (command, crashes, note) => {
  const lab = clusterLab("kubernetes", 3, [{ ...WEB, publishes: "ingress" }]);
  const { runs, stderr } = await load(directory, lab, [...BRIEF, "--together", `--at=5s ${command}`]);
  expect(crashesOf(runs)).toEqual(crashes);
  expect(stderr).toMatch(note);
});

it("suggests the option for a large cluster", async () => {
  expect((await load(directory, clusterLab("kubernetes", 8, [WEB]), BRIEF)).stderr).toContain(
    "16 runs; with --together",
  );
});
