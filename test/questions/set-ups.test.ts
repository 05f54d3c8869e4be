/** The text that compares the set-ups of `--set`. */
import { expect, test } from "vitest";
import type { Value } from "../../src/lab/file/value-range.ts";
import { columnsText, seedListText, sharedText } from "../../src/questions/set-ups.ts";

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

test.each<[Record<string, Value>[], RegExp]>([
  [[{}], /^$/],
  [
    [
      { mode: "a", seed: 1 },
      { mode: "b", seed: 2 },
    ],
    /^$/,
  ],
  [[{ mode: "a", loss: "1%" }], /^Measured with mode=a \(default\), loss=1%\. .* use --set "?mode=a,b"?\.$/],
  [
    [
      { mode: "a", loss: "0%" },
      { mode: "b", loss: "0%" },
    ],
    /^Measured with loss=0% \(default\)\. .* --set loss=A,B\.$/,
  ],
  [[{ mtu: 1500 }], /--set "?mtu=1500,1000,1014,1028,1042,1057,1071,1085,1099"?\.$/],
])("the parameters that %j share are named", (values, text) => {
  const declared = (first: Value, grid: Value[]) => ({ default: first, grid, scale: grid });
  const parameters = new Map([
    ["mode", declared("a", ["a", "b"])],
    ["loss", declared("0%", ["0%"])],
    [
      "mtu",
      declared(
        1500,
        Array.from({ length: 100 }, (_, i) => 1000 + i),
      ),
    ],
  ]);
  const setUps = values.map((one) => ({ parameters: one }));
  expect(sharedText(setUps, { parameters, seeds: null, measures: [] })).toMatch(text);
});

test("many defaults are only counted", () => {
  const parameters = new Map([..."abcde"].map((name) => [name, { default: 0, grid: [0], scale: [0] }]));
  const setUp = { parameters: { a: 0, b: 1, c: 0, d: 0, e: 0 } };
  expect(sharedText([setUp], { parameters, seeds: null, measures: [] }, false)).toBe(
    "Measured with b=1, the defaults of 4 parameters.",
  );
});
