/** A choice of a parameter changes only that value of the lab file, however the file spells it. */
import { expect, test } from "vitest";
import { loadLabFile } from "../../src/lab/file/load.ts";
import { parametersOf } from "../../src/web/worker/parameters.ts";
import { labFile } from "./labs.ts";

test.each([
  "parameters: { n: [1, 5, 7] }",
  'parameters:\n  n: # a comment\n    - "1"\n    - 7 # another',
  "parameters:\n  n: 1",
  "parameters:\n  n: [1]",
  "parameters:\n  n: { from: 1, to: 9 }",
  "parameters:\n  n:\n    from: 1\n    to: 9",
  "parameters:\n  n: { from: 0, to: 9, default: 1 }",
])("%j", (declaration) => {
  const text = labFile("# T", "a$ echo <n>").replace("---\n", `---\n${declaration}\n`);
  const [parameter] = parametersOf(text);
  expect(parameter).toMatchObject({ name: "n", value: "1" });
  const edited =
    "choices" in parameter ? new Map(parameter.choices).get("7")! : `${parameter.before}7${parameter.after}`;
  expect(loadLabFile("t.md", edited).labFile.commands[0].text).toBe("echo 7");
  expect(parametersOf(edited)[0].value).toBe("7");
  expect(edited.match(/#.*/g)).toEqual(text.match(/#.*/g));
});
