/** Prints DCCP (RFC 4340) without -v details, following tcpdump 4.99 print-dccp.c. */
import { IPPROTO_DCCP } from "../../engine/wire/ipv4.ts";
import type { DissectContext } from "./context.ts";
import { type IpPayload, portsText } from "./ip-ends.ts";

const TYPES = "Request Response Data Ack DataAck CloseReq Close Reset Sync SyncAck".split(" ");
const TYPE_REQUEST = 0;
const TYPE_RESPONSE = 1;
const TYPE_DATA = 2;
const TYPE_RESET = 7;
const RESET_CODES = (
  "unspecified closed aborted no_connection packet_error option_error mandatory_error connection_refused " +
  "bad_service_code too_busy bad_init_cookie aggression_penalty"
).split(" ");
/** Header length with 24-bit sequence numbers. 48-bit numbers add four bytes. */
const SHORT_HLEN = 12;
const LONG_HLEN = 16;

export function printDccp(ctx: DissectContext, off: number, lenBytes: number, { ipOff }: IpPayload): void {
  ctx.protocol = "dccp";
  ctx.need(off, SHORT_HLEN);
  const long = (ctx.u8(off + 8) & 1) === 1;
  const type = (ctx.u8(off + 8) >> 1) & 15;
  const headerLen = long ? LONG_HLEN : SHORT_HLEN;
  if (lenBytes < headerLen) {
    ctx.put(`truncated-dccp - ${headerLen - lenBytes} bytes missing!`);
    return;
  }
  ctx.put(`${portsText(ctx, ipOff, IPPROTO_DCCP, ctx.u16(off), ctx.u16(off + 2))}DCCP`);
  if (ctx.options.quiet) {
    ctx.put(` ${lenBytes - ctx.u8(off + 4) * 4}`);
    return;
  }
  const at = off + headerLen;
  const name = TYPES[type];
  ctx.put(name === undefined ? ` unknown-type-${type} ` : ` DCCP-${name} `);
  if (type === TYPE_REQUEST) ctx.put(`(service=${ctx.u32(at)}) `);
  else if (type === TYPE_RESPONSE) ctx.put(`(service=${ctx.u32(at + 8)}) `);
  else if (type === TYPE_RESET) ctx.put(`(code=${RESET_CODES[ctx.u8(at + 8)] ?? "unspecified"}) `);
  if (type === TYPE_REQUEST || type === TYPE_DATA) return;
  const acked = long ? ctx.u16(at + 2) * 0x1_0000_0000 + ctx.u32(at + 4) : ctx.u24(at + 1);
  ctx.put(`(ack=${acked}) `);
}
