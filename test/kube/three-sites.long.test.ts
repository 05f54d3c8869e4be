/** The table of the example lab that compares Swarm and Kubernetes. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { sampled } from "../support/sample.ts";

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");

const ROWS = read("captures/three-sites.md")
  .split("\n")
  .filter((line) => /\| `(crash|cut) /.test(line))
  .map((line) =>
    line
      .split("|")
      .map((cell) => cell.trim())
      .slice(1, -1),
  );
const PREFER_CLOSE =
  "0s kube1$ kubectl patch service web -p '{ spec: { trafficDistribution: PreferClose } }'";

function outageOf(cluster: string, commands: readonly string[]): string {
  const lab = createLab({ source: read("captures/three-sites.md").replace("[swarm, kube]", `[${cluster}]`) });
  const at = commands.map((command) => command.replace("<cluster>", cluster));
  const { outages } = lab.load({
    url: `http://${cluster}3:30080/`,
    from: "client",
    rate: 5,
    duration: "90s",
    at,
  });
  if (outages.length === 0) return "None";
  const longestMs = Math.max(...outages.map(({ startMs, endMs }) => endMs - startMs));
  return outages.at(-1)!.recovered ? `${Math.round(longestMs / 1000)} s` : "No recovery";
}

test.each(sampled(ROWS, 2))("%s", (_, commands, ...published) => {
  const at = commands.split(", ").map((command) => `5s lab$ ${command.replaceAll("`", "")}`);
  expect([outageOf("swarm", at), outageOf("kube", at), outageOf("kube", [PREFER_CLOSE, ...at])]).toEqual(
    published,
  );
});

test("an isolated site has only the obstacles of the URL's cluster, and no eviction helps it", () => {
  const loadWith = (at: string[]) =>
    createLab({ source: read("captures/three-sites.md").replace("[swarm, kube]", "[kube]") }).load({
      url: "http://kube3:30080/",
      from: "client",
      rate: 5,
      duration: "90s",
      at,
    });
  const isolated = loadWith(["5s lab$ cut south core"]);
  expect(isolated.obstacles.join()).toContain("is evicted in");
  expect(isolated.evictionMs).toBeUndefined();
  const { obstacles } = loadWith(["5s lab$ cut south core", "5s lab$ cut east core"]);
  expect(obstacles).toEqual([expect.stringContaining("the control plane")]);
});
