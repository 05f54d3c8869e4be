/** A large cluster gets its repair with few fresh runs. */
import { expect, test } from "vitest";
import { clusterLab, ENTRANCE } from "../../../bench/clusters.ts";
import { createLab } from "../../../src/index.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { explainRequest } from "../../../src/questions/explain/explain.ts";
import { sampled } from "../../support/sample.ts";

const NODES = 9;

test("explain confirms a blocked tunnel in one trial", () => {
  const loaded = loadLabFile("lab.md", clusterLab("swarm", NODES, true), null, () => null);
  const request = { machine: "client", command: `curl -sS -m 3 ${ENTRANCE}` };
  expect(explainRequest(loaded, request)).toMatchObject({
    causes: [{ code: "firewall", machine: "n9", certainty: "confirmed" }],
    fix: { verified: true },
    tries: 1,
  });
});

test.each(
  sampled(["swarm", "kubernetes"] as const, 2, 1),
)("the plan for one pair of %s nodes survives the restarts", (kind) => {
  const source = clusterLab(kind, NODES, true).replace("-I INPUT", "-I INPUT -s 10.1.0.13");
  const { mesh, plan } = createLab({ source }).check();
  expect(mesh.links.flat().filter((state) => state !== "ok").length).toBeLessThanOrEqual(2);
  expect(plan).toMatchObject({ status: "verified", disruptions: [], breaks: [] });
  expect(plan.commands[0]).toEqual({
    machine: "n9",
    command: expect.stringMatching(/^iptables -I INPUT .*ACCEPT$/),
  });
});
