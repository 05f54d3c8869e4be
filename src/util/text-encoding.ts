/**
 * Detects and converts the encoding of text files: UTF-8, UTF-16 (RFC 2781) as written by PowerShell's `>`
 * and Notepad, or Latin-1. A byte order mark stays in the text, so that the file can be written back
 * unchanged.
 */
export type Encoding = "utf8" | "utf16le" | "utf16be" | "latin1";

declare const TextDecoder: new (
  label: string,
  options: { fatal: boolean; ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };
declare const TextEncoder: new () => { encode(text: string): Uint8Array };

const MAX_ARGUMENTS = 8192;

export function decodeText(bytes: Uint8Array): { text: string; encoding: Encoding } {
  const encoding = utf16Of(bytes);
  if (encoding !== null) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const units = new Uint16Array(bytes.length >> 1).map((_, i) =>
      view.getUint16(2 * i, encoding === "utf16le"),
    );
    return { text: textOf(units), encoding };
  }
  try {
    return {
      text: new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes),
      encoding: "utf8",
    };
  } catch {
    return { text: textOf(bytes), encoding: "latin1" };
  }
}

/** Encodes text. It falls back to UTF-8 if Latin-1 cannot represent the text. */
export function encodeText(text: string, encoding: Encoding): Uint8Array {
  if (encoding === "latin1" && !/[^\0-\xff]/.test(text))
    return new Uint8Array(text.length).map((_, i) => text.charCodeAt(i));
  if (encoding === "latin1" || encoding === "utf8") return new TextEncoder().encode(text);
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let i = 0; i < text.length; i++) view.setUint16(2 * i, text.charCodeAt(i), encoding === "utf16le");
  return new Uint8Array(view.buffer);
}

/** `TextDecoder` would change some code units: it reads Latin-1 as Windows-1252, and replaces lone surrogates. */
function textOf(units: Uint8Array | Uint16Array): string {
  let text = "";
  for (let i = 0; i < units.length; i += MAX_ARGUMENTS)
    text += Reflect.apply(String.fromCharCode, null, units.subarray(i, i + MAX_ARGUMENTS));
  return text;
}

/** Detects UTF-16 by its byte order mark, or by the zero byte in a leading ASCII character. */
function utf16Of([first, second]: Uint8Array): Encoding | null {
  if ((first === 0xff && second === 0xfe) || (second === 0 && first !== 0)) return "utf16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second > 0)) return "utf16be";
  return null;
}
