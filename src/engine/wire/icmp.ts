/**
 * The 8-byte ICMP header (RFC 792, include/uapi/linux/icmp.h). The meaning of the last four bytes depends on
 * the type.
 */

export const ICMP_HLEN = 8;

export const ICMP_ECHOREPLY = 0;
export const ICMP_DEST_UNREACH = 3;
export const ICMP_SOURCE_QUENCH = 4;
export const ICMP_REDIRECT = 5;
export const ICMP_ECHO = 8;
export const ICMP_TIME_EXCEEDED = 11;
export const ICMP_PARAMETERPROB = 12;
export const ICMP_TIMESTAMP = 13;
export const ICMP_TIMESTAMPREPLY = 14;
export const ICMP_INFO_REQUEST = 15;
export const ICMP_INFO_REPLY = 16;
export const ICMP_ADDRESS = 17;
export const ICMP_ADDRESSREPLY = 18;
export const NR_ICMP_TYPES = 18;

/** Codes of ICMP_DEST_UNREACH. */
export const ICMP_NET_UNREACH = 0;
export const ICMP_HOST_UNREACH = 1;
export const ICMP_PROT_UNREACH = 2;
export const ICMP_PORT_UNREACH = 3;
export const ICMP_FRAG_NEEDED = 4;
export const ICMP_SR_FAILED = 5;
export const ICMP_NET_ANO = 9;
export const ICMP_HOST_ANO = 10;
export const ICMP_PKT_FILTERED = 13;
export const ICMP_PREC_VIOLATION = 14;
export const ICMP_PREC_CUTOFF = 15;

/** Codes of ICMP_REDIRECT. */
export const ICMP_REDIR_HOST = 1;

/** Codes of ICMP_TIME_EXCEEDED. */
export const ICMP_EXC_TTL = 0;
export const ICMP_EXC_FRAGTIME = 1;

export function icmpType(view: DataView, off: number): number {
  return view.getUint8(off);
}

export function icmpCode(view: DataView, off: number): number {
  return view.getUint8(off + 1);
}

export function icmpCheck(view: DataView, off: number): number {
  return view.getUint16(off + 2);
}

export function setIcmpCheck(view: DataView, off: number, check: number): void {
  view.setUint16(off + 2, check);
}

/** Returns the identifier of an echo or timestamp message. */
export function icmpId(view: DataView, off: number): number {
  return view.getUint16(off + 4);
}

export function setIcmpId(view: DataView, off: number, id: number): void {
  view.setUint16(off + 4, id);
}

/** Returns the last four bytes as int32: the gateway of a redirect, or the unused field of other errors. */
export function icmpRest(view: DataView, off: number): number {
  return view.getInt32(off + 4);
}

/** Returns the next-hop MTU of an ICMP_FRAG_NEEDED message. */
export function icmpMtu(view: DataView, off: number): number {
  return view.getUint16(off + 6);
}

/** Writes a header with a zero checksum. `rest` is the value of the last four bytes. */
export function writeIcmp(view: DataView, off: number, type: number, code: number, rest: number): void {
  view.setUint8(off, type);
  view.setUint8(off + 1, code);
  view.setUint16(off + 2, 0);
  view.setInt32(off + 4, rest);
}

/** Reports whether a type is an error that quotes the offending packet (icmp_is_err). */
export function icmpIsError(type: number): boolean {
  return (
    type === ICMP_DEST_UNREACH ||
    type === ICMP_SOURCE_QUENCH ||
    type === ICMP_REDIRECT ||
    type === ICMP_TIME_EXCEEDED ||
    type === ICMP_PARAMETERPROB
  );
}
