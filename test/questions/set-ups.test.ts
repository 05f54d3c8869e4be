/** The text that compares the set-ups of `--set`. */
import { expect, test } from "vitest";
import { columnsText, seedListText } from "../../src/questions/set-ups.ts";

test("what all set-ups have comes before what differs, and no paragraph is empty", () => {
  const column = (mtu: number, cells: [string, string][], details: string[]) => ({
    parameters: { mtu, mode: "host" },
    heading: [],
    cells: new Map(cells),
    details,
  });
  expect(
    columnsText([
      column(1400, [["loss", "some"]], ["Narrow.", "Shared."]),
      column(1500, [], ["Shared.", "Wide."]),
    ]).split("\n\n"),
  ).toEqual([
    "mtu   1400  1500\nloss  some  -",
    "Shared.",
    "With mtu=1400:\nNarrow.",
    "With mtu=1500:\nWide.\n",
  ]);
});

test.each([
  [[1, 1], "seed 1"],
  [[2, 1], "seeds 1, 2"],
  [[10, 9, 8], "seeds 8 to 10"],
  [[1, 2, 4], "seeds 1, 2, 4"],
])("%j are %s", (seeds, text) => {
  expect(seedListText(seeds)).toBe(text);
});
