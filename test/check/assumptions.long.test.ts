/** A pass of `check` names what it took for granted, and a route can show a network that the lab lacks. */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { loadDumps } from "../../src/lab/file/dumps.ts";
import { CHECK } from "../../src/questions/check.ts";
import { headlineOf } from "../../src/questions/plan/table.ts";
import { answer } from "../../src/questions/question.ts";
import { subjectOf } from "../../src/questions/start.ts";
import { COLLECT } from "../lab/import/round-trip/collect.ts";
import { PRIVATE, routedSwarm } from "../repair/labs.ts";

test("a pass on dumps names the router that has none", () => {
  const lab = createLab({ source: routedSwarm(PRIVATE, []) });
  const dumps = ["n1", "n2"].map((name) => ({ name, text: lab.shell(name, COLLECT).stdout }));
  const found = answer(CHECK, subjectOf(loadDumps(dumps, null), { err() {}, progress() {} }), {});
  expect(found).toMatchObject({ verdict: "true", assumed: [{ machine: "between-the-nodes" }] });
  expect(headlineOf(found.mesh!, found)).toContain(
    "This assumes that the routers between the nodes (10.1.0.1, 10.2.0.1)",
  );
  expect(lab.check().assumed).toEqual([]);
});

test("a pass names a security group with several nodes", () => {
  const source = routedSwarm(PRIVATE, [])
    .replace("forward: true", "nat: { like: aws-sg, outside: east }")
    .replace("east: 10.2.0.12", "west: 10.1.0.12");
  expect(createLab({ source }).check()).toMatchObject({
    verdict: "true",
    assumed: [{ machine: "router", what: expect.stringContaining("between n1, n2") }],
  });
});

test("a group that filters between its members needs a rule for ESP in each direction", () => {
  const open = "{ 2377/tcp: n1, 7946/tcp: [n1, n2], 7946/udp: [n1, n2], 4789/udp: [n1, n2] }";
  const source = routedSwarm(PRIVATE, [
    "n1$ docker network create -d overlay --opt encrypted back",
    "n1$ docker service create -d --name db --network back --mode global whoami",
    "lab$ wait 20s",
  ])
    .replace("forward: true", `nat: { like: aws-sg, outside: east, members: filtered, open: ${open} }`)
    .replace("east: 10.2.0.12", "west: 10.1.0.12");
  const { causes, assumed, plan } = createLab({ source }).check();
  expect(causes).toMatchObject([{ code: "nat-no-mapping", machine: "router" }]);
  expect(assumed).toEqual([]);
  expect(plan!.status).toBe("verified");
  expect(plan!.commands.map(({ command }) => command).sort()).toEqual([
    "set router open=esp:n1@10.1.0.12",
    "set router open=esp:n2@10.1.0.11",
  ]);
});

test("a route into the subnet of an overlay is a fault, and a wider one a warning", () => {
  const check = (prefix: string) =>
    createLab({ source: routedSwarm(PRIVATE, [`n1$ ip route add ${prefix} via 10.1.0.1`]) }).check();
  expect(check("10.0.0.0/24")).toMatchObject({
    causes: [{ code: "subnet-overlap", machine: "n1" }],
    plan: { status: "verified" },
  });
  expect(check("10.0.0.0/16")).toMatchObject({
    verdict: "true",
    warnings: [expect.stringContaining("10.0.0.0/16")],
  });
});
