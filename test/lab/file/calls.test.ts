import { expect, test } from "vitest";
import { loadLabFile } from "../../../src/lab/file/load.ts";

const callsOf = (entry: string) =>
  loadLabFile(
    "lab.md",
    `---
parameters: { queries: 3 }
segments: { lan: { subnet: 10.0.0.0/24 } }
machines: { a: { lan: 10.0.0.1 } }
calls:
  - { from: api, ${entry} }
  - { from: api, to: cache:6379, times: <queries> }
---
`,
  ).spec.calls;

test.each([
  ["to: db:5432, times: 5, size: 2kB, keep-alive: false", { times: 5, size: 2048, keepsAlive: false }],
  ["to: db:5432/tcp, size: 100MB", { size: 100 * 2 ** 20 }],
  ["to: db:5432, sent: 2kB, pool: 4, retries: 1", { sent: 2048, pool: 4, retries: 1 }],
  ["to: db:5432, timeout: 2s, tcp-keepalive: 200s", { timeoutNs: 2e9, probeNs: 200e9 }],
  ["to: db:5432, tcp-keepalive: true", { probeNs: 0 }],
  ["to: dns:53/udp, optional: true, times: 0", { times: 0 }],
])("reads the call `%s`", (entry, keys) => {
  expect(callsOf(entry)).toMatchObject([keys, { times: 3 }]);
});

test.each([
  ["to: db:5432, times: 1001", "`times`: must be at most 1000"],
  ["to: db:5432, times: -1", "`times`: must be at least 0"],
  ["to: db:5432, times: 0.5", "`times`: expected an integer"],
  ["to: db:5432, size: 101MB", "up to `100MB`"],
  ["to: db:5432, size: large", "expected a size"],
  ["to: db:5432, keepalive: false", "keep-alive"],
  ["to: db:5432, optional: true, times: 2", "without `optional`"],
  ["to: db:53/udp, size: 0", "with a TCP port"],
  ["to: db, sent: 1kB", "with a TCP port"],
  ["to: db:5432, optional: true, pool: 2", "without `optional`"],
  ["to: db:5432, pool: 0", "`pool`: must be at least 1"],
  ["to: db:5432, timeout: soon", "expected a duration"],
  ["to: db:5432, tcp-keepalive: often", "a duration such as"],
  ["to: db, times: 1", "with a TCP port"],
])("rejects the call `%s`", (entry, message) => {
  expect(() => callsOf(entry)).toThrow(message);
});
