/** The subset of DER encoding and decoding that certificates need (X.690). */
import type { Part } from "../../util/bytes.ts";

export const SEQUENCE = 0x30;
export const SET = 0x31;
export const INTEGER = 2;
const BIT_STRING = 3;
export const OCTET_STRING = 4;
const OBJECT_ID = 6;
export const UTF8_STRING = 12;
export const PRINTABLE_STRING = 19;
export const UTC_TIME = 23;
export const BOOLEAN = 1;
/** Returns the constructed context-specific tag `[n]`. */
export const context = (n: number): number => 0xa0 + n;
/** Returns the primitive context-specific tag `[n]`. */
export const implicit = (n: number): number => 0x80 + n;

/** Encodes a value as tag, length and contents. */
export const der = (tag: number, ...parts: readonly Part[]): Part => [tag, "lengthDer", parts];

/** Encodes a dotted OID, such as `1.2.840.10045.2.1`. */
export function objectId(text: string): Part {
  const [first, second, ...rest] = text.split(".").map(Number);
  const bytes = [first * 40 + second];
  for (const part of rest) {
    const digits = [part & 127];
    for (let left = part >> 7; left > 0; left >>= 7) digits.unshift((left & 127) | 128);
    bytes.push(...digits);
  }
  return der(OBJECT_ID, bytes);
}

/** Decodes the contents of an OID to dotted form. */
export function objectIdText(body: Uint8Array): string {
  const parts = [Math.floor(body[0] / 40), body[0] % 40];
  let part = 0;
  for (const byte of body.subarray(1)) {
    part = part * 128 + (byte & 127);
    if (byte > 127) continue;
    parts.push(part);
    part = 0;
  }
  return parts.join(".");
}

/** Encodes a non-negative integer from its big-endian bytes. */
export function integer(bytes: Uint8Array): Part {
  const start = bytes.findIndex((byte) => byte !== 0);
  if (start < 0) return der(INTEGER, 0);
  const body = bytes.subarray(start);
  return body[0] > 127 ? der(INTEGER, 0, body) : der(INTEGER, body);
}

export const bitString = (bytes: Uint8Array): Part => der(BIT_STRING, 0, bytes);

export interface DerValue {
  readonly tag: number;
  readonly body: Uint8Array;
  /** The complete encoding, including tag and length. */
  readonly whole: Uint8Array;
}

/** Parses the consecutive values in `bytes`. */
export function derValues(bytes: Uint8Array): DerValue[] {
  const found: DerValue[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at;
    const tag = bytes[at++];
    let length = bytes[at++];
    if (length > 127) {
      const size = length - 128;
      length = 0;
      for (let i = 0; i < size; i++) length = length * 256 + bytes[at++];
    }
    found.push({ tag, body: bytes.subarray(at, at + length), whole: bytes.subarray(start, at + length) });
    at += length;
  }
  return found;
}

/** Returns the nested value at a path of child indexes, or undefined. It tolerates malformed input. */
export function valueAt(bytes: Uint8Array, ...path: readonly number[]): DerValue | undefined {
  let found: DerValue | undefined = derValues(bytes)[0];
  for (const i of path) found = found === undefined ? undefined : derValues(found.body)[i];
  return found;
}
