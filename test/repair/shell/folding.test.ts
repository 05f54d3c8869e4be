/** The places at which a long shell statement breaks. */
import { expect, test } from "vitest";
import { folded } from "../../../src/repair/shell/folding.ts";

// W stands for a word of 100 characters, and a line may have 110.
test.each([
  ["W 123456789", ["W 123456789"]],
  ["W 123456789 a", ["W 123456789 \\", "  a"]],
  ["  W W", ["  W \\", "    W"]],
  ["a && b | W W", ["a && b |", "  W \\", "  W"]],
  ["a || W W", ["a ||", "  W \\", "  W"]],
  ["a; W W", ["a;", "  W \\", "  W"]],
  ["a\\; W W", ["a\\; W \\", "  W"]],
  ["WW a b", ["WW \\", "  a b"]],
  ["  WW", ["  WW"]],
  ["'W W'", ["'W W'"]],
  ['"(W W)"', ['"(W W)"']],
  ['"$(W W)"', ['"$(W \\', '  W)"']],
  ['"$( (a) W W)"', ['"$( (a) W \\', '  W)"']],
  ["W\\ W", ["W\\ W"]],
])("`%s` becomes %j", (line, lines) => {
  const expanded = (text: string): string => text.replaceAll("W", "w".repeat(100));
  expect(folded(expanded(line))).toEqual(lines.map(expanded));
});
