/** `bench` prints its exact figures, and what puts them in doubt, before it measures CPU times. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type BenchFlags, benchLabFile } from "../../src/cli/bench/bench.ts";
import type { Terminal } from "../../src/cli/io/terminal.ts";
import { colours } from "../../src/questions/output.ts";
import { tempDirectory } from "./program.ts";

const FILE = join(tempDirectory(), "lab.md");
const FLAGS = { from: "a", to: "10.1.0.2:9", jobs: 1, flows: 4, captureCost: true, verbose: true };

/** Returns the output of a benchmark that fails as soon as it starts to time the emulator. */
async function untilTiming(commands: string, flags: Partial<BenchFlags> = {}) {
  writeFileSync(
    FILE,
    `---
segments: { lan: { subnet: 10.1.0.0/24, bandwidth: 100kbit } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }
---
~~~
b$ nc -k -l -p 9 > /dev/null &
${commands}
~~~
`,
  );
  const [stdout, stderr]: string[][] = [[], []];
  const terminal: Terminal = {
    ...colours(false),
    out: (text) => stdout.push(text),
    outAndDrain: async (text) => terminal.out(text),
    err: (text) => stderr.push(text),
    progress(text) {
      if (text.endsWith("tracing the first packets")) throw new Error("timing");
    },
  };
  const error = await benchLabFile(FILE, { ...FLAGS, ...flags }, terminal).catch(({ message }) => message);
  return { stdout: stdout.join(""), stderr: stderr.join(""), error };
}

test.each([{}, { set: { seed: "1,2" } }])(
  "the figures come first, and a later failure marks them (%j)",
  async (flags) => {
    const { stdout, ...rest } = await untilTiming("", flags);
    expect(rest).toEqual({ stderr: "", error: "timing" });
    expect(stdout.match(/^[A-Z][a-z ]+(?=:| \()/gm)).toEqual([
      "Limits",
      "Network",
      "Under load",
      "Path",
      "Incomplete",
    ]);
    expect(stdout).toMatch(/Goodput.*\nIncomplete: [^\n]*\n$/s);
  },
);

test.each([
  ["a$ echo one\ntwo", "A command of the lab file failed"],
  ["b$ iptables -A INPUT -m length --length 1000:1500 -j DROP", "The path is broken"],
])("the figures come with a warning after %j", async (commands, warning) => {
  expect(await untilTiming(commands)).toMatchObject({
    stdout: expect.stringContaining(warning),
    error: "timing",
  });
});

test("a payload above the MSS is rejected before any figure", async () => {
  expect(await untilTiming("", { bytes: 1449 })).toMatchObject({
    stdout: "",
    error: expect.stringContaining("exceeds the MSS"),
  });
});
