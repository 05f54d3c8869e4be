/** Captured frames and capture files, independent of the file format. */
/** tcpdump's default snapshot length. */
export const DEFAULT_SNAPLEN = 262144;

export interface CapturedFrame {
  /** Seconds since 1970, and nanoseconds within the second. In a damaged file `nsec` can exceed a second. */
  readonly sec: number;
  readonly nsec: number;
  /** The captured bytes, as a view of the file's bytes. */
  readonly bytes: Uint8Array;
  /** Length of the frame on the wire. */
  readonly origLen: number;
  /** Index into {@link CaptureFile.interfaces}. */
  readonly interfaceId: number;
  /** The comment of a pcapng frame, or "". Several comments are joined by newlines. */
  readonly comment: string;
  /** The direction on the interface, if a pcapng file records it. */
  readonly outgoing?: boolean;
  /** The 64-bit ID that the frames of one packet share in a pcapng file, if it records one. */
  readonly packetId?: bigint;
}

/** A decryption secrets block of a pcapng file. */
export interface CaptureSecrets {
  /** The format of `bytes`, such as 0x544c534b for a TLS key log. */
  readonly type: number;
  readonly bytes: Uint8Array;
}

export interface CaptureInterface {
  readonly name: string;
  readonly description: string;
  readonly linkType: number;
  readonly snapLen: number;
}

export interface CaptureFile {
  readonly format: "pcap" | "pcapng";
  readonly interfaces: readonly CaptureInterface[];
  readonly frames: readonly CapturedFrame[];
  /** Present if a pcapng file has any. */
  readonly secrets?: readonly CaptureSecrets[];
  /** The comment of a pcapng file, if it has one. */
  readonly comment?: string;
}
