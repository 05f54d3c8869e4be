/** The compiled code that a run leaves for the next one: made for the program's own text, and never needed. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { BIN } from "./program.ts";

const folder = mkdtempSync(join(tmpdir(), "meshwire-code-"));
afterAll(() => rmSync(folder, { recursive: true }));

const PAGE = join(folder, "page.md");
writeFileSync(
  PAGE,
  `---
segments:
  lan: { subnet: 10.1.0.0/24 }
machines:
  a: { lan: 10.1.0.1 }
---
\`\`\`console
a$ hostname -I
10.1.0.1
\`\`\`
`,
);

test("the program is strict code, as the sources are that the tests run", () => {
  expect(spawnSync(process.execPath, [BIN, "--version"]).status).toBe(0);
  const text = readFileSync(new URL("../../dist/cli/main.cjs", import.meta.url), "latin1");
  expect(() => new Function(`${text}\nwith ({});`)).toThrow(/strict mode/i);
});

/** That of the tests, and the machine's own, which may be older and keep no code itself. */
const NODES = [...new Set([process.execPath, process.env["npm_node_execpath"] ?? process.execPath])];

function codeFile(cache: string): string {
  const name = readdirSync(cache, { recursive: true, encoding: "utf8" }).find((one) =>
    /\bmeshwire-\w+$/.test(one),
  );
  return join(cache, name!);
}

test.each(
  NODES,
)("a run leaves its code; a damaged file and one of another text are made anew (%s)", (node) => {
  const cache = join(folder, String(NODES.indexOf(node)));
  const run = () => {
    const env = { ...process.env, NODE_COMPILE_CACHE: cache };
    const { status, stdout, stderr } = spawnSync(node, [BIN, "run", PAGE], { encoding: "utf8", env });
    return { status, stdout, stderr };
  };
  const first = run();
  expect(first).toMatchObject({ status: 0, stderr: "" });
  const file = codeFile(cache);
  const code = readFileSync(file);
  expect(code.length).toBeGreaterThan(500_000);
  for (const harm of [
    () => truncateSync(file, 30),
    () => truncateSync(file, 100_000),
    () => writeFileSync(file, Buffer.from(code).fill(255, 200_000, 200_100)),
    () => writeFileSync(file, Buffer.concat([Buffer.alloc(64, "0"), code.subarray(64)])),
  ]) {
    harm();
    expect(run()).toEqual(first);
    expect(readFileSync(file).toString("latin1", 0, 64)).toBe(code.toString("latin1", 0, 64));
    expect(readFileSync(file).length).toBeGreaterThan(500_000);
  }
});
