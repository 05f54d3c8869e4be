/**
 * Prints line-based protocols: the first line, or all lines with -v. Follows tcpdump 4.99 txtproto_print
 * (util-print.c), print-http.c, print-smtp.c, print-ftp.c, print-rtsp.c, print-sip.c and print-whois.c. Also
 * prints the SSH banner (print-ssh.c) and labels BGP (print-bgp.c).
 */
import { utf8Decode } from "../../util/utf8.ts";
import { type DissectContext, type Printer, putTruncated } from "./context.ts";

const HTTP_METHODS: ReadonlySet<string> = new Set(
  (
    "GET PUT COPY HEAD LOCK MOVE POLL POST BCOPY BMOVE MKCOL TRACE LABEL MERGE DELETE SEARCH UNLOCK REPORT UPDATE " +
    "NOTIFY BDELETE CONNECT OPTIONS CHECKIN PROPFIND CHECKOUT CCM_POST SUBSCRIBE PROPPATCH BPROPFIND BPROPPATCH " +
    "UNCHECKOUT MKACTIVITY MKWORKSPACE UNSUBSCRIBE RPC_CONNECT VERSION-CONTROL BASELINE-CONTROL"
  ).split(" "),
);

const MAX_TOKEN = 63;
const LF = 10;
const CR = 13;

const isBlank = (c: number): boolean => c === 0x20 || c === 9;
const isPrintable = (c: number): boolean => c >= 0x20 && c <= 0x7e;

interface Token {
  readonly word: string;
  /** Offset of the next token or of the end of the line. */
  readonly next: number;
}

/** Returns the token at `off`, or null if there is none or it is truncated (fetch_token). */
function token(ctx: DissectContext, off: number, end: number): Token | null {
  let at = off;
  for (; at < end; at++) {
    if (!ctx.has(at, 1)) return null;
    const c = ctx.bytes[at];
    if (isBlank(c) || c === CR || c === LF) break;
    if (!isPrintable(c) || at - off === MAX_TOKEN) return null;
  }
  if (at === off) return null;
  const word = utf8Decode(ctx.bytes.subarray(off, at));
  while (at < end && ctx.has(at, 1) && isBlank(ctx.bytes[at])) at++;
  return { word, next: at };
}

/** Reports whether the payload starts with one of `methods`, or has a status code as its second token. */
function isFirstLine(ctx: DissectContext, off: number, end: number, methods: ReadonlySet<string>): boolean {
  const first = token(ctx, off, end);
  if (first === null) return false;
  if (methods.has(first.word.toUpperCase())) return true;
  return /^[0-9]{3}$/.test(token(ctx, first.next, end)?.word ?? "");
}

/** Returns the offset of the line ending or the unprintable byte that follows `off`, or `end`. */
function textEnd(ctx: DissectContext, off: number, end: number, mayHaveTabs: boolean): number {
  let at = off;
  while (at < end && (isPrintable(ctx.u8(at)) || (mayHaveTabs && ctx.u8(at) === 9))) at++;
  return at;
}

/** Returns the length of the line ending at `at`, or 0 if there is none. */
function endingBytes(ctx: DissectContext, at: number, end: number): number {
  if (ctx.u8(at) === LF) return 1;
  return ctx.u8(at) === CR && at + 1 < end && ctx.u8(at + 1) === LF ? 2 : 0;
}

/** Prints `prefix` and the line at `off`. Returns the offset of the next line, or 0 to stop. */
function printLine(ctx: DissectContext, prefix: string, off: number, end: number): number {
  const at = textEnd(ctx, off, end, true);
  const ending = at < end ? endingBytes(ctx, at, end) : 0;
  if (at < end && ending === 0) return 0;
  ctx.put(prefix + utf8Decode(ctx.bytes.subarray(off, at)));
  if (ending === 0) putTruncated(ctx);
  return ending === 0 ? 0 : at + ending;
}

/** Prints a line-based payload. If `methods` is null, any text is accepted as a first line. */
function printLines(
  ctx: DissectContext,
  protocol: string,
  methods: ReadonlySet<string> | null,
  off: number,
  lenBytes: number,
): void {
  ctx.protocol = protocol;
  const end = off + lenBytes;
  ctx.put(protocol.toUpperCase());
  if (methods !== null && !isFirstLine(ctx, off, end, methods)) return;
  if (ctx.options.verbose === 0) {
    printLine(ctx, ": ", off, end);
    return;
  }
  ctx.put(`, length: ${lenBytes}`);
  for (let at = off; at < end;) {
    at = printLine(ctx, "\n\t", at, end);
    if (at === 0) return;
  }
}

/** Returns a printer for a line-based protocol over TCP, which tcpdump introduces with a colon. */
function linesOverTcp(protocol: string, methods: ReadonlySet<string> | null): Printer {
  return (ctx, off, lenBytes) => {
    ctx.put(": ");
    printLines(ctx, protocol, methods, off, lenBytes);
  };
}

const RTSP_METHODS: ReadonlySet<string> = new Set(
  "DESCRIBE ANNOUNCE GET_PARAMETER OPTIONS PAUSE PLAY RECORD REDIRECT SETUP SET_PARAMETER TEARDOWN".split(
    " ",
  ),
);
const SIP_METHODS: ReadonlySet<string> = new Set(
  "ACK BYE CANCEL DO INFO INVITE MESSAGE NOTIFY OPTIONS PRACK QAUTH REFER REGISTER SPRACK SUBSCRIBE UPDATE PUBLISH".split(
    " ",
  ),
);

export const printHttp = linesOverTcp("http", HTTP_METHODS);
export const printSmtp = linesOverTcp("smtp", null);
export const printFtp = linesOverTcp("ftp", null);
export const printWhois = linesOverTcp("whois", null);
export const printRtsp = linesOverTcp("rtsp", RTSP_METHODS);

export function printSip(ctx: DissectContext, off: number, lenBytes: number): void {
  printLines(ctx, "sip", SIP_METHODS, off, lenBytes);
}

export function printBgp(ctx: DissectContext): void {
  ctx.protocol = "bgp";
  ctx.put(": BGP");
}

/** Prints the SSH identification string. Later packets are binary and are not printed. */
export function printSsh(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "ssh";
  for (let i = 0; i < 4; i++) if (ctx.u8(off + i) !== "SSH-".charCodeAt(i)) return;
  const end = off + lenBytes;
  const at = textEnd(ctx, off + 4, end, false);
  if (at < end && endingBytes(ctx, at, end) > 0) ctx.put(`: SSH: ${utf8Decode(ctx.bytes.subarray(off, at))}`);
}
