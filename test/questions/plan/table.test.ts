import { expect, test } from "vitest";
import { pairsText } from "../../../src/questions/plan/table.ts";
import type { Mesh } from "../../../src/repair/plan/types.ts";

function meshOf(count: number, fails: (from: number, to: number) => boolean) {
  const all = [...Array(count).keys()];
  return {
    nodes: all.map((i) => ({ name: `n${i}`, site: "lan" })),
    links: all.map((i) => all.map((j) => (i !== j && fails(i, j) ? "fails" : "ok"))),
  } as unknown as Mesh;
}

test("a table of sites is followed by the few pairs that fail, or by their common node", () => {
  expect(pairsText(meshOf(9, (i, j) => i + j === 1))).toBe("Traffic fails from n0 to n1, from n1 to n0.");
  expect(pairsText(meshOf(9, (_, j) => j === 4))).toBe("Traffic fails only between n4 and other nodes.");
  expect(pairsText(meshOf(9, () => true))).toBeNull();
  expect(pairsText(meshOf(3, (i) => i === 0))).toBeNull();
});
