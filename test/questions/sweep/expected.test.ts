/** Tests how the rows of an `--expect` file are matched with runs. */
import { expect, test } from "vitest";
import { readExpectations } from "../../../src/questions/sweep/expected.ts";
import type { SweepRun } from "../../../src/questions/sweep/result.ts";

const runsOf = (values: readonly (string | number | boolean)[]): SweepRun[] =>
  values.map((value) => ({ parameters: { "max-size": value }, seed: 1 }));

function read(
  csv: string,
  runs = runsOf([1500, 1400]),
  grid = runs.map(({ parameters }) => parameters["max-size"]),
) {
  const parameters = new Map([["max-size", { default: grid[0], grid, scale: grid }]]);
  return readExpectations(csv, "e.csv", runs, { parameters, seeds: null, measures: [] });
}

test.each([
  "note,max-size,seed,verdict,rate\nknown,1400,1,fail,7\n",
  'Verdict , Seed, Note, Max Size, RATE\r\nFAILED , 1.0, "a, b", 1400, 7\r',
  "\ufeffsep=;\nBaseline, May\n;;;\nmax-size;seed;verdict;rate\n\n1.400,00;1;fail;7\n;;;\n",
  '"note"\t"max-size"\t"seed"\t"verdict"\trate\n"two\nlines"\t"1,400"\t1\tfail\t7',
  'max-size,seed,verdict\nmax-size,seed,verdict,rate,note\n1.4E+03,1,fail,7,a 5" disk\n',
])("a row is found in %j", (csv) => {
  const { byRun, notes } = read(csv, runsOf([1400]));
  expect([...byRun.values()].map(({ verdict, row }) => [verdict, row.cell("rate")])).toEqual([["fail", "7"]]);
  expect(notes).toEqual([]);
});

test.each([
  [true, "TRUE"],
  ["2.5%", "2,50 %"],
  ["7%", "0.07"],
  ["007", "7"],
  [1400, "１４００"],
  ["-5ms", "'-5 ms"],
  ["aws-nat", "Aws-nat"],
  [" a", " a"],
])("the value %j may be saved as %j", (value, cell) => {
  expect(read(`max-size;seed;verdict\n${cell};1;fail\n`, runsOf([value])).byRun.size).toBe(1);
});

test.each([
  ["size,seed,verdict\n1400,1,fail", "e.csv: row 2: no column is named `max-size`"],
  ["max-size,seed,verdict\n\n14OO,1,fail", 'row 3: "14OO" is not a value of `max-size`, such as 1500'],
  ["max-size,seed,verdict\n,1,fail", 'row 2: "" is not a value'],
  [
    "max-size,seed,verdict\n1400,1,fail\n1400,1,pass",
    "row 3: the same run has the verdict pass here and fail in row 2",
  ],
  [
    "max-size,seed,verdict\n1400,1",
    'row 2: expected a seed and one of the verdicts pass, fail, error, timeout, found "1" and ""',
  ],
  ["max-size,seed,Verdict,VERDICT\n1400,1,pass,fail", "2 columns are named `verdict`"],
  ['max-size,seed,verdict,note\n1500,1,pass,"open\n1400,1,fail,', "row 2: a quoted cell does not end"],
])("%j is rejected", (csv, message) => {
  expect(() => read(csv)).toThrow(message);
});

test("an ambiguous number is rejected", () => {
  expect(() => read("max-size,seed,verdict\n1.500,1,fail", runsOf([1.5, 1500]))).toThrow(
    "may be 1.5 or 1500",
  );
});

test("rows that cannot hide a changed verdict give notes", () => {
  expect(read("max-size,seed,verdict\n1400,1,fail\n1500,2,fail", runsOf([1500]), [1500, 1400]).notes).toEqual(
    [
      "e.csv has 2 rows for no run of this sweep, such as row 2",
      "e.csv does not list 1 run, which must therefore pass",
    ],
  );
  expect(read("max-size,seed,verdict\n1500,1,pass\n1300,1,fail", runsOf([1500])).notes).toEqual([
    'e.csv has 1 row for no run of this sweep, such as row 3: "1300" is not a value of `max-size`, such as 1500',
  ]);
});
