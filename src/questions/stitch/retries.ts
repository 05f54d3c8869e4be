/** Recognizes clients that repeat a request from a new port: a proxy whose timeout is shorter than TCP's, or a resolver. */
import { SEC } from "../../engine/sim/sim.ts";
import { DNS_QR } from "../../engine/wire/dns.ts";
import { groupBy } from "../../util/group-by.ts";
import { isSyn } from "./connections.ts";
import { CONTENT_WORDS, DATAGRAM, type Frames, SEGMENT } from "./frames.ts";
import { DNS_PORT } from "./messages.ts";
import type { Exchange } from "./outcome.ts";
import { hasInitialTtl } from "./routes.ts";

const MIN_ATTEMPTS = 3;
/** SYNs that are closer together may be parallel connections at the end of the capture. */
const MIN_SPAN_NS = SEC;

/** A resolver waits at least the first time for a response, and repeats a query within the second. */
const [MIN_DNS_WAIT_NS, MAX_DNS_RETRY_NS] = [SEC, 15 * SEC];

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

/** A DNS query without a response has failed, unless its client repeated it from another port with success. */
export function judgeQueries(frames: Frames, exchanges: readonly Exchange[]): void {
  const idAndFlags = ({ request }: Exchange): number => frames.content[request!.first * CONTENT_WORDS];
  const startNs = ({ request }: Exchange): number => frames.timeNs[request!.first];
  const queries = exchanges.filter(
    (one) =>
      one.request !== undefined &&
      frames.kind[one.request.first] === DATAGRAM &&
      frames.formOf(one.request.first).dport === DNS_PORT &&
      (idAndFlags(one) & DNS_QR) === 0,
  );
  const series = groupBy(queries, (one) => {
    const { saddr, daddr } = frames.formOf(one.request!.first);
    return `${saddr} ${daddr} ${idAndFlags(one)} ${frames.detail[one.request!.first]}`;
  });
  for (const attempts of series) {
    const success = attempts.findLast(({ ending }) => ending.outcome === "answered");
    for (const attempt of attempts) {
      const { ending, reply } = attempt;
      const request = attempt.request!;
      if (ending.outcome === "answered") continue;
      const retryNs = success === undefined ? -1 : startNs(success) - startNs(attempt);
      if (retryNs > 0 && retryNs < MAX_DNS_RETRY_NS) {
        attempt.ending = success!.ending;
        attempt.culprit = null;
        const text = "a DNS query was answered only when the client repeated it from another port";
        attempt.suspicion = { text, label: "a repeated DNS query", frame: request.last, isDoubt: false };
      } else if (ending.outcome === "unknown" && reply === undefined) {
        // Only the client's own capture is sure to show a response.
        const { first, count } = frames.files[frames.fileOf(request.first)];
        const hasWaited = frames.timeNs[first + count - 1] - startNs(attempt) >= MIN_DNS_WAIT_NS;
        if (hasWaited && frames.directionOf(request.first) !== "in" && hasInitialTtl(frames, request.first))
          attempt.ending = { outcome: "unanswered", key: request };
      }
    }
  }
}
