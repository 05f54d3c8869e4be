/**
 * Keeps measuring transfers from filling slow queues. The lab's own traffic waits in the same queues: a swarm's
 * gossip expects a reply within 500 ms, and ARP within 3 s.
 */
import type { Segment } from "../../engine/drivers/segment.ts";
import { MS, SEC, US } from "../../engine/sim/sim.ts";
import type { TcpSock } from "../../engine/tcp/tcp-sock.ts";
import type { Lab } from "../../lab/lab.ts";

export const MAX_QUEUE_DELAY_NS = 200 * MS;
/** Fast retransmit needs three segments after a lost one. */
const MIN_WINDOW_SEGMENTS = 4;

/** Returns the time that the busiest of the ports needs to send its queue. */
export function backlogNs({ sim }: Lab, ports: Readonly<Segment["ports"]>): number {
  let freeNs = sim.now;
  for (const port of ports) freeNs = Math.max(freeNs, sim.now + port.backlogNs);
  return Math.ceil(freeNs - sim.now);
}

/**
 * Limits a sender's window to a round trip and {@link MAX_QUEUE_DELAY_NS}, which still fills the path. `linkRate` is
 * the payload rate of the slowest segment in bit/s. A qdisc may be slower, so call the result after each read: it
 * adapts the limit to the measured rate.
 */
export function limitWindow(
  { sim, segments }: Lab,
  sk: TcpSock,
  rttNs: number,
  linkRate: number,
): () => void {
  const jitterNs = [...segments.values()].reduce((sum, { options }) => sum + 2 * options.jitterNs, 0);
  // On a long path, the window must still cover a round trip after a loss has cut it by 30 %.
  const targetNs = rttNs + jitterNs + Math.max(MAX_QUEUE_DELAY_NS, rttNs / 2);
  const windowAt = (bitsPerSecond: number): number =>
    Math.max(MIN_WINDOW_SEGMENTS, Math.ceil((bitsPerSecond * targetNs) / (8 * SEC * sk.mssCache)));
  const linkWindow = Math.min(sk.sndCwndClamp, windowAt(linkRate));
  const clamp = (window: number): void => {
    sk.sndCwndClamp = Math.min(window, linkWindow);
    sk.sndCwnd = Math.min(sk.sndCwnd, sk.sndCwndClamp);
  };
  clamp(linkWindow);
  let [startNs, startSeq] = [sim.now, sk.sndUna];
  return () => {
    if (sim.now - startNs < targetNs) return;
    const rate = (8 * ((sk.sndUna - startSeq) >>> 0) * SEC) / (sim.now - startNs);
    // srttUs is in units of 1/8 µs.
    const smoothedNs = (sk.srttUs * US) / 8;
    if (smoothedNs > targetNs + MAX_QUEUE_DELAY_NS / 2) clamp(windowAt(rate));
    else if (smoothedNs < targetNs) clamp(Math.max(sk.sndCwndClamp, windowAt(rate)));
    [startNs, startSeq] = [sim.now, sk.sndUna];
  };
}
