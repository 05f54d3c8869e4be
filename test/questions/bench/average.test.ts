/** When an averaged transfer starts and ends. Its receiver reads once in each round trip of 100 ms, without packets. */
import { afterEach, expect, test, vi } from "vitest";
import { MS } from "../../../src/engine/sim/sim.ts";
import type { TcpConnection } from "../../../src/questions/bench/connection.ts";
import { type Method, measureGoodput } from "../../../src/questions/bench/goodput.ts";
import { tracePaths } from "../../../src/questions/bench/path.ts";
import { pair } from "./pair.ts";

const { live, lab, ends, connect } = pair("tcp", "bandwidth: 10mbit, latency: 1ms");
const [traced] = tracePaths(lab, connect);
afterEach(() => {
  vi.restoreAllMocks();
});

interface Case {
  readonly method?: Method | "unlimited";
  readonly megabytes?: number;
  readonly hasGap?: (reads: number) => boolean;
  readonly link?: object;
  readonly fragmentedRate?: number;
  readonly algorithm?: string;
}

function transfer({
  method = "steady",
  megabytes = 2,
  hasGap = () => false,
  link = { loss: 0.1 },
  fragmentedRate,
  algorithm = "cubic",
}: Case) {
  live.shell("a", `sysctl -w net.ipv4.tcp_congestion_control=${algorithm}`);
  const connection = connect() as TcpConnection;
  let reads = 0;
  const bytes = { get: () => reads * megabytes * 1e6 };
  connection.startTransfer = () => {
    Object.defineProperties(connection, {
      receivedBytes: bytes,
      arrivedBytes: bytes,
      hasGap: { get: () => hasGap(reads) },
      send: { value() {} },
    });
    vi.spyOn(lab, "runUntil").mockImplementation(() => {
      lab.wait(100 * MS);
      reads++;
      return true;
    });
  };
  const path = {
    ...traced,
    requestNs: 200 * MS,
    fragmentedRate: fragmentedRate ?? null,
    figures: { ...traced.figures, overheadBytes: 50 },
    links: [traced.links[0], { ...traced.links[0], ...link }],
  };
  const { bitsPerSecond } = measureGoodput(ends, () => connection, [path], { isReversed: false, method })!;
  const { sndCwndClamp } = connection.sender;
  return { reads, mbits: Math.round(bitsPerSecond / 1e6), window: sndCwndClamp < 1e6 ? sndCwndClamp : null };
}

// The warm-up takes 30 round trips, and the average 30 more and 50 MB. The link carries 237 frames of 1588 bytes in 300 ms.
test.each<[string, Case, number, number, number | null]>([
  ["loss", {}, 60, 160, 237],
  ["reordering", { link: { reorder: 0.1 } }, 60, 160, 237],
  ["the jitter of netem", { link: { kind: "netem", jitterMs: 1 } }, 60, 160, 237],
  ["a lower rate", { megabytes: 1 }, 80, 80, 237],
  ["a short gap", { hasGap: (reads) => reads >= 58 && reads < 63 }, 63, 160, 237],
  ["a lasting gap", { hasGap: (reads) => reads > 40 }, 70, 160, 237],
  ["fragments", { fragmentedRate: 5e6 }, 60, 160, 130],
  ["fragments in a paced transfer", { method: "paced", link: {}, fragmentedRate: 5e6 }, 60, 160, 237],
  ["no pacing", { method: "unpaced" }, 60, 160, null],
  ["no limit", { method: "unlimited" }, 120, 160, null],
  ["BBR before its first pause", { algorithm: "bbr", link: {} }, 60, 155, null],
  ["BBR after its first pause", { algorithm: "bbr", megabytes: 0.5 }, 130, 40, null],
])("with %s", (_, given, reads, mbits, window) => {
  expect(transfer(given)).toEqual({ reads, mbits, window });
});
