/** `check` on the dumps of real nodes with one change each, against the outcome of real requests. */

import { readFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { expect, test } from "vitest";
import { judge, type Recorded } from "../../rig/kubernetes/mutants/judge.ts";

const MUTANTS: Recorded[] = JSON.parse(
  brotliDecompressSync(readFileSync(new URL("mutants.json.br", import.meta.url))).toString(),
);

test.each(MUTANTS)("check judges the mutant $kind as real requests did", (mutant) => {
  expect(judge(mutant).grade).toBe(mutant.failures.length > 0 ? "right" : "passes");
});
