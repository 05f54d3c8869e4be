/** Replays the lab files in `recorded/`, which hold the output of real clusters. */
import { readdirSync, readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { createLab } from "../../src/index.ts";

const DIRECTORY = new URL("recorded/", import.meta.url);

it.each(readdirSync(DIRECTORY))("%s produces the recorded output", (name) => {
  const { results } = createLab({ source: readFileSync(new URL(name, DIRECTORY), "utf8") });
  const unlike = results.filter(({ ok }) => ok === false);
  expect(unlike.map(({ command, diff }) => [command.line, command.text, diff])).toEqual([]);
});
