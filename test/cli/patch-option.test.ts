/** `explain` mentions a patch only if one was requested. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { runInProcess } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();

test("--patch adds one line to the answer", async () => {
  writeFileSync(
    join(directory, "lab.md"),
    "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { lan: 10.0.0.1 } }\n---\n",
  );
  const args = ["explain", "lab.md", "--from", "a", "ping -c 1 10.0.0.1"];
  const { stdout } = await runInProcess(directory, args);
  expect(await runInProcess(directory, [...args, "--patch", "fix.diff"])).toEqual({
    status: 0,
    stdout: `${stdout}No edit was verified, so no patch was written.\n`,
    stderr: "",
  });
});
