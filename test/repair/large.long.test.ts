/** A large cluster gets its repair with few fresh runs. */
import { expect, test } from "vitest";
import { clusterLab, ENTRANCE, type Orchestrator } from "../../bench/clusters.ts";
import { createLab } from "../../src/index.ts";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { explainRequest } from "../../src/questions/explain/explain.ts";
import { meshwire } from "../cli/in-process.ts";
import { tempDirectory } from "../cli/program.ts";
import { runsAll, withFurther } from "../support/sample.ts";

const NODES = 9;
const directory = tempDirectory();

/** Only the number of nodes makes a cluster large, so it keeps `web` and one other service. */
const brokenLab = (kind: Orchestrator): string =>
  clusterLab(kind, NODES, true).replace(/^.* s[1-9] .*\n/gm, "");

test("explain confirms a blocked tunnel in one trial", () => {
  const loaded = loadLabFile("lab.md", brokenLab("swarm"), null, () => null);
  const request = { machine: "client", command: `curl -sS -m 3 ${ENTRANCE}` };
  expect(explainRequest(loaded, request)).toMatchObject({
    causes: [{ code: "firewall", machine: "n9", certainty: "confirmed" }],
    fix: { verified: true },
    tries: 1,
  });
});

test.each(withFurther(["kubernetes"] as const, ["swarm"] as const))(
  "the plan for one pair of %s nodes survives the restarts",
  (kind) => {
    const source = brokenLab(kind).replace("-I INPUT", "-I INPUT -s 10.1.0.13");
    const { mesh, plan } = createLab({ source }).check();
    expect(mesh.links.flat().filter((state) => state !== "ok").length).toBeLessThanOrEqual(2);
    expect(plan).toMatchObject({ status: "verified", disruptions: [], breaks: [] });
    expect(plan.commands[0]).toEqual({
      machine: "n9",
      command: expect.stringMatching(/^iptables -I INPUT .*ACCEPT$/),
    });
  },
);

// The plan takes several seconds.
if (runsAll())
  test("a plan with a tunnel says that it was not tried without the smaller MTU", async () => {
    await meshwire(directory, ["new", "dc.md", "--site", "aws-sg:3", "--site", "home:6"]);
    const { stdout } = await meshwire(directory, ["check", "dc.md"]);
    expect(stdout.replace(/\s+/g, " ")).toMatch(/with WireGuard.* the plan is not tried without it/);
  });
