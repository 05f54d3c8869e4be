/** Every lab in `captures/problems/` passes, has the standard sections and is listed in the index. */
import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { LabFileRun, loadLabFile } from "../../src/lab/file/run.ts";

const PROBLEMS_DIR = new URL("../../captures/problems/", import.meta.url);
const INDEX = readFileSync(new URL("README.md", PROBLEMS_DIR), "utf8");
const LABS = readdirSync(PROBLEMS_DIR).filter((name) => name !== "README.md");

test("the index links to every lab exactly once", () => {
  const linked = [...INDEX.matchAll(/\]\(([\w-]+\.md)\)/g)].map(([, name]) => name);
  expect(linked.sort()).toEqual(LABS.sort());
});

describe.each(LABS)("captures/problems/%s", (name) => {
  const text = readFileSync(new URL(name, PROBLEMS_DIR), "utf8");

  test("has the sections Symptom, Cause and Fix", () => {
    expect(text.match(/^## .*/gm)).toEqual(["## Symptom", "## Cause", "## Fix"]);
  });

  test("every command prints its expected output", () => {
    const run = new LabFileRun(loadLabFile(name, text), { traces: false, recordRun: false });
    run.run();
    expect(
      run.results.flatMap(({ command, diff }) => (diff.length > 0 ? [command.text, ...diff] : [])),
    ).toEqual([]);
    expect(run.problems).toBe(0);
    run.checkPins();
  });
});
