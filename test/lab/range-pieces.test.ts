/** Tests how overlapping ranges divide all values into cells. */
import { expect, test } from "vitest";
import { piecesOf, type Range } from "../../src/lab/rules/ranges.ts";

test.each<[Range[], string]>([
  [[], "10,20"],
  [
    [
      [1, 9],
      [21, 30],
      [15, 14],
    ],
    "10,20",
  ],
  [
    [
      [1, 10],
      [20, 30],
    ],
    "10,10 11,19 20,20",
  ],
  [[[15, 15]], "10,14,16,20 15,15 10,14,16,20"],
  [
    [
      [15, 20],
      [10, 15],
    ],
    "10,14 15,15 16,20",
  ],
  [
    [
      [12, 18],
      [14, 15],
      [12, 18],
    ],
    "10,11,19,20 12,13,16,18 14,15 12,13,16,18 10,11,19,20",
  ],
])("%j gives the pieces of 10 to 20 the cells %s", (ranges, expected) => {
  expect(piecesOf(ranges, [10, 20]).cells.join(" ")).toBe(expected);
});
