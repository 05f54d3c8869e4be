/**
 * Prints frames as tcpdump 4.99.3 does with `-nn` (print.c, tcpdump.c): one line per frame, or more with -v
 * or VXLAN.
 */

import { CaptureError } from "../../engine/pcap/capture-error.ts";
import { type CapturedFrame, DEFAULT_SNAPLEN } from "../../engine/pcap/frame.ts";
import { LINKTYPE_ETHERNET, linkTypeText } from "../../engine/pcap/link-type.ts";
import { DissectContext, type DissectOptions, putTruncated, TruncatedFrame } from "./context.ts";
import { printEther } from "./ether.ts";
import { printEthertype } from "./ethertype.ts";
import { printIp4 } from "./ip.ts";
import { printIp6 } from "./ip6.ts";
import { LINK_PRINTERS } from "./link.ts";
import { TimeStamps } from "./time-stamp.ts";

export type { DissectOptions } from "./context.ts";

/** The options of `tcpdump -nn`. */
export const PLAIN: DissectOptions = {
  link: false,
  verbose: 0,
  quiet: false,
  absoluteSeq: false,
  stamp: 0,
};

/** Prints frames in sequence. It tracks TCP connections and timestamps, so use one instance per capture. */
export class Dissector {
  private readonly ctx: DissectContext;
  private readonly stamps: TimeStamps;

  constructor(options: DissectOptions) {
    this.stamps = new TimeStamps(options.stamp);
    this.ctx = new DissectContext(options, {
      ether: printEther,
      ip4: printIp4,
      ip6: printIp6,
      ethertype: printEthertype,
    });
  }

  /** Returns the lines of a frame, without a trailing newline. */
  text(frame: CapturedFrame, linkType = LINKTYPE_ETHERNET): string {
    return this.stampOf(frame) + this.frameText(frame.bytes, frame.origLen, linkType);
  }

  /** Returns the timestamp prefix of the next frame. */
  stampOf(frame: CapturedFrame): string {
    return this.stamps.text(frame);
  }

  /** Returns the lines of a frame without the timestamp. */
  frameText(bytes: Uint8Array, origLen: number, linkType = LINKTYPE_ETHERNET): string {
    const ctx = this.ctx;
    ctx.load(bytes);
    try {
      LINK_PRINTERS.get(linkType)!(ctx, 0, origLen);
    } catch (error) {
      if (!(error instanceof TruncatedFrame)) throw error;
      putTruncated(ctx);
    }
    return ctx.text;
  }
}

/** Returns the "reading from file" line that tcpdump prints to stderr. */
export function readingFromText(name: string, snapLen: number, linkType = LINKTYPE_ETHERNET): string {
  const shown = snapLen === 0 ? DEFAULT_SNAPLEN : snapLen;
  return `reading from file ${name}, link-type ${linkTypeText(linkType)}, snapshot length ${shown}`;
}

/** Throws CaptureError unless frames of `linkType` can be printed. */
export function checkLinkType(linkType: number, file: string): void {
  if (LINK_PRINTERS.has(linkType)) return;
  const what = `unsupported link type ${linkTypeText(linkType)}; try tcpdump or tshark`;
  throw new CaptureError(file, 0, what);
}
