/** The window of a measuring transfer. A segment has 1000 bytes, so 8 Mbit/s is one segment per millisecond. */
import { expect, test } from "vitest";
import { MS } from "../../../src/engine/sim/sim.ts";
import { backlogNs, limitWindow } from "../../../src/questions/path/pacing.ts";

function limited({ rttMs = 100, jitterMs = 0, rate = 8e6, sndCwndClamp = 9999, sndCwnd = 9999 }) {
  const sim = { now: 7000 * MS };
  const segments = new Map([["a", { options: { jitterNs: jitterMs * MS } }]]);
  const sk = { mssCache: 1000, sndCwndClamp, sndCwnd, sndUna: 5000, srttUs: 0 };
  const adapt = limitWindow({ sim, segments } as never, sk as never, rttMs * MS, rate);
  return { sim, sk, adapt };
}

test.each([
  [{}, 300, 300],
  [{ rttMs: 1000 }, 1500, 1500],
  [{ jitterMs: 10 }, 320, 320],
  [{ rate: 8000 }, 4, 4],
  [{ sndCwndClamp: 50 }, 50, 50],
  [{ sndCwnd: 10 }, 300, 10],
])("with %j, the limit is %i segments and the window %i", (path, sndCwndClamp, sndCwnd) => {
  expect(limited(path).sk).toMatchObject({ sndCwndClamp, sndCwnd });
});

test.each([
  { ms: 299, acked: 50, srttMs: 401, limit: 100 },
  { ms: 300, acked: 50, srttMs: 401, limit: 50 },
  { ms: 600, acked: 50, srttMs: 401, limit: 25 },
  { ms: 300, acked: 50, srttMs: 400, limit: 100 },
  { ms: 300, acked: 200, srttMs: 300, limit: 100 },
  { ms: 300, acked: 200, srttMs: 299, limit: 200 },
  { ms: 300, acked: 50, srttMs: 299, limit: 100 },
  { ms: 300, acked: 900, srttMs: 299, limit: 300 },
])("$acked segments in $ms ms at an RTT of $srttMs ms turn a limit of 100 into $limit", (period) => {
  const { sim, sk, adapt } = limited({});
  for (const { ms, acked, srttMs, limit } of [{ ms: 300, acked: 100, srttMs: 500, limit: 100 }, period]) {
    sim.now += ms * MS;
    sk.sndUna += 1000 * acked;
    sk.srttUs = 8000 * srttMs;
    adapt();
    expect(sk.sndCwndClamp).toBe(limit);
  }
});

test("the backlog is that of the busiest port", () => {
  const ports = [3, 8.5, 0].map((ns) => ({ backlogNs: ns }));
  expect(backlogNs({ sim: { now: 100 } } as never, ports as never)).toBe(9);
});
