/** The ageing and the order of a VXLAN device's FDB, by vxlan_core.c. */
import { expect, test } from "vitest";
import { SEC, Sim } from "../../../src/engine/sim/sim.ts";
import { VxlanFdb, VxlanRdst } from "../../../src/engine/vxlan/vxlan-fdb.ts";

const [REACHABLE, NOARP, PERMANENT] = [0x02, 0x40, 0x80];

test.each([
  [REACHABLE, 5, 10 * SEC - 1, true],
  [REACHABLE, 5, 10 * SEC, false],
  [REACHABLE, 0, 99 * SEC, true],
  [NOARP, 5, 99 * SEC, true],
  [PERMANENT, 5, 99 * SEC, true],
])(
  "an entry in state %i with an ageing time of %i s, last used at 5 s, exists at %i ns: %s",
  (state, ageing, ns, exists) => {
    const [fdb, sim] = [new VxlanFdb(ageing), new Sim()];
    for (const lo of [1, 2]) fdb.create(2, lo, new VxlanRdst(1, 1, 1), state, SEC);
    sim.runUntil(5 * SEC);
    for (const lo of [1, 2])
      expect(fdb.findMac(2, lo, sim)).toMatchObject({ updatedNs: SEC, usedNs: 5 * SEC });
    sim.runUntil(ns);
    expect([fdb.peek(2, 1, ns) !== null, fdb.findMac(2, 1, sim) !== null, fdb.size]).toEqual([
      exists,
      exists,
      exists ? 2 : 1,
    ]);
    expect(fdb.list(ns)).toHaveLength(exists ? 2 : 0);
  },
);

/** hash_64() of the address in the upper 48 bits of a little-endian word, as in eth_hash(). */
function bucketOf(hi: number, lo: number): number {
  const bytes = Buffer.alloc(8);
  bytes.writeUint16BE(hi, 2);
  bytes.writeInt32BE(lo, 4);
  return Number(BigInt.asUintN(64, bytes.readBigUint64LE() * 0x61c8864680b583ebn) >> 56n);
}

test("entries are listed by bucket, the newest first, and a second one for an address replaces the first", () => {
  const fdb = new VxlanFdb(0);
  const addresses = Array.from({ length: 80 }, (_, i) => [0x0202 * i, Math.imul(i, 0x9e3779b1)]);
  for (const [hi, lo] of [addresses[9], ...addresses])
    fdb.create(hi, lo, new VxlanRdst(1, 1, 1), REACHABLE, 0);
  expect(fdb.list(0).map(({ addrHi, addrLo }) => [addrHi, addrLo])).toEqual(
    addresses.toReversed().sort((a, b) => bucketOf(a[0], a[1]) - bucketOf(b[0], b[1])),
  );
});
