import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { RepeatedBytes, repeated } from "../../../src/engine/tcp/repeated-bytes.ts";
import { TcpWriteQueue } from "../../../src/engine/tcp/tcp-queue.ts";
import { csumFold, csumPartial } from "../../../src/engine/wire/checksum.ts";
import { zeroBlock } from "../../../src/util/zero-block.ts";

const write = fc.record({
  value: fc.constantFrom(0, 0, 0, 1, 2),
  count: fc.integer({ min: 1, max: 3000 }),
  acked: fc.nat(5000),
});

test("the write queue returns its unacknowledged bytes, however zero blocks and data are mixed", async () => {
  let unstored = 0;
  const property = fc.property(fc.integer(), fc.array(write, { minLength: 8 }), (origin, writes) => {
    const queue = new TcpWriteQueue(new SkbPool());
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
  await fc.assert(property, { seed: 1 });
  expect(unstored).toBeGreaterThan(100);
});

test("repeated data has the same bytes and sums as stored data, also between other writes", async () => {
  const pattern = Uint8Array.of(7, 200, 31, 4, 99);
  const property = fc.property(fc.integer(), fc.array(write, { minLength: 8 }), (origin, writes) => {
    const [source, whole] = [new RepeatedBytes(pattern, 40_000), repeated(pattern, 40_000)];
    const queue = new TcpWriteQueue(new SkbPool());
    queue.start(origin);
    let [una, from] = [origin, 0];
    let expected = Buffer.alloc(0);
    for (const { value, count, acked } of writes) {
      const seq = (una + expected.length) | 0;
      const other = value === 1 ? zeroBlock(count) : new Uint8Array(count).fill(value);
      if (value === 0) queue.store(seq, source, from, count, una);
      else queue.store(seq, other, 0, count, una);
      expected = Buffer.concat([expected, value === 0 ? whole.subarray(from, from + count) : other]);
      if (value === 0) from += count;
      for (const start of [0, expected.length - count, expected.length >> 1]) {
        const copied = new Uint8Array(expected.length - start);
        const view = new DataView(copied.buffer);
        queue.copy((una + start) | 0, copied.length, copied, 0);
        expect(expected.subarray(start).equals(copied)).toBe(true);
        const sum = queue.sum((una + start) | 0, copied.length, view, 0);
        expect(csumFold(sum)).toBe(csumFold(csumPartial(view, 0, copied.length)));
      }
      una = (una + Math.min(acked, expected.length)) | 0;
      expected = expected.subarray(acked);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 40 });
});
