/** Stitches the capture files that the user dropped on the start page. */

import { captureName, stitch } from "../../questions/stitch/stitch.ts";
import type { Report } from "../../report/model.ts";
import { stitchReport } from "../../report/stitch/report.ts";

const CHUNK_BYTES = 1 << 20;

/** Only workers have it. */
declare const FileReaderSync: new () => { readAsArrayBuffer(blob: Blob): ArrayBuffer };

function* chunksOf(file: File): Generator<Uint8Array> {
  const reader = new FileReaderSync();
  for (let at = 0; at < file.size; at += CHUNK_BYTES)
    yield new Uint8Array(reader.readAsArrayBuffer(file.slice(at, at + CHUNK_BYTES)));
}

export function capturesReport(files: readonly File[]): Report {
  return stitchReport(
    stitch(
      files.map((file) => ({ name: captureName(file.name), path: file.name, read: () => chunksOf(file) })),
    ),
  );
}
