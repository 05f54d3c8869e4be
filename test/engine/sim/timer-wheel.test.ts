/** Tests the expiry times of the timer wheel, including against a real kernel. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Sim } from "../../../src/engine/sim/sim.ts";
import { NO_BUCKET, NO_ID, type Timed, TimerBuckets } from "../../../src/engine/sim/timer-buckets.ts";
import { TimerWheel } from "../../../src/engine/sim/timer-wheel.ts";

const MS = 1_000_000;

/** Returns the expiry times in ms of consecutive timers of 1, 2, 4, … seconds, starting at `fromMs`. */
function backoff(wheel: TimerWheel, fromMs: number, count: number): number[] {
  const out: number[] = [];
  let at = fromMs * MS;
  for (let i = 0; i < count; i++) {
    at = wheel.expiryNs(at, 1_000 * MS * 2 ** i);
    out.push(at / MS);
  }
  return out;
}

test("a 1 s timer is rounded to 80 ms of the machine's clock, and an 8 s timer to 640 ms", () => {
  expect(backoff(new TimerWheel(0), 0, 4)).toEqual([1040, 3120, 7200, 15840]);
});

test("SYN-ACKs are retransmitted at the same times as on a real machine", () => {
  // The start time, delay and observed SYN-ACK time of each timer, from a lost handshake in test/truth S09.
  const seen: [number, number, number][] = [
    [6_345_793_240, 1_000, 7_346_430_936],
    [8_426_386_392, 2_000, 10_466_411_736],
    [10_466_411_736, 4_000, 14_546_432_984],
    [14_546_432_984, 8_000, 23_106_426_328],
  ];
  const wheel = new TimerWheel(-2_973_600_000);
  for (const [setNs, delayMs, sentNs] of seen) {
    const late = sentNs - wheel.expiryNs(setNs, delayMs * MS);
    expect(late).toBeGreaterThanOrEqual(0);
    expect(late).toBeLessThan(100_000);
  }
});

test("short timers expire one tick later than requested", () => {
  const wheel = new TimerWheel(0);
  expect(wheel.expiryNs(0, 0)).toBe(10 * MS);
  expect(wheel.expiryNs(12 * MS, 40 * MS)).toBe(60 * MS);
  expect(wheel.expiryNs(19 * MS, 200 * MS)).toBe(220 * MS);
});

test("timers never expire early, and are late by at most an eighth plus a tick", () => {
  const wheel = new TimerWheel(-123_456_789);
  for (let delay = MS; delay < 8_000_000 * MS; delay = Math.ceil(delay * 1.37))
    for (const now of [0, 7_654_321, 987_654_321_987]) {
      const late = wheel.expiryNs(now, delay) - now - delay;
      expect(late).toBeGreaterThanOrEqual(0);
      expect(late).toBeLessThanOrEqual(delay / 7 + 20 * MS);
    }
});

class Entry implements Timed {
  readonly id: number;
  setAt = 0;
  delay = 0;
  bucket = NO_BUCKET;
  bucketPrev = NO_ID;
  bucketNext = NO_ID;
  /** The expected and actual expiry times, in ns. */
  dueNs = -1;
  firedNs = -1;

  constructor(id: number) {
    this.id = id;
  }
}

test("bucketed timers expire on time, however often they are moved", async () => {
  const step = fc.record({
    timer: fc.nat(9),
    delay: fc.option(fc.oneof(fc.nat(70), fc.nat(40_000))),
    pauseMs: fc.nat(60_000),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 200 }), fc.nat(10_000), (steps, bootedMs) => {
      const sim = new Sim();
      const wheel = new TimerWheel(-bootedMs * MS);
      const timers = new TimerBuckets<Entry>(sim, wheel, {
        owner: (id) => entries[id],
        refresh() {},
        onTimeout(entry) {
          entry.firedNs = sim.now;
        },
      });
      const entries = Array.from({ length: 10 }, (_, id) => new Entry(id));
      const check = (): void => {
        for (const { dueNs, firedNs } of entries) expect(firedNs).toBe(dueNs <= sim.now ? dueNs : -1);
      };
      for (const { timer, delay, pauseMs } of steps) {
        const entry = entries[timer];
        entry.firedNs = -1;
        if (delay === null) timers.cancel(entry);
        else timers.arm(entry, delay);
        entry.dueNs = delay === null ? -1 : wheel.jiffiesToNs(wheel.jiffiesOf(sim.now) + Math.max(delay, 1));
        sim.runUntil(sim.now + pauseMs * MS);
        check();
      }
      sim.runUntil(sim.now + 500_000 * MS);
      check();
      expect(sim.nextNs()).toBe(Number.POSITIVE_INFINITY);
    }),
  );
});
