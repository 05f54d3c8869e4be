import fc from "fast-check";
import { expect, test } from "vitest";
import { TcpWriteQueue } from "../../../src/engine/tcp/tcp-queue.ts";
import { zeroBlock } from "../../../src/util/zero-block.ts";

const write = fc.record({
  value: fc.constantFrom(0, 0, 0, 1, 2),
  count: fc.integer({ min: 1, max: 3000 }),
  acked: fc.nat(5000),
});

test("the write queue returns its unacknowledged bytes, however zero blocks and data are mixed", () => {
  let unstored = 0;
  const property = fc.property(fc.integer(), fc.array(write, { minLength: 8 }), (origin, writes) => {
    const queue = new TcpWriteQueue();
    queue.start(origin);
    let una = origin;
    let expected = Buffer.alloc(0);
    for (const { value, count, acked } of writes) {
      const data = value === 0 ? zeroBlock(count) : new Uint8Array(count).fill(value, 1);
      queue.store((una + expected.length) | 0, data, 0, count, una);
      if (queue.isAllZeros) unstored++;
      expected = Buffer.concat([expected, data]);
      const copied = new Uint8Array(expected.length).fill(0xff);
      queue.copy(una, copied.length, copied, 0);
      expect(expected.equals(copied)).toBe(true);
      una = (una + Math.min(acked, expected.length)) | 0;
      expected = expected.subarray(acked);
    }
  });
  fc.assert(property, { seed: 1 });
  expect(unstored).toBeGreaterThan(100);
});
