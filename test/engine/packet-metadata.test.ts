/** Tests the metadata that a buffer keeps when it is copied, scrubbed, replayed or used again. */
import { expect, test } from "vitest";
import { EndState } from "../../src/engine/core/flow-cache/end-state.ts";
import type { Skb } from "../../src/engine/core/skb.ts";
import { SkbPool } from "../../src/engine/core/skb-pool.ts";
import { skbScrubPacket } from "../../src/engine/core/skb-scrub.ts";
import { wireBytes } from "../../src/engine/drivers/segment.ts";

const FRESH = { macLen: 0, isMeasured: false, bridgePasses: 0, mark: 0, ipvsProperty: false };
const USED = { macLen: 14, isMeasured: true, bridgePasses: 2, mark: 7, ipvsProperty: true };
const fieldsOf = ({ macLen, isMeasured, bridgePasses, mark, ipvsProperty }: Skb) => ({
  macLen,
  isMeasured,
  bridgePasses,
  mark,
  ipvsProperty,
});

test("a copy has the metadata, and a recycled buffer has none", () => {
  const pool = new SkbPool();
  const skb = pool.alloc(60);
  expect(fieldsOf(skb)).toEqual(FRESH);
  expect(fieldsOf(Object.assign(skb, USED).clone())).toEqual(USED);
  skb.consume();
  expect(fieldsOf(pool.alloc(60))).toEqual(FRESH);
});

test.each([
  [false, 7],
  [true, 0],
])("a scrub that changes the namespace (%s) leaves the mark %i", (xnet, mark) => {
  const skb = Object.assign(new SkbPool().alloc(60), USED);
  skbScrubPacket(skb, xnet);
  expect(fieldsOf(skb)).toEqual({ ...USED, mark, ipvsProperty: false });
});

test.each([{ macLen: 14 }, { ipvsProperty: true }])("the end of a cached path has %j", (fields) => {
  const [state, copy] = [Object.assign(new EndState(), fields), new EndState()];
  expect(copy.equals(state)).toBe(false);
  copy.copyFrom(state);
  expect(copy.equals(state)).toBe(true);
  const skb = new SkbPool().alloc(60);
  copy.write(skb);
  expect(fieldsOf(skb)).toEqual({ ...FRESH, ...fields });
});

test("a frame takes its padding, checksum, preamble and gap from a link", () => {
  expect([42, 1514].map(wireBytes)).toEqual([84, 1538]);
});
