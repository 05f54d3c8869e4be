/** Recognizes clients that repeat a SYN from a new port, as a proxy does whose timeout is shorter than TCP's. */
import { SEC } from "../../engine/sim/sim.ts";
import { groupBy } from "../../util/group-by.ts";
import { isSyn } from "./connections.ts";
import { type Frames, SEGMENT } from "./frames.ts";
import type { Exchange } from "./outcome.ts";

const MIN_ATTEMPTS = 3;
/** SYNs that are closer together may be parallel connections at the end of the capture. */
const MIN_SPAN_NS = SEC;

/** Changes the ending of such attempts from unknown to unanswered. */
export function judgeRetries(frames: Frames, exchanges: readonly Exchange[], isUnfiltered: boolean): void {
  const tcp = exchanges.filter(({ packets }) => frames.kind[packets[0].first] === SEGMENT);
  // A capture filter may have kept nothing but SYNs.
  if (!isUnfiltered && !tcp.some(({ ending }) => ending.outcome === "answered")) return;
  const lone = tcp.filter(
    ({ ending, packets }) =>
      ending.outcome === "unknown" && packets.length === 1 && isSyn(frames, packets[0].first),
  );
  const series = groupBy(lone, ({ packets }) => {
    const { saddr, dst } = frames.formOf(packets[0].first);
    return `${saddr} ${dst}`;
  });
  const startNs = ({ packets }: Exchange): number => frames.timeNs[packets[0].first];
  for (const attempts of series) {
    if (attempts.length < MIN_ATTEMPTS || startNs(attempts.at(-1)!) - startNs(attempts[0]) < MIN_SPAN_NS)
      continue;
    for (const attempt of attempts) attempt.ending = { outcome: "unanswered", key: attempt.packets[0] };
  }
}
