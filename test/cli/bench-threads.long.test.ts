/** A comparison on threads behaves as it does on the main thread. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { meshwire } from "./in-process.ts";
import { tempDirectory } from "./program.ts";

const directory = tempDirectory();
writeFileSync(join(directory, "input.txt"), "kept\n");
writeFileSync(
  join(directory, "lab.md"),
  `---
parameters: { port: 9 }
segments: { lan: { subnet: 10.1.0.0/24, bandwidth: 100kbit } }
machines: { a: { lan: 10.1.0.1 }, b: { lan: 10.1.0.2 } }
---
~~~
a$ cat input.txt
other text
b$ nc -k -l -u -p <port> > /dev/null &
~~~
`,
);

const words = (options: string) => `bench lab.md --from a --to 10.1.0.2:9/udp ${options}`.split(" ");
const bench = (options: string) => meshwire(directory, words(options));

test.each([
  ["the table and the notes", "seed=1..3", 2, /^Undecided: lab.md:7: /],
  ["the causes of dead paths", "port=9..11", 1, /^Undecided: lab.md:7: /],
])("threads do not change %s", async (_, values, status, stderr) => {
  const result = await bench(`--set ${values} --jobs 2`);
  expect(result).toMatchObject({ status, stderr: expect.stringMatching(stderr) });
  expect(result).toEqual(await bench(`--set ${values} --jobs 1`));
});

test("no output replaces a file that a thread has read", async () => {
  expect((await bench("--set seed=1,2 --jobs 2 --csv input.txt")).stderr).toContain(
    "is an input of the command",
  );
  expect(readFileSync(join(directory, "input.txt"), "utf8")).toBe("kept\n");
});
