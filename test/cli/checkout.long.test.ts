/** Tests the command in a checkout whose bundle or dependencies are out of date, as after an edit or `git pull`. */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));

let checkout: string;
beforeEach(() => {
  checkout = mkdtempSync(join(tmpdir(), "meshwire-checkout-"));
  for (const name of ["package.json", "package-lock.json", "src"])
    cpSync(join(ROOT, name), join(checkout, name), { recursive: true });
  // The launcher and the build are JavaScript. Without the rest of the code, a build takes a fraction of the time.
  for (const name of readdirSync(join(checkout, "src"), { recursive: true, encoding: "utf8" }))
    if (/\.(tsx?|css)$/.test(name)) writeFileSync(join(checkout, "src", name), "");
  mkdirSync(join(checkout, "node_modules"));
  for (const name of readdirSync(join(ROOT, "node_modules")))
    symlinkSync(join(ROOT, "node_modules", name), join(checkout, "node_modules", name));
});
afterEach(() => rmSync(checkout, { recursive: true }));

function run(script = "src/cli/bin.js") {
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(checkout, script)], {
    encoding: "utf8",
  });
  return { status, stdout, stderr };
}

const writeMain = (code: string) =>
  writeFileSync(join(checkout, "src/cli/main.ts"), `${code}\nexport function setCodeForThreads() {}`);

test("the command rebuilds only after an edit, and never runs a stale bundle", () => {
  const builtMs = () => statSync(join(checkout, "dist/cli/main.cjs")).mtimeMs;
  writeMain("export const main = () => 11;");
  expect(run().status).toBe(11);
  const firstMs = builtMs();
  expect(run().status).toBe(11);
  expect(builtMs()).toBe(firstMs);

  writeMain("export const main = () => 12;");
  expect(run().status).toBe(12);

  writeMain("export const main = ;");
  expect(run()).toMatchObject({ status: 2, stderr: expect.stringMatching(/cannot build.*main\.ts:1:/s) });
});

test("a missing dependency produces one line that asks for npm install", () => {
  writeMain('import "pako";');
  rmSync(join(checkout, "node_modules/pako"));
  for (const script of ["src/cli/bin.js", "src/cli/build/main.js"])
    expect(run(script)).toEqual({
      status: 2,
      stdout: "",
      stderr: `meshwire: run \`npm install\` in ${checkout}/ first\n`,
    });
});
