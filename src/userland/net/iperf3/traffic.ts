/** The send and receive loops of a test (iperf_api.c iperf_send, iperf_recv). */

import { SEC } from "../../../engine/sim/sim.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import type { Coroutine } from "../../../host/process.ts";
import { ProgramLimit } from "../../../host/program-limit.ts";
import { readableTcp } from "../../../host/socket.ts";
import { TRICKLE_INTERVAL_NS, trickleOf } from "../../../host/trickle.ts";
import type { Parameters } from "./control.ts";
import type { Meter } from "./meter.ts";
import { NS_PER_BYTE, type Stream } from "./stream.ts";

/** Interval at which a rate-limited sender checks whether it may continue. */
const PACING_NS = 1_000_000;
/** At 1 Gbit/s, a sender has a backlog or pauses within this many bytes. */
const BURST_BYTES = 2_500_000;

export interface Test {
  readonly streams: readonly Stream[];
  readonly meter: Meter;
  readonly control: TcpSock;
  /** End of the test in virtual time. Infinity on the server, where the client ends the test. */
  readonly endNs: number;
  /** Byte limit over all streams. */
  readonly maxBytes: number;
}

const hadBacklog = (stream: Stream): boolean => stream.hadBacklog;

const bytesOf = ({ streams }: Test): number => streams.reduce((sum, { bytes }) => sum + bytes, 0);

/** Reports whether the test has ended. `fromBytes` is the byte count at its start. */
const isOver = (test: Test, fromBytes: number): boolean =>
  readableTcp(test.control) ||
  test.streams[0].sk.ns.kernel.sim.now >= test.endNs ||
  bytesOf(test) - fromBytes >= test.maxBytes;

/** Runs the warm-up of one side, and then the test, which it returns. A limit of 0 means none. */
export function* runTraffic(
  parts: Pick<Test, "streams" | "meter" | "control">,
  isSender: boolean,
  { omit, bandwidth = 0 }: Parameters,
  limits: { readonly seconds: number; readonly bytes: number },
): Coroutine<Test> {
  const { streams, meter, control } = parts;
  const { sim } = control.ns.kernel;
  function* run(seconds: number, bytes: number, isOmitted: boolean): Coroutine<Test> {
    const endNs = sim.now + (seconds > 0 ? seconds * SEC : Number.POSITIVE_INFINITY);
    const test = { streams, meter, control, endNs, maxBytes: bytes || Number.POSITIVE_INFINITY };
    meter.start(sim.now, isOmitted);
    yield* isSender ? transmit(test, bandwidth) : receive(test);
    return test;
  }
  if (omit > 0) meter.finish((yield* run(omit, 0, true)).endNs);
  return yield* run(limits.seconds, limits.bytes, false);
}

/** Sends blocks on the streams in turn, at up to `rate` bits per second each. 0 is unlimited. */
function* transmit(test: Test, rate: number): Coroutine<void> {
  const { streams, meter } = test;
  const { sim } = streams[0].sk.ns.kernel;
  let startNs = sim.now;
  const fromBytes = bytesOf(test);
  const before = streams.map(({ bytes }) => bytes);
  const startedBytes = (): number =>
    streams.reduce((sum, { bytes, pending }) => sum + bytes + pending, -fromBytes);
  const limit = new ProgramLimit(
    streams.map(({ sk }) => sk),
    NS_PER_BYTE,
    BURST_BYTES,
  );
  const isPacedBelowLimit = rate > 0 && rate * streams.length * NS_PER_BYTE < 8 * SEC;
  while (!isOver(test, fromBytes)) {
    const trickle = test.maxBytes === Number.POSITIVE_INFINITY ? trickleOf(sim) : undefined;
    let idle = true;
    let untilNs = test.endNs;
    for (const [i, stream] of streams.entries()) {
      const bytes = stream.bytes - before[i];
      if (rate > 0 && stream.pending === 0 && bytes > 0 && bytes * 8 * SEC >= rate * (sim.now - startNs))
        untilNs = Math.min(untilNs, sim.now + PACING_NS - ((sim.now - startNs) % PACING_NS));
      else if (stream.isWritable() && (stream.pending > 0 || startedBytes() < test.maxBytes)) {
        yield* stream.send(trickle !== undefined);
        idle = false;
      }
    }
    meter.tick(Math.min(sim.now, test.endNs));
    if (trickle !== undefined && trickle === trickleOf(sim)) {
      const timeoutNs = Math.max(1, Math.min(TRICKLE_INTERVAL_NS, test.endNs - sim.now));
      yield { queues: [test.control.wq, trickle], timeoutNs };
      idle = true;
      // A paced sender must not make up for the pause.
      const sentBits = 8 * Math.max(...streams.map(({ bytes }, i) => bytes - before[i]));
      if (rate > 0) startNs = Math.max(startNs, sim.now - Math.ceil((sentBits * SEC) / rate) - PACING_NS);
    } else if (idle) yield* waitUntil(test, Math.min(untilNs, meter.nextNs));
    limit.advance(!idle && !isPacedBelowLimit && !streams.some(hadBacklog));
  }
  limit.end();
}

/** Waits for an event on any socket of the test, but at most until `untilNs`. */
function* waitUntil({ control, streams }: Test, untilNs: number): Coroutine<void> {
  const queues = [control.wq, ...streams.map(({ sk }) => sk.wq)];
  yield untilNs === Number.POSITIVE_INFINITY
    ? { queues }
    : { queues, timeoutNs: Math.max(untilNs - control.ns.kernel.sim.now, 1) };
}

/** Reads once from each stream, and reports whether any had data. */
function readStreams({ streams, meter }: Test, counted: boolean, nowNs: number): boolean {
  let hasData = false;
  for (const stream of streams) {
    if (counted) meter.tick(nowNs);
    if (stream.receive(counted)) hasData = true;
  }
  return hasData;
}

/** Receives until the test ends. If `counted` is false, it only drains the sockets to unblock the sender. */
export function* receive(test: Test, counted = true): Coroutine<void> {
  const { streams, meter, endNs } = test;
  const { sim } = streams[0].sk.ns.kernel;
  // Unlike that of a sender, the limit of a receiver includes the warm-up.
  const fromBytes = counted ? 0 : bytesOf(test);
  while (!isOver(test, fromBytes)) {
    if (readStreams(test, counted, sim.now)) continue;
    yield* waitUntil(test, Math.min(endNs, counted ? meter.nextNs : endNs));
  }
}
