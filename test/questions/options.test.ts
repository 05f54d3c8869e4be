/** Tests repeated options, and the text that compares the set-ups of `--set`. */
import { expect, test } from "vitest";
import { aList, aText, checkOptions, type Option, valueOfTexts } from "../../src/questions/options.ts";
import { REACH } from "../../src/questions/reach.ts";
import { columnLines, columnsText, seedListText, setUpText } from "../../src/questions/set-ups.ts";
import { expectText } from "../support/expect-text.ts";

const TEXT = aText("text", "");
const NUMBER: Option = { ...TEXT, isNumber: true };

test.each<[Option, string[], unknown]>([
  [TEXT, ["1", "2", "3"], "3"],
  [NUMBER, ["1"], 1],
  [NUMBER, [" "], " "],
  [NUMBER, ["1s"], "1s"],
  [aList("text", ""), ["a", "a"], ["a", "a"]],
  [REACH.options.protocol, ["tcp", "tcp"], "tcp"],
  [REACH.options.protocol, ["tcp", "udp"], undefined],
  [REACH.options.ports, ["22", "none", "80"], "22,80"],
  [REACH.options.ports, ["none", "none"], "none"],
])("option %# has one value for all its occurrences", (option, texts, value) => {
  expect(valueOfTexts(option, texts)).toEqual(value);
});

test("only the given options of the table are checked", () => {
  const table = { minIdle: TEXT, a: TEXT, b: TEXT };
  expect(checkOptions(table, { minIdle: "1", a: null, c: 1 })).toStrictEqual({ minIdle: "1" });
  expect(() => checkOptions(table, { minIdle: [] })).toThrow("--min-idle");
});

test.each([
  [[1, 1], "seed 1"],
  [[2, 1], "seeds 1, 2"],
  [[10, 8, 9], "seeds 8 to 10"],
  [[1, 2, 4], "seeds 1, 2, 4"],
])("%j are %s", (seeds, text) => {
  expect(seedListText(seeds)).toBe(text);
});

test("a set-up names a parameter that it lacks", () => {
  expect(setUpText({ a: 1 }, ["a", "b"])).toBe("a=1 b=(unset)");
});

test("set-ups that do not fit continue in another table", () => {
  const [a, b, c] = [..."abc"].map((letter) => letter.repeat(37));
  expect(columnLines([["ab", a, b, c]])).toEqual([`ab  ${a}  ${b}`, "", `ab  ${c}`]);
  expect(columnLines([["ab", a + b + c]])).toHaveLength(1);
});

test("what all set-ups share comes first, and the rest has its shortest scope", () => {
  const column = (link: string, mtu: number, ...details: string[]) => ({
    parameters: { link, mtu, seed: 1 },
    heading: ["A path", `Over ${link}`],
    cells: new Map([[`${link} rate`, "9"]]),
    details: [...details, "Shared"],
  });
  expectText(
    columnsText([column("lan", 1), column("lan", 2, "Slow"), column("wan", 1, "Slow")]),
    "Shared With link=lan: Over lan With link=wan: Over wan With link=lan mtu=2, link=wan mtu=1: Slow",
  );
});
