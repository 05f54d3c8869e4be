/** Measures the payload rate of one connection in virtual time. */
import { SEGMENT_DEFAULTS } from "../../engine/drivers/segment.ts";
import { SEC } from "../../engine/sim/sim.ts";
import type { Lab } from "../../lab/lab.ts";
import type { Endpoints } from "../ends.ts";
import { type Connection, pollUntil, TcpConnection } from "./connection.ts";
import { backlogNs, limitWindow, MAX_QUEUE_DELAY_NS } from "./pacing.ts";
import { type BackendPath, REQUEST_BYTES, TRIES_PER_BACKEND } from "./path.ts";
import { REPLY_TIMEOUT_NS } from "./traffic.ts";

/** Slow start ends well within this many round trips. */
const WARM_UP_RTTS = 30;
/** A transfer is measured for this long, or for this many bytes and at least {@link MIN_RTTS} round trips. */
const TRANSFER_NS = 120 * SEC;
const TRANSFER_BYTES = 50_000_000;
const MIN_RTTS = 30;
const DATAGRAMS = 20_000;
/** The UDP, IP and Ethernet headers of a datagram, its FCS, the preamble and the gap between frames. */
const DATAGRAM_FRAMING_BYTES = 66;
/** The same for a TCP segment with timestamps. */
const SEGMENT_FRAMING_BYTES = 90;
/** A rate is steady if this many intervals in a row agree within {@link STEADY_SPREAD}. */
const STEADY_INTERVALS = 3;
const STEADY_SPREAD = 0.005;
/** The minimum length of such an interval. */
const INTERVAL_BYTES = 1_000_000;
const INTERVAL_RTTS = 2;

/**
 * Reports whether a rate that is steady will stay so. A rare random loss, the end of a token bucket's burst, or the
 * overflow of a queue that holds less than a round trip could lower it later.
 */
function isPredictable(lab: Lab, roundTripBytes: number): boolean {
  const namespaces = [...lab.kernels.values()].flatMap((kernel) => kernel.namespaces);
  return (
    [...lab.segments.values()].every(
      ({ options: { loss, jitterNs, reorder, queueBytes } }) =>
        loss === 0 && jitterNs === 0 && reorder === 0 && queueBytes >= roundTripBytes,
    ) && namespaces.every((ns) => ns.devices().every(({ egress }) => egress === null))
  );
}

/** Returns a function to call after each read, which returns the rate in bit/s while it is steady, and otherwise 0. */
function steadyRate({ sim }: Lab, connection: Connection, rttNs: number): () => number {
  let [startNs, startBytes, resent] = [sim.now, connection.receivedBytes, connection.resent];
  let rates: number[] = [];
  return () => {
    const bytes = connection.receivedBytes - startBytes;
    if (bytes < INTERVAL_BYTES || sim.now - startNs < INTERVAL_RTTS * rttNs) return 0;
    const rate = (8 * bytes * SEC) / (sim.now - startNs);
    rates = connection.resent === resent ? [...rates, rate].slice(-STEADY_INTERVALS) : [];
    [startNs, startBytes, resent] = [sim.now, connection.receivedBytes, connection.resent];
    const isSteady =
      rates.length === STEADY_INTERVALS && Math.max(...rates) - Math.min(...rates) <= STEADY_SPREAD * rate;
    return isSteady ? rates.reduce((sum, one) => sum + one) / rates.length : 0;
  };
}

/** Returns the rate at which the receiver reads an endless stream, in bit/s. */
function tcpGoodput(
  lab: Lab,
  connection: TcpConnection,
  { figures, bitsPerSecond, requestNs }: BackendPath,
  isPaced: boolean,
): number {
  const { sim } = lab;
  // A request takes two round trips.
  const rttNs = Math.min(requestNs, REPLY_TIMEOUT_NS) / 2;
  growQueues(lab, bitsPerSecond, rttNs);
  const mss = figures.mssBytes!;
  const linkRate = (bitsPerSecond * mss) / (mss + SEGMENT_FRAMING_BYTES + figures.overheadBytes);
  const adaptWindow = isPaced ? limitWindow(lab, connection.sender, rttNs, linkRate) : null;
  const steady = isPredictable(lab, (rttNs * bitsPerSecond) / (8 * SEC))
    ? steadyRate(lab, connection, rttNs)
    : null;
  const [warmNs, requested] = [sim.now + WARM_UP_RTTS * rttNs, connection.receivedBytes];
  let [bytes, readNs, finalRate] = [requested, sim.now, 0];
  /** An interval starts and ends just after a read. Data behind a gap is read in a burst, so no gap may be open. */
  const runUntil = (done: () => boolean): boolean => {
    const isOver = (): boolean => {
      if (connection.receivedBytes > bytes) {
        bytes = connection.receivedBytes;
        readNs = sim.now;
      }
      if (readNs !== sim.now || connection.hasGap) return false;
      adaptWindow?.();
      const rate = steady?.() ?? 0;
      // Below the link's rate, a plateau of cubic may only look steady.
      if (rate >= (1 - STEADY_SPREAD) * linkRate) finalRate = rate;
      return finalRate > 0 || done();
    };
    return pollUntil(lab, connection, isOver, 2 * TRANSFER_NS);
  };
  connection.send(Infinity);
  if (!runUntil(() => sim.now >= warmNs) && bytes === requested) return 0;
  const [startNs, startBytes] = [sim.now, bytes];
  runUntil(() => {
    const ns = sim.now - startNs;
    return ns >= TRANSFER_NS || (bytes - startBytes >= TRANSFER_BYTES && ns >= MIN_RTTS * rttNs);
  });
  if (finalRate > 0) return finalRate;
  return sim.now === startNs ? 0 : (8 * (bytes - startBytes) * SEC) / (sim.now - startNs);
}

/** Sends datagrams as fast as the slowest segment carries them, and returns the rate at which they arrive. */
function udpGoodput(
  lab: Lab,
  connection: Connection,
  { figures, bitsPerSecond, ports }: BackendPath,
  isPaced: boolean,
): number {
  const { packetBytes, receivedBytes: requested } = connection;
  const intervalNs = Math.ceil(
    (8 * (packetBytes + DATAGRAM_FRAMING_BYTES + figures.overheadBytes) * SEC) / bitsPerSecond,
  );
  const count = Math.min(DATAGRAMS, Math.ceil(TRANSFER_NS / intervalNs));
  let [bytes, firstNs, lastNs] = [requested, Infinity, 0];
  const noteArrival = (): boolean => {
    if (connection.receivedBytes > bytes) {
      [bytes, lastNs] = [connection.receivedBytes, lab.sim.now];
      firstNs = Math.min(firstNs, lastNs);
    }
    return false;
  };
  for (let i = 0; i < count; i++) {
    connection.send(packetBytes);
    pollUntil(lab, connection, noteArrival, intervalNs);
    const excessNs = backlogNs(lab, ports) - intervalNs - MAX_QUEUE_DELAY_NS;
    // The pause is limited, because the backlog may be that of other traffic.
    if (isPaced && excessNs > 0) pollUntil(lab, connection, noteArrival, Math.min(excessNs, intervalNs));
  }
  pollUntil(lab, connection, noteArrival, REPLY_TIMEOUT_NS);
  return (8 * (bytes - requested) * SEC) / Math.max(count * intervalNs, lastNs - firstNs + intervalNs);
}

/**
 * Lets the default queues hold two round trips. On a long, fast path, slow start would overflow them before it fills
 * the link, and cubic would take far longer than the measurement to recover.
 */
function growQueues(lab: Lab, bitsPerSecond: number, rttNs: number): void {
  const bytes = Math.ceil((2 * rttNs * bitsPerSecond) / (8 * SEC));
  for (const { options } of lab.segments.values())
    if (options.queueBytes === SEGMENT_DEFAULTS.queueBytes && bytes < Infinity)
      options.queueBytes = Math.max(options.queueBytes, bytes);
}

/** Returns the goodput to the most distant backend in bit/s, or null if nothing in virtual time limits it. */
export function measureGoodput(
  { lab, target }: Endpoints,
  connect: () => Connection,
  paths: BackendPath[],
  { isReversed, isPaced }: { isReversed: boolean; isPaced: boolean },
): number | null {
  const path = paths.reduce((far, other) => (other.requestNs > far.requestNs ? other : far));
  const isUdp = target.protocol === "udp";
  if (isUdp ? path.bitsPerSecond === Infinity : path.requestNs === 0) return null;
  for (let left = TRIES_PER_BACKEND * paths.length; left > 0; left--) {
    const connection = connect();
    try {
      connection.send(REQUEST_BYTES);
      pollUntil(lab, connection, () => connection.serverBytes > 0, REPLY_TIMEOUT_NS);
      if (connection.backend !== path.backend) continue;
      connection.isReversed = isReversed;
      return Math.round(
        connection instanceof TcpConnection
          ? tcpGoodput(lab, connection, path, isPaced)
          : udpGoodput(lab, connection, path, isPaced),
      );
    } finally {
      connection.close();
    }
  }
  return 0;
}
