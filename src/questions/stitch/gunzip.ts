/** Unpacks a gzipped capture in chunks. Unlike the platform's streams it is synchronous, as merging the files is. */
import { Inflate } from "pako";
import { CaptureError } from "../../engine/pcap/capture-error.ts";
import { isGzip } from "../../engine/pcap/read-capture.ts";
import type { Source } from "./frames.ts";

/** Data can expand a thousand times, so it is unpacked in small pieces. */
const INPUT_BYTES = 16_384;
const Z_SYNC_FLUSH = 2;

/** Yields the contents of a file, which need not be gzipped. Throws CaptureError for damaged gzip data. */
export function* unpackedChunks(source: Source): Generator<Uint8Array> {
  const output: Uint8Array[] = [];
  let inflater: Inflate | null = null;
  let offset = 0;
  for (const chunk of source.read()) {
    if (offset === 0 && isGzip(chunk)) inflater = inflaterInto(output);
    if (inflater === null) yield chunk;
    else
      for (let at = 0; at < chunk.length; at += INPUT_BYTES) {
        // A file can have several members. Zeros after the last are padding.
        if (inflater.ended && chunk[at] !== 0) inflater = inflaterInto(output);
        inflater.push(chunk.subarray(at, at + INPUT_BYTES), Z_SYNC_FLUSH);
        if (inflater.err !== 0)
          throw new CaptureError(source.path, offset + at, `damaged gzip data: ${inflater.msg}`);
        yield* output.splice(0);
      }
    offset += chunk.length;
  }
  if (inflater?.ended === false)
    throw new CaptureError(source.path, offset, "truncated: the gzip data ends early");
}

function inflaterInto(output: Uint8Array[]): Inflate {
  const inflater = new Inflate();
  inflater.onData = (data) => output.push(data);
  return inflater;
}
