/**
 * Converts domain names between wire format (RFC 1035 3.1 and 4.1.4) and text. As in Docker's resolver, text
 * is fully qualified: `web.`, or `.` for the root. A dot or backslash in a label is escaped, and bytes
 * outside printable ASCII are written as `\DDD`.
 */

const MAX_NAME_BYTES = 255;
const MAX_LABEL_BYTES = 63;
const MAX_JUMPS = 126;

/** A read position in a message. `failed` is set, and stays set, if the message is malformed. */
export interface DnsCursor {
  readonly bytes: Uint8Array;
  at: number;
  failed: boolean;
}

function labelText(bytes: Uint8Array, at: number, lenBytes: number): string {
  let text = "";
  for (let i = at; i < at + lenBytes; i++) {
    const c = bytes[i];
    if (c === 0x2e || c === 0x5c) text += `\\${String.fromCharCode(c)}`;
    else if (c < 0x21 || c > 0x7e) text += `\\${String(c).padStart(3, "0")}`;
    else text += String.fromCharCode(c);
  }
  return text;
}

/** Reads a name and advances the cursor past it. For a malformed name, sets `failed` and returns ".". */
export function readDnsName(cursor: DnsCursor): string {
  const { bytes } = cursor;
  const end = bytes.length;
  let at = cursor.at;
  let after = -1;
  let total = 1;
  let text = "";
  for (let jumps = 0; at < end;) {
    const length = bytes[at];
    if (length === 0) {
      cursor.at = after < 0 ? at + 1 : after;
      return text === "" ? "." : text;
    }
    if ((length & 0xc0) === 0xc0) {
      if (at + 1 >= end || ++jumps > MAX_JUMPS) break;
      if (after < 0) after = at + 2;
      at = ((length & 0x3f) << 8) | bytes[at + 1];
      continue;
    }
    total += length + 1;
    if (length > MAX_LABEL_BYTES || at + 1 + length > end || total > MAX_NAME_BYTES) break;
    text += `${labelText(bytes, at + 1, length)}.`;
    at += 1 + length;
  }
  cursor.failed = true;
  return ".";
}

/** Returns a name's labels as strings with one character per byte, or null if the name cannot be encoded. */
export function dnsLabels(name: string): string[] | null {
  const labels: string[] = [];
  let label = "";
  for (let i = 0; i < name.length; i++) {
    const c = name[i];
    if (c === ".") {
      if (label !== "") labels.push(label);
      else if (name !== ".") return null;
      label = "";
    } else if (c === "\\") {
      const digits = /^\\([0-9]{3})/.exec(name.slice(i, i + 4));
      label += digits === null ? (name[i + 1] ?? "") : String.fromCharCode(Number(digits[1]) & 0xff);
      i += digits === null ? 1 : 3;
    } else label += c;
  }
  if (label !== "") labels.push(label);
  const total = labels.reduce((sum, one) => sum + one.length + 1, 1);
  return total > MAX_NAME_BYTES || labels.some((one) => one.length > MAX_LABEL_BYTES) ? null : labels;
}
