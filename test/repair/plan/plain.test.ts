/** The numbers, plain commands and marks of the items of a plan. */
import { expect, test } from "vitest";
import type { Change } from "../../../src/check/deployment/deployment.ts";
import { type PlanStep, type StepKind, step, wait } from "../../../src/inspect/fix/remedy.ts";
import { planItems } from "../../../src/repair/plan/items.ts";
import { needsScript, omitsGuards } from "../../../src/repair/plan/plain.ts";
import { itemOf, moveOf } from "../moves.ts";

const of = (kind: StepKind, more: Partial<PlanStep> = {}): PlanStep => ({
  ...step(kind, "a", "", "whole")[0],
  ...more,
});
const NOTE = { note: "Read it." };

test.each<[string, PlanStep[], Partial<Change>, boolean, (string | undefined)[], boolean]>([
  ["a change", [of("route")], {}, true, ["whole"], false],
  ["a guarded change", [of("route", { plain: "short" }), of("route")], {}, true, ["short", "whole"], true],
  [
    "a change with a guard",
    [of("condition", { plain: null }), of("route")],
    {},
    true,
    [undefined, "whole"],
    true,
  ],
  ["a wait", wait(1), {}, true, ["wait 1s"], false],
  ["a test", [...wait(1), of("condition")], {}, false, [undefined, undefined], true],
  [
    "a test with a note",
    [of("condition"), of("condition", { plain: null })],
    NOTE,
    true,
    ["whole", undefined],
    true,
  ],
  ["the final test", [of("condition", { isFinal: true })], NOTE, false, [undefined], true],
])("the plain form of %s", (_, steps, keys, isListed, plain, omits) => {
  const items = planItems([itemOf(steps, keys), itemOf([of("route")])]);
  expect(items.map(({ number }) => number)).toEqual(isListed ? [1, 2] : [undefined, 1]);
  expect([items[0].commands.map((one) => one.plain), omitsGuards(items), needsScript(items)]).toEqual([
    plain,
    omits,
    false,
  ]);
});

test("an item has only the keys that apply to it", () => {
  const keys = { ...NOTE, unproven: "all", isForBoot: true } as const;
  const command = { machine: "a", command: "whole", plain: "whole" };
  const items = planItems([
    itemOf([of("condition")]),
    itemOf([of("route", { needsScript: true, binds: "key" }), of("route")], keys),
    moveOf([of("route")]),
  ]);
  expect(items).toStrictEqual([
    { title: "Do it", machines: [], commands: [{ machine: "a", command: "whole" }] },
    {
      number: 1,
      title: "Do it",
      machines: ["a"],
      commands: [{ ...command, output: "<key>" }, command],
      needsScript: true,
      ...keys,
    },
    { number: 2, title: "On a, correct the routes", machines: ["a"], commands: [command] },
  ]);
  expect(needsScript(items)).toBe(true);
});
