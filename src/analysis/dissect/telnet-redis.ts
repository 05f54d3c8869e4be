/**
 * Prints Telnet commands (RFC 854) and the Redis protocol (RESP), following tcpdump 4.99 print-telnet.c and
 * print-resp.c.
 */
import { charText, type DissectContext, putTruncated } from "./context.ts";

const IAC = 255;
const SB = 250;
const SE = 240;
const FIRST_COMMAND = 236;
const COMMANDS = "EOF SUSP ABORT EOR SE NOP DMARK BRK IP AO AYT EC EL GA SB WILL WONT DO DONT IAC".split(" ");
const OPTIONS = (
  "BINARY,ECHO,RCP,SUPPRESS GO AHEAD,NAME,STATUS,TIMING MARK,RCTE,NAOL,NAOP,NAOCRD,NAOHTS,NAOHTD,NAOFFD,NAOVTS," +
  "NAOVTD,NAOLFD,EXTEND ASCII,LOGOUT,BYTE MACRO,DATA ENTRY TERMINAL,SUPDUP,SUPDUP OUTPUT,SEND LOCATION," +
  "TERMINAL TYPE,END OF RECORD,TACACS UID,OUTPUT MARKING,TTYLOC,3270 REGIME,X.3 PAD,NAWS,TSPEED,LFLOW,LINEMODE," +
  "XDISPLOC,OLD-ENVIRON,AUTHENTICATION,ENCRYPT,NEW-ENVIRON"
).split(",");
const SUBOPTION_WORDS = ["IS", "SEND", "INFO"] as const;

const hex = (value: number): string => (value === 0 ? "0" : `0x${value.toString(16)}`);

export function printTelnet(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "telnet";
  const end = off + lenBytes;
  const commands: string[] = [];
  for (let at = off; at < end && ctx.u8(at) === IAC;) {
    const command = telnetCommand(ctx, at, end);
    if (command === null) break;
    commands.push(command.text);
    at = command.next;
  }
  if (commands.length > 0) ctx.put(` [telnet ${commands.join(", ")}]`);
}

/** Parses the command at `off`. Returns null if it is invalid or incomplete. */
function telnetCommand(ctx: DissectContext, off: number, end: number): { text: string; next: number } | null {
  if (off + 2 > end) return null;
  const code = ctx.u8(off + 1);
  if (code === IAC) return { text: "IAC IAC", next: off + 2 };
  const name = COMMANDS[code - FIRST_COMMAND];
  if (name === undefined) return null;
  if (code < SB) return { text: name, next: off + 2 };
  if (off + 3 > end) return null;
  const option = ctx.u8(off + 2);
  const text = `${name} ${OPTIONS[option] ?? hex(option)}`;
  if (code !== SB) return { text, next: off + 3 };
  let close = off + 3;
  while (close + 1 < end && !(ctx.u8(close) === IAC && ctx.u8(close + 1) === SE)) close++;
  if (ctx.u8(close) !== IAC) return null;
  const [first, ...rest] = ctx.bytes.subarray(off + 3, close);
  const values = first === undefined ? [] : [SUBOPTION_WORDS[first] ?? String(first), ...rest.map(hex)];
  return { text: [text, ...values, "SE"].join(" "), next: close + 2 };
}

const CRLF = "\r\n";
const MAX_RESP_NESTING = 32;

/** Parses and prints RESP values. */
class RespReader {
  private at = 0;
  private readonly text: string;
  private readonly put: (part: string) => void;

  constructor(text: string, put: (part: string) => void) {
    this.text = text;
    this.put = put;
  }

  get done(): boolean {
    return this.at >= this.text.length;
  }

  /** Prints the next value. Returns false if it is truncated. */
  value(depth = 0): boolean {
    const kind = this.text[this.at];
    if (kind === "+" || kind === "-" || kind === ":") return this.line(1, CRLF);
    if (kind !== "$" && kind !== "*") return this.line(0, "\r");
    const end = this.text.indexOf(CRLF, this.at);
    if (end < 0 || depth > MAX_RESP_NESTING) return false;
    const length = Number(this.text.slice(this.at + 1, end));
    this.at = end + 2;
    if (length <= 0 || !Number.isInteger(length)) {
      this.put(length === 0 ? " empty" : length === -1 ? " null" : " invalid");
      if (length === 0 && kind === "$") this.at += 2;
      return true;
    }
    if (kind === "$") return this.bulk(length);
    for (let i = 0; i < length; i++) if (this.done || !this.value(depth + 1)) return false;
    return true;
  }

  private bulk(length: number): boolean {
    if (this.at + length > this.text.length) return false;
    this.put(` "${this.text.slice(this.at, this.at + length)}"`);
    this.at += length + 2;
    return this.at <= this.text.length;
  }

  private line(skip: number, close: string): boolean {
    const end = this.text.indexOf(close, this.at);
    if (end < 0) return false;
    this.put(` "${this.text.slice(this.at + skip, end)}"`);
    this.at = end + 2;
    return true;
  }
}

export function printResp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "resp";
  ctx.put(": RESP");
  const shown = Math.min(lenBytes, ctx.snapEnd - off);
  const reader = new RespReader(latin1(ctx.bytes.subarray(off, off + shown)), (part) =>
    ctx.put(escaped(part)),
  );
  while (!reader.done)
    if (!reader.value()) {
      putTruncated(ctx);
      return;
    }
  if (shown < lenBytes) putTruncated(ctx);
}

/** Escapes non-printable characters. */
function escaped(text: string): string {
  return Array.from(text, (char) => charText(char.charCodeAt(0))).join("");
}

function latin1(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text;
}
