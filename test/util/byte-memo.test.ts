import { expect, it } from "vitest";
import { ByteMap } from "../../src/util/byte-memo.ts";

it.each([5, 95, 96, 99, 301])(
  "a key of %i bytes matches at any alignment, and only if every byte is equal",
  (length) => {
    const memory = Uint8Array.from({ length: length + 1 }, (_, i) => i);
    const kept = memory.subarray(0, length);
    const map = new ByteMap<string>(1);
    map.keep(kept, "known");
    expect(map.find(memory.subarray(0, length))).toBe("known");
    expect(map.find(memory.subarray(1))).toBeUndefined();
    for (const offset of [0, 1, 2, 3]) {
      const asked = new Uint8Array(offset + length).subarray(offset);
      asked.set(kept);
      expect(map.find(asked)).toBe("known");
      for (let i = 0; i < length; i++) {
        asked[i] ^= 0x80;
        expect(map.find(asked)).toBeUndefined();
        asked[i] ^= 0x80;
      }
    }
  },
);
