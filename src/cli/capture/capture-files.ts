/** Writes the files of one capture to its directory while the lab runs. */

import { join } from "node:path";
import type { NetworkCapture } from "../../engine/network-capture.ts";
import type { FrameSink } from "../../engine/pcap/frame-queue.ts";
import type { IndexedFrame } from "../../engine/pcap/packet-index.ts";
import { PcapWriter } from "../../engine/pcap/pcap.ts";
import { wallNsec, wallSec } from "../../engine/pcap/recorder.ts";
import type { MergedWriter } from "../../engine/trace/merge.ts";
import { FileError } from "../failure.ts";
import { fileNames } from "../io/file-name.ts";
import { withFileErrors } from "../io/files.ts";
import { HttpsFrames } from "./https-frames.ts";
import { StagedDirectory, type StagedFile } from "./staged-directory.ts";

/** The file with the frames of all interfaces. */
export const MERGED_FILE = "all.pcapng";
/** The file with the managers' control traffic. */
export const MANAGERS_FILE = "managers.pcapng";
/** The file with one copy of each HTTPS connection. */
export const HTTPS_FILE = "https.pcapng";
/** Wireshark's name for its table of ESP keys. */
export const ESP_KEYS_FILE = "esp_sa";
/** The frames of an interface are written in pieces of about this size. */
const PIECE_BYTES = 96 << 10;
/** The limit on {@link MERGED_FILE}, which keeps a forgotten capture from filling the disk. */
export const MAX_CAPTURE_GIB = 16;

const NO_HANDSHAKE =
  "Wireshark decrypts WireGuard only after a captured handshake; to get one, begin the capture with `lab$ wait 3m`";

/** The paths of the files of a capture. */
export interface WrittenCapture {
  readonly fileCount: number;
  readonly merged: string;
  readonly managers: string | null;
  readonly https: string | null;
  /** The pcap files, by interface number. */
  readonly interfaces: ReadonlyMap<number, string>;
  /** Messages about files that could not have their usual names, and about frames that cannot be decrypted. */
  readonly notes: readonly string[];
}

interface InterfaceFile {
  readonly writer: PcapWriter;
  readonly file: StagedFile;
}

export class CaptureFiles implements FrameSink {
  private readonly directory: string;
  private readonly capture: NetworkCapture;
  private readonly staged: StagedDirectory;
  private readonly merged: MergedWriter;
  private mergedFile: StagedFile | null = null;
  private mergedBytes = 0;
  private readonly httpsFrames = new HttpsFrames();
  private https: { readonly writer: MergedWriter; readonly file: StagedFile } | null = null;
  /** By interface number. An interface without frames has no file. */
  private readonly interfaces: (InterfaceFile | undefined)[] = [];
  private lastFrames: readonly IndexedFrame[] = [];
  /** The error of the first write that failed. */
  private failure: unknown = null;

  constructor(directory: string, capture: NetworkCapture) {
    this.directory = directory;
    this.capture = capture;
    this.staged = new StagedDirectory(directory);
    this.merged = capture.mergedWriter();
  }

  write(frames: readonly IndexedFrame[]): void {
    if (this.failure !== null) return;
    try {
      this.append(frames);
    } catch (error) {
      this.failure = error;
      this.discard();
    }
  }

  /** Holds the last frames until {@link close}, so that their comments can tell what became of their packets. */
  end(frames: readonly IndexedFrame[]): void {
    this.lastFrames = frames;
  }

  /**
   * Completes the files of the stopped capture and moves them into place. `managers` is the contents of
   * {@link MANAGERS_FILE}, or null for none. Throws FileError if any write failed; the old files then remain.
   */
  close(managers: Uint8Array | null): WrittenCapture {
    try {
      return withFileErrors(this.directory, () => {
        if (this.failure !== null) throw this.failure;
        this.append(this.lastFrames);
        return this.commit(managers);
      });
    } finally {
      this.discard();
    }
  }

  /** Removes the files that have not been moved into place. */
  discard(): void {
    this.staged.discard();
  }

  private append(frames: readonly IndexedFrame[]): void {
    const { staged } = this;
    this.mergedFile ??= staged.create();
    const blocks = this.merged.write(frames);
    this.mergedBytes += blocks.length;
    if (this.mergedBytes > MAX_CAPTURE_GIB * 2 ** 30)
      throw new FileError(
        `${this.directory}: the capture is larger than ${MAX_CAPTURE_GIB} GiB; capture fewer interfaces or stop it earlier`,
      );
    staged.append(this.mergedFile, blocks);
    this.appendHttps(frames);
    for (const { sighting } of frames) {
      const { timeNs, interfaceId, bytes } = sighting;
      const { writer, file } = this.interfaces[interfaceId] ?? this.addInterface(interfaceId);
      writer.add(wallSec(timeNs), wallNsec(timeNs), bytes, 0, bytes.length);
      if (writer.length >= PIECE_BYTES) staged.append(file, writer.drain());
    }
  }

  private appendHttps(frames: readonly IndexedFrame[]): void {
    const { interfaces } = this.capture.recorder;
    const selected = frames.filter(({ sighting }) =>
      this.httpsFrames.selects(sighting, interfaces[sighting.interfaceId].linkType),
    );
    if (selected.length === 0) return;
    this.https ??= { writer: this.capture.mergedWriter(), file: this.staged.create() };
    this.staged.append(this.https.file, this.https.writer.write(selected));
  }

  private addInterface(interfaceId: number): InterfaceFile {
    const writer = new PcapWriter(false, this.capture.recorder.interfaces[interfaceId].linkType);
    const added = { writer, file: this.staged.create() };
    this.interfaces[interfaceId] = added;
    return added;
  }

  private commit(managers: Uint8Array | null): WrittenCapture {
    const { staged } = this;
    staged.replaceStart(this.mergedFile!, this.merged.header());
    for (const added of this.interfaces)
      if (added !== undefined) staged.append(added.file, added.writer.drain());
    const pcaps = this.capture.files();
    const wanted = fileNames(
      pcaps.map(({ name }) => name),
      process.platform,
    );
    const files = pcaps.map(({ interfaceId }, i) => [wanted[i], this.interfaces[interfaceId]!.file] as const);
    files.push([MERGED_FILE, this.mergedFile!]);
    for (const [name, content] of [
      [MANAGERS_FILE, managers ?? ""],
      [ESP_KEYS_FILE, this.merged.espKeys()],
    ] as const) {
      if (content.length === 0) continue;
      const file = staged.create();
      staged.append(file, content);
      files.push([name, file]);
    }
    if (this.https !== null) files.push([HTTPS_FILE, this.https.file]);
    const names = staged.commit(files);
    const paths = names.map((name) => join(this.directory, name));
    return {
      fileCount: files.length,
      merged: paths[pcaps.length],
      managers: managers === null ? null : paths[pcaps.length + 1],
      https: this.https === null ? null : paths.at(-1)!,
      interfaces: new Map(pcaps.map(({ interfaceId }, i) => [interfaceId, paths[i]])),
      notes: files
        .flatMap(([name], i) =>
          name === names[i]
            ? []
            : [`${join(this.directory, name)} is another file, so the capture is in ${names[i]}`],
        )
        .concat(this.merged.missesHandshake ? [`${this.directory}: ${NO_HANDSHAKE}`] : []),
    };
  }
}
