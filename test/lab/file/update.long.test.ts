/** Tests that what `--update` writes passes the next run with the same commands. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const HEAD =
  "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 } }\nprompt: a\n---\n";

/** Updates a lab file whose first command prints `output`. Returns that command's new expected lines. */
function updated(output: string, prompt = "a$ "): readonly string[] {
  const files = { out: output };
  const source = `${HEAD}\`\`\`sh\n${prompt}cat out\nold\n${prompt}hostname\na\n\`\`\`\n`;
  const next = createLab({ source: createLab({ source, files }).updatedSource(), files });
  expect(next.results.map(({ command, ok }) => [command.text, ok !== false])).toEqual([
    ["cat out", true],
    ["hostname", true],
  ]);
  return next.results[0].command.expected;
}

test.each([
  ["[1]\n", ["[1]"]],
  ["one\n```\ntwo\n", ["one", "...", "two"]],
  ["to try:\nb$ hostname\nroot@b:~# id\n", ["to try:", "..."]],
  ["ok\nx\udcff\n", ["ok", "..."]],
  ["^C\n", ["..."]],
])("the output %j is written as %j", (output, lines) => {
  expect(updated(output)).toEqual(lines);
});

test("any mix of misleading lines passes, in every style of prompt", async () => {
  const line = fc.constantFrom(
    ...["", "x", "[2]", "```", "a$ id", "$ id", "$ 5", "# id", "# note", "> y", "ip a", "^C", "...", "<w>"],
    ...["  1  ip a", "/ # ", "x\\", "\ty ", "a\rb"],
  );
  const prompt = fc.constantFrom("a$ ", "$ ", "# ", "root@a:~# ", "");
  const property = fc.property(fc.array(line, { maxLength: 5 }), prompt, (lines, mark) => {
    updated(`${lines.join("\n")}\n`, mark);
  });
  await fc.assert(property, { seed: 1, numRuns: 150 });
});
