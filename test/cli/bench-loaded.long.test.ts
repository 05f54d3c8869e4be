/** `meshwire bench` under load: streams, requests beside them, their backends, and the queue. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { EXACT_FIGURES } from "../../src/cli/bench/exact.ts";
import { endpointsOf, type SetUpFlags, setUpsOf, withSetUp } from "../../src/cli/bench/set-up.ts";
import { Connector } from "../../src/questions/bench/connection.ts";
import { loadClientOf, UNDER_LOAD_OPTIONS } from "../../src/questions/bench/load-plan.ts";
import { measureUnderLoad } from "../../src/questions/bench/loaded.ts";
import { tracePaths } from "../../src/questions/bench/path.ts";
import { checkOptions } from "../../src/questions/options.ts";
import { tempDirectory } from "./program.ts";

const FILE = join(tempDirectory(), "lab.md");
const SLOW = "bandwidth: 1Mbit, queue: 20k";
/** A segment of 1448 bytes occupies 1538 on the wire. */
const PAYLOAD = 1448 / 1538;

/** The clients a and c call the servers b and d through r. The round trip takes 20 ms. */
function setUpOf(link: string, flags: SetUpFlags = {}, commands = "") {
  writeFileSync(
    FILE,
    `---
segments:
  left: { subnet: 10.1.0.0/24, latency: 100us }
  right: { subnet: 10.2.0.0/24, latency: 9900us, ${link} }
machines:
  a: { left: 10.1.0.1, gateway: 10.1.0.254 }
  c: { left: 10.1.0.2, gateway: 10.1.0.254 }
  r: { left: 10.1.0.254, right: 10.2.0.254, forward: true }
  b: { right: 10.2.0.1, gateway: 10.2.0.254 }
  d: { right: 10.2.0.2, gateway: 10.2.0.254 }
---
~~~console
b$ nc -k -l -p 80 > /dev/null &
b$ nc -k -l -u -p 53 > /dev/null &
d$ nc -k -l -p 80 > /dev/null &
${commands}
~~~
`,
  );
  return setUpsOf(FILE, { from: "a", to: "10.2.0.1:80", ...flags })[0];
}

const quiet = { progress() {}, err() {} };
const whole = (...args: Parameters<typeof setUpOf>) =>
  EXACT_FIGURES.run({ setUp: setUpOf(...args), flows: 1, bytes: null, countsFlows: false }, quiet);

/** Measures the load of one client, without the idle figures. */
function bench(...args: Parameters<typeof setUpOf>) {
  const setUp = setUpOf(...args);
  return withSetUp(setUp, quiet, (start, progress) => {
    const ends = endpointsOf(start(), setUp);
    const connector = new Connector(ends.lab, ends.target.protocol);
    const client = loadClientOf(
      ends,
      tracePaths(ends.lab, () => connector.connect(ends)),
      [],
    );
    const options = checkOptions(UNDER_LOAD_OPTIONS, setUp.flags);
    const { figures = null, notes } = measureUnderLoad(() => start().lab, [client], options, progress);
    return { loaded: figures!, loadNotes: notes };
  });
}

// Linux 7.3 took these times with the same rate, round trip and queue.
test.each([
  [1, 160],
  [8, 177],
])("beside %i streams, a request takes about %i ms", (streams, ms) => {
  const { loaded } = bench("bandwidth: 10Mbit, queue: 100000", { streams });
  expect(loaded).toMatchObject({
    requests: 200,
    failedRequests: 0,
    bottleneck: "r/host/eth1",
  });
  expect(loaded.streamBitsPerSecond).toHaveLength(streams);
  expect(loaded.goodputBitsPerSecond! / (1e7 * PAYLOAD)).toBeCloseTo(1, 1);
  expect(Math.abs(loaded.requestMs.p50! / ms - 1)).toBeLessThan(0.15);
});

test("the queue of a qdisc is found, and the delay of netem is none", () => {
  const { loaded } = bench(
    "bandwidth: 100Mbit",
    { duration: "4s" },
    "r$ tc qdisc add dev eth1 root tbf rate 1mbit burst 4k limit 10k\nb$ tc qdisc add dev eth0 root netem delay 100ms",
  );
  expect(loaded).toMatchObject({ bottleneck: "r/host/eth1", durationMs: 4000, requestsPerSecond: 2.5 });
});

const balancer = (scheduler: string): string =>
  `r$ ip addr add 10.1.0.80/32 dev eth0; ipvsadm -A -t 10.1.0.80:80 -s ${scheduler}
r$ for i in 1 2; do ipvsadm -a -t 10.1.0.80:80 -r 10.2.0.$i:80 -m; done`;

test.each([
  ["rr", 25, 25],
  // The other backend has fewer connections, unless a slow request still holds one.
  ["lc", 0, 15],
  ["sh", 50, 50],
])("with %s, the backend of the only stream gets %i to %i of 50 requests", (scheduler, min, max) => {
  const flags = { to: "10.1.0.80:80", streams: 1, rate: 1, duration: "50s" };
  const { backends, streamBackends, failedRequests } = bench(SLOW, flags, balancer(scheduler)).loaded;
  const count = backends.find(({ name }) => name === streamBackends[0])?.requests ?? 0;
  expect(failedRequests).toBe(0);
  expect(count).toBeGreaterThanOrEqual(min);
  expect(count).toBeLessThanOrEqual(max);
});

test.each([
  ["down", null, 4, "b/host/eth0"],
  ["both", expect.any(Number), 8, expect.any(String)],
])("with --direction %s, the server sends", (direction, uploadBitsPerSecond, streams, bottleneck) => {
  const limit = "b$ tc qdisc add dev eth0 root tbf rate 500kbit burst 4k limit 10k";
  const { loaded } = bench(SLOW, { direction }, limit);
  expect(loaded).toMatchObject({ direction, uploadBitsPerSecond, bottleneck });
  expect(loaded.streamBitsPerSecond).toHaveLength(streams);
  expect(Math.abs(loaded.downloadBitsPerSecond! / 4.5e5 - 1)).toBeLessThan(0.15);
  expect(loaded.goodputBitsPerSecond).toBe(loaded.uploadBitsPerSecond! + loaded.downloadBitsPerSecond!);
});

test("streams come from the clients in turn", () => {
  const limit = "c$ tc qdisc add dev eth0 root tbf rate 100kbit burst 4k limit 10k";
  const { clients, streamBitsPerSecond } = whole(SLOW, { from: "a,c" }, limit).figures!.loaded!;
  expect(clients).toEqual(["a/host", "c/host"]);
  expect(streamBitsPerSecond.map((rate) => rate! > 1e5)).toEqual([true, false, true, false]);
});

test("a second client that cannot connect fails the benchmark", () => {
  const { verdict, causes } = whole(SLOW, { from: "a,c" }, "r$ iptables -A FORWARD -s 10.1.0.2 -j DROP");
  expect({ verdict, causes }).toMatchObject({
    verdict: "false",
    causes: [{ code: "firewall", machine: "r" }],
  });
});

test("requests keep their schedule while the earlier ones are under way", () => {
  const { loaded } = bench(SLOW, { to: "10.2.0.1:53/udp", rate: 200, duration: "1s" });
  expect(loaded).toMatchObject({
    requests: 200,
    failedRequests: 0,
    streamBitsPerSecond: [],
    bottleneck: null,
  });
  expect(loaded.requestMs.p50).toBeCloseTo(22.7, 0);
});

test("there is no load without streams and a rate, or inside one machine", () => {
  expect(bench(SLOW, { streams: 0 }).loaded).toBeNull();
  expect(bench(SLOW, { from: "b" })).toMatchObject({
    loaded: null,
    loadNotes: [expect.stringMatching(/no link/)],
  });
  expect(bench(SLOW, { from: "b", rate: 1 }).loaded).toMatchObject({
    requests: 20,
    goodputBitsPerSecond: null,
  });
});

test.each([
  [{ to: "b:53/udp", streams: 2 }, "the server uses UDP"],
  [{ streams: 0, duration: "1s" }, "there is no load"],
  [{ rate: 10_000, duration: "1h" }, "exceed the limit"],
  [{ streams: 0, direction: "down" }, "--streams is 0"],
  [{ direction: "left" }, "--direction"],
  [{ from: "a,x" }, "unknown machine x"],
])("rejects %j", (flags, message) => {
  expect(() => bench(SLOW, flags)).toThrow(message);
});
