import * as fc from "fast-check";
import { expect, it } from "vitest";
import {
  skbChecksumDecap,
  skbChecksumEncap,
  skbChecksumOk,
  skbEncapSum,
} from "../../../src/engine/core/skb-checksum.ts";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import { csumFold, csumPartial } from "../../../src/engine/wire/checksum.ts";
import { IPPROTO_TCP, IPPROTO_UDP, l4ChecksumSet } from "../../../src/engine/wire/ipv4.ts";

/** Returns an IP packet with a valid UDP checksum and 8 bytes of payload. */
function packet(pool: SkbPool) {
  const skb = pool.alloc(36);
  const off = skb.put(36);
  skb.view.setUint16(off, 0x4500);
  skb.view.setUint16(off + 2, 36);
  skb.view.setUint8(off + 9, IPPROTO_UDP);
  skb.view.setUint16(off + 24, 16);
  skb.bytes.fill(0x5a, off + 28, off + 36);
  l4ChecksumSet(skb.view, off);
  return skb;
}

it("stops verifying a checksum once it has been found valid", () => {
  const pool = new SkbPool();
  const skb = packet(pool);
  const { data } = skb;
  skb.bytes[data + 30] ^= 1;
  expect(skbChecksumOk(skb, data, data + 20, 16)).toBe(false);
  expect(skbChecksumOk(skb, data, data + 20, 16)).toBe(false);
  skb.bytes[data + 30] ^= 1;
  expect(skbChecksumOk(skb, data, data + 20, 16)).toBe(true);
  skb.bytes[data + 30] ^= 1;
  expect(skbChecksumOk(skb, data, data + 20, 16)).toBe(true);
  skb.consume();
  expect(pool.outstanding).toBe(0);
});

it("a tunnel does not make an unverified inner checksum count as verified", () => {
  const pool = new SkbPool();
  const known = packet(pool);
  skbChecksumOk(known, known.data, known.data + 20, 16);
  skbChecksumEncap(known);
  skbChecksumDecap(known, true);
  expect(known.csumLevel).toBe(1);
  const unknown = packet(pool);
  skbChecksumEncap(unknown);
  unknown.csumLevel = 1;
  skbChecksumDecap(unknown, true);
  expect(unknown.csumLevel).toBe(0);
  const copy = known.clone();
  expect(copy.csumLevel).toBe(1);
  for (const skb of [known, unknown, copy]) skb.consume();
  expect(pool.alloc(10).csumLevel).toBe(0);
});

it("local checksum offload gives the same sum as reading the payload", async () => {
  const pool = new SkbPool();
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 60 }),
      fc.constantFrom(IPPROTO_TCP, IPPROTO_UDP),
      fc.integer(),
      fc.nat(3),
      (data, protocol, saddr, padding) => {
        const skb = pool.alloc(200);
        const header = skb.put(22);
        skb.bytes.fill(0x33, header, header + 22);
        const at = skb.put(40 + data.length);
        const { view } = skb;
        view.setUint16(at, 0x4500);
        view.setUint16(at + 2, 40 + data.length);
        view.setUint8(at + 9, protocol);
        view.setInt32(at + 12, saddr);
        view.setUint16(at + 24, 20 + data.length);
        skb.bytes.set(data, at + 40);
        l4ChecksumSet(view, at);
        skb.bytes.fill(0x77, skb.put(padding), skb.tail);
        const all = csumFold(csumPartial(view, header, skb.tail - header, 5));
        for (const level of [0, 1, 2]) {
          skb.csumLevel = level;
          expect(csumFold(skbEncapSum(skb, header, at, 5))).toBe(all);
        }
        skb.consume();
      },
    ),
  );
});
