import { expect, test } from "vitest";
import { asciiText } from "../../src/host/ascii.ts";

test.each([
  ["ASCII", [0, 0x7f]],
  ["a byte order mark", [0xef, 0xbb, 0xbf]],
  ["valid UTF-8", [0xc3, 0xa9]],
  ["an invalid byte", [0x80]],
  ["an incomplete character", [0xe2, 0x82]],
])("a byte string has one character for each byte of %s", (_, part) => {
  for (const length of [0, 600, 20_000]) {
    const bytes = Buffer.from([...part, ...Buffer.alloc(length, "a"), ...part]);
    expect(asciiText(bytes)).toBe(bytes.toString("latin1"));
  }
});
