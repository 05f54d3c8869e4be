/** Job numbers, recorded from bash 5.2 at a prompt and in a script. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const source = "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { c: { lan: 10.0.0.1 } }\n---\n";
const START = ["sleep .1 &", "sleep .3", "sleep 9 &", "sleep 8 &"];

test("a prompt uses the number of an ended job again, and a running job keeps its own", () => {
  const lab = createLab({ source });
  const lines = [...START, "jobs; kill %1; wait %1; echo $?", "sleep 7 &", "jobs", "kill %1; echo $?"];
  expect(
    lines.map((line) => lab.shell("c", line).text).join(""),
  ).toBe(`[1]-  Running                 sleep 9 &
[2]+  Running                 sleep 8 &
143
[2]-  Running                 sleep 8 &
[3]+  Running                 sleep 7 &
bash: kill: %1: no such job
1
`);
});

test("an ended job of a script keeps its number", () => {
  const script = [...START, "wait %1; echo $?", "jobs"].join("\n");
  const { text } = createLab({ source }).shell("c", `echo '${script}' > s; bash s`);
  expect(text).toBe("0\n[2]-  Running                 sleep 9 &\n[3]+  Running                 sleep 8 &\n");
});
