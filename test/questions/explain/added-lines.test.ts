/** Tests after which line of a script a patch adds commands. */
import { expect, test } from "vitest";
import { type Passage, passageAt } from "../../../src/engine/core/provenance.ts";
import { lineAfter } from "../../../src/questions/explain/added-lines.ts";

// The calls are the line at the top level, and then that in each called function.
test.each([
  ["a\nb\n\nc", [2], 2],
  ["a\nb", [2], 2],
  ["a; b <<E\ntext\nE\nc", [1], 3],
  ["for i in 1; do\na\ndone\nb", [2], 3],
  ["up() {\na\n}\nup\nb", [4, 2], 4],
  ["if a; then\nb\nc\nfi", [2], 2],
  ["if a; then\nb\nelse\nc\nfi", [4], 4],
  ["if a; then b; fi\nc", [1], 1],
  ["case $1 in\ndown)\na\n;;\nup)\nb\n;;\nesac", [6], 6],
  ["case $1 in\nup) a ;;\nesac", [2], undefined],
  ["up() {\na\nb\n}\ncase $1 in\nup) up ;;\nesac", [6, 2], 2],
  ["main() {\ncase $1 in\nup)\na\n;;\nesac\n}\nmain", [8, 4], 4],
  ["up() {\ncase $1 in\nx)\na\n;;\nesac\n}\nif b; then\nup\nfi", [9, 4], 9],
  ["up() (\na\n)\ncase $1 in\nup) up ;;\nesac", [5], undefined],
  ["up() {\nif a; then\nb\nfi\n}\nup", [6, 3], 6],
  ["if a; then\nb\nelif c; then\nd\nfi", [4], 4],
  ["a; b \\\nc\nd", [1], 2],
])("in %j, the calls %j give line %s", (text, calls, expected) => {
  const caller = calls.reduce<Passage | null>((outer, line) => passageAt("up.sh", line, line, outer), null);
  expect(lineAfter("up.sh", text, passageAt("lib.sh", 1, 1, caller))).toBe(expected);
});
