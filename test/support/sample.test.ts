import { afterEach, expect, test, vi } from "vitest";
import { sampled, sampleSize, withFurther } from "./sample.ts";

afterEach(() => vi.unstubAllEnvs());

const CASES = [..."abcde"];

test.each([
  [undefined, ["ad", "be", "c", "ad"], [1], 3],
  ["1", ["abcde", "abcde", "abcde", "abcde"], [1, 2], 30],
])("with ALL_CASES=%s", (value, samples, cases, size) => {
  vi.stubEnv("ALL_CASES", value);
  expect([0, 1, 2, 3].map((offset) => sampled(CASES, 3, offset).join(""))).toEqual(samples);
  expect(withFurther([1], [2])).toEqual(cases);
  expect(sampleSize(3, 30)).toBe(size);
});
