/** Prints SCTP (RFC 9260), following tcpdump 4.99 print-sctp.c. */
import { bitNames, type DissectContext } from "./context.ts";
import { type IpPayload, ipEnds } from "./ip-ends.ts";

const SCTP_HLEN = 12;
const CHUNKS: ReadonlyMap<number, string> = new Map([
  [0x00, "DATA"],
  [0x01, "INIT"],
  [0x02, "INIT ACK"],
  [0x03, "SACK"],
  [0x04, "HB REQ"],
  [0x05, "HB ACK"],
  [0x06, "ABORT"],
  [0x07, "SHUTDOWN"],
  [0x08, "SHUTDOWN ACK"],
  [0x09, "OP ERR"],
  [0x0a, "COOKIE ECHO"],
  [0x0b, "COOKIE ACK"],
  [0x0c, "ECN ECHO"],
  [0x0d, "ECN CWR"],
  [0x0e, "SHUTDOWN COMPLETE"],
  [0xc0, "FOR CUM TSN"],
  [0xc1, "REL CTRL"],
  [0xc2, "REL CTRL ACK"],
]);
const CHUNK_DATA = 0;
const CHUNK_INIT = 1;
const CHUNK_INIT_ACK = 2;
const CHUNK_SACK = 3;

const DATA_FLAGS = [
  [4, "(U)"],
  [2, "(B)"],
  [1, "(E)"],
] as const;

/** Names of IANA's SCTP payload protocol identifiers, by number. */
const PAYLOADS = (
  "0x0,ISDN Q.921,M2UA,M3UA,SUA,M2PA,V5.2,H.248,BICC,TALI,DUA,ASAP,ENRP,H.323,Q.IPC,SIMCO,DDPSC,DDPSSC,S1AP,RUA," +
  "HNBAP,ForCES HP,ForCES MP,ForCES LP,SBc-AP,NBAP,0x1a,X2AP"
).split(",");

/** Prints the SCTP packet at `off`. */
export function printSctp(ctx: DissectContext, off: number, lenBytes: number, { ipOff }: IpPayload): void {
  ctx.protocol = "sctp";
  if (lenBytes < SCTP_HLEN) {
    ctx.put(`truncated-sctp - ${SCTP_HLEN - lenBytes} bytes missing!`);
    return;
  }
  ctx.need(off, SCTP_HLEN);
  const { from, to } = ipEnds(ctx, ipOff);
  ctx.put(`${from}.${ctx.u16(off)} > ${to}.${ctx.u16(off + 2)}: sctp`);
  const end = off + lenBytes;
  let number = 1;
  for (let at = off + SCTP_HLEN; at < end; number++) {
    const lead = `${number === 1 ? " (" : ", ("}${number}) `;
    if (end - at < 4) {
      ctx.put(`${lead}[chunk descriptor cut off at end of packet]`);
      return;
    }
    const length = ctx.u16(at + 2);
    if (length < 4) {
      ctx.put(`${lead}[Bad chunk length ${length}, < size of chunk descriptor]`);
      return;
    }
    ctx.need(at, length);
    const type = ctx.u8(at);
    ctx.put(`${lead}[${CHUNKS.get(type) ?? `Unknown chunk type: 0x${type.toString(16)}`}] `);
    printChunk(ctx, type, at, length);
    at += length + (-length & 3);
  }
}

function printChunk(ctx: DissectContext, type: number, at: number, length: number): void {
  if (type === CHUNK_DATA) {
    const flags = bitNames(ctx.u8(at + 1), DATA_FLAGS, "", "");
    if (flags !== "") ctx.put(`${flags} `);
    if (length <= 16) {
      ctx.put(`bogus chunk length ${length}]`);
      return;
    }
    const payload = ctx.u32(at + 12);
    ctx.put(`[TSN: ${ctx.u32(at + 4)}] [SID: ${ctx.u16(at + 8)}] [SSEQ ${ctx.u16(at + 10)}] `);
    ctx.put(`[PPID ${PAYLOADS[payload] ?? `0x${payload.toString(16)}`}] `);
  } else if (type === CHUNK_INIT || type === CHUNK_INIT_ACK) {
    ctx.put(`[init tag: ${ctx.u32(at + 4)}] [rwnd: ${ctx.u32(at + 8)}] [OS: ${ctx.u16(at + 12)}] `);
    ctx.put(`[MIS: ${ctx.u16(at + 14)}] [init TSN: ${ctx.u32(at + 16)}] `);
  } else if (type === CHUNK_SACK) printSack(ctx, at);
}

function printSack(ctx: DissectContext, at: number): void {
  const acked = ctx.u32(at + 4);
  const gaps = ctx.u16(at + 12);
  const duplicates = ctx.u16(at + 14);
  ctx.put(`[cum ack ${acked}] [a_rwnd ${ctx.u32(at + 8)}] [#gap acks ${gaps}] [#dup tsns ${duplicates}] `);
  for (let i = 0; i < gaps; i++) {
    const from = (acked + ctx.u16(at + 16 + 4 * i)) >>> 0;
    const to = (acked + ctx.u16(at + 18 + 4 * i)) >>> 0;
    ctx.put(`\n\t\t[gap ack block #${i + 1}: start = ${from}, end = ${to}] `);
  }
  for (let i = 0; i < duplicates; i++)
    ctx.put(`\n\t\t[dup TSN #${i + 1}: ${ctx.u32(at + 16 + 4 * gaps + 4 * i)}] `);
}
