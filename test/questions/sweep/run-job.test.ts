/** A job reads only the files that it carries, and never throws. */
import { expect, test } from "vitest";
import { sweep } from "../../../src/questions/sweep/library.ts";
import { runJob } from "../../../src/questions/sweep/run-job.ts";
import { UsageError } from "../../../src/util/errors.ts";

const source =
  "---\nsegments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { a: { import: dumps/a.dump } }\n---\n";
const NAME = "dumps/a.dump";

test.each<[string, () => string | false, RegExp]>([
  ["is no dump", () => "text", /meshwire-dump/],
  ["may not be read", () => false, /EACCES|denied/],
  [
    "causes a usage error",
    () => {
      throw new UsageError("too large", 2);
    },
    /^too large$/,
  ],
  [
    "causes another error",
    () => {
      throw new TypeError("x");
    },
    /^internal error: TypeError: x$/,
  ],
])("a file that %s is the verdict `error`", (_, get, message) => {
  const files = Object.defineProperty({}, NAME, { get });
  expect(runJob({ file: "lab.md", source, files, parameters: {}, seed: 1 })).toMatchObject({
    result: { verdict: "error", message: expect.stringMatching(message) },
    filesRead: [NAME],
  });
});

test("the library reads the files that it is given", () => {
  expect(() => sweep({ source, files: { [NAME]: "text" } })).toThrow(/meshwire-dump/);
  expect(() => sweep({ source })).toThrow("not found");
});
