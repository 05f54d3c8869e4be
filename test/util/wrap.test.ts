/** Errors fit the terminal, but what users paste or search for stays on one line. */
import { expect, test } from "vitest";
import { wrapError } from "../../src/util/wrap.ts";

const START = `${"word ".repeat(14)}ends`;

test.each([
  "`ip route add default via 10.0.0.1`",
  "'my own file.md'",
  "meshwire: not modelled:",
  "(see meshwire check --help)",
  "my lab/first try.md",
])("%s moves to the next line as a whole", (part) => {
  expect(wrapError(`${START} ${part} here`, ["my lab/first try.md"])).toBe(`${START}\n  ${part} here`);
});

test("text after a path that is too long is still wrapped", () => {
  const place = `${"my directory/".repeat(8)}lab.md:3:1:`;
  expect(wrapError(`${place} unknown key`)).toBe(`${place}\n  unknown key`);
});

test("apostrophes are no quotes, and an indented command stays whole", () => {
  const command = `  npx meshwire ${"--option ".repeat(10)}`;
  expect(wrapError(`the lab's ${START} node's end\n${command}`).split("\n")).toEqual([
    `the lab's ${"word ".repeat(14).trim()}`,
    "  ends node's end",
    command,
  ]);
});
