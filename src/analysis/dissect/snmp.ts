/** Prints SNMP v1 and v2c (RFC 1157, RFC 3416) with numeric OIDs, following tcpdump 4.99 print-snmp.c. */
import { formatIp4 } from "../../engine/wire/address.ts";
import { type DissectContext, hexDigits, putTruncated } from "./context.ts";

const TAG_INTEGER = 0x02;
const TAG_STRING = 0x04;
const TAG_NULL = 0x05;
const TAG_OID = 0x06;
const TAG_SEQUENCE = 0x30;
const TAG_ADDRESS = 0x40;
const TAG_COUNTER64 = 0x46;
const TAG_FIRST_EXCEPTION = 0x80;
const TAG_FIRST_PDU = 0xa0;

const PDUS = "GetRequest GetNextRequest GetResponse SetRequest Trap GetBulk Inform V2Trap Report".split(" ");
const GET_REQUEST = 0;
const GET_NEXT = 1;
const GET_RESPONSE = 2;
const TRAP = 4;
const GET_BULK = 5;
const ERRORS = (
  "noError tooBig noSuchName badValue readOnly genErr noAccess wrongType wrongLength wrongEncoding wrongValue " +
  "noCreation inconsistentValue resourceUnavailable commitFailed undoFailed authorizationError notWritable inconsistentName"
).split(" ");
const EXCEPTIONS = ["noSuchObject", "noSuchInstance", "endOfMIBView"] as const;

/** A BER element: its tag, the position of its contents and the offset of the next element. */
interface Element {
  readonly tag: number;
  readonly off: number;
  readonly lenBytes: number;
  readonly next: number;
}

function elementAt(ctx: DissectContext, off: number): Element {
  const tag = ctx.u8(off);
  const first = ctx.u8(off + 1);
  let at = off + 2;
  let lenBytes = first;
  if (first >= 0x80) {
    lenBytes = 0;
    for (let i = 0; i < (first & 0x7f); i++) lenBytes = lenBytes * 256 + ctx.u8(at++);
  }
  return { tag, off: at, lenBytes, next: at + lenBytes };
}

function integerOf(ctx: DissectContext, { off, lenBytes }: Element, signed: boolean): bigint {
  ctx.need(off, lenBytes);
  let value = 0n;
  for (let i = 0; i < lenBytes; i++) value = (value << 8n) | BigInt(ctx.bytes[off + i]);
  return signed ? BigInt.asIntN(8 * lenBytes, value) : value;
}

function valueText(ctx: DissectContext, element: Element): string {
  const { tag, off, lenBytes } = element;
  ctx.need(off, lenBytes);
  const bytes = ctx.bytes.subarray(off, off + lenBytes);
  if (tag === TAG_INTEGER) return String(integerOf(ctx, element, true));
  if (tag === TAG_STRING) return stringText(bytes);
  if (tag === TAG_OID) return oidText(bytes);
  if (tag === TAG_NULL) return "";
  if (tag === TAG_ADDRESS && lenBytes === 4) return formatIp4(ctx.i32(off));
  if (tag > TAG_ADDRESS && tag <= TAG_COUNTER64) return String(integerOf(ctx, element, false));
  const exception = EXCEPTIONS[tag - TAG_FIRST_EXCEPTION];
  return exception === undefined ? "[be!?]" : `[${exception}]`;
}

/** Formats an octet string: quoted if it is printable, in hexadecimal otherwise. */
function stringText(bytes: Uint8Array): string {
  const readable = bytes.every((byte) => (byte >= 0x20 && byte < 0x7f) || (byte >= 9 && byte <= 13));
  if (readable) return `"${String.fromCharCode(...bytes)}"`;
  return Array.from(bytes, (byte) => hexDigits(byte, 2)).join("_");
}

function oidText(bytes: Uint8Array): string {
  const numbers: number[] = [];
  let value = 0;
  for (const byte of bytes) {
    value = value * 128 + (byte & 0x7f);
    if (byte >= 0x80) continue;
    if (numbers.length === 0) {
      const root = Math.min(2, Math.floor(value / 40));
      numbers.push(root, value - root * 40);
    } else numbers.push(value);
    value = 0;
  }
  return numbers.map((number) => `.${number}`).join("");
}

export function printSnmp(ctx: DissectContext, off: number, lenBytes: number): void {
  ctx.protocol = "snmp";
  ctx.put(" ");
  const message = elementAt(ctx, off);
  if (message.tag !== TAG_SEQUENCE) {
    ctx.put(`[!init SEQ]${valueText(ctx, message)}`);
    return;
  }
  const extra = off + lenBytes - message.next;
  if (extra > 0) ctx.put(`[${extra} extra after iSEQ]`);
  const version = elementAt(ctx, message.off);
  const number = integerOf(ctx, version, true);
  if (number > 1n) {
    ctx.put(number === 3n ? "[SNMPv3 not decoded]" : `SNMP [version = ${number}]`);
    return;
  }
  const community = elementAt(ctx, version.next);
  const name = valueText(ctx, community);
  if (name !== '"public"') ctx.put(`C=${name} `);
  printPdu(ctx, elementAt(ctx, community.next));
}

function printPdu(ctx: DissectContext, pdu: Element): void {
  const kind = pdu.tag - TAG_FIRST_PDU;
  const name = PDUS[kind];
  if (name === undefined) {
    ctx.put("[no PDU]");
    return;
  }
  ctx.put(`${name}(${pdu.lenBytes}) `);
  if (kind === TRAP) {
    ctx.put("[SNMPv1 trap not decoded]");
    return;
  }
  const status = elementAt(ctx, elementAt(ctx, pdu.off).next);
  const index = elementAt(ctx, status.next);
  const code = integerOf(ctx, status, true);
  const at = integerOf(ctx, index, true);
  if (kind === GET_BULK) ctx.put(` N=${code} M=${at}`);
  else if (code !== 0n) {
    const error = ERRORS[Number(code)] ?? `ErrorStatus(0x${code.toString(16)})`;
    ctx.put(kind === GET_RESPONSE ? ` ${error}@${at}` : `[errorStatus(${error})!=0]`);
  }
  printBindings(ctx, elementAt(ctx, index.next), kind);
}

/** Prints the variable bindings. Get requests show only the OIDs. */
function printBindings(ctx: DissectContext, list: Element, kind: number): void {
  const isGet = kind === GET_REQUEST || kind === GET_NEXT || kind === GET_BULK;
  for (let at = list.off; at < list.next;) {
    const binding = elementAt(ctx, at);
    if (binding.next <= at || binding.next > list.next) {
      putTruncated(ctx);
      return;
    }
    const object = elementAt(ctx, binding.off);
    ctx.put(` ${valueText(ctx, object)}`);
    if (!isGet) ctx.put(`=${valueText(ctx, elementAt(ctx, object.next))}`);
    at = binding.next;
  }
}
