/** A signal leaves no temporary file or directory, whichever thread created it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { ENDING_SIGNALS } from "../../src/cli/temporary-files.js";
import { BIN, tempDirectory } from "./program.ts";

const root = tempDirectory();
const PATIENCE = { timeout: 60_000, interval: 10 };
const MODULE = new URL("../../src/cli/temporary-files.js", import.meta.url).href;
const ENDLESS_LAB = `---
segments: { lan: { subnet: 10.1.0.0/24 } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }
---
\`\`\`console
a$ ping -q -i 0.2 -c 100000000 10.1.0.2
PING ...
\`\`\`
`;

/** Starts Node.js in a new directory, which has these files and is also its directory for temporary files. */
function start(args: readonly string[], files: Readonly<Record<string, string>>) {
  const directory = mkdtempSync(join(root, "run-"));
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(directory, name), text, { mode: 0o755 });
  mkdirSync(join(directory, "tmp"));
  const env = {
    ...process.env,
    TMPDIR: join(directory, "tmp"),
    PATH: `${directory}:${process.env["PATH"]}`,
    NODE_DISABLE_COMPILE_CACHE: "1",
  };
  const child = spawn(process.execPath, args, { cwd: directory, env, stdio: "ignore" });
  onTestFinished(() => void child.kill("SIGKILL"));
  const ended = once(child, "exit");
  const temporaries = (): string[] =>
    readdirSync(directory, { recursive: true, encoding: "utf8" }).filter((name) =>
      /\.meshwire-(?!files)|^tmp\//.test(name),
    );
  return { child, directory, ended, temporaries };
}

const script = (body: string): string => `import { mkdirSync, writeFileSync } from "node:fs";
import { isMainThread, Worker } from "node:worker_threads";
import { temporaryPath, watchSignals } from "${MODULE}";
${body}`;

test.each(ENDING_SIGNALS)("%s during a synchronous write ends the program after it", async (signal) => {
  const body = `const remove = temporaryPath("tmp/file");
writeFileSync("tmp/file", "");
process.kill(process.pid, "${signal}");
remove();`;
  const { ended, temporaries } = start(["main.mjs"], { "main.mjs": script(body) });
  expect(await ended).toEqual([null, signal]);
  expect(temporaries()).toEqual([]);
});

test.each(ENDING_SIGNALS)("%s removes the directory of a busy thread", async (signal) => {
  const body = `if (isMainThread) {
  watchSignals();
  new Worker(new URL(import.meta.url));
} else {
  temporaryPath("tmp/directory");
  mkdirSync("tmp/directory/part", { recursive: true });
  process.kill(process.pid, "${signal}");
  for (;;);
}`;
  const { ended, temporaries } = start(["main.mjs"], { "main.mjs": script(body) });
  expect(await ended).toEqual([null, signal]);
  expect(temporaries()).toEqual([]);
});

test.each(ENDING_SIGNALS)("`run --captures` completes its files after %s", async (signal) => {
  const { child, directory, ended, temporaries } = start([BIN, "run", "lab.md", "--captures", "out"], {
    "lab.md": ENDLESS_LAB,
  });
  await vi.waitUntil(() => temporaries().length > 0, PATIENCE);
  child.kill(signal);
  await ended;
  expect(temporaries()).toEqual([]);
  expect(readdirSync(join(directory, "out"), { recursive: true }).join()).toContain("all.pcapng");
});

test("`sweep` removes its lock", async () => {
  const args = [BIN, "sweep", "lab.md", "--set", "seed=1,2", "--out", "out"];
  const { child, ended, temporaries } = start(args, { "lab.md": ENDLESS_LAB });
  await vi.waitUntil(() => temporaries().some((name) => name.endsWith(".lock")), PATIENCE);
  child.kill("SIGINT");
  expect(await ended).toEqual([null, "SIGINT"]);
  expect(temporaries()).toEqual([]);
});

test("`wireshark` removes its profile after SIGHUP", async () => {
  const { child, directory, ended, temporaries } = start([BIN, "wireshark", "lab.md"], {
    "lab.md": ENDLESS_LAB.replace("100000000", "1"),
    wireshark: "#!/bin/sh\n: >started\nexec cat >/dev/null\n",
  });
  await vi.waitUntil(() => existsSync(join(directory, "started")), PATIENCE);
  expect(temporaries()).not.toEqual([]);
  child.kill("SIGHUP");
  await ended;
  expect(temporaries()).toEqual([]);
});
