/** Searches the options of a TCP header. */
const TCPOPT_NOP = 1;

/** Returns the buffer offset of a TCP option, or -1. */
export function findTcpOption(view: DataView, off: number, headerLen: number, option: number): number {
  const end = off + headerLen;
  for (let i = off + 20; i < end;) {
    const kind = view.getUint8(i);
    if (kind === option) return i;
    if (kind <= TCPOPT_NOP || i + 1 >= end) i++;
    else i += view.getUint8(i + 1) || 1;
  }
  return -1;
}
