import * as fc from "fast-check";
import { expect, it } from "vitest";
import type { Skb } from "../../../src/engine/core/skb.ts";
import { SkbPool } from "../../../src/engine/core/skb-pool.ts";
import type { Conn } from "../../../src/engine/netfilter/conntrack/conn.ts";
import { ConnStore } from "../../../src/engine/netfilter/conntrack/conn-store.ts";
import { ConnTable } from "../../../src/engine/netfilter/conntrack/conn-table.ts";
import { Prng } from "../../../src/util/prng.ts";

/** Enough connections to reuse freed records several times. */
const CONNECTIONS = 6000;

it("a record is reused only after no table, packet or pin refers to it", async () => {
  await fc.assert(
    fc.property(fc.integer(), (seed) => {
      const prng = new Prng(seed, "conn-store");
      const pool = new SkbPool();
      const store = new ConnStore(pool);
      const table = new ConnTable(seed, store);
      const held = new Map<number, { conn: Conn; skb: Skb | null }>();
      let highest = 0;
      for (let serial = 1; serial <= CONNECTIONS; serial++) {
        const conn = store.create(17, serial, -serial, serial & 0xffff, 53);
        expect([conn.status, conn.mark, conn.timeoutNs, conn.tcp]).toEqual([0, 0, 0, null]);
        highest = Math.max(highest, conn.id);
        conn.mark = serial;
        const skb = prng.below(4) === 0 ? pool.alloc(20) : null;
        if (skb !== null) skb.ct = conn;
        const hashed = prng.below(4) === 0;
        if (hashed) table.insert(conn, false);
        else if (prng.below(50) === 0) conn.pin();
        else if (skb === null) continue;
        held.set(serial, { conn, skb });
        const old = held.get(serial - prng.below(200));
        if (old === undefined) continue;
        if (old.conn.isHashed) {
          table.remove(old.conn);
          store.markLoose(old.conn.id);
        }
        old.skb?.consume();
        held.delete(old.conn.mark);
      }
      for (const [serial, { conn }] of held)
        expect([conn.origSrc, conn.origDst, conn.origSport, conn.mark]).toEqual([
          serial,
          -serial,
          serial & 0xffff,
          serial,
        ]);
      expect(highest).toBeLessThan(CONNECTIONS - 1000);
    }),
    { numRuns: 4 },
  );
});
