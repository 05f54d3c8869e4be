/** The wait for the queues that a transfer has filled. */
import { expect, test, vi } from "vitest";
import { drainQueues } from "../../../src/questions/bench/network.ts";

test("the longest queue may fill again on each segment", () => {
  const segments = new Map([3, 8].map((backlogNs, i) => [`lan${i}`, { ports: [{ backlogNs }] }]));
  const wait = vi.fn();
  drainQueues({ segments, sim: { now: 0 }, wait } as never);
  expect(wait.mock.calls).toEqual([[8], [8]]);
});
