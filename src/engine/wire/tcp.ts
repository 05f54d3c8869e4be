/** The TCP header (RFC 9293, include/uapi/linux/tcp.h). Options are in `tcp-options.ts`. */

/** The length of a header without options. */
export const TCP_HLEN = 20;
/** The offset of the checksum. */
export const TCP_CHECK = 16;

export const TCP_FIN = 0x01;
export const TCP_SYN = 0x02;
export const TCP_RST = 0x04;
export const TCP_PSH = 0x08;
export const TCP_ACK = 0x10;
export const TCP_URG = 0x20;
export const TCP_ECE = 0x40;
export const TCP_CWR = 0x80;

export function tcpSport(view: DataView, off: number): number {
  return view.getUint16(off);
}

export function tcpDport(view: DataView, off: number): number {
  return view.getUint16(off + 2);
}

/** Returns the sequence number as int32. */
export function tcpSeq(view: DataView, off: number): number {
  return view.getInt32(off + 4);
}

export function setTcpSeq(view: DataView, off: number, seq: number): void {
  view.setInt32(off + 4, seq);
}

/** Returns the acknowledgment number as int32. */
export function tcpAckSeq(view: DataView, off: number): number {
  return view.getInt32(off + 8);
}

/** Returns the header length in bytes. */
export function tcpDoff(view: DataView, off: number): number {
  return (view.getUint8(off + 12) >>> 4) << 2;
}

/** Returns the eight flags from TCP_FIN to TCP_CWR. */
export function tcpFlags(view: DataView, off: number): number {
  return view.getUint8(off + 13);
}

/** Returns the 16-bit word that holds the data offset, the reserved bits and the flags. */
export function tcpOffsetFlags(view: DataView, off: number): number {
  return view.getUint16(off + 12);
}

/** Returns the unscaled window. */
export function tcpWindow(view: DataView, off: number): number {
  return view.getUint16(off + 14);
}

/**
 * Writes the fixed header with a zero checksum. `headerLen` includes the options, and `flags` may include the
 * reserved bits.
 */
export function writeTcp(
  view: DataView,
  off: number,
  sport: number,
  dport: number,
  seq: number,
  ack: number,
  headerLen: number,
  flags: number,
  window: number,
): void {
  view.setInt32(off, (sport << 16) | (dport & 0xffff));
  view.setInt32(off + 4, seq);
  view.setInt32(off + 8, ack);
  view.setInt32(off + 12, (headerLen << 26) | (flags << 16) | (window & 0xffff));
  view.setInt32(off + 16, 0);
}

export function tcpCheck(view: DataView, off: number): number {
  return view.getUint16(off + 16);
}

export function setTcpCheck(view: DataView, off: number, check: number): void {
  view.setUint16(off + 16, check);
}

export function setTcpFlags(view: DataView, off: number, flags: number): void {
  view.setUint8(off + 13, flags);
}
