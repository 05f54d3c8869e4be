/** Runs `load` on the labs of `load-recovery-labs.ts`. */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LoadRun } from "../../src/questions/load/comparison.ts";
import { type Ended, meshwire } from "./in-process.ts";
import type { Setting } from "./load-recovery-labs.ts";

/** Writes `lab.md`, and sends one request per second, unless `flags` say otherwise. */
export async function loadIn(
  directory: string,
  { source, request }: Setting,
  ...flags: string[]
): Promise<Ended & { runs: LoadRun[] }> {
  const [lab, json] = ["lab.md", "out.json"].map((name) => join(directory, name));
  for (const path of [lab, json]) rmSync(path, { force: true });
  if (typeof source === "string") writeFileSync(lab, source);
  else await meshwire(directory, ["new", "lab.md", ...source]);
  const words = [...request.split(" "), ...flags];
  const defaults = Object.entries({
    "--from": "client",
    "--rate": "1",
    "--jobs": "1",
    "--json": "out.json",
  }).filter(([flag]) => !words.includes(flag));
  const ended = await meshwire(directory, ["load", "lab.md", ...words, ...defaults.flat()]);
  return { ...ended, runs: existsSync(json) ? JSON.parse(readFileSync(json, "utf8")).runs : [] };
}

/** Returns the state of each row that is not back. */
export const notBack = (runs: readonly LoadRun[]): Record<string, string> =>
  Object.fromEntries(
    runs.map(({ failure, recovery }) => [failure, recovery?.state]).filter(([, state]) => state !== "back"),
  );
