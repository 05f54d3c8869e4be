/** The garbage collections of a small run. */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ROOT } from "../../src/cli/build/stale.js";

test("a small run with a report collects its whole heap only once, while that is nearly empty", () => {
  const directory = mkdtempSync(join(tmpdir(), "meshwire-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const command = [
    "src/cli/bin.js",
    "run",
    "captures/ingress.md",
    "--report",
    join(directory, "report.html"),
  ];
  // The first run may have to build the program and fill its code cache.
  execFileSync(process.execPath, command, { cwd: ROOT });
  const output = execFileSync(process.execPath, ["--trace-gc", ...command], { cwd: ROOT, encoding: "utf8" });
  expect(output.match(/Mark-Compact/g)).toHaveLength(1);
});
