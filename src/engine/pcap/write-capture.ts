/** Writes capture files from frames as data. Both functions accept what `readCapture` returns. */

import {
  aBoolean,
  anInteger,
  aString,
  badArgument,
  listOf,
  optional,
  options,
  someBytes,
} from "../../util/arguments.ts";
import { ByteRange } from "./byte-range.ts";
import { CommentEncoder } from "./comment-encoder.ts";
import { type CaptureSecrets, DEFAULT_SNAPLEN } from "./frame.ts";
import { LINKTYPE_ETHERNET } from "./link-type.ts";
import { PcapWriter } from "./pcap.ts";
import { PcapngWriter } from "./pcapng.ts";

/** A frame to write. */
export interface FrameToWrite {
  /** At most 262,144 bytes. */
  readonly bytes: Uint8Array;
  /** Seconds since 1970. Default: 0. */
  readonly sec?: number;
  /** Nanoseconds within the second. Default: 0. */
  readonly nsec?: number;
  /** Length on the wire, if `bytes` is truncated. */
  readonly origLen?: number;
  /** Index into `interfaces`. Default: 0. */
  readonly interfaceId?: number;
  /** Only pcapng stores it. */
  readonly comment?: string;
  /** The direction on the interface. Only pcapng stores it. */
  readonly outgoing?: boolean;
  /** An unsigned 64-bit ID that the frames of one packet share. Only pcapng stores it. */
  readonly packetId?: bigint;
}

/** The contents of a capture file. */
export interface CaptureToWrite {
  /** Default: one Ethernet interface. Only pcapng stores names and descriptions. */
  readonly interfaces?: readonly {
    readonly name?: string;
    readonly description?: string;
    readonly linkType?: number;
  }[];
  readonly frames: readonly FrameToWrite[];
  /** Only pcapng stores them, before the first frame. */
  readonly secrets?: readonly CaptureSecrets[];
  /** The comment of the file. Only pcapng stores it. */
  readonly comment?: string;
}

function aPacketId(value: unknown, where: string): bigint {
  if (typeof value === "bigint" && value === BigInt.asUintN(64, value)) return value;
  throw badArgument(where, "expected an unsigned 64-bit bigint, such as 1n");
}

const u32 = optional(anInteger(0, 0xffffffff));
const aCapture = options({
  format: optional(aString),
  interfaces: optional(
    listOf(
      options({
        name: optional(aString),
        description: optional(aString),
        linkType: optional(anInteger(0, 0xffff)),
        snapLen: u32,
      }),
    ),
  ),
  frames: listOf(
    options({
      bytes: someBytes,
      sec: u32,
      nsec: optional(anInteger(0, 999_999_999)),
      origLen: u32,
      interfaceId: u32,
      comment: optional(aString),
      outgoing: optional(aBoolean),
      packetId: optional(aPacketId),
    }),
  ),
  secrets: optional(listOf(options({ type: anInteger(0, 0xffffffff), bytes: someBytes }))),
  comment: optional(aString),
});

function checked(capture: CaptureToWrite, call: string): Required<CaptureToWrite> {
  aCapture(capture, call);
  const { interfaces = [{}], frames, secrets = [], comment = "" } = capture;
  for (const [i, { bytes, interfaceId = 0 }] of frames.entries()) {
    if (bytes.length > DEFAULT_SNAPLEN)
      throw badArgument(
        `${call}: frames[${i}]: bytes`,
        `expected at most ${DEFAULT_SNAPLEN} bytes, found ${bytes.length}`,
      );
    anInteger(0, interfaces.length - 1)(interfaceId, `${call}: frames[${i}]: interfaceId`);
  }
  return { interfaces, frames, secrets, comment };
}

/** Returns a pcap file with nanosecond timestamps. Throws UsageError for a bad field or for frames of several link types. */
export function writePcap(capture: CaptureToWrite): Uint8Array {
  const { interfaces, frames } = checked(capture, "writePcap");
  const linkTypes = new Set(
    frames.map(({ interfaceId = 0 }) => interfaces[interfaceId].linkType ?? LINKTYPE_ETHERNET),
  );
  if (linkTypes.size > 1)
    throw badArgument("writePcap: frames", "a pcap file holds one link type; use writePcapng");
  const writer = new PcapWriter(false, [...linkTypes][0] ?? interfaces[0]?.linkType);
  for (const { bytes, sec = 0, nsec = 0, origLen } of frames)
    writer.add(sec, nsec, bytes, 0, bytes.length, origLen);
  return writer.finish();
}

/** Returns a pcapng file with nanosecond timestamps. Throws UsageError for a bad field. */
export function writePcapng(capture: CaptureToWrite): Uint8Array {
  const { interfaces, frames, secrets, comment: fileComment } = checked(capture, "writePcapng");
  const writer = new PcapngWriter(fileComment);
  const encoder = new CommentEncoder();
  for (const { name = "", description = "", linkType } of interfaces)
    writer.addInterface(name, description, linkType);
  for (const { type, bytes } of secrets) writer.addSecrets(type, bytes);
  for (const { bytes, sec = 0, nsec = 0, interfaceId = 0, comment = "", ...fields } of frames)
    writer.addFrame(interfaceId, sec, nsec, ByteRange.of(bytes), {
      ...fields,
      comments: encoder.encode([comment]),
    });
  return writer.finish();
}
