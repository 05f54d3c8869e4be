/** When the search goes on to another design, and what it says if it has found no plan. */
import { expect, test } from "vitest";
import type { Designer } from "../../../src/questions/plan/designs.ts";
import { presentLayout, replacesNetwork } from "../../../src/questions/plan/layouts.ts";
import type { Obstacle } from "../../../src/questions/plan/needs.ts";
import {
  designsOf,
  withLimit,
  withoutRemedy,
  withoutWorkingDesign,
} from "../../../src/questions/plan/search.ts";
import { faultNamed, moveOf } from "../repair/moves.ts";
import { checkOf, findingOf, outcomeOf, surveyOf } from "./answers.ts";
import { A, B, flowOf, GATEWAY, stubCluster } from "./two-sites.ts";

const FAILED = { verified: false, faults: [faultNamed("It fails")] };
const failedAdvice = (failure: string): string => `The best plan failed in a fresh run: ${failure}.`;

test.each<[string, object, number, (string | undefined)[]]>([
  ["no trial", { latest: null }, 4789, [undefined, undefined]],
  ["a failed step", { latest: "a step failed" }, 4789, ["a step failed", "a step failed"]],
  ["a harm", { latest: outcomeOf({ harm: "it opens" }) }, 4789, ["it opens", "it opens"]],
  [
    "a fault between the nodes",
    { latest: outcomeOf(FAILED, { isInMesh: true }) },
    4789,
    ["It fails", "It fails"],
  ],
  ["a fault elsewhere", { latest: outcomeOf(FAILED) }, 4789, ["It fails"]],
  ["a fault elsewhere in a new cluster", { latest: outcomeOf(FAILED) }, 7789, ["It fails", "It fails"]],
  ["the last try", { latest: "a step failed", tries: 2 }, 4789, ["a step failed"]],
])("the designs that follow %s", (_, state, port, failures) => {
  const deployment = stubCluster({});
  const layout = { ...presentLayout(deployment), transport: { protocol: "vxlan", port } };
  const repair = { code: "firewall", machine: "a", message: "Closed", changes: [] };
  const design = { layout, repairs: [repair], closings: [{ title: "Close", steps: [] }] };
  const correction = moveOf([]);
  const tried: Parameters<typeof designsOf>[3] = [];
  const search = { tries: 1, outcomes: [], goal: { maxTries: 2 }, ...state };
  const yielded = [
    ...designsOf(
      { designs: () => [design, design], corrections: [correction] } as never,
      { deployment, corrections: [correction] } as never,
      search as never,
      tried,
    ),
  ];
  expect(tried).toEqual(failures.map((failure) => ({ design, failure })));
  expect(yielded).toMatchObject(
    failures.map(() => [
      correction,
      { basis: "design", closings: design.closings, fault: { message: "Closed" } },
    ]),
  );
});

const REASON = { code: "node-address", machine: "b", message: "Wrong" } as const;
const obstacle = (
  kind: Obstacle["kind"],
  message: string,
  port = 4789,
  code: Obstacle["code"] = "firewall",
): Obstacle => ({
  kind,
  code,
  machine: "b",
  message,
  flow: flowOf(`b a ${A} ${port}/udp`),
});
const NO_HUB = { present: [obstacle("other", "First"), obstacle("address", "Wrong")], lacksHub: true };
const OBTAIN =
  "No site accepts connections from the others. Obtain a public address for one node, or a small public server that can be a WireGuard hub. Add it to the lab, and check again.";
const ASK =
  ", so no tunnel can connect the sites either. Ask the provider to pass the cluster's ports, or one UDP port for WireGuard.";
const untried = (message: string): string => `None of the changes that were tried removes this: ${message}.`;

test.each<[Partial<Designer>, (string | undefined)[], string, boolean, string]>([
  [NO_HUB, [undefined, "first", "second"], "not-found", true, failedAdvice("first")],
  [{ unsafe: "Unsafe." }, ["first"], "not-found", false, `${failedAdvice("first")} Unsafe.`],
  [{ unsafe: "Unsafe." }, [], "not-found", false, "Unsafe."],
  [
    { ...NO_HUB, lacksHub: false, last: [obstacle("other", "Last")] },
    [],
    "not-found",
    true,
    untried("First"),
  ],
  [{ last: [obstacle("other", "Last")] }, [], "not-found", false, untried("Last")],
  [{ present: [obstacle("other", "First")], lacksHub: true }, [], "not-found", false, untried("First")],
  [
    { ...NO_HUB, last: [obstacle("provider", "Dropped"), obstacle("other", "Lost", 51820)] },
    [],
    "impossible",
    true,
    OBTAIN,
  ],
  [
    { ...NO_HUB, last: [obstacle("provider", "Closed", 51820, "nat-no-mapping")] },
    [],
    "impossible",
    true,
    `Closed${ASK}`,
  ],
  [
    { ...NO_HUB, last: [obstacle("provider", "Dropped", 51820)] },
    [],
    "impossible",
    true,
    `Dropped, and the ports 41820, 4500, 1194, 443 fail too${ASK}`,
  ],
])("the advice after designs %#", (state, failures, status, hasReason, advice) => {
  const designer = {
    present: [],
    last: [],
    lacksHub: false,
    unsafe: null,
    addressReason: () => REASON,
    ...state,
  };
  expect(withoutWorkingDesign(designer as never, failures.map((failure) => ({ failure })) as never)).toEqual({
    status,
    reason: hasReason ? REASON : null,
    advice,
  });
});

const MOVED = { moves: [moveOf([])] };
const PARTIAL = outcomeOf({ ...FAILED, ...MOVED }, { check: checkOf({ findings: [findingOf("mtu", "a")] }) });
const UNCHECKED = outcomeOf({ ...FAILED, ...MOVED });

test.each<[string, object[], unknown, object]>([
  ["no trial", [], null, {}],
  ["a trial without steps", [], outcomeOf(FAILED), {}],
  ["a failed step", [], "a step failed", { advice: failedAdvice("a step failed") }],
  ["a useless remedy", [], PARTIAL, { advice: failedAdvice("It fails") }],
  [
    "a harmful remedy",
    [outcomeOf({ ...MOVED, harm: "it opens" })],
    "later",
    { advice: failedAdvice("it opens") },
  ],
  [
    "a harmful partial repair",
    [{ ...PARTIAL, harm: "it opens" }],
    null,
    { advice: failedAdvice("it opens") },
  ],
  ["a partial repair", [PARTIAL], null, { partial: PARTIAL }],
  ["one that leaves no finding", [UNCHECKED], null, { partial: UNCHECKED, advice: "After them, It fails." }],
])("the answer without designs, after %s", (_, outcomes, latest, expected) => {
  const search = {
    finish: () => outcomes,
    latest,
    baseline: { loaded: { spec: { machines: [] } } },
  } as never;
  expect(withoutRemedy(search, surveyOf())).toEqual({ status: "not-found", reason: null, ...expected });
  const deployment = stubCluster({ nodes: { b: GATEWAY, c: GATEWAY } });
  expect(withoutRemedy(search, surveyOf({}, { deployment })).reason).toMatchObject({ machine: "c" });
});

test.each([
  [false, 1, "impossible", /^Obtain one\.$/],
  [false, 2, "not-found", /^Obtain one\. .* stopped at its limit/],
  [true, 1, "not-found", /stopped at its limit/],
])("a search that has left out a candidate (%s) after %i of 2 tries is %s", (isAtLimit, tries, status, advice) => {
  const search = { isAtLimit, tries, goal: { maxTries: 2 } };
  expect(
    withLimit({ status: "impossible", reason: null, advice: "Obtain one." }, search as never),
  ).toMatchObject({ status, advice: expect.stringMatching(advice) });
});

test("the limit can be the only advice", () => {
  expect(withLimit({ status: "not-found", reason: null }, { isAtLimit: true } as never).advice).toBe(
    "The search for a fix stopped at its limit, so an untried change may work.",
  );
});

test("another transport or address replaces the network", () => {
  const deployment = stubCluster({});
  const { addresses } = presentLayout(stubCluster({ nodes: { a: A, b: B } }));
  const changes = [{}, { addresses }, { transport: { protocol: "vxlan", port: 7789 } }] as const;
  expect(changes.map((one) => replacesNetwork(deployment, { ...presentLayout(deployment), ...one }))).toEqual(
    [false, true, true],
  );
});
