/**
 * Replays cases recorded on Linux 6.1: those that once differed, and a few for each topology. The files in
 * cases/ are written by `npm run oracle -- ipvs --keep FILE` and `--record`.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { readRecording } from "../recorded/store.ts";
import type { RecordedCase } from "./case.ts";
import { differenceIn } from "./run-case.ts";

const CASES = join(import.meta.dirname, "cases");

it.each(readdirSync(CASES).sort())("matches the real kernel: %s", (file) => {
  const kept = JSON.parse(readFileSync(join(CASES, file), "utf8")) as RecordedCase;
  expect(differenceIn(kept.case, kept.real)).toBeNull();
});

it.each(Object.entries(readRecording<RecordedCase>("ipvs").results))(
  "matches it in the random case %s",
  (_, kept) => {
    expect(differenceIn(kept.case, kept.real)).toBeNull();
  },
);
