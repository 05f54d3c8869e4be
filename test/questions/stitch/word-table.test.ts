/** The table that numbers the keys of frames. */
import { expect, test } from "vitest";
import { WordTable } from "../../../src/questions/stitch/word-table.ts";

test("rows keep their numbers while the table grows", () => {
  const table = new WordTable(4);
  const numbers = [...Array(600).keys()];
  const twice = [...numbers, ...numbers];
  expect(twice.map((i) => table.of(i % 4, i % 5, i % 7, i % 9))).toEqual(twice);
});
