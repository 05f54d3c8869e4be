/** Compares the manual's JSON keys and library fields with their types. Loading the parser makes it a long test. */
import { expect, test } from "vitest";
import { regenerate } from "./generate.ts";
import { readPage } from "./pages.ts";

test.each(["json", "library"])("the keys in %s.md are up to date (npm run docs)", async (name) => {
  const page = readPage(`src/docs/reference/${name}.md`);
  expect(page.text).toContain("<!-- generated: keys");
  expect(page.text).toBe(await regenerate(page));
});
