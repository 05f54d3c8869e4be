/**
 * The archive format of GNU tar 1.34: ustar headers with GNU's magic, and separate entries for long names
 * (src/create.c, header.c).
 */
import { byteText, utf8Encode } from "../../util/utf8.ts";

export interface Entry {
  readonly name: string;
  readonly kind: "file" | "directory" | "link";
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly user: string;
  readonly group: string;
  /** Modification time as Unix time. */
  readonly seconds: number;
  readonly data: Uint8Array;
  /** Link target. */
  readonly target: string;
}

const BLOCK = 512;
/** An archive is padded to a multiple of this size. */
const RECORD = 20 * BLOCK;
const MAGIC = "ustar  \0";
const MAGIC_AT = 257;
const SUM_AT = 148;
const SUM_BYTES = 8;
const MAX_NAME = 100;
const LONG_NAME = "././@LongLink";
const TYPES = { file: "0", link: "2", directory: "5" } as const;
const KINDS: Readonly<Record<string, Entry["kind"]>> = { "\0": "file", 0: "file", 2: "link", 5: "directory" };

const padded = (bytes: number): number => Math.ceil(bytes / BLOCK) * BLOCK;
const sumOf = (header: Uint8Array): number =>
  header.reduce((sum, byte, at) => sum + (at >= SUM_AT && at < SUM_AT + SUM_BYTES ? 32 : byte), 0);

function headerOf(entry: Omit<Entry, "kind" | "data">, type: string, size: number): Uint8Array {
  const header = new Uint8Array(BLOCK);
  const put = (at: number, text: string): void => header.set(utf8Encode(text).subarray(0, MAX_NAME), at);
  const octal = (at: number, value: number, digits: number): void =>
    put(at, value.toString(8).padStart(digits, "0"));
  put(0, entry.name);
  octal(100, entry.mode, 7);
  octal(108, entry.uid, 7);
  octal(116, entry.gid, 7);
  octal(124, size, 11);
  octal(136, entry.seconds, 11);
  put(156, type);
  put(157, entry.target);
  put(MAGIC_AT, MAGIC);
  put(265, entry.user);
  put(297, entry.group);
  put(SUM_AT, `${sumOf(header).toString(8).padStart(6, "0")}\0 `);
  return header;
}

/** Returns the extra entry that precedes a header whose name does not fit, or nothing if it fits. */
function longName(name: string, type: string): Uint8Array[] {
  const text = utf8Encode(`${name}\0`);
  if (text.length <= MAX_NAME + 1) return [];
  const plain = { mode: 0o644, uid: 0, gid: 0, user: "root", group: "root", seconds: 0, target: "" };
  const data = new Uint8Array(padded(text.length));
  data.set(text);
  return [headerOf({ ...plain, name: LONG_NAME }, type, text.length), data];
}

export function archiveBytes(entries: readonly Entry[]): Uint8Array {
  const parts = entries.flatMap((entry) => {
    const data = new Uint8Array(padded(entry.data.length));
    data.set(entry.data);
    const header = headerOf(entry, TYPES[entry.kind], entry.data.length);
    return [...longName(entry.target, "K"), ...longName(entry.name, "L"), header, data];
  });
  const length = parts.reduce((sum, part) => sum + part.length, 2 * BLOCK);
  const archive = new Uint8Array(Math.ceil(length / RECORD) * RECORD);
  let at = 0;
  for (const part of parts) {
    archive.set(part, at);
    at += part.length;
  }
  return archive;
}

/** Parses an archive. Throws RangeError if it is invalid or truncated. */
export function readArchive(bytes: Uint8Array): Entry[] {
  const entries: Entry[] = [];
  let longer = { name: "", target: "" };
  for (let at = 0; ;) {
    const header = bytes.subarray(at, at + BLOCK);
    if (header.every((byte) => byte === 0) && (at > 0 || bytes.length >= BLOCK)) return entries;
    const text = (from: number, length: number): string =>
      byteText(header.subarray(from, from + length)).replace(/\0.*$/s, "");
    const octal = (from: number, length: number): number =>
      Number.parseInt(text(from, length).trim(), 8) || 0;
    if (header.length < BLOCK || octal(SUM_AT, SUM_BYTES) !== sumOf(header))
      throw new RangeError("no header");
    const size = octal(124, 12);
    const data = bytes.subarray(at + BLOCK, at + BLOCK + size);
    if (data.length < size) throw new RangeError("too short");
    at += BLOCK + padded(size);
    const type = String.fromCharCode(header[156]);
    const long = () => byteText(data).replace(/\0.*$/s, "");
    if (type === "L") longer.name = long();
    else if (type === "K") longer.target = long();
    else {
      const prefix = text(MAGIC_AT, 8) === "ustar" ? text(345, 155) : "";
      entries.push({
        name: longer.name || (prefix === "" ? "" : `${prefix}/`) + text(0, MAX_NAME),
        kind: KINDS[type] ?? "file",
        mode: octal(100, 8),
        uid: octal(108, 8),
        gid: octal(116, 8),
        user: text(265, 32),
        group: text(297, 32),
        seconds: octal(136, 12),
        data,
        target: longer.target || text(157, MAX_NAME),
      });
      longer = { name: "", target: "" };
    }
  }
}
