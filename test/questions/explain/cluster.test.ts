/** A request between the sites of a swarm: its designs, and the shortcuts for a large cluster. */
import { expect, onTestFinished, test, vi } from "vitest";
import { SEC } from "../../../src/engine/sim/sim.ts";
import { loadLabFile } from "../../../src/lab/file/load.ts";
import { designsFor } from "../../../src/questions/explain/designs.ts";
import { RequestGoal } from "../../../src/questions/explain/goal.ts";
import { Designer } from "../../../src/questions/plan/designs.ts";
import type { Move } from "../../../src/questions/repair/goal.ts";
import { withFields } from "../../check/labs.ts";
import { dropVxlan, PRIVATE, routedSwarm } from "../repair/labs.ts";

const loaded = loadLabFile("lab.md", routedSwarm(PRIVATE, [dropVxlan("n2", "INPUT")]));
const goal = new RequestGoal(loaded, { machine: "client", command: "nc -z -w1 10.1.0.11 8080" });
const { lab } = goal.trial;
const [drop] = goal.initial.faults;

function asLarge<T>(work: () => T): T {
  const nodes = lab.orchestrators.nodes();
  return withFields(lab.orchestrators, { nodes: () => Array(5).fill(nodes).flat() }, work);
}

/** Appends made-up designs to the first real one. Each repair is `CODE MACHINE`, which is also its message. */
function appendDesigns(...lists: string[][]): void {
  const { designs } = Designer.prototype;
  const repairOf = (message: string) => {
    const [code, machine] = message.split(" ");
    return { code, machine, message, changes: [] };
  };
  const spy = vi.spyOn(Designer.prototype, "designs").mockImplementation(function* (this: Designer) {
    const [first] = designs.call(this);
    yield first;
    for (const list of lists) yield { ...first, repairs: list.map(repairOf) as never };
  });
  onTestFinished(() => spy.mockRestore());
}

test("each of the first three designs keeps the request's own cause, and ends with a wait", () => {
  appendDesigns([], ["firewall n1", "node-address n2"], ["mtu n2", "node-address n1"], ["mtu n1"]);
  const progress: string[] = [];
  const designs = designsFor(goal, (text) => progress.push(text));
  const next = (): Move[] => designs.next().value;
  const moves = next();
  expect(moves).toMatchObject([
    { basis: "design", fault: { message: drop.message, evidence: [expect.stringContaining("4789")] } },
    {
      basis: "check",
      changes: [{ title: "Wait until the cluster has converged", steps: [{ line: "wait 120s" }] }],
    },
  ]);
  expect(progress[0]).toMatch(/^\[plan\] \w/);
  expect(goal.complete(moves)[0].changes!.at(-1)).toMatchObject({ isForBoot: true });
  const nextReasons = () =>
    next()
      .slice(0, -1)
      .map(({ fault }) => [fault.message, ...fault.evidence]);
  expect(nextReasons()).toEqual([["firewall n1", drop.message], ["node-address n2"]]);
  expect(withFields(drop, { code: "bad-checksum" }, nextReasons)).toEqual([
    ["mtu n2"],
    [drop.message, "node-address n1"],
  ]);
  expect(next()).toBeUndefined();
});

test("in a large cluster, an exception for a tunnel precedes a removal", () => {
  const remedies = (["admits", "removes"] as const).map((effect) => ({ steps: [], effect }));
  const first = (trails = drop.trails!) =>
    goal.choices({ ...goal.initial, faults: [{ ...drop, trails, remedies }] })[0][0].remedy.effect;
  expect([first(), asLarge(first), asLarge(() => first([]))]).toEqual(["removes", "admits", "removes"]);
});

test("only a large cluster asks its own lab whether a drop lasts", () => {
  const startNs = lab.sim.now;
  const outlasts = () => goal.outlasts(5 * SEC);
  expect(withFields(drop, { drop: "other traffic" }, () => asLarge(() => goal.outlasts(0)))).toBe(false);
  expect([outlasts(), asLarge(outlasts), lab.sim.now - startNs > 5 * SEC]).toEqual([false, true, true]);
});
