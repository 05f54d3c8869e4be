/** Base64 (RFC 4648 section 4). */

/** Declared here because they are in Node.js and browsers, but not in the ECMAScript library. */
declare const atob: (text: string) => string;
declare const btoa: (text: string) => string;

export const toBase64 = (bytes: Uint8Array): string =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));

/** Decodes base64, with or without padding. Returns null if the text is invalid. */
export function fromBase64(text: string): Uint8Array | null {
  const digits = text.replace(/=+$/, "");
  if (!/^[A-Za-z0-9+/]*$/.test(digits) || digits.length % 4 === 1) return null;
  return Uint8Array.from(atob(digits), (char) => char.charCodeAt(0));
}
