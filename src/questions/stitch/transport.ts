/** Reads the fields of TCP, UDP and ICMP that NAT keeps. */
import type { Header } from "../../engine/packet/headers.ts";
import { icmpCode, icmpIsError, icmpType } from "../../engine/wire/icmp.ts";
import { icmpv6IsError } from "../../engine/wire/icmpv6.ts";
import { ipId, ipProtocol, ipTotLen } from "../../engine/wire/inet.ts";
import { IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { TCP_HLEN, tcpAckSeq, tcpDoff, tcpFlags, tcpSeq, tcpWindow } from "../../engine/wire/tcp.ts";
import { UDP_HLEN } from "../../engine/wire/udp.ts";
import {
  CONTENT_WORDS,
  DATAGRAM,
  type Frames,
  IGNORED,
  PING,
  PONG,
  REDIRECT,
  REJECTION,
  SEGMENT,
  TOO_BIG,
} from "./frames.ts";
import { readMessage } from "./messages.ts";

const ICMP_KINDS: Readonly<Record<number, number>> = { 0: PONG, 5: REDIRECT, 8: PING };
const ICMPV6_KINDS: Readonly<Record<number, number>> = { 2: TOO_BIG, 128: PING, 129: PONG };
const [DEST_UNREACH, FRAG_NEEDED] = [3, 4];
const [TCPOPT_EOL, TCPOPT_NOP, TCPOPT_TIMESTAMP] = [0, 1, 8];
const TCPOLEN_TIMESTAMP = 10;
const UDP_LENGTH = 4;
const ECHO_SEQUENCE = 6;
const WIREGUARD_DATA = 0x04000000;
const WIREGUARD_MIN_BYTES = 32;

/** Returns the kind of frame that ends with this header. */
export function kindOf(view: DataView, { name, off }: Header<string>): number {
  if (name === "tcp") return SEGMENT;
  if (name === "udp") return DATAGRAM;
  if (name !== "icmp" && name !== "icmp6") return IGNORED;
  const type = icmpType(view, off);
  if (name === "icmp6") return ICMPV6_KINDS[type] ?? (icmpv6IsError(type) ? REJECTION : IGNORED);
  if (type === DEST_UNREACH && icmpCode(view, off) === FRAG_NEEDED) return TOO_BIG;
  return ICMP_KINDS[type] ?? (icmpIsError(type) ? REJECTION : IGNORED);
}

/** Sets the `flags`, `detail` and `content` of a frame. Without a snap length, its packet would end at `packetEnd`. */
export function readContent(
  frames: Frames,
  frame: number,
  view: DataView,
  header: Header<string>,
  packetEnd: number,
): void {
  const { name, off, length, end } = header;
  const at = frame * CONTENT_WORDS;
  if (name === "tcp") {
    frames.flags[frame] = tcpFlags(view, off);
    frames.detail[frame] = Math.max(0, packetEnd - off - tcpDoff(view, off));
    frames.content[at] = tcpSeq(view, off);
    frames.content[at + 1] = tcpAckSeq(view, off);
    if (off + TCP_HLEN <= end && tcpWindow(view, off) === 0) frames.zeroWindows.add(frame);
    readMessage(frames, frame, view, off + tcpDoff(view, off), Math.min(end, packetEnd));
    const option = timestampOption(view, off, Math.min(end, off + tcpDoff(view, off)));
    if (option >= 0) {
      frames.content[at + 2] = view.getInt32(option + 2);
      frames.content[at + 3] = view.getInt32(option + 6);
    } else if (length === 0 && end < packetEnd) frames.hasCutTimestamps = true;
    return;
  }
  frames.detail[frame] =
    name === "udp" ? view.getUint16(off + UDP_LENGTH) - UDP_HLEN : view.getUint16(off + ECHO_SEQUENCE);
  const payload = off + length;
  const lenBytes = Math.min(end - payload, 4 * CONTENT_WORDS);
  if (end < packetEnd) frames.commonBytes = Math.min(frames.commonBytes, lenBytes);
  for (let i = 0; i < lenBytes; i++)
    frames.content[at + (i >> 2)] |= view.getUint8(payload + i) << (24 - 8 * (i & 3));
}

/** Returns the offset of the timestamp option, or -1. */
function timestampOption(view: DataView, tcp: number, end: number): number {
  for (let off = tcp + TCP_HLEN; off + TCPOLEN_TIMESTAMP <= end;) {
    const option = view.getUint8(off);
    if (option === TCPOPT_TIMESTAMP) return off;
    if (option === TCPOPT_EOL) break;
    off += option === TCPOPT_NOP ? 1 : Math.max(2, view.getUint8(off + 1));
  }
  return -1;
}

/** Sets the `detail` and `content` of an ICMP error from its header and the IP header that it quotes. */
export function readQuote(
  frames: Frames,
  frame: number,
  view: DataView,
  icmp: Header<string>,
  ip: Header<string>,
): void {
  const at = frame * CONTENT_WORDS;
  frames.detail[frame] = view.getUint16(icmp.off);
  if (ipProtocol(view, ip.off) === IPPROTO_TCP) frames.content[at] = tcpSeq(view, ip.off + ip.length);
  frames.content[at + 1] = ipId(view, ip.off);
  frames.content[at + 2] = ipTotLen(view, ip.off);
}

/** Recognizes a data message by its type, its padding, and the zero upper half of its counter. */
export function isWireGuard({ content, detail }: Frames, frame: number): boolean {
  const at = frame * CONTENT_WORDS;
  const isPadded = detail[frame] >= WIREGUARD_MIN_BYTES && detail[frame] % 16 === 0;
  return isPadded && content[at] === WIREGUARD_DATA && content[at + 1] !== 0 && content[at + 3] === 0;
}
