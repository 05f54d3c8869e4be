/** `maxP95` and `maxP99` of a load. */
import { expect, test } from "vitest";
import { createLab, type LoadOptions, type LoadResult } from "../../../src/index.ts";

/** A request takes two round trips of 4 ms, and the server's 4.5 ms. */
function load(options: LoadOptions, link = "loss: 0%"): LoadResult {
  const source = `---
segments: { lan: { subnet: 10.5.0.0/24, latency: 2ms, ${link} } }
machines: { web: { lan: 10.5.0.11 }, pc: { lan: 10.5.0.9 } }
---
~~~console
web$ whoami --port 80 &
~~~
`;
  return createLab({ source }).load({ url: "http://10.5.0.11/", from: "pc", duration: "20s", ...options });
}

/** Rejects the requests from 5 s until a time. */
const rejectedUntil = (time: string): string[] => [
  "4.95s web$ iptables -A INPUT -p tcp -j REJECT --reject-with tcp-reset",
  `${time} web$ iptables -F`,
];

test("the limit holds or fails by the time of the requests, which includes that of the server", () => {
  expect(load({ maxP99: "20ms" })).toMatchObject({
    verdict: "true",
    p99: { ms: expect.closeTo(12.5, 0), slowRequests: 0 },
    conditions: { serverNs: 4_500_000 },
  });
  expect(load({ maxP99: "10ms" })).toMatchObject({
    verdict: "false",
    violations: [expect.stringMatching(/^p99 is 1[23]\.\d ms, and the limit is 10 ms$/)],
  });
});

test("failed requests exceed any limit once they are over 1%", () => {
  expect(load({ maxP99: "1h", at: rejectedUntil("5.15s") })).toMatchObject({ failed: 2, verdict: "true" });
  expect(load({ maxP99: "1h", at: rejectedUntil("5.25s") })).toMatchObject({
    failed: 3,
    verdict: "false",
    p99: { ms: null },
  });
});

test("p95 allows 5% of the requests to fail", () => {
  expect(load({ maxP95: "20ms", at: rejectedUntil("5.95s") })).toMatchObject({ failed: 10, verdict: "true" });
  expect(load({ maxP95: "20ms", at: rejectedUntil("6.05s") })).toMatchObject({
    violations: ["p95 is a failed request (11 of 200 failed), and the limit is 20 ms"],
    p95: { ms: null, slowRequests: 11 },
  });
});

test("random loss leaves the limit undecided until the requests are enough", () => {
  expect(load({ maxP99: "100ms" }, "loss: 0.01%").verdict).toBe("undecided");
  expect(load({ maxP99: "100ms", rate: 50 }, "loss: 0.01%").verdict).toBe("true");
  expect(load({ maxP99: "100ms" }, "loss: 5%").verdict).toBe("false");
  expect(load({ maxP99: "100ms" }, "jitter: 1ms").verdict).toBe("true");
});

test.each(["50", "0ms", "fast"])("%s is no limit", (maxP99) => {
  expect(() => load({ maxP99 })).toThrow(/maxP99.*such as 50ms/);
});
