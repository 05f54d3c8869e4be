/** Prints spanning tree BPDUs (IEEE 802.1D, 802.1w, 802.1s), following tcpdump 4.99 print-stp.c. */
import { bitNames, type DissectContext, hex4, hexDigits, putInvalid } from "./context.ts";

const PROTOCOLS: ReadonlyMap<number, string> = new Map([
  [0, "802.1d"],
  [2, "802.1w"],
  [3, "802.1s"],
  [4, "802.1aq"],
]);
const TYPE_CONFIG = 0;
const TYPE_RAPID = 2;
const TYPE_TOPOLOGY_CHANGE = 0x80;
const TYPES: ReadonlyMap<number, string> = new Map([
  [TYPE_CONFIG, "Config"],
  [TYPE_RAPID, "Rapid STP"],
  [TYPE_TOPOLOGY_CHANGE, "Topology Change"],
]);
const FLAGS = [
  [0x01, "Topology change"],
  [0x02, "Proposal"],
  [0x10, "Learn"],
  [0x20, "Forward"],
  [0x40, "Agreement"],
  [0x80, "Topology change ACK"],
] as const;
const CONFIG_BYTES = 35;
const MULTIPLE_BYTES = 102;

export function printStp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "stp";
  if (lenBytes < 4) {
    putInvalid(ctx);
    return;
  }
  if (ctx.u16(off) !== 0) {
    ctx.put(`unknown STP version, length ${lenBytes}`);
    return;
  }
  const version = ctx.u8(off + 2);
  const known = PROTOCOLS.get(version);
  ctx.put(`STP ${known ?? `Unknown STP protocol (0x${hexDigits(version, 2)})`}`);
  if (known === undefined) return;
  const type = ctx.u8(off + 3);
  ctx.put(`, ${TYPES.get(type) ?? `Unknown BPDU Type (0x${hexDigits(type, 2)})`}`);
  if (type === TYPE_CONFIG || (type === TYPE_RAPID && version === 2)) {
    printConfig(ctx, off, lenBytes, type === TYPE_CONFIG ? CONFIG_BYTES : CONFIG_BYTES + 1);
  } else if (type === TYPE_RAPID && version >= 3) {
    if (lenBytes < MULTIPLE_BYTES || ctx.u8(off + CONFIG_BYTES) !== 0) putInvalid(ctx);
    else ctx.put(`, CIST Flags [${bitNames(ctx.u8(off + 4), FLAGS, "none", ", ")}], length ${lenBytes}`);
  }
}

function printConfig(ctx: DissectContext, off: number, lenBytes: number, minLength: number): void {
  if (lenBytes < minLength) {
    putInvalid(ctx);
    return;
  }
  ctx.put(`, Flags [${bitNames(ctx.u8(off + 4), FLAGS, "none", ", ")}]`);
  ctx.need(off + 17, 10);
  const bridge = Array.from(ctx.bytes.subarray(off + 19, off + 25), (byte) => hexDigits(byte, 2)).join(":");
  const priority = ctx.bytes.subarray(off + 17, off + 19).toHex();
  ctx.put(`, bridge-id ${priority}.${bridge}.${hex4(ctx.u16(off + 25))}, length ${lenBytes}`);
}
