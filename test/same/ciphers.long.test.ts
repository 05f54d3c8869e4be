import { describe, expect, test } from "vitest";
import { CHANGES, compareCiphers, READERS } from "./ciphers.ts";

describe.each([
  ["WireGuard", 0],
  ["IPsec", CHANGES.length + READERS.length],
])("the stand-in cipher of %s", (_, first) => {
  test.each([...CHANGES.entries()])("equals the real one after change %i", (i) => {
    expect(compareCiphers(first + i)).toEqual({ difference: "", skipped: [true] });
  });

  test.each([...READERS.entries()])("gives way to reader %i: %s", (i) => {
    expect(compareCiphers(first + CHANGES.length + i)).toEqual({ difference: "", skipped: [true, false] });
  });
});
