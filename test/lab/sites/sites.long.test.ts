/** Runs the lab files in this directory, which cover links between sites and what stands in front of nodes. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const HERE = new URL(".", import.meta.url);

test.each(readdirSync(HERE).filter((name) => name.endsWith(".md")))(
  "%s prints the output that it shows",
  (file) => {
    const { results } = createLab({ source: readFileSync(new URL(file, HERE), "utf8"), file });
    const failures = results.filter(({ ok, problem, result }) =>
      ok === null ? problem !== null || result.status !== 0 : !ok,
    );
    expect(failures.map(({ command, lines }) => [command.text, ...lines])).toEqual([]);
    expect(results.some(({ ok }) => ok)).toBe(true);
  },
);
