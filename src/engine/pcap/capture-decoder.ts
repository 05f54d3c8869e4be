/** What the readers of pcap and pcapng have in common. */
import { CaptureError } from "./capture-error.ts";
import type { CapturedFrame, CaptureInterface, CaptureSecrets } from "./frame.ts";

/** Decodes one capture format, record by record. */
export abstract class CaptureDecoder {
  abstract readonly format: "pcap" | "pcapng";
  abstract readonly interfaces: readonly CaptureInterface[];
  /** The file's comments that have been read so far. */
  comment = "";
  readonly secrets: CaptureSecrets[] = [];
  protected bytes: Uint8Array = new Uint8Array(0);
  protected view: DataView = new DataView(this.bytes.buffer);
  protected frames: CapturedFrame[] = [];
  protected little = true;
  private base = 0;
  private readonly file: string;

  constructor(file: string) {
    this.file = file;
  }

  /** Starts on the chunk at file offset `base`. Its frames are appended to `frames`. */
  load(bytes: Uint8Array, base: number, frames: CapturedFrame[]): void {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.base = base;
    this.frames = frames;
  }

  /**
   * Reads the record at offset `at` of the chunk. Returns the offset of the next record, or -1 if this one is
   * incomplete. With `last`, an incomplete record is an error.
   */
  abstract next(at: number, last: boolean): number;

  protected fail(at: number, what: string): never {
    throw new CaptureError(this.file, this.base + at, what);
  }
}
