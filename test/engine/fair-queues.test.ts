/** The packets that fq_codel and sfq drop, and when. */
import { expect, test } from "vitest";
import { FqCodel } from "../../src/engine/sched/fq-codel.ts";
import { SFQ_LIMIT, Sfq } from "../../src/engine/sched/sfq.ts";
import { Lab } from "./transport/lab.ts";

const { pool, serverDev } = new Lab(1);
const HEADERS = "02000000000a02000000000108004500001c0000400040110000c0a8c801c0a8c80a";

function datagram(port: number) {
  const skb = pool.from(Buffer.from([...Buffer.from(HEADERS, "hex"), 0, port, 0, 9, 0, 8, 0, 0]));
  skb.dev = serverDev;
  return skb;
}

test.each([100, 200])(
  "CoDel's nth pause between drops approaches its interval of %i ms divided by √n",
  (intervalMs) => {
    const clock = { now: 0 };
    const qdisc = new FqCodel(1514, 1, clock);
    qdisc.change({ intervalNs: intervalMs * 1e6 });
    for (let i = 0; i < 1500; i++) qdisc.enqueue(datagram(1));
    const dropsMs: number[] = [];
    for (let ms = 0; ms < 7 * intervalMs; ms++) {
      clock.now = ms * 1e6;
      qdisc.dequeue(clock.now);
      if (qdisc.dropped > dropsMs.length) dropsMs.push(ms);
    }
    expect(dropsMs.slice(0, 2)).toEqual([6 + intervalMs, 6 + 2 * intervalMs]);
    for (const n of [4, 9])
      expect((dropsMs[n] - dropsMs[n - 1]) / intervalMs).toBeCloseTo(1 / Math.sqrt(n), 1);
  },
);

test("a full sfq drops from its longest flow, and admits a new one", () => {
  const qdisc = new Sfq({ quantum: 1514, perturbSec: 0 }, 1, { now: 0 });
  for (const port of [...Array(SFQ_LIMIT).fill(1), 2]) qdisc.enqueue(datagram(port));
  expect([...qdisc.flows.values()].map(({ list }) => list.length)).toEqual([SFQ_LIMIT - 1, 1]);
});
