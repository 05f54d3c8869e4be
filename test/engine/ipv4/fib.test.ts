import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Dst } from "../../../src/engine/core/dst.ts";
import { FLOWI_FLAG_ANYSRC } from "../../../src/engine/core/flowi.ts";
import { routeAdd, routeDel, routeDump } from "../../../src/engine/ctl/route.ts";
import { ipv4Of } from "../../../src/engine/ipv4/ipv4-net.ts";
import { ipRouteOutput, ipRouteOutputKey } from "../../../src/engine/ipv4/route/route.ts";
import { prefixToMask } from "../../../src/engine/wire/address.ts";
import { addr, ip, World } from "./topology.ts";

interface TestRoute {
  readonly dst: number;
  readonly len: number;
  readonly metric: number;
}

/** Routes inside 20.0.0.0/8, so that many prefixes nest. */
const arbitraryRoute = fc.record({
  bits: fc.integer({ min: 0, max: 0xffffff }),
  len: fc.constantFrom(0, 8, 10, 12, 16, 20, 24, 30, 32),
  metric: fc.integer({ min: 0, max: 3 }),
});

function best(routes: TestRoute[], daddr: number): TestRoute | undefined {
  return routes
    .filter((r) => ((daddr ^ r.dst) & prefixToMask(r.len)) === 0)
    .sort((a, b) => b.len - a.len || a.metric - b.metric)[0];
}

test("selects the longest prefix, then the lowest metric, after any additions and deletions", async () => {
  await fc.assert(
    fc.property(
      fc.array(arbitraryRoute, { maxLength: 40 }),
      fc.array(fc.integer({ min: 0, max: 0xffffff }), { minLength: 1, maxLength: 30 }),
      fc.array(fc.nat(), { maxLength: 10 }),
      (raw, probes, deletions) => {
        const world = new World();
        const ns = world.ns("a");
        const [dev] = world.join(ns, "eth0", world.ns("b"), "eth0", 0x10);
        addr(dev, "10.0.0.1/8");
        const routes: TestRoute[] = [];
        for (const { bits, len, metric } of raw) {
          const dst = (0x14000000 | bits) & prefixToMask(len);
          if (routes.some((r) => r.dst === dst && r.len === len && r.metric === metric)) continue;
          routes.push({ dst, len, metric });
          const gateway = ip("10.1.0.0") + routes.length;
          routeAdd(ns, { dst, dstLen: len, metric, gateway });
        }
        const gateways = new Map(routes.map((r, i) => [r, ip("10.1.0.0") + i + 1]));
        const live = [...routes];
        for (const n of deletions) {
          if (live.length === 0) break;
          const [deleted] = live.splice(n % live.length, 1);
          routeDel(ns, { dst: deleted.dst, dstLen: deleted.len, metric: deleted.metric });
          for (const bits of probes) {
            const daddr = 0x14000000 | bits;
            const want = best(live, daddr);
            const got = ipRouteOutput(ns, daddr, 0, 0, 0);
            expect(got === null ? undefined : got.gateway).toBe(want && gateways.get(want));
          }
        }
        const dumped = routeDump(ns).filter((r) => r.gateway !== 0);
        expect(dumped.length).toBe(live.length);
        for (let i = 1; i < dumped.length; i++) {
          const [a, b] = [dumped[i - 1], dumped[i]];
          const ordered =
            a.dst >>> 0 < b.dst >>> 0 ||
            (a.dst === b.dst &&
              (a.prefixLen > b.prefixLen || (a.prefixLen === b.prefixLen && a.metric < b.metric)));
          expect(ordered).toBe(true);
        }
      },
    ),
    { numRuns: 60 },
  );
});

test("caches FLOWI_FLAG_ANYSRC routes separately from routes with a local source", () => {
  const world = new World();
  const ns = world.ns("a");
  const [dev] = world.join(ns, "eth0", world.ns("b"), "eth0", 0x10);
  addr(dev, "10.0.0.1/8");
  const [daddr, foreign, broadcast] = [ip("10.0.0.2"), ip("20.0.0.9"), ip("255.255.255.255")];
  const fromAny = (saddr: number): Dst | null => {
    const net = ipv4Of(ns);
    const fl4 = net.fl4.initOutput(daddr, saddr, 0, 0, 0);
    fl4.flags = FLOWI_FLAG_ANYSRC;
    return ipRouteOutputKey(net, fl4);
  };
  for (let i = 0; i < 2; i++) {
    const any = fromAny(foreign);
    expect(any?.dev).toBe(dev);
    // A broadcast source is treated as unspecified, but only with the flag.
    expect(fromAny(broadcast)).toBe(any);
    expect(ipRouteOutput(ns, daddr, foreign, 0, 0)).toBe(null);
    expect(ipRouteOutput(ns, daddr, broadcast, 0, 0)).toBe(null);
  }
  // The cache entry is invalidated with the routes.
  dev.ns.setDown(dev);
  expect(fromAny(foreign)).toBe(null);
});
