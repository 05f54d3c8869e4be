import { expect, test } from "vitest";
import { regenerate } from "../../docs/generate.ts";
import { manualPages } from "../../docs/pages.ts";

test("the manual's limits of the presets are up to date (npm run docs)", async () => {
  const page = manualPages().find(({ text }) => text.includes("<!-- generated: nat-limits"))!;
  expect(page.text).toBe(await regenerate(page));
});
