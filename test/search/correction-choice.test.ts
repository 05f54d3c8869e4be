/** The choice among corrections that work, and the values that count as typos. */

import { expect, test, vi } from "vitest";
import { fault } from "../../src/inspect/failure/failure.ts";
import { objectAt } from "../../src/inspect/failure/object.ts";
import { step } from "../../src/inspect/fix/remedy.ts";
import { isTypo } from "../../src/search/corrections/correction.ts";
import { bestCorrection } from "../../src/search/corrections/index.ts";
import type { Edit } from "../../src/search/listers/edit.ts";

/** Reads `OBJECT COST [TRAIT]`. A control is the object's removal, which cures for `spare` and not for `needed`. */
function editOf(text: string): Edit {
  const [key, cost, trait] = text.split(" ");
  const steps = (cures: boolean) => step("route", "gw", key, `${cures}`);
  const correction = { reason: "", present: trait === "missing" ? null : key, working: key };
  return {
    fault: { ...fault("no-route", objectAt("gw", "route", key), key), correction },
    steps: steps(trait !== "fails"),
    rank: "unusual",
    cost: Number(cost),
    ...(["spare", "needed"].includes(trait) && { control: steps(trait === "spare") }),
  };
}

test.each([
  ["a 1 fails", undefined, undefined],
  ["a 1 fails, b 2", "b", undefined],
  ["a 1 spare, b 2 needed", "b", undefined],
  ["a 1, a 1, b 2, b 2, c 2, d 2 fails, e 2.5", "a", ["b", "c"]],
  ["a 1, b 1 missing", "a", undefined],
  ["a 1 missing, b 1 missing, c 1", "a", ["b", "c"]],
])("among %s, the best is %s, and its rivals are %j", (list, name, rivals) => {
  const best = bestCorrection(list.split(", ").map(editOf), ({ steps }) => steps[0].line === "true")?.fault;
  expect([best?.message, best?.rivals?.map(({ message }) => message)]).toEqual([name, rivals]);
});

test("each correction costs one trial", () => {
  const cures = vi.fn(({ steps }: Edit) => steps[0].line === "true");
  bestCorrection(["a 1 fails", "b 1", "c 1"].map(editOf), cures);
  expect(cures).toHaveBeenCalledTimes(3);
});

test.each([
  ["8080", "808", true],
  ["4789", "4798", true],
  ["10.0.9.1", "10.0.10.1", true],
  ["10.0.9.1", "10.0.11.1", false],
  ["10.0.9.9", "10.0.10.10", false],
  ["10.0.9.0", "10.0.10.0/24", false],
  ["80", "443", false],
])("%s is a typo of %s: %s", (a, b, expected) => {
  expect(isTypo(a, b)).toBe(expected);
});
