/** The statistics and the table of `npm run bench`. */
import { expect, test } from "vitest";
import { summarize, tableLines } from "../../bench/table.ts";

const rowsOf = (times: number[]) =>
  summarize(times.map((ns) => [{ group: "paths", name: "nat", ns, note: "", cacheHitRate: 0.5 }]));

test("the margin is Student's 95% interval over the processes", () => {
  const rows = rowsOf([80, 90, 100, 110, 120]);
  expect(rows[0].marginPercent).toBeCloseTo(19.63, 2);
  expect(tableLines(rows, "packets/s")[1]).toMatch(/^nat +10,000,000 +100 ns +±20% +50%$/);
});

test.each([[[1, 1, 1, 1, 50]], [[-5, -5, -5, -5, -6]]])("the times %j give no rate", (times) => {
  expect(tableLines(rowsOf(times), "packets/s")[1]).toMatch(/^nat +too noisy +50%$/);
});
