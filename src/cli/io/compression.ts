/** Unpacks gzipped text files, such as dumps. */

import { constants, gunzipSync } from "node:zlib";
import { isGzip } from "../../engine/pcap/read-capture.ts";
import { FileError } from "../../util/file-error.ts";
import { ignoringErrors } from "../../util/unless-thrown.ts";

/** The start of a file needs this much of its compressed form, which unpacks to at most 4 MiB. */
const START_BYTES = 4096;

/** Returns the bytes themselves unless they are gzipped. Throws FileError if they are damaged, or unpack to more than `maxMib`. */
export function unpacked(path: string, bytes: Uint8Array, maxMib: number): Uint8Array {
  if (!isGzip(bytes)) return bytes;
  try {
    return gunzipSync(bytes, { maxOutputLength: maxMib * 2 ** 20 });
  } catch (error) {
    const problem =
      (error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE"
        ? `unpacked, the file exceeds the limit of ${maxMib} MiB; remove what the lab does not need`
        : "the gzip file is truncated or damaged; copy it again";
    throw new FileError(`${path}: ${problem}`);
  }
}

/** Unpacks the start of a file as far as possible. */
export function unpackedStart(bytes: Uint8Array): Uint8Array {
  if (!isGzip(bytes)) return bytes;
  return ignoringErrors(
    () => gunzipSync(bytes.subarray(0, START_BYTES), { finishFlush: constants.Z_SYNC_FLUSH }),
    bytes,
  );
}
