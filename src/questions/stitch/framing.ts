/** Finds out whether a response was complete, from the lengths in HTTP/1 and TLS and from the last bytes of its segments. */
import type { Packet } from "./connections.ts";
import type { Frames } from "./frames.ts";
import { BLANK_LINE, HIDDEN_TAIL, LAST_CHUNK, LAST_CHUNK_BYTES, OPEN_TAIL, TLS_DATA } from "./messages.ts";

/** `hidden` means that the response marks its end, or may do so, in bytes that the capture does not show. */
export type Completeness = "whole" | "cut" | "hidden";

const SEQUENCE_SPACE = 2 ** 32;

/** The parts of an offloaded segment share their first frame, whose offsets count from the first part. */
const wholeSegments = (packets: readonly Packet[]): Packet[] =>
  packets.filter(({ first }, i) => first !== packets[i - 1]?.first);

/** `parts` start with the response's header, and the response stops before the sequence number `end`. */
export function httpCompleteness(frames: Frames, parts: readonly Packet[], end: number): Completeness {
  const [head] = parts;
  const announced = frames.announcedBytes.get(head.first) ?? 0;
  if (end - head.start < announced && announced < SEQUENCE_SPACE) return "cut";
  const framing = frames.unknownLengths.get(head.first);
  if (framing === undefined || framing === "close") return "whole";

  const segments = wholeSegments(parts);
  const last = segments.at(-1)!;
  const tail = last.start + frames.detail[last.first] === end ? frames.tail[last.first] : HIDDEN_TAIL;
  if (tail === LAST_CHUNK) return "whole";
  let isChunked = framing === "chunks";
  let leastEnd = head.start + announced;
  for (const { first, start } of segments.slice(1)) {
    const bytes = frames.announcedBytes.get(first);
    if (bytes === undefined) continue;
    // A body can have lines that look like the size of a chunk. A real one follows a chunk, or fits its segment.
    const follows = isChunked && start === leastEnd - LAST_CHUNK_BYTES;
    if (!follows && bytes - LAST_CHUNK_BYTES !== frames.detail[first]) continue;
    isChunked = true;
    leastEnd = start + bytes;
  }
  if (isChunked && (end < leastEnd || tail === OPEN_TAIL)) return "cut";
  // Trailers follow the last chunk, and end with a blank line.
  return isChunked && tail === BLANK_LINE ? "whole" : "hidden";
}

/** TLS shows only whether its last record was cut off at the sequence number `end`. */
export function tlsCompleteness(frames: Frames, parts: readonly Packet[], end: number): Completeness {
  const last = parts.findLast(({ first }) => frames.message[first] === TLS_DATA);
  if (last === undefined) return "hidden";
  const { start } = parts.find(({ first }) => first === last.first)!;
  return end - start < (frames.announcedBytes.get(last.first) ?? 0) ? "cut" : "hidden";
}
